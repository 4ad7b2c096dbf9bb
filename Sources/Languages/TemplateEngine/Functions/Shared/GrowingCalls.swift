/// Operations whose result can be many times larger than their arguments. They ask for the memory before they take it.
extension TemplateCall {
  /// What a piece of text costs as an element of a list or a map, with the copies that are made on the way.
  private static let pieceBytes: Int = 128

  /// `ByteText.split`.
  func split(_ text: [UInt8], by separator: [UInt8], limit: Int = -1) throws -> [[UInt8]] {
    try reservePieces(of: text, by: separator, limit: limit)
    return ByteText.split(text, by: separator, limit: limit)
  }

  func reservePieces(of text: [UInt8], by separator: [UInt8], limit: Int = -1) throws {
    let most: Int =
      separator.first.map { first in text.count { $0 == first } / max(1, separator.count { $0 == first }) }
      ?? text.count
    try rendering.reserve(limit < 0 ? most : min(most, limit), of: Self.pieceBytes)
  }

  /// `ByteText.join`.
  func join(_ pieces: [[UInt8]], _ separator: [UInt8]) throws -> [UInt8] {
    try rendering.charge(bytes: pieces.reduce(0) { $0 + $1.count } + max(0, pieces.count - 1) * separator.count)
    return ByteText.join(pieces, separator)
  }

  /// Counts the reading of a JSON or YAML document.
  func charge(document text: [UInt8]) throws {
    try rendering.charge(bytes: text.count)
    let punctuation: [UInt8] = Array(",[{\n".utf8)
    try rendering.reserve(text.count(where: punctuation.contains), of: Self.pieceBytes)
  }

  /// Counts the making of a list of that many elements.
  func charge(elements count: Int) throws {
    try rendering.charge(count)
    try rendering.reserve(count, of: MemoryLayout<TemplateValue>.stride)
  }
}
