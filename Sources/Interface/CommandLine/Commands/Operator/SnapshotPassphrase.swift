internal import Codec

/// The passphrase that seals a snapshot. It is never a flag's value, which other users could read.
struct SnapshotPassphrase: Sendable {
  static let variable: String = "SERAI_SNAPSHOT_PASSPHRASE"

  static let flag: Flag = .value(
    "passphrase-file", "path",
    "A file, or \"-\" for standard input, with the passphrase that seals the snapshot. Overrides \(variable).",
    completion: .files)

  private let text: String

  /// Nil if neither the flag nor the environment gives one.
  init?(_ invocation: Invocation) throws {
    guard let path = invocation.parsed.value(Self.flag.name) else {
      guard let text = invocation.environment[Self.variable], !text.isEmpty else { return nil }
      self.text = text
      return
    }
    let lines: [Substring] = try LocalFile.text(path, limit: 4096).split(whereSeparator: \.isNewline)
    guard lines.count == 1 else { throw CommandFailure("\(path) must hold the passphrase in one line") }
    text = String(lines[0])
  }

  var bytes: [UInt8] { Array(text.utf8) }

  /// The request header that carries it.
  var headers: [(String, String)] { [("X-Serai-Passphrase", Blob(bytes).base64)] }
}
