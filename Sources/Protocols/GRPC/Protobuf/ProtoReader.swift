/// Fills the fields of a message from its bytes. Each field searches them anew, so unknown fields take no memory.
struct ProtoReader: ProtoVisitor {
  private static let maximumDepth: Int = 32
  /// An empty message takes two bytes on the wire and its whole size in memory.
  private static let maximumElements: Int = 100_000

  private let bytes: ArraySlice<UInt8>
  private let depth: Int
  private var problem: ProtobufError?

  static func read<Message: ProtoMessage>(_ bytes: ArraySlice<UInt8>, depth: Int) throws(ProtobufError) -> Message {
    guard depth <= maximumDepth else { throw ProtobufError("messages are nested more than \(maximumDepth) deep") }
    var reader: ProtoReader = ProtoReader(bytes: bytes, depth: depth)
    var message: Message = Message()
    message.visit(&reader)
    if let problem = reader.problem { throw problem }
    return message
  }

  mutating func field<Value: ProtoScalar>(_ number: Int, _ value: inout Value) {
    each(number) { wire throws(ProtobufError) in value = try Self.scalar(wire, number) }
  }

  mutating func field<Value: ProtoScalar>(_ number: Int, _ values: inout [Value]) {
    let wireType: UInt64 = Value().wire.wireType
    each(number) { wire throws(ProtobufError) in
      guard wire.wireType != wireType, case .bytes(var packed) = wire else {
        return values.append(try Self.scalar(wire, number))
      }
      while !packed.isEmpty { values.append(try Self.scalar(packed.takeValue(ofType: wireType), number)) }
    }
  }

  mutating func field(_ number: Int, _ bytes: inout [UInt8]) {
    each(number) { wire throws(ProtobufError) in bytes = Array(try Self.content(wire, number)) }
  }

  mutating func field<Message: ProtoMessage>(_ number: Int, _ message: inout Message?) {
    // A message that occurs more than once is merged, which is the same as reading its parts joined.
    var joined: [UInt8] = []
    var isPresent: Bool = false
    each(number) { wire throws(ProtobufError) in
      joined += try Self.content(wire, number)
      isPresent = true
    }
    guard isPresent, problem == nil else { return }
    do { message = try Self.read(joined[...], depth: depth + 1) as Message } catch { problem = error }
  }

  mutating func field<Message: ProtoMessage>(_ number: Int, _ messages: inout [Message]) {
    each(number) { [depth] wire throws(ProtobufError) in
      guard messages.count < Self.maximumElements else {
        throw ProtobufError("field \(number) has more than \(Self.maximumElements) elements")
      }
      messages.append(try Self.read(Self.content(wire, number), depth: depth + 1))
    }
  }

  /// Calls `take` with every occurrence of a field, and keeps the first error.
  private mutating func each(_ number: Int, _ take: (WireValue) throws(ProtobufError) -> Void) {
    var rest: ArraySlice<UInt8> = bytes
    do throws(ProtobufError) {
      while problem == nil, !rest.isEmpty {
        let key: UInt64 = try rest.takeVarint()
        guard key >> 3 != 0 else { throw ProtobufError("a field has the number 0") }
        let value: WireValue = try rest.takeValue(ofType: key & 7)
        if key >> 3 == number { try take(value) }
      }
    } catch {
      problem = error
    }
  }

  private static func scalar<Value: ProtoScalar>(_ wire: WireValue, _ number: Int) throws(ProtobufError) -> Value {
    guard let value = Value(wire: wire) else { throw ProtobufError("field \(number) is not of type \(Value.self)") }
    return value
  }

  private static func content(_ wire: WireValue, _ number: Int) throws(ProtobufError) -> ArraySlice<UInt8> {
    guard case .bytes(let content) = wire else { throw ProtobufError("field \(number) is a number, not bytes") }
    return content
  }
}

extension ArraySlice<UInt8> {
  fileprivate mutating func takeValue(ofType wireType: UInt64) throws(ProtobufError) -> WireValue {
    switch wireType {
    case 0: return .varint(try takeVarint())
    case 1: return .fixed64(try take(8).reversed().reduce(0) { $0 << 8 | UInt64($1) })
    case 2:
      let length: UInt64 = try takeVarint()
      return .bytes(try take(length))
    case 5: return .fixed32(try take(4).reversed().reduce(0) { $0 << 8 | UInt32($1) })
    default: throw ProtobufError("a field has the wire type \(wireType), which proto3 does not have")
    }
  }

  fileprivate mutating func takeVarint() throws(ProtobufError) -> UInt64 {
    var value: UInt64 = 0
    for shift in stride(from: 0, to: 64, by: 7) {
      guard let byte = popFirst() else { throw ProtobufError("the message ends inside a number") }
      value |= UInt64(byte & 0x7f) << shift
      if byte < 0x80 { return value }
    }
    throw ProtobufError("a number is longer than ten bytes")
  }

  private mutating func take(_ length: UInt64) throws(ProtobufError) -> ArraySlice<UInt8> {
    guard length <= count else { throw ProtobufError("a field of \(length) bytes is cut off after \(count)") }
    defer { self = dropFirst(Int(length)) }
    return prefix(Int(length))
  }
}
