/// Values to JSON text and back (RFC 8259).
public enum JSON {
  /// - Parameter pretty: line breaks and an indentation of four spaces, as `?pretty` gives.
  public static func encode<T: FieldValue>(_ value: T, pretty: Bool = false) -> [UInt8] {
    var writer = JSONWriter(pretty: pretty)
    value.write(to: &writer)
    return writer.bytes()
  }

  /// As text; `pretty` with four spaces a level, as `?pretty` shows it.
  public static func text<T: FieldValue>(_ value: T, pretty: Bool = false) -> String {
    String(decoding: encode(value, pretty: pretty), as: UTF8.self)
  }

  /// Returns a JSON text as `text(_:pretty:)` would write its value, without building that value.
  /// - Throws: `CodecError` for text that is no JSON.
  public static func indented(_ bytes: [UInt8]) throws(CodecError) -> String {
    var reader = JSONReader(try JSONDocument(bytes))
    var writer = JSONWriter(pretty: true)
    reader.copy(at: 0, to: &writer)
    if let error = reader.error { throw error }
    return String(decoding: writer.bytes(), as: UTF8.self)
  }

  /// Reads one value; nothing but white space may follow it. Keys that the type does not name are passed over.
  /// - Throws: `CodecError` for text that is no JSON, more than `JSONDocument.maximumDepth` levels, or a value of another
  ///   kind than the field takes; the error names the field.
  public static func decode<T: FieldValue>(_ type: T.Type, from bytes: [UInt8]) throws(CodecError) -> T {
    try decode(type, from: bytes, limits: .unlimited)
  }

  /// The same within bounds on memory.
  public static func decode<T: FieldValue>(
    _ type: T.Type, from bytes: [UInt8], limits: JSONLimits
  ) throws(CodecError) -> T {
    var ignored: [String]? = nil
    return try decode(type, from: bytes, unknownKeys: &ignored, limits: limits)
  }

  /// The same, and gathers the paths of keys that the type does not name when `unknownKeys` is not nil.
  public static func decode<T: FieldValue>(
    _ type: T.Type, from bytes: [UInt8], unknownKeys: inout [String]?, limits: JSONLimits = .unlimited
  ) throws(CodecError) -> T {
    var reader = JSONReader(try JSONDocument(bytes, limits: limits), collectUnknown: unknownKeys != nil)
    var value = T.zeroValue
    value.read(from: &reader, at: 0)
    if let error = reader.error { throw error }
    if unknownKeys != nil { unknownKeys = reader.unknownKeys }
    return value
  }

  /// Reads a whole text; anything behind the value but white space is an error.
  public static func decode<T: FieldValue>(_ type: T.Type, from text: String) throws(CodecError) -> T {
    try decode(type, from: Array(text.utf8))
  }
}

extension JSONReader {
  fileprivate mutating func copy(at index: Int, to writer: inout JSONWriter) {
    let entry = document.entries[index]
    var part = index + 1
    switch entry.kind {
    case .array:
      writer.beginArray()
      while part < entry.next {
        writer.separate()
        copy(at: part, to: &writer)
        part = Int(document.entries[part].next)
      }
      writer.endArray()
    case .object:
      writer.beginObject()
      while part < entry.next {
        writer.separate()
        copy(at: part, to: &writer)
        writer.endKey()
        copy(at: part + 1, to: &writer)
        part = Int(document.entries[part + 1].next)
      }
      writer.endObject()
    case .string where !entry.flag:
      let bytes = document.bytes
      writer.write(utf8: bytes.span.extracting(Int(entry.start)..<Int(entry.end)))
    default:
      var scalar = JSONValue.null
      scalar.read(from: &self, at: index)
      scalar.write(to: &writer)
    }
  }
}
