import Codec
import Testing

struct OutsideNumberTests {
  private struct Numbers: Record {
    var waits: [Nanoseconds] = []
    var index: UInt64 = 0
    var counts: [Int] = []
    var hash = Bits64(0)

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Waits", &waits)
      v.field(2, "Index", &index)
      v.field(3, "Counts", &counts)
      v.field(4, "Hash", &hash)
    }
  }

  @Test func numbersFromOutsideAreBoundedAndStoredOnesAreNot() throws {
    let largest = OutsideNumbers.largest
    #expect(!largest.addingReportingOverflow(largest).overflow)
    let extreme = Numbers(
      waits: [Nanoseconds(.max), Nanoseconds(.min), .hours(999_999)], index: .max, counts: [.max, .min, -7],
      hash: Bits64(.max))
    let bounded = Numbers(
      waits: [Nanoseconds(largest), Nanoseconds(-largest), .hours(999_999)], index: UInt64(largest),
      counts: [Int(largest), Int(-largest), -7], hash: Bits64(.max))

    #expect(try JSON.decode(Numbers.self, from: JSON.encode(extreme)) == bounded)
    #expect(try JSON.decode(Nanoseconds.self, from: "\"\(Int64.min)ns\"") == Nanoseconds(-largest))
    #expect(try Binary.decode(Numbers.self, fromPeer: Binary.encode(extreme)) == bounded)
    #expect(try Binary.decode(Numbers.self, from: Binary.encode(extreme)) == extreme)
  }

  @Test func anUntypedNumberIsReadWithItsRange() {
    #expect(JSONValue.int(255).integer(in: UInt8(1)...255) == 255)
    #expect(JSONValue.double(2).integer(in: 1...2) == 2)
    for other: JSONValue in [0, 256, .int(.min), .double(1.5), .double(1e300), "1", .null] {
      #expect(other.integer(in: UInt8(1)...255) == nil, "\(other)")
    }
    #expect([JSONValue.int(.min), 5, .int(.max)].map { $0.integer(clampedTo: UInt8(1)...9) } == [1, 5, 9])
    #expect(JSONValue.string("12").unquoted == 12 && JSONValue.string("a").unquoted == "a")
    #expect([JSONValue.int(-1), 60, "60"].map(\.seconds) == [.zero, .seconds(60), nil])
    #expect(JSONValue.int(.max).seconds?.count == OutsideNumbers.largest / 1_000_000_000 * 1_000_000_000)
  }
}
