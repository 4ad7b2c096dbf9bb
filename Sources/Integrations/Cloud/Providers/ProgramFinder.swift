internal import Async
internal import Glibc
internal import Linux

/// `exec=`: a program that prints addresses, separated by white space. No shell is involved.
struct ProgramFinder: ServerFinder {
  /// Never empty.
  let arguments: [String]
  private let environment: CloudEnvironment

  init(_ command: String, _ environment: CloudEnvironment) throws(CloudError) {
    (arguments, self.environment) = (try JoinOptions.words(command), environment)
    guard arguments.first?.isEmpty == false else { throw CloudError("exec= names no program") }
  }

  func find() async throws(CloudError) -> [String] {
    try await BlockingPool.shared.run { () throws(CloudError) in try run() }
  }

  private func run() throws(CloudError) -> [String] {
    let program: String = arguments[0]
    let folders: [Substring] = (environment["PATH"] ?? "/usr/local/bin:/usr/bin:/bin").split(separator: ":")
    let candidates: [String] = program.contains("/") ? [program] : folders.map { "\($0)/\(program)" }
    guard let path = candidates.first(where: { access($0, X_OK) == 0 }) else {
      throw CloudError("there is no such executable file: check its path and mode, and the agent's PATH")
    }
    let result: ProgramResult
    do {
      let variables: [String] = environment.variables.map { "\($0.key)=\($0.value)" }
      result = try SpawnRequest(path: path, arguments: arguments, environment: variables).run(timeout: .seconds(60))
    } catch {
      throw CloudError("\(error)")
    }
    guard result.status.exitCode == 0 else {
      let end: String = result.status.exitCode.map { "exit code \($0)" } ?? "signal \(result.status.signal ?? 0)"
      let said: [Substring] = String(decoding: result.errors, as: UTF8.self).split(whereSeparator: \.isNewline)
      throw CloudError(
        (["it ended with \(end)"] + said.suffix(3).map { String($0.prefix(200)) }).joined(separator: ": "))
    }
    return try Self.addresses(in: result.output)
  }

  /// Quotes around an address are dropped, since `jq` and the clouds' command lines print them.
  static func addresses(in output: [UInt8]) throws(CloudError) -> [String] {
    let words: [ArraySlice<UInt8>] = output.split { $0 <= 0x20 || "\"'".utf8.contains($0) }
    return try words.map { word throws(CloudError) in
      let text: String = String(decoding: word, as: UTF8.self)
      guard word.count <= 260, text.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || ".:-_[]".contains($0)) })
      else { throw CloudError("it printed \"\(text.prefix(40))\", which is no address: print host or host:port only") }
      return text
    }
  }
}
