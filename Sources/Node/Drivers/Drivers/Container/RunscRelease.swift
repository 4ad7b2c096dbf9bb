internal import Linux
internal import Locks

/// The release of the host's runsc, and what users must know about it.
enum RunscRelease {
  /// The first release in which read(2) and write(2) wait on a blocking socket of the host's.
  private static let firstWithBlockingSockets: Int = 2023_02_14

  /// What the program said when it was last asked, for as long as its file is the same.
  private static let known: Mutex<(status: FileStatus, date: Int?)?> = .init(nil)

  /// What users are told about a task that this program runs. Blocks.
  static func notes(of program: String) -> [String] { notes(ofRelease: date(of: program)) }

  static func notes(ofRelease date: Int?) -> [String] {
    guard let date, date < firstWithBlockingSockets else { return [] }
    return [
      "In this node's runsc (\(date)), read and write on a blocking network socket fail with EAGAIN instead of waiting. "
        + "If the task needs that, install release \(firstWithBlockingSockets) or later"
    ]
  }

  /// From "runsc version release-20230214.0", or Debian's "runsc version 0.0~20221219.0".
  static func date(in output: [UInt8]) -> Int? {
    let line: Substring = String(decoding: output.prefix(200), as: UTF8.self).prefix { $0 != "\n" }
    return line.split { !$0.isNumber }.first { $0.count == 8 }.flatMap { Int($0) }
  }

  private static func date(of program: String) -> Int? {
    guard let status = try? FileStatus.of(program) else { return nil }
    if let last = known.withLock({ $0 }), last.status == status { return last.date }

    let request: SpawnRequest = .init(path: program, arguments: [program, "--version"], environment: [])
    guard let result = try? request.run(timeout: .seconds(10)) else { return nil }
    let found: Int? = date(in: result.output)
    known.withLock { $0 = (status, found) }
    return found
  }
}
