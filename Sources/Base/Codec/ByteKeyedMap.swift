/// A map of strings whose keys are compared as UTF-8 bytes. Unlike `[String: String]`, it keeps keys apart that differ only in
/// Unicode normalization. Both have the same JSON and binary encodings.
public struct ByteKeyedMap: Sendable {
  private var values: [[UInt8]: String] = [:]

  /// The empty map.
  public init() {}

  /// A map with the entries of a dictionary.
  public init(_ dictionary: [String: String]) {
    for (key, value) in dictionary { self[key] = value }
  }

  /// Whether there is no entry.
  public var isEmpty: Bool { values.isEmpty }

  /// The entries, in the order of their keys' bytes.
  public var entries: [(key: String, value: String)] {
    values.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map {
      (String(decoding: $0.key, as: UTF8.self), $0.value)
    }
  }

  /// The value of the key that has exactly these bytes.
  public subscript(key: String) -> String? {
    get { values[Array(key.utf8)] }
    set { values[Array(key.utf8)] = newValue }
  }

  /// The same keys with transformed values.
  public func mapValues(_ transform: (String) -> String) -> ByteKeyedMap {
    var result: ByteKeyedMap = self
    result.values = values.mapValues(transform)
    return result
  }
}

extension ByteKeyedMap: ExpressibleByDictionaryLiteral {
  /// The last value of a repeated key wins.
  public init(dictionaryLiteral elements: (String, String)...) {
    for (key, value) in elements { self[key] = value }
  }
}

extension ByteKeyedMap: FieldValue {
  /// The empty map.
  public static var zeroValue: ByteKeyedMap { ByteKeyedMap() }
  /// Whether it is `zeroValue`, which the binary format leaves out.
  public var isZero: Bool { isEmpty }
  /// True: JSON shows an empty one as `null` unless the field says otherwise.
  public static var isCollection: Bool { true }
  /// Each entry is a record of key and value.
  public static var wire: WireType { .delimited }

  /// Writes an object.
  public func write(to writer: inout JSONWriter) {
    writer.beginObject()
    for (key, value) in entries {
      writer.key(key)
      value.write(to: &writer)
    }
    writer.endObject()
  }

  /// Reads an object.
  public mutating func read(from reader: inout JSONReader, at index: Int) {
    guard reader.error == nil, !reader.isNull(at: index) else { return }
    guard reader.kind(at: index) == .object else { return reader.fail(at: index, expected: "an object") }
    values = [:]
    let members = reader.members(of: index)
    guard reader.reserve(members.count, of: (String, String).self, at: index) else { return }
    for member in members where reader.error == nil {
      var entry: Entry = Entry(key: reader.string(at: member.key))
      reader.within("[\(entry.key)]") { entry.value.read(from: &$0, at: member.value) }
      self[entry.key] = entry.value
    }
  }

  /// Writes the entries as a nested list.
  public func write(to writer: inout BinaryWriter) { records.write(to: &writer) }

  /// Reads what `write(to:)` wrote.
  public mutating func read(from reader: inout BinaryReader) {
    var records: [Entry] = []
    records.read(from: &reader)
    for record in records { self[record.key] = record.value }
  }

  /// Writes one occurrence of the field for each entry.
  public func writeField(_ tag: Int, to writer: inout BinaryWriter) { records.writeField(tag, to: &writer) }

  /// Reads one occurrence, which adds an entry.
  public mutating func readField(from reader: inout BinaryReader) {
    var record: Entry = Entry()
    record.read(from: &reader)
    if reader.error == nil { self[record.key] = record.value }
  }

  /// As the structural diff compares and shows it.
  public var tree: FieldTree { .map(entries.map { FieldTree.Member(name: $0.key, options: [], tree: $0.value.tree) }) }

  private var records: [Entry] { entries.map { Entry(key: $0.key, value: $0.value) } }

  private struct Entry: Record {
    var key: String = ""
    var value: String = ""

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "key", &key)
      v.field(2, "value", &value)
    }
  }
}
