import Net
import Testing

@Suite struct PendingHandshakesTests {
  @Test func aFloodFromOneAddressEvictsOnlyItsOwn() {
    var pending = PendingHandshakes<Int>(capacity: 4)
    #expect(pending.begin(0, from: "honest") == nil)
    #expect((1...100).compactMap { pending.begin($0, from: "flood") } == Array(1...97))
    pending.end(0)
    #expect(pending.begin(101, from: "other") == nil && pending.count == 4)
  }

  @Test func amongEqualAddressesTheOldestGoes() {
    var pending = PendingHandshakes<Int>(capacity: 4)
    #expect((0..<10).compactMap { pending.begin($0, from: "\($0)") } == Array(0..<6))
  }

  @Test func bytesAreBoundedForEachAndForAll() {
    var pending = PendingHandshakes<Int>(capacity: 8)
    for connection in 0..<4 { _ = pending.begin(connection, from: "a") }
    #expect(pending.received(2000, on: 0) == [] && pending.received(40_000, on: 1) == [])
    #expect(pending.received(30_000, on: 2) == [1])
    #expect(pending.received(.max, on: 3) == [3] && pending.received(.max, on: 3) == [] && pending.count == 2)
  }
}
