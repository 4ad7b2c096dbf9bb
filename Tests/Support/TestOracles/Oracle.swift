import Glibc

/// Other implementations to compare with, and their data.
///
/// `SERAI_ORACLES` names a folder with programs in `bin/` and cases in `data/`. Tests that need it are skipped without it.
public enum Oracle {
  /// The folder, if one is named.
  public static let folder: String? = getenv("SERAI_ORACLES").map { String(cString: $0) }
  /// Why a test is skipped without `folder`.
  public static let reason: String = "SERAI_ORACLES does not name a folder with the oracles"

  /// How many generated cases to compare: all of `count` in `make test-long NAME=oracles`, otherwise a quarter.
  public static func cases(_ count: Int) -> Int { getenv("SERAI_ORACLE_ALL_CASES") == nil ? count / 4 : count }

  /// A file that cannot be read or a command that failed.
  public struct Failure: Error {
    /// What failed.
    public let message: String

    /// A failure that says `message`.
    public init(_ message: String) { self.message = message }
  }

  /// The path of an oracle program, if it is there.
  public static func program(_ name: String) -> String? {
    folder.map { "\($0)/bin/\(name)" }.flatMap { access($0, X_OK) == 0 ? $0 : nil }
  }

  /// The path of a file in `data/`, or in the folder that `SERAI_ORACLE_DATA` names, if it is there.
  public static func dataFile(_ name: String) -> String? {
    let elsewhere: String? = getenv("SERAI_ORACLE_DATA").map { String(cString: $0) }
    return [folder.map { $0 + "/data" }, elsewhere].compactMap { $0 }.map { "\($0)/\(name)" }
      .first { access($0, R_OK) == 0 }
  }

  /// The bytes of the file that `dataFile` finds.
  public static func data(_ name: String) throws -> [UInt8] {
    guard let path = dataFile(name) else { throw Failure("the oracles have no data/\(name)") }
    return try contents(of: path)
  }

  /// The bytes of a file.
  public static func contents(of path: String) throws -> [UInt8] {
    guard let file = fopen(path, "r") else { throw Failure("failed to open \(path)") }
    defer { fclose(file) }
    return readToEnd(file)
  }

  /// A file of the tz database, if it is there.
  public static func zoneFile(_ name: String) -> [UInt8]? { try? contents(of: "/usr/share/zoneinfo/\(name)") }

  /// Runs a shell command with lines on its standard input and returns what it printed.
  public static func output(of command: String, input: [[UInt8]] = []) throws -> [UInt8] {
    var template: [CChar] = Array("/tmp/serai-oracle-XXXXXX".utf8CString)
    guard let file = fdopen(mkstemp(&template), "w") else { throw Failure("mkstemp: errno \(errno)") }
    let path = String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    defer { unlink(path) }
    for line in input { fwrite(line + [0x0A], 1, line.count + 1, file) }
    fclose(file)
    guard let pipe = popen("exec < '\(path)'\n\(command)", "r") else { throw Failure("popen: errno \(errno)") }
    let bytes: [UInt8] = readToEnd(pipe)
    guard pclose(pipe) == 0 else { throw Failure("failed: \(command)") }
    return bytes
  }

  /// The same with lines of text.
  public static func lines(of command: String, input: [String] = []) throws -> [String] {
    lines(try output(of: command, input: input.map { Array($0.utf8) })).map { String(decoding: $0, as: UTF8.self) }
  }

  /// The lines of `bytes` that are not empty.
  public static func lines(_ bytes: [UInt8]) -> [[UInt8]] { bytes.split(separator: 0x0A).map(Array.init) }

  private static func readToEnd(_ file: UnsafeMutablePointer<FILE>) -> [UInt8] {
    var bytes: [UInt8] = []
    var buffer = [UInt8](repeating: 0, count: 1 << 16)
    while case let count = fread(&buffer, 1, buffer.count, file), count > 0 { bytes += buffer[..<count] }
    return bytes
  }
}
