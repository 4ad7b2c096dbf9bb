internal import Async
internal import Autoscaler
internal import Codec
internal import Linux

/// The `exec` target: a program that gets the operation as its last argument and the request as JSON on standard input.
/// docs/operate/autoscaling.md has the protocol.
struct ProviderProgram: PoolProvider {
  private let path: String
  private let arguments: [String]
  private let environment: [String]
  private let timeout: Nanoseconds
  private let config: [String: String]

  init(_ options: inout Options, _ arguments: [String], environment: [String: String]) throws(AutoscalerError) {
    guard let path = try options.string("command"), path.isAbsolutePath else {
      throw options.error("config.command must be the absolute path of a program")
    }
    guard let file = try? FileStatus.of(path), file.kind == .regular, file.permissions & 0o111 != 0 else {
      throw options.error("\(path) is not an executable file")
    }
    timeout = try options.duration("timeout") ?? .minutes(2)
    guard timeout > .zero, timeout <= .hours(24) else {
      throw options.error("timeout must be positive and at most 24h")
    }
    config = try options.strings().filter { $0.key != "command" && $0.key != "timeout" }
    (self.path, self.arguments, self.environment) = (path, arguments, environment.map { "\($0.key)=\($0.value)" })
  }

  func describe(_ pool: Pool) async throws -> PoolStatus {
    let answer: JSONValue? = try await run("status", pool)
    func names(_ key: String) -> [String]? {
      guard let list = answer?[key]?.arrayValue else { return nil }
      let names: [String] = list.compactMap(\.stringValue)
      return names.count == list.count ? names : nil
    }
    guard let count = answer?["count"]?.integer(in: 0...Policy.largestCount),
      let instances = names("instances"), answer?["protected"] == nil || names("protected") != nil,
      answer?["busy"] ?? .null == .null || answer?["busy"]?.stringValue != nil
    else {
      throw AutoscalerError("\(path) status did not print JSON such as {\"count\": 2, \"instances\": [\"a\", \"b\"]}")
    }
    let busy: String? = answer?["busy"]?.stringValue.flatMap { $0.isEmpty ? nil : Self.excerpt(Array($0.utf8)) }
    var status: PoolStatus = PoolStatus(count: count, instances: instances, busy: busy)
    status.protectedInstances = Set(names("protected") ?? [])
    return status
  }

  func grow(_ pool: Pool, to count: Int) async throws { _ = try await run("grow", pool, ["count": .int(Int64(count))]) }

  func terminate(_ instance: String, in pool: Pool) async throws {
    _ = try await run("terminate", pool, ["instance": .string(instance)])
  }

  private func run(_ operation: String, _ pool: Pool, _ fields: JSONObject = [:]) async throws -> JSONValue? {
    var options: JSONObject = JSONObject()
    for (key, value) in config.merging(pool.options, uniquingKeysWith: { $1 }).sorted(by: <) {
      options[key] = .string(value)
    }
    var request: JSONObject = fields
    request["config"] = .object(options)
    let input: [UInt8] = JSON.encode(JSONValue.object(request)) + [UInt8(ascii: "\n")]
    let result: ProgramResult = try await BlockingPool.shared.run {
      try SpawnRequest(path: path, arguments: [path] + arguments + [operation], environment: environment)
        .run(input: input, timeout: .nanoseconds(timeout.count))
    }
    guard result.status.exitCode == 0 else {
      let end: String = result.status.exitCode.map { "exit status \($0)" } ?? "signal \(result.status.signal ?? 0)"
      throw AutoscalerError("\(path) \(operation): \(end): \(Self.excerpt(result.errors))")
    }
    return try? JSON.decode(JSONValue.self, from: result.output)
  }

  /// The end of a text as one line, short enough for an event.
  private static func excerpt(_ bytes: [UInt8]) -> String {
    String(decoding: bytes.suffix(400), as: UTF8.self).split(whereSeparator: \.isNewline).joined(separator: "; ")
  }
}
