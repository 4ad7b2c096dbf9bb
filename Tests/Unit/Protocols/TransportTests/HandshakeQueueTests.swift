import Linux
import Testing

@testable import Transport

@Suite struct HandshakeQueueTests {
  @Test func whatIsBegunComesFirstAndThenTheNewest() {
    var queue = HandshakeQueue()
    for token in 1...5 as ClosedRange<UInt64> {
      queue.add(token, .readable, at: token.isMultiple(of: 2) ? .begun : .fresh)
    }
    queue.add(1, .writable, at: .fresh)
    let served = (0..<10).compactMap { _ in queue.next() }
    #expect(served.map(\.token) == [2, 4, 5, 3, 1] && served.last?.events == [.readable, .writable] && queue.isEmpty)
  }
}
