import Services
import Synchronization
import Testing

@testable import Networking

@Suite(.timeLimit(.minutes(1))) struct HostResolverWatchTests {
  private final class HostFile: Sendable {
    let text: Mutex<String> = .init("")
  }

  @Test func eachFollowerGetsTheSettingsAndThenOnlyTheirChanges() async {
    let file: HostFile = .init()
    let watch: HostResolverWatch = .init(interval: .milliseconds(1)) { .init(parsing: file.text.withLock { $0 }) }
    file.text.withLock { $0 = "search 0.test" }

    // One after the other, so the loop may end in between.
    for round in 0..<20 {
      let (updates, sender) = AsyncStream<[String]>.makeStream()
      let follower: Task<Void, Never> = Task { await watch.follow { sender.yield($0.searches) } }
      var received = updates.makeAsyncIterator()
      #expect(await received.next() == ["\(round).test"])

      file.text.withLock { $0 = "search \(round + 1).test" }
      #expect(await received.next() == ["\(round + 1).test"])

      follower.cancel()
      await follower.value
    }
  }
}
