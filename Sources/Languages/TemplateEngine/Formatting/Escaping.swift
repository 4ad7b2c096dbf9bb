/// The escapes of the `html`, `js` and `urlquery` functions.
enum Escaping {
  private static let entities: [Unicode.Scalar: String] = [
    "<": "&lt;", ">": "&gt;", "&": "&amp;", "\"": "&#34;", "'": "&#39;", "\0": "\u{FFFD}",
  ]

  static func html(_ bytes: [UInt8]) -> [UInt8] {
    replacingCharacters(in: bytes) { rune, _ in Unicode.Scalar(rune).flatMap { entities[$0] }.map { Array($0.utf8) } }
  }

  static func javaScript(_ bytes: [UInt8]) -> [UInt8] {
    replacingCharacters(in: bytes) { rune, encoded in
      if encoded.contains(where: "\\'\"".utf8.contains) { return [UInt8(ascii: "\\")] + encoded }
      let isSafe = rune == 0x7F || Runes.isPrintable(rune) && !encoded.contains(where: "<>&=".utf8.contains)
      return isSafe ? nil : hex("\\u", rune, digits: 4, uppercase: true)
    }
  }

  /// Percent-encodes all but the unreserved characters of RFC 3986; a space becomes `+`.
  static func query(_ bytes: [UInt8]) -> [UInt8] {
    bytes.flatMap { byte -> [UInt8] in
      if byte.digit(radix: 36) != nil || "-._~".utf8.contains(byte) { return [byte] }
      return byte == .space ? [UInt8(ascii: "+")] : hex("%", UInt32(byte), digits: 2, uppercase: true)
    }
  }

  /// Offers each character, as a code point and as bytes, to `replacement`, which returns nil to keep it.
  static func replacingCharacters(
    in bytes: [UInt8], by replacement: (UInt32, ArraySlice<UInt8>) -> [UInt8]?
  ) -> [UInt8] {
    var result: [UInt8] = []
    var rest = bytes[...]
    while !rest.isEmpty {
      let (rune, width) = Runes.decode(rest, 0)
      if let replaced = replacement(rune, rest.prefix(width)) {
        result += replaced
      } else {
        result += rest.prefix(width)
      }
      rest.removeFirst(width)
    }
    return result
  }

  /// `prefix` and at least `digits` hexadecimal digits.
  static func hex(_ prefix: String, _ value: UInt32, digits: Int, uppercase: Bool = false) -> [UInt8] {
    Array((prefix + String(value, radix: 16, uppercase: uppercase).zeroPadded(to: digits)).utf8)
  }
}

extension String {
  /// ASCII digits with zeros in front, so that there are at least `count`.
  func zeroPadded(to count: Int) -> String {
    String(repeating: "0", count: Swift.max(count - utf8.count, 0)) + self
  }
}
