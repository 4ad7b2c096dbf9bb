public import State
internal import Synchronization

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

  private struct Contents {
    /// From `first` on; what is before is forgotten.
    var kept: [Changes] = []
    var first = 0
    var records = 0
    var followers: [UInt64: AsyncStream<Changes>.Continuation] = [:]
    /// The followers that also want the health of jobs, and its newest changes, which take no room from the others.
    var healthFollowers: Set<UInt64> = []
    var keptHealth: [Changes] = []
    var next: UInt64 = 0
    var isClosed = false
  }

  private let contents = Mutex(Contents())

  /// Everything from `index` on: what is kept of it at once, the rest as it happens. Ends when the server stops, or when
  /// more waits than a follower may leave waiting.
  /// - Parameter withHealth: changes of jobs' health, too. They come some moments after the entry whose index they have.
  public func follow(from index: UInt64, withHealth: Bool = false) -> AsyncStream<Changes> {
    let (stream, continuation) = AsyncStream.makeStream(
      of: Changes.self, bufferingPolicy: .bufferingOldest(Self.waitingEntries + Self.keptRecords * (withHealth ? 2 : 1))
    )
    let token = contents.withLock { contents -> UInt64? in
      if contents.isClosed { return nil }
      let kept: [Changes] = contents.kept[contents.first...] + (withHealth ? contents.keptHealth : [])
      for changes in kept.sorted(by: { $0.index < $1.index }) where changes.index >= index {
        continuation.yield(changes)
      }
      contents.next += 1
      if withHealth { contents.healthFollowers.insert(contents.next) }
      contents.followers[contents.next] = continuation
      return contents.next
    }
    guard let token else {
      continuation.finish()
      return stream
    }
    continuation.onTermination = { [weak self] _ in
      self?.contents.withLock { contents in
        contents.followers[token] = nil
        contents.healthFollowers.remove(token)
      }
    }
    return stream
  }

  func publish(_ all: some Sequence<Changes>) {
    let late = contents.withLock { contents -> [AsyncStream<Changes>.Continuation] in
      var late: [AsyncStream<Changes>.Continuation] = []
      for changes in all where changes.records.contains(where: isTold) {
        contents.kept.append(changes)
        contents.records += changes.records.count
        for (token, follower) in contents.followers {
          guard case .dropped = follower.yield(changes) else { continue }
          late.append(follower)
          contents.followers[token] = nil
        }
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
      return late
    }
    // Ending a stream runs its `onTermination`, which takes the lock.
    for follower in late { follower.finish() }
  }

  func publish(health: Changes) {
    let late = contents.withLock { contents -> [AsyncStream<Changes>.Continuation] in
      contents.keptHealth.append(health)
      var count: Int = contents.keptHealth.reduce(0) { $0 + $1.jobHealth.count }
      while count > Self.keptRecords, contents.keptHealth.count > 1 {
        count -= contents.keptHealth.removeFirst().jobHealth.count
      }
      var late: [AsyncStream<Changes>.Continuation] = []
      for token in contents.healthFollowers {
        guard let follower = contents.followers[token], case .dropped = follower.yield(health) else { continue }
        late.append(follower)
        contents.followers[token] = nil
      }
      return late
    }
    for follower in late { follower.finish() }
  }

  /// Rows without events, such as locks that are renewed all the time, must not evict the changes that followers return for.
  private func isTold(_ record: Changes.Change) -> Bool {
    if case .row(let row) = record { row.hasEvents } else { true }
  }

  /// Ends every stream and forgets what is kept: changes are missing between them and what comes next.
  func dropFollowers() {
    let followers = contents.withLock { contents in
      (contents.kept, contents.first, contents.records, contents.keptHealth) = ([], 0, 0, [])
      defer { contents.followers = [:] }
      return Array(contents.followers.values)
    }
    for follower in followers { follower.finish() }
  }

  /// Ends every stream for good.
  func close() {
    contents.withLock { $0.isClosed = true }
    dropFollowers()
  }
}
