// Escape sequences in the literal text of templates and labels.
extension Parser {
  /// The text that a token of a template stands for.
  mutating func unescaped(_ token: Token, quoted: Bool) throws(ParseFailure) -> String {
    let bytes = source.bytes[token.start.byte..<token.end.byte]
    // The lexer makes an escaped start of a sequence a token of its own.
    let isEscape = bytes.starts(with: "$${".utf8) || bytes.starts(with: "%%{".utf8)
    if isEscape { return String(decoding: bytes.dropFirst(), as: UTF8.self) }
    guard quoted, bytes.contains(UInt8(ascii: "\\")) else { return String(decoding: bytes, as: UTF8.self) }
    var out: [UInt8] = []
    var i = bytes.startIndex
    while i < bytes.endIndex {
      guard bytes[i] == UInt8(ascii: "\\"), i + 1 < bytes.endIndex else {
        out.append(bytes[i])
        i += 1
        continue
      }
      let selector = bytes[i + 1]
      switch selector {
      case UInt8(ascii: "n"): out.append(0x0A)
      case UInt8(ascii: "r"): out.append(0x0D)
      case UInt8(ascii: "t"): out.append(0x09)
      case UInt8(ascii: "\""), UInt8(ascii: "\\"): out.append(selector)
      case UInt8(ascii: "u"), UInt8(ascii: "U"):
        let count = selector == UInt8(ascii: "u") ? 4 : 8
        let digits = bytes[(i + 2)...].prefix(count)
        guard digits.count == count, digits.allSatisfy({ ($0 < 0x80) && Character(Unicode.Scalar($0)).isHexDigit }),
          let code = UInt32(String(decoding: digits, as: UTF8.self), radix: 16)
        else {
          throw fail(
            "Unknown escape",
            "After \\\(count == 4 ? "u" : "U") exactly \(count) hexadecimal digits are needed.",
            place(token, i, i + 2 + digits.count))
        }
        guard let scalar = Unicode.Scalar(code) else {
          throw fail(
            "Unknown escape", "There is no Unicode character with this number.", place(token, i, i + 2 + count)
          )
        }
        out += String(scalar).utf8
        i += count
      default:
        throw fail(
          "Unknown escape",
          "After a backslash one of n, r, t, \", \\, u, U is needed. For a backslash itself write two.",
          place(token, i, i + 1 + max(1, utf8SequenceLength(source.bytes, i + 1))))
      }
      i += 2
    }
    return String(decoding: out, as: UTF8.self)
  }

  /// The range of bytes inside of a token that lies on one line.
  private func place(_ token: Token, _ start: Int, _ end: Int) -> SourceRange {
    let before = source.text(token.start.byte, start).count
    let inside = source.text(start, end).count
    let first = SourcePosition(line: token.start.line, column: token.start.column + before, byte: start)
    return range(first, SourcePosition(line: first.line, column: first.column + inside, byte: end))
  }
}
