internal import Async
internal import Locks
public import State

/// Hands what changes to those who follow it, and keeps the newest changes for those who come later.
///
/// What is kept is bounded by the number of changed records. A follower that does not keep up is let go: its stream ends,
/// and it comes back with the last index that it saw.
public final class EventBroker: Sendable {
  /// Changed records that are kept: what a follower misses in the moments that it takes to come back, and as many as the
  /// documentation promises. More would cost every write, as the older versions of records that they keep alive have long
  /// left the processor's cache.
  static let keptRecords = 100
  /// Entries that wait for one follower.
  static let waitingEntries = 1024

  private enum Topic { case records, health }

  private struct Contents {
    /// From `first` on; what is before is forgotten.
    var kept: [Changes] = []
    var first = 0
    var records = 0
    /// The newest changes of jobs' health, which take no room from the others.
    var keptHealth: [Changes] = []
    var isClosed = false
  }

  private let contents = Mutex(Contents())
  private let followers: Broadcast<Topic, Changes> = Broadcast()
  private let newFollowers: Signal = Signal()

  /// Everything from `index` on: what is kept of it at once, the rest as it happens. Ends when the server stops, or when
  /// more waits than a follower may leave waiting.
  /// - Parameter withHealth: changes of jobs' health, too. They come some moments after the entry whose index they have.
  public func follow(from index: UInt64, withHealth: Bool = false) -> AsyncStream<Changes> {
    let stream = contents.withLock { contents -> AsyncStream<Changes>? in
      if contents.isClosed { return nil }

      let kept: [Changes] = contents.kept[contents.first...] + (withHealth ? contents.keptHealth : [])
      let missed = kept.filter { $0.index >= index }.sorted { $0.index < $1.index }
      return followers.follow(
        withHealth ? [.records, .health] : [.records], startingWith: missed, capacity: Self.waitingEntries)
    }
    if withHealth { newFollowers.notify() }
    return stream ?? AsyncStream { $0.finish() }
  }

  /// Returns as soon as somebody follows the health of jobs, or after `limit`.
  func waitForHealthFollower(for limit: Duration) async {
    await newFollowers.wait(for: limit) { followers.hasFollowers(of: .health) }
  }

  func publish(_ all: some Sequence<Changes>) {
    contents.withLock { contents in
      var wakeUps = WakeUps()
      for changes in all where changes.records.contains(where: isTold) {
        contents.kept.append(changes)
        contents.records += changes.records.count
        wakeUps.add(followers.enqueue(changes, for: .records))
      }
      while contents.records > Self.keptRecords, contents.first < contents.kept.count - 1 {
        contents.records -= contents.kept[contents.first].records.count
        contents.first += 1
      }
      // Now and then only: to close the gap is to move everything that is kept.
      if contents.first > contents.kept.count / 2 {
        contents.kept.removeFirst(contents.first)
        contents.first = 0
      }
      return wakeUps
    }.deliver()
  }

  func publish(health: Changes) {
    contents.withLock { contents in
      contents.keptHealth.append(health)
      var count: Int = contents.keptHealth.reduce(0) { $0 + $1.jobHealth.count }
      while count > Self.keptRecords, contents.keptHealth.count > 1 {
        count -= contents.keptHealth.removeFirst().jobHealth.count
      }
      return followers.enqueue(health, for: .health)
    }.deliver()
  }

  /// Rows without events, such as locks that are renewed all the time, must not evict the changes that followers return for.
  private func isTold(_ record: Changes.Change) -> Bool {
    if case .row(let row) = record { row.hasEvents } else { true }
  }

  /// Ends every stream and forgets what is kept: changes are missing between them and what comes next.
  func dropFollowers() {
    contents.withLock { $0 = Contents(isClosed: $0.isClosed) }
    followers.endStreams()
  }

  /// Ends every stream for good.
  func close() {
    contents.withLock { $0.isClosed = true }
    dropFollowers()
  }
}
