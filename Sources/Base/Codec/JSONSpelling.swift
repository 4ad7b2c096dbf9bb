extension JSON {
  /// The value of a text, with each number as the string that spells it there. `JSONValue` keeps only a number's value, so it
  /// cannot tell `1.50` from `1.5`, and rounds integers beyond 64 bits.
  public static func spelling(of bytes: [UInt8], limits: JSONLimits) throws(CodecError) -> JSONValue {
    let quote: UInt8 = UInt8(ascii: "\"")
    var quoted: [UInt8] = []
    var position: Int = 0
    for entry in try JSONDocument(bytes, limits: limits).entries where entry.kind == .integer || entry.kind == .double {
      quoted += bytes[position..<Int(entry.start)] + [quote]
      quoted += bytes[Int(entry.start)..<Int(entry.end)] + [quote]
      position = Int(entry.end)
    }
    return try decode(JSONValue.self, from: quoted + bytes[position...], limits: limits)
  }
}
