/// Writes strings and characters as constants of the template language.
enum Quoting {
  /// The escape letters of the control characters 7 to 13.
  static let controlLetters: [UInt8] = Array("abtnvfr".utf8)

  /// In double quotes. With `ascii`, everything beyond ASCII is escaped too.
  static func quoted(_ bytes: [UInt8], ascii: Bool = false) -> ByteString {
    ByteString(bytes: enclose(bytes, in: UInt8(ascii: "\""), ascii: ascii))
  }

  static func quoted(_ text: ByteString) -> ByteString { quoted(text.bytes) }

  /// The text between two `quote`s, with escape sequences for the quote, the backslash and what is not printable.
  static func enclose(_ bytes: [UInt8], in quote: UInt8, ascii: Bool) -> [UInt8] {
    let backslash = UInt8(ascii: "\\")
    let inside = Escaping.replacingCharacters(in: bytes) { rune, encoded in
      let first = encoded[encoded.startIndex]
      switch (first, encoded.count) {
      case (quote, _), (backslash, _): return [backslash, first]
      case (7...13, _): return [backslash, controlLetters[Int(first) - 7]]
      case (0x20...0x7E, _): return nil
      case (_, 1): return Escaping.hex("\\x", UInt32(first), digits: 2)
      case _ where !ascii && Runes.isPrintable(rune): return nil
      case (_, 4): return Escaping.hex("\\U", rune, digits: 8)
      default: return Escaping.hex("\\u", rune, digits: 4)
      }
    }
    return [quote] + inside + [quote]
  }

  /// In backquotes; nil unless the text is valid UTF-8 without backquotes, byte order marks and control characters
  /// other than tab.
  static func backquoted(_ bytes: [UInt8]) -> [UInt8]? {
    let runes = Runes.all(bytes)
    let isPlain = runes.allSatisfy { ($0 >= 0x20 || $0 == 0x09) && $0 != 0x60 && $0 != 0x7F && $0 != 0xFEFF }
    return isPlain && Runes.encode(runes) == bytes ? [0x60] + bytes + [0x60] : nil
  }

  /// Appends at least `digits` lower-case hexadecimal digits.
  static func appendHex(_ value: UInt32, digits: Int, to out: inout [UInt8]) {
    out += Escaping.hex("", value, digits: digits)
  }
}
