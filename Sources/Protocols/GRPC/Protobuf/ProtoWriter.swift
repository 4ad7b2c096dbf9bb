/// Appends the fields of a message to `bytes`.
struct ProtoWriter: ProtoVisitor {
  private(set) var bytes: [UInt8] = []

  mutating func field<Value: ProtoScalar>(_ number: Int, _ value: inout Value) {
    if value != Value() { write(number, value.wire) }
  }

  mutating func field<Value: ProtoScalar>(_ number: Int, _ values: inout [Value]) {
    if case .bytes = Value().wire {
      for value in values { write(number, value.wire) }
    } else if !values.isEmpty {
      // Numbers are packed into one field.
      var packed: ProtoWriter = ProtoWriter()
      for value in values { packed.write(value.wire) }
      write(number, .bytes(packed.bytes[...]))
    }
  }

  mutating func field(_ number: Int, _ bytes: inout [UInt8]) {
    if !bytes.isEmpty { write(number, .bytes(bytes[...])) }
  }

  mutating func field<Message: ProtoMessage>(_ number: Int, _ message: inout Message?) {
    if let message { write(number, .bytes(Protobuf.encode(message)[...])) }
  }

  mutating func field<Message: ProtoMessage>(_ number: Int, _ messages: inout [Message]) {
    for message in messages { write(number, .bytes(Protobuf.encode(message)[...])) }
  }

  private mutating func write(_ number: Int, _ value: WireValue) {
    write(.varint(UInt64(number) << 3 | value.wireType))
    write(value)
  }

  private mutating func write(_ value: WireValue) {
    switch value {
    case .varint(var rest):
      while rest > 0x7f {
        bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
        rest >>= 7
      }
      bytes.append(UInt8(rest))
    case .fixed64(let bits): withUnsafeBytes(of: bits.littleEndian) { bytes += $0 }
    case .fixed32(let bits): withUnsafeBytes(of: bits.littleEndian) { bytes += $0 }
    case .bytes(let content):
      write(.varint(UInt64(content.count)))
      bytes += content
    }
  }
}
