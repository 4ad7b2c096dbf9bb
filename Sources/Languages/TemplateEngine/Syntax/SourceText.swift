/// The text that a template was parsed from. The tree refers to it by byte ranges.
struct SourceText: Sendable {
  let name: ByteString
  let bytes: [UInt8]

  /// Prefixes `problem` with the template's name and the line and column of `offset`, both counted from 1.
  func message(_ problem: ByteString, at offset: Int) -> ByteString {
    let before = bytes.prefix(offset)
    let line = before.count { $0 == .newline } + 1
    let lineStart = before.lastIndex(of: .newline).map { $0 + 1 } ?? 0
    let column = Runes.count(Array(before[lineStart...])) + 1
    return "template " + Quoting.quoted(name) + ByteString(", line \(line), column \(column): ") + problem
  }

  /// The first line of `span`, shortened to fit into a message.
  func excerpt(_ span: Range<Int>) -> ByteString {
    let shown = bytes[span].prefix(80).prefix { $0 >= .space }
    return ByteString(bytes: shown) + (shown.count < span.count ? "..." : "")
  }
}

extension UInt8 {
  static let newline: UInt8 = 0x0A
  static let space: UInt8 = 0x20

  /// Space, tab, carriage return or line feed: what separates words in an action and what trim markers remove.
  var isTemplateSpace: Bool { self == .space || self == 0x09 || self == 0x0D || self == .newline }

  var isDecimalDigit: Bool { (0x30...0x39).contains(self) }

  /// The value of this ASCII digit or letter in `radix`, nil when it is not a digit there.
  func digit(radix: Int) -> Int? {
    let value =
      isDecimalDigit ? Int(self) - 0x30 : (0x61...0x7A).contains(self | 0x20) ? Int(self | 0x20) - 0x57 : radix
    return value < radix ? value : nil
  }
}
