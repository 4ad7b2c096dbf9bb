import Codec
import Testing

struct RequestNumberTests {
  private struct Numbers: Record {
    var waits: [Nanoseconds] = []
    var index: UInt64 = 0

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Waits", &waits)
      v.field(2, "Index", &index)
    }
  }

  @Test func requestsAreBoundedAndStoredDataIsNot() throws {
    let text = Array(#"{"Waits": [\#(Int64.max), "\#(Int64.min)ns", "999999h"], "Index": \#(UInt64.max)}"#.utf8)
    let largest: Int64 = RequestNumbers.largest
    let bounded: [Nanoseconds] = [Nanoseconds(largest), Nanoseconds(-largest), .hours(999_999)]
    #expect(!largest.addingReportingOverflow(largest).overflow)

    let asked = try JSON.decode(Numbers.self, from: text, limits: .request)
    #expect(asked.waits == bounded && asked.index == largest)
    let stored = try Binary.decode(Numbers.self, from: Binary.encode(try JSON.decode(Numbers.self, from: text)))
    #expect(stored.waits.prefix(2).map(\.count) == [.max, .min] && stored.index == .max)
    let called = try Binary.decode(Numbers.self, fromRequest: Binary.encode(stored))
    #expect(called.waits == bounded && called.index == .max)
  }
}
