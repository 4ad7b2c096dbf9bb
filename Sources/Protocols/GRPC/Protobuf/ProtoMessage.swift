/// A Protocol Buffers message (proto3). It lists its fields once, with their numbers, for both directions.
public protocol ProtoMessage: Sendable {
  /// The message with every field at its default.
  init()
  /// Calls `field` for each field.
  mutating func visit(_ v: inout some ProtoVisitor)
}

/// Reads or writes the fields of a message. Enumerations are `Int32`; a `oneof` of messages is several optional fields.
public protocol ProtoVisitor {
  /// A number, `bool` or `string`.
  mutating func field<Value: ProtoScalar>(_ number: Int, _ value: inout Value)
  /// A `repeated` number, `bool` or `string`.
  mutating func field<Value: ProtoScalar>(_ number: Int, _ values: inout [Value])
  /// `bytes`.
  mutating func field(_ number: Int, _ bytes: inout [UInt8])
  /// A message.
  mutating func field<Message: ProtoMessage>(_ number: Int, _ message: inout Message?)
  /// A `repeated` message.
  mutating func field<Message: ProtoMessage>(_ number: Int, _ messages: inout [Message])
}

extension ProtoVisitor {
  /// A `map<string, string>`, which is a repeated pair on the wire. The last pair of a key counts.
  public mutating func field(_ number: Int, _ map: inout [String: String]) {
    var pairs: [MapEntry] = map.map { MapEntry(key: $0.key, value: $0.value) }.sorted { $0.key < $1.key }
    field(number, &pairs)
    map = Dictionary(pairs.map { ($0.key, $0.value) }) { _, last in last }
  }
}

private struct MapEntry: ProtoMessage {
  var key: String = ""
  var value: String = ""

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &key)
    v.field(2, &value)
  }
}

/// A message without fields, or one whose fields are of no interest.
public struct ProtoEmpty: ProtoMessage, Equatable {
  /// The only value.
  public init() {}
  /// There are no fields.
  public mutating func visit(_ v: inout some ProtoVisitor) {}
}

/// Bytes that are not the message they should be.
public struct ProtobufError: Error, Equatable, CustomStringConvertible {
  /// What is wrong with them.
  public let description: String

  init(_ description: String) { self.description = description }
}

/// The binary format of Protocol Buffers.
public enum Protobuf {
  /// The bytes of a message. Fields that have their default value are left out.
  public static func encode(_ message: some ProtoMessage) -> [UInt8] {
    var writer: ProtoWriter = ProtoWriter()
    var copy = message
    copy.visit(&writer)
    return writer.bytes
  }

  /// Reads a message, skipping fields that it does not have.
  public static func decode<Message: ProtoMessage>(
    _: Message.Type, from bytes: [UInt8]
  ) throws(ProtobufError) -> Message {
    try ProtoReader.read(bytes[...], depth: 0)
  }
}
