import GRPC
import Testing

struct Sample: ProtoMessage, Equatable {
  var number: Int32 = 0
  var text = ""
  var children: [Sample] = []
  var numbers: [Int32] = []
  var map: [String: String] = [:]
  var real = 0.0
  var bytes: [UInt8] = []
  var empty: ProtoEmpty?
  var texts: [String] = []

  mutating func visit(_ v: inout some ProtoVisitor) {
    v.field(1, &number)
    v.field(2, &text)
    v.field(3, &children)
    v.field(4, &numbers)
    v.field(5, &map)
    v.field(6, &real)
    v.field(7, &bytes)
    v.field(8, &empty)
    v.field(300, &texts)
  }
}

@Suite struct ProtobufTests {
  @Test(
    arguments: [
      (Sample(), []),
      (Sample(number: 150), [0x08, 0x96, 0x01]),
      (Sample(number: -2), [0x08, 0xfe, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01]),
      (Sample(text: "é"), [0x12, 2, 0xc3, 0xa9]),
      (Sample(children: [Sample(number: 1), Sample()]), [0x1a, 2, 0x08, 1, 0x1a, 0]),
      (Sample(numbers: [3, 270]), [0x22, 3, 3, 0x8e, 2]),
      (Sample(map: ["a": "b"]), [0x2a, 6, 0x0a, 1, 0x61, 0x12, 1, 0x62]),
      (Sample(real: 1), [0x31, 0, 0, 0, 0, 0, 0, 0xf0, 0x3f]),
      (Sample(empty: ProtoEmpty()), [0x42, 0]),
      (Sample(texts: ["", "a"]), [0xe2, 0x12, 0, 0xe2, 0x12, 1, 0x61]),
    ] as [(Sample, [UInt8])])
  func messagesHaveTheirStandardEncoding(message: Sample, bytes: [UInt8]) throws {
    #expect(Protobuf.encode(message) == bytes)
    #expect(try Protobuf.decode(Sample.self, from: bytes) == message)
  }

  @Test func numbersOf64BitsAreBounded() throws {
    struct Wide: ProtoMessage, Equatable {
      var signed: [Int64] = []
      var unsigned: [UInt64] = []

      mutating func visit(_ v: inout some ProtoVisitor) {
        v.field(1, &signed)
        v.field(2, &unsigned)
      }
    }
    let read = try Protobuf.decode(
      Wide.self, from: Protobuf.encode(Wide(signed: [.min, -1, .max], unsigned: [7, .max])))
    #expect(read == Wide(signed: [1 - 1 << 62, -1, 1 << 62 - 1], unsigned: [7, 1 << 62 - 1]))
  }

  @Test func unknownFieldsAreSkippedAndUnpackedNumbersRead() throws {
    let unknown: [UInt8] = [0x78, 1, 0x7a, 1, 9, 0x7d, 1, 2, 3, 4, 0x79, 1, 2, 3, 4, 5, 6, 7, 8]
    #expect(try Protobuf.decode(Sample.self, from: [0x20, 5] + unknown + [0x20, 6]) == Sample(numbers: [5, 6]))
  }

  @Test(
    arguments: [
      [0x08], [0x12, 5, 1], [0x00, 1], [0x0b], [0x0a, 0], [0x10, 1], [0x12] + Array(repeating: 0xff, count: 9) + [1],
      [0x08] + Array(repeating: 0x80, count: 11),
    ] as [[UInt8]])
  func malformedBytesAreRefused(bytes: [UInt8]) {
    #expect(throws: ProtobufError.self) { try Protobuf.decode(Sample.self, from: bytes) }
  }

  @Test func nestingIsLimited() {
    let deep = (0..<40).reduce(Sample()) { inner, _ in Sample(children: [inner]) }
    #expect(throws: ProtobufError.self) { try Protobuf.decode(Sample.self, from: Protobuf.encode(deep)) }
  }
}
