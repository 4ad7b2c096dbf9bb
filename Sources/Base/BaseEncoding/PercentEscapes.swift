/// The `%XX` escapes of RFC 3986 §2.1.
package enum PercentEscapes {
  /// The bytes that a text stands for; nil if a `%` is not followed by two hexadecimal digits.
  package static func decode(_ text: some Collection<UInt8>) -> [UInt8]? {
    let result = scan(Array(text))
    return result.hasStrayPercent ? nil : result.bytes
  }

  /// Like `decode`, but a stray `%` stands for itself, and what is not UTF-8 becomes U+FFFD.
  package static func decodeLeniently(_ text: some Collection<UInt8>) -> String {
    String(decoding: scan(Array(text)).bytes, as: UTF8.self)
  }

  /// The byte that the two digits after a `%` stand for.
  package static func escapedByte(atStartOf digits: ArraySlice<UInt8>) -> UInt8? {
    guard digits.count >= 2, let high = Base16.value(digits[digits.startIndex]),
      let low = Base16.value(digits[digits.startIndex + 1])
    else { return nil }
    return high << 4 | low
  }

  private static func scan(_ text: [UInt8]) -> (bytes: [UInt8], hasStrayPercent: Bool) {
    var bytes: [UInt8] = []
    bytes.reserveCapacity(text.count)
    var hasStrayPercent = false

    var rest = text[...]
    while let byte = rest.popFirst() {
      if byte != UInt8(ascii: "%") {
        bytes.append(byte)
      } else if let escaped = escapedByte(atStartOf: rest) {
        bytes.append(escaped)
        rest.removeFirst(2)
      } else {
        bytes.append(byte)
        hasStrayPercent = true
      }
    }
    return (bytes, hasStrayPercent)
  }
}
