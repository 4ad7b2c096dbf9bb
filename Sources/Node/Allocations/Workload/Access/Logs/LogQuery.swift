public import Codec
internal import Glibc
internal import RegularExpression

/// Which lines of a log are wanted, and in what form.
public struct LogQuery: Sendable {
  /// Lines of this time or later.
  public var since: Timestamp?
  /// Lines before this time.
  public var until: Timestamp?
  /// Lines that match.
  public var pattern: LinePattern?
  /// Of the lines that exist and pass these filters, only the last so many.
  public var tail: Int?
  /// Whether each line begins with its time.
  public var showsTimes: Bool = false
  /// The file's number and the offset in it at which an earlier answer ended.
  public var start: (file: Int, offset: Int64)?
  /// Reads no more than so many bytes of the log.
  public var length: Int64?
  /// The answer ends soon after it has so many bytes.
  public var limit: Int?
  /// Whether a last line without a line end is left for a later request.
  public var waitsForLineEnd: Bool = false
  /// Whether to wait for what is written later, until the task has ended for good.
  public var follows: Bool = false

  /// All lines.
  public init() {}
}

/// A regular expression that lines are searched for.
public struct LinePattern: Sendable {
  /// A search takes time in the product of this and the text's length.
  private static let mostInstructions: Int = 1000
  private static let longestText: Int = 1 << 10

  private let pattern: Pattern
  /// Set for plain text, which is found many times faster.
  private let literal: [UInt8]?

  /// - Parameter text: in RE2's syntax.
  public init(_ text: String) throws(ClientError) {
    let tooLarge: ClientError = .init(.invalid, "the pattern of grep is too large: shorten it, or repeat less in it")
    guard text.utf8.count <= Self.longestText else { throw tooLarge }
    do { pattern = try Pattern(text) } catch {
      throw ClientError(.invalid, "the pattern of grep is no regular expression: \(error)")
    }

    let isLiteral: Bool = !text.isEmpty && !text.utf8.contains(where: #"\.+*?()|[]{}^$"#.utf8.contains)
    literal = isLiteral ? Array(text.utf8) : nil
    guard isLiteral || pattern.instructionCount <= Self.mostInstructions else { throw tooLarge }
  }

  /// - Parameter line: with or without its line end.
  func matches(_ line: ArraySlice<UInt8>) -> Bool {
    var text: ArraySlice<UInt8> = line
    if text.last == UInt8(ascii: "\n") { text.removeLast() }
    if text.last == UInt8(ascii: "\r") { text.removeLast() }
    guard let literal, let first = literal.first else { return pattern.firstMatch(in: Array(text)) != nil }

    while let start = text.position(of: first) {
      if text[start...].starts(with: literal) { return true }
      text = text[(start + 1)...]
    }
    return false
  }
}

extension ArraySlice<UInt8> {
  /// `firstIndex(of:)` by memchr(3).
  func position(of byte: UInt8) -> Int? {
    withUnsafeBytes { raw in
      guard let base = raw.baseAddress, let found = memchr(base, Int32(byte), raw.count) else { return nil }
      return startIndex + base.distance(to: UnsafeRawPointer(found))
    }
  }
}
