import Codec
import Model
import Testing

@testable import ServerConnection

@Suite struct UpdateQueueTests {
  private static func update(_ number: UInt8, _ status: AllocationClientStatus = .pending) -> AllocationClientUpdate {
    var update = AllocationClientUpdate()
    update.id = Identifier(high: 0, low: UInt64(number))
    update.clientStatus = status
    return update
  }

  @Test func newsGoesAtOnceAndTakesWhatWaitsAlong() async throws {
    // Nothing but news can end this wait.
    let queue = UpdateQueue(batchInterval: .seconds(3600))
    queue.put(Self.update(1), atOnce: false)
    queue.put(Self.update(2), atOnce: false)
    async let taken = queue.take()
    queue.put(Self.update(1, .running), atOnce: true)
    #expect(await taken == [Self.update(1, .running), Self.update(2)])
    #expect(queue.isEmpty)
  }

  @Test func eventsGoAfterAMoment() async throws {
    let queue = UpdateQueue(batchInterval: .milliseconds(1))
    for round in UInt8(1)...3 {
      queue.put(Self.update(round), atOnce: false)
      #expect(await queue.take() == [Self.update(round)])
    }
  }

  @Test func whatCouldNotBeSentIsTakenAgainUnlessThereIsNewer() async throws {
    let queue = UpdateQueue(batchInterval: .seconds(3600))
    queue.put(Self.update(1), atOnce: true)
    queue.put(Self.update(2), atOnce: true)
    let taken = try #require(await queue.take())
    queue.put(Self.update(2, .running), atOnce: false)
    queue.putBack(taken)
    #expect(await queue.take() == [Self.update(2, .running), Self.update(1)])
  }

  @Test func theLatestWordIsConfirmedAndNoEarlierOne() async throws {
    let queue = UpdateQueue(batchInterval: .seconds(3600))
    let (one, two) = (Self.update(1), Self.update(2))
    queue.put(one)
    queue.put(two)
    let taken = try #require(await queue.take())
    #expect(!queue.isConfirmed(one.id))
    queue.put(Self.update(2, .running))
    queue.confirm(taken)
    #expect(queue.isConfirmed(one.id) && !queue.isConfirmed(two.id))
  }

  @Test func noMoreThanTheLimitAtOnce() async throws {
    let queue = UpdateQueue(batchInterval: .seconds(3600))
    for number in UInt8(1)...3 { queue.put(Self.update(number), atOnce: true) }
    #expect(await queue.take(limit: 2)?.count == 2)
    #expect(await queue.take(limit: 2) == [Self.update(3)])
    queue.close()
    #expect(await queue.take() == nil)
  }
}
