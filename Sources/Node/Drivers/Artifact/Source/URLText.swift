internal import BaseEncoding

/// Operations on the parts of URLs. They compare bytes: a combining mark must not hide the delimiter before it.
extension String {
  /// The text before and after the first `separator`; nil if there is none.
  func cut(at separator: String) -> (before: String, after: String)? {
    let (bytes, wanted) = (Array(utf8), Array(separator.utf8))
    guard let start = bytes.indices.first(where: { bytes[$0...].starts(with: wanted) }) else { return nil }
    return (
      String(decoding: bytes[..<start], as: UTF8.self),
      String(decoding: bytes[(start + wanted.count)...], as: UTF8.self)
    )
  }

  /// The non-empty pieces between occurrences of an ASCII character.
  func pieces(between separator: Unicode.Scalar) -> [String] {
    utf8.split(separator: UInt8(ascii: separator)).map { String(decoding: $0, as: UTF8.self) }
  }

  /// The text with `%XX` decoded; a malformed escape is kept.
  var percentDecoded: String { PercentEscapes.decodeLeniently(utf8) }

  /// The text with the bytes that may not appear in a URL percent-encoded; delimiters and valid escapes are kept.
  var escapedForURL: String {
    var text = ""
    var rest = Array(utf8)[...]
    while let byte = rest.popFirst() {
      let isStrayPercent = byte == UInt8(ascii: "%") && PercentEscapes.escapedByte(atStartOf: rest) == nil
      if byte <= 0x20 || byte >= 0x7F || "\"<>\\^`{|}".utf8.contains(byte) || isStrayPercent {
        text += "%" + Base16.text([byte]).uppercased()
      } else {
        text.unicodeScalars.append(Unicode.Scalar(byte))
      }
    }
    return text
  }
}
