internal import Async
internal import Codec
internal import Linux
internal import Locks
internal import Model
internal import Workload

/// Measures the allocations of a node from time to time, and stops the one that fills the file system. One with a `SizedDisk`
/// cannot, and is measured for its events and metrics.
package final class DiskWatch: Sendable {
  private struct Entry {
    weak var runner: AllocationRunner?
    var due: Int64
    /// When it is due while the file system is nearly full.
    var urgentlyDue: Int64 = 0
    var measuringNanoseconds: Int64 = 0
    var bytes: DiskPressure.Share = DiskPressure.Share()
    var inodes: DiskPressure.Share = DiskPressure.Share()
    /// When it was stopped for filling the file system.
    var stoppedAt: Int64?
    /// The file system before its last measurement.
    var seen: (bytes: DiskPressure, inodes: DiskPressure)?

    /// Whether so little was written to the whole file system that measuring can wait. A deletion may hide a write, so not for ever.
    func canWait(under pressure: (bytes: DiskPressure, inodes: DiskPressure)?, now: Int64) -> Bool {
      guard let seen, let pressure, now < due + 300 * DiskWatch.second else { return false }
      return pressure.bytes.distance(from: seen.bytes) < 1 << 20 && pressure.inodes.distance(from: seen.inodes) < 64
    }
  }

  private struct Reading {
    let bytes: DiskPressure
    let time: ContinuousClock.Instant = .now
  }

  private struct State {
    var entries: [Identifier: Entry] = [:]
    var isRunning: Bool = false
  }

  private static let second: Int64 = 1_000_000_000
  /// How long the files of a stopped allocation count as about to be collected.
  private static let collectionNanoseconds: Int64 = 300 * second

  private let directory: String
  private let isEnforced: Bool
  private let state: Mutex<State> = Mutex(State())

  /// - Parameter isEnforced: whether `ephemeral_disk` is a limit.
  init(directory: String, isEnforced: Bool) { (self.directory, self.isEnforced) = (directory, isEnforced) }

  /// Watches an allocation until it has ended.
  /// - Parameter isNew: whether all that it has is new on the disk.
  func add(_ runner: AllocationRunner, isNew: Bool) {
    var entry: Entry = Entry(runner: runner, due: Clock.monotonicNanoseconds + Self.second)
    if isNew, let (bytes, inodes) = pressure() {
      entry.bytes.record(excess: 0, under: bytes)
      entry.inodes.record(excess: 0, under: inodes)
    }
    let begins: Bool = state.withLock { state in
      if state.entries[runner.id] == nil { state.entries[runner.id] = entry }
      defer { state.isRunning = true }
      return !state.isRunning
    }
    guard begins else { return }
    Task { [weak self] in
      // Apart from the measurements, which can take minutes.
      let lookout: Task<Void, Never> = Task { [weak self] in
        var last: Reading?
        while let reading = await self?.stopRunaways(since: last),
          await sleep(for: reading.bytes.safePause(since: (last ?? reading).bytes))
        {
          last = reading
        }
      }
      while await sleep(for: .seconds(2)), await self?.check() == true {}
      lookout.cancel()
    }
  }

  /// For an allocation whose files are deleted.
  func remove(_ id: Identifier) { state.withLock { $0.entries[id] = nil } }

  private func pressure() -> (bytes: DiskPressure, inodes: DiskPressure)? {
    guard let status = try? FileDescriptor.open(directory, [.readOnly, .directory]).fileSystem() else { return nil }
    return (DiskPressure(bytesOf: status), DiskPressure(inodesOf: status))
  }

  /// Reads the free space. If it is running out, kills the allocations that cause this, before their neighbours' writes fail.
  private func stopRunaways(since last: Reading?) async -> Reading {
    let reading: Reading = await BlockingPool.node.run {
      Reading(bytes: self.pressure()?.bytes ?? DiskPressure(total: .max, free: .max, largestMargin: 0))
    }
    guard let last, reading.bytes.isRunningOut(since: last.bytes, elapsed: reading.time - last.time) else {
      return reading
    }

    // Those that are quick to measure come first.
    let running = state.withLock { $0.entries }.filter { $0.value.stoppedAt == nil }
    for (id, entry) in running.sorted(by: { $0.value.measuringNanoseconds < $1.value.measuringNanoseconds }) {
      await measure(id, entry.runner)
      await markStopped { $0[id]?.bytes.isRunaway == true ? id : nil }?.killForFillingDisk()
    }
    return reading
  }

  /// - Returns: whether anything is left to watch.
  private func check() async -> Bool {
    let before = await BlockingPool.node.run { self.pressure() }
    let isUrgent: Bool = before.map { $0.bytes.isNearlyFull || $0.inodes.isNearlyFull } ?? false
    let now: Int64 = Clock.monotonicNanoseconds
    for (id, entry) in state.withLock({ $0.entries }) {
      if let stoppedAt = entry.stoppedAt {
        if now - stoppedAt > Self.collectionNanoseconds { remove(id) }
      } else if now >= (isUrgent ? entry.urgentlyDue : entry.due) {
        if !isUrgent, !isEnforced, entry.canWait(under: before, now: now),
          await entry.runner?.plan.namespace.isStrict != true
        {
          continue
        }
        await measure(id, entry.runner)
        state.withLock { $0.entries[id]?.seen = before }
      }
    }
    if isUrgent, let (bytes, inodes) = before {
      let culprit: AllocationRunner? = markStopped { entries in
        bytes.culprit(among: entries.mapValues(\.bytes)) ?? inodes.culprit(among: entries.mapValues(\.inodes))
      }
      await culprit?.killForFillingDisk()
    }
    return state.withLock { state in
      state.isRunning = !state.entries.isEmpty
      return state.isRunning
    }
  }

  private func measure(_ id: Identifier, _ runner: AllocationRunner?) async {
    let began: Int64 = Clock.monotonicNanoseconds
    guard let (use, limit) = await runner?.measureDisk() else { return remove(id) }
    let ended: Int64 = Clock.monotonicNanoseconds
    guard let (bytes, inodes) = await BlockingPool.node.run({ self.pressure() }) else { return }
    state.withLock { state in
      guard var entry = state.entries[id] else { return }
      // A hundredth of a CPU at most, and a tenth while it is urgent.
      // A disk of its own is cheap to measure, and its new logs count against the limit until then.
      let leastPause: Int64 = use.isBounded ? Self.second : 9 * Self.second
      entry.due = began + min(max((ended - began) * 100, leastPause), 600 * Self.second)
      entry.measuringNanoseconds = ended - began
      entry.urgentlyDue = began + min((ended - began) * 10, 60 * Self.second)
      // An enforced disk was set aside at once, and can take no more.
      if !use.isBounded {
        entry.bytes.record(excess: use.bytes - min(use.bytes, limit), under: bytes)
        entry.inodes.record(excess: use.inodes - min(use.inodes, limit / DiskUse.leastBytes), under: inodes)
      }
      state.entries[id] = entry
    }
  }

  /// Marks the allocation that is to be stopped, if there is one.
  private func markStopped(_ choose: ([Identifier: Entry]) -> Identifier?) -> AllocationRunner? {
    state.withLock { state in
      guard let id = choose(state.entries), var entry = state.entries[id], entry.stoppedAt == nil else { return nil }
      (entry.stoppedAt, entry.bytes.isStopped, entry.inodes.isStopped) = (Clock.monotonicNanoseconds, true, true)
      state.entries[id] = entry
      return entry.runner
    }
  }
}
