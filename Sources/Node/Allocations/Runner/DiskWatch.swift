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
    Task { [weak self] in while await sleep(for: .seconds(2)), await self?.check() == true {} }
  }

  /// For an allocation whose files are deleted.
  func remove(_ id: Identifier) { state.withLock { $0.entries[id] = nil } }

  private func pressure() -> (bytes: DiskPressure, inodes: DiskPressure)? {
    guard let status = try? FileDescriptor.open(directory, [.readOnly, .directory]).fileSystem() else { return nil }
    return (DiskPressure(bytesOf: status), DiskPressure(inodesOf: status))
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
    if isUrgent, let before { await chooseCulprit(before.bytes, before.inodes)?.stop(for: .nearlyFull) }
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
  private func chooseCulprit(_ bytes: DiskPressure, _ inodes: DiskPressure) -> AllocationRunner? {
    state.withLock { state in
      guard
        let id = bytes.culprit(among: state.entries.mapValues(\.bytes))
          ?? inodes.culprit(among: state.entries.mapValues(\.inodes)), var entry = state.entries[id]
      else { return nil }
      (entry.stoppedAt, entry.bytes.isStopped, entry.inodes.isStopped) = (Clock.monotonicNanoseconds, true, true)
      state.entries[id] = entry
      return entry.runner
    }
  }
}
