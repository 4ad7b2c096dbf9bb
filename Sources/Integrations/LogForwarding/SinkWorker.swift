internal import Async
internal import Linux
internal import Log

/// The thread of one sink: gathers a batch of lines, sends it until the receiver has it, and then stores the cursors.
///
/// Log files are polled. inotify would miss the supervisor's writes on kernels that report none for splice(2).
final class SinkWorker {
  private static let batchBytes: Int = 256 << 10
  private static let batchLines: Int = 4096
  /// The pause between batches that are not full, and between looks at an allocation that writes.
  private static let interval: Int64 = 200_000_000
  private static let second: Int64 = 1_000_000_000
  /// What a deleted allocation counts for in the backlog at least, which bounds their number.
  private static let smallestBacklog: Int64 = 16 << 10

  private let configuration: LogSinkConfiguration
  private let link: SinkLink
  private let log: Logger
  private let sink: any Sink
  /// Is told of an allocation that no sink needs any more.
  private let forget: (String) -> Void
  /// In the order of their turns.
  private var allocations: [FollowedAllocation] = []

  init(_ configuration: LogSinkConfiguration, link: SinkLink, log: Logger, forget: @escaping (String) -> Void) {
    (self.configuration, self.link, self.log, self.forget) = (configuration, link, log, forget)
    sink = configuration.makeSink()
  }

  func run() {
    while true {
      let isStopping: Bool = link.deadline != nil
      survey(isUrgent: isStopping)
      let (batch, isFull) = gather()
      if !batch.isEmpty {
        guard deliver(batch) else { break }
        for allocation in allocations where allocation.isInFlight {
          allocation.isInFlight = false
          allocation.storeCursors()
        }
      }
      guard isInTime, !isStopping || !batch.isEmpty else { break }
      if !isFull && !isStopping { link.sleep(until: Clock.monotonicNanoseconds + Self.interval) }
    }
    for allocation in allocations { allocation.reportDrops() }
  }

  private var isInTime: Bool { link.deadline.map { Clock.monotonicNanoseconds < $0 } ?? true }

  // MARK: - Reading

  /// Takes new allocations on, looks at those that are due, and lets go of the finished ones.
  private func survey(isUrgent: Bool = false) {
    allocations += link.takeAdded().map { FollowedAllocation($0, configuration, link: link, log: log) }
    let now: Int64 = Clock.monotonicNanoseconds
    for allocation in allocations where isUrgent || allocation.isDue(now) { allocation.look(now: now) }
    limitBacklog()
    allocations.removeAll { allocation in
      guard allocation.isFinished else { return false }
      if allocation.finish() { forget(allocation.id) }
      return true
    }
    let pending: Int64 = allocations.reduce(0) { $0 + $1.pendingBytes }
    link.count { $0.pendingBytes = pending }
  }

  /// Keeps the most recently deleted allocations that fit.
  private func limitBacklog() {
    var room: Int64 = configuration.maxBacklogBytes
    let released: [FollowedAllocation] = allocations.filter { $0.releasedAt > 0 && $0.pendingBytes > 0 }
    for allocation in released.sorted(by: { $0.releasedAt > $1.releasedAt }) {
      let size: Int64 = max(allocation.pendingBytes, Self.smallestBacklog)
      if size <= room { room -= size } else { allocation.discard() }
    }
  }

  /// The allocations take turns, so one that writes without a pause delays the others by one batch.
  private func gather() -> (batch: [LineGroup], isFull: Bool) {
    var room = BatchRoom(bytes: Self.batchBytes, lines: Self.batchLines)
    var batch: [LineGroup] = []
    for (index, allocation) in allocations.enumerated() where allocation.pendingBytes > 0 {
      batch += allocation.read(&room)
      if room.isUsedUp {
        allocations = Array(allocations[(index + 1)...] + allocations[...index])
        return (batch, true)
      }
    }
    return (batch, false)
  }

  // MARK: - Sending

  /// Returns false when the agent ends first.
  private func deliver(_ batch: [LineGroup]) -> Bool {
    var backoff: Backoff = Backoff(first: .nanoseconds(Self.interval), limit: .seconds(5))
    var progress: Int = 0
    while true {
      do throws(SinkError) {
        try sink.send(batch, progress: &progress, while: keepWaiting)
        if !link.statistics.isUp { log.info("the log sink takes lines again") }
        link.count { statistics in
          statistics.isUp = true
          statistics.forwardedLines += Int64(batch.lineCount)
          statistics.forwardedBytes += batch.reduce(0) { $0 + $1.size }
        }
        return true
      } catch {
        switch error.kind {
        case .interrupted: return false
        case .tooLarge where batch.lineCount > 1: return batch.halves.allSatisfy(deliver)
        case .tooLarge, .rejected:
          reject(batch, error)
          return true
        case .temporary:
          noteFailure(error)
          guard link.deadline == nil, wait(nanoseconds: Int64(backoff.next().nanoseconds)) else { return false }
        }
      }
    }
  }

  private func reject(_ batch: [LineGroup], _ error: SinkError) {
    link.count { $0.isUp = true }
    for group in batch {
      allocations.first { $0.id == group.labels["alloc_id"] }?.drop(group.size, .rejected, detail: error.message)
    }
  }

  private func noteFailure(_ error: SinkError) {
    if link.statistics.isUp { log.warn("failed to forward logs, retrying", ["error": error.message]) }
    link.count { statistics in
      statistics.isUp = false
      statistics.failures += 1
    }
  }

  /// While the receiver keeps a batch waiting, drops are still counted and the backlog is still bounded.
  private func keepWaiting() -> Bool {
    survey()
    return isInTime
  }

  private func wait(nanoseconds: Int64) -> Bool {
    let end: Int64 = Clock.monotonicNanoseconds + nanoseconds
    while Clock.monotonicNanoseconds < end, link.deadline == nil {
      link.sleep(until: min(end, Clock.monotonicNanoseconds + Self.second))
      survey()
    }
    return isInTime
  }
}

/// What a batch still takes.
struct BatchRoom {
  var bytes: Int
  var lines: Int

  var isUsedUp: Bool { bytes <= 0 || lines <= 0 }
}
