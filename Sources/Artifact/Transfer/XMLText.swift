/// Reads the text of leaf elements from an object store's XML responses.
enum XMLText {
  private static let entities: [String: Unicode.Scalar] = ["amp": "&", "lt": "<", "gt": ">", "quot": "\"", "apos": "'"]

  /// The text of every element `<name>`, with references resolved.
  static func values(of name: String, in document: [UInt8]) -> [String] {
    let tag = Array((name + ">").utf8)
    // Text cannot contain a literal "<", so each piece is a tag followed by the text up to the next one.
    return document.split(separator: UInt8(ascii: "<")).filter { $0.starts(with: tag) }.map {
      unescaped($0.dropFirst(tag.count))
    }
  }

  private static func unescaped(_ text: ArraySlice<UInt8>) -> String {
    var bytes: [UInt8] = []
    var rest = text
    while let byte = rest.popFirst() {
      guard byte == UInt8(ascii: "&"), let end = rest.prefix(10).firstIndex(of: UInt8(ascii: ";")),
        let scalar = scalar(named: String(decoding: rest[..<end], as: UTF8.self))
      else {
        bytes.append(byte)
        continue
      }
      bytes += String(scalar).utf8
      rest = rest[(end + 1)...]
    }
    return String(decoding: bytes, as: UTF8.self)
  }

  private static func scalar(named name: String) -> Unicode.Scalar? {
    guard name.hasPrefix("#") else { return entities[name] }
    let number = name.hasPrefix("#x") ? UInt32(name.dropFirst(2), radix: 16) : UInt32(name.dropFirst())
    return number.flatMap { Unicode.Scalar($0) }
  }
}
