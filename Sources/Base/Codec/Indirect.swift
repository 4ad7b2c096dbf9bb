/// An optional part of a record that lies outside it.
///
/// Most records have parts that are rarely there and large when they are; inline they would make every copy of the record
/// pay for them. The storage is immutable, so copies share it and a change makes a new one. A field list passes the
/// wrapper itself (`&_connect`): a writer then visits the part where it lies.
@propertyWrapper
public struct Indirect<Value: FieldValue>: FieldValue {
  @usableFromInline var storage: Shared<Value>?

  /// Puts the value on the heap; nil takes no memory there.
  @inlinable public init(wrappedValue: Value?) { storage = wrappedValue.map(Shared.init) }

  /// The value; setting it makes a new box, so that copies keep theirs.
  @inlinable public var wrappedValue: Value? {
    get { storage?.value }
    set { storage = newValue.map(Shared.init) }
  }

  /// No value.
  @inlinable public static var zeroValue: Indirect { Indirect(wrappedValue: nil) }
  /// Whether it is `zeroValue`, which the binary format leaves out.
  @inlinable public var isZero: Bool { storage == nil }

  /// Writes the value, or `null` for none.
  @inlinable public func write(to writer: inout JSONWriter) {
    if let storage { storage.value.write(to: &writer) } else { writer.writeNull() }
  }
  /// `null` leaves it as it is; anything else is read as the value.
  public mutating func read(from reader: inout JSONReader, at index: Int) {
    if reader.isNull(at: index) { return }
    var value = storage?.value ?? Value.zeroValue
    value.read(from: &reader, at: index)
    storage = Shared(value)
  }

  /// That of the value: none is left out.
  @inlinable public static var wire: WireType { Value.wire }
  /// As `wire` says, without a key before it.
  @inlinable public func write(to writer: inout BinaryWriter) { storage?.value.write(to: &writer) }
  /// Key and value; nothing for none.
  @inlinable public func writeField(_ tag: Int, to writer: inout BinaryWriter) {
    guard let storage else { return }
    writer.key(tag, Value.wire)
    storage.value.write(to: &writer)
  }
  /// Reads what `write(to:)` wrote; anything else is the reader's error.
  @inlinable public mutating func read(from reader: inout BinaryReader) {
    var value = Value.zeroValue
    value.read(from: &reader)
    storage = Shared(value)
  }

  /// As the structural diff compares and shows it.
  public var tree: FieldTree { storage?.value.tree ?? .null }
}
