internal import Async
internal import Isolation
internal import Linux
internal import Locks
internal import Supervisor

/// An agent's copies of the host's directories. Tasks share a snapshot until the host changes its directory.
///
/// A snapshot stays on disk while a task holds it, or while it is the latest of its directory. The latest snapshot of /etc is
/// given up soon after its last task. Those that are slow to make last until their directory changes, also across reboots.
final class HostSnapshots: Sendable {
  /// The snapshot that the next task would get of a directory.
  private struct Latest {
    let snapshot: StoredSnapshot
    let source: SnapshotSource
    let foundAt: Int64 = Clock.monotonicNanoseconds
    /// It was current at this time or later, so it is good for every start that had asked by then.
    var checkedAt: Int64
    var usedAt: Int64 = Clock.monotonicNanoseconds
  }

  /// The collections are by `SnapshotSource.key`.
  private struct State {
    var latest: [String: Latest] = [:]
    var failures: [String: (error: SystemError, until: Int64)] = [:]
    var isSweepScheduled: Bool = false
  }

  /// A copy that keeps failing takes at most one part in so many of the time.
  private static let retryShare: Int64 = 100
  /// By then the kernel has written the files, so that syncing them holds nobody up.
  private static let syncAfterNanoseconds: Int64 = 60_000_000_000
  /// Larger copies can hold a start up for minutes.
  private static let mostCopiedBytes: UInt64 = 4 << 30
  private static let mostCopiedFiles: Int = 20_000

  private let store: String
  private let runtimeDirectory: String
  private let copiesEverything: Bool
  private let lingerNanoseconds: Int64
  private let watch: SourceWatch = .init()
  private let closing: Cancellation = .init()
  /// Each has one thread, so that simultaneous starts make one snapshot. /etc never waits behind a Java runtime.
  private let smallCopies: BlockingPool = .init(named: "small-copies", threads: 1)
  private let largeCopies: BlockingPool = .init(named: "large-copies", threads: 1)
  private let upkeep: BlockingPool = .init(named: "snapshots", threads: 1)
  private let state: Mutex<State> = .init(State())
  private let tasks: Mutex<[String: [StoredSnapshot]]> = .init([:])

  /// - Parameters:
  ///   - runtimeDirectory: the supervisor's, whose records tell which snapshots are in use.
  ///   - lingerNanoseconds: how long an unused snapshot of /etc waits for another task.
  init(store: String, runtimeDirectory: String, copiesEverything: Bool, lingerNanoseconds: Int64 = 10_000_000_000) {
    self.store = store
    self.runtimeDirectory = runtimeDirectory
    self.copiesEverything = copiesEverything
    self.lingerNanoseconds = lingerNanoseconds
  }

  // MARK: - Finding and making

  /// Returns an existing snapshot that shows the directory as it was at `askedAt` or later. Blocks.
  func current(_ source: SnapshotSource, since askedAt: Int64) -> StoredSnapshot? {
    let now = Clock.monotonicNanoseconds

    guard let latest = state.withLock({ $0.latest[source.key] }) else {
      // The store was searched before the attempt that failed.
      if state.withLock({ $0.failures[source.key] != nil }) { return nil }

      let paths = StoredSnapshot.paths(in: store, prefix: source.key + "-")
      let found = paths.compactMap(StoredSnapshot.reusable).first
      if let found { remember(found, of: source, checkedAt: now) }
      return found
    }
    if latest.checkedAt >= askedAt { return latest.snapshot }

    let isCurrent = watch.isCurrent(latest.snapshot)
    state.withLock { state in
      guard state.latest[source.key]?.snapshot === latest.snapshot else { return }
      if isCurrent { state.latest[source.key]?.checkedAt = now } else { state.latest[source.key] = nil }
    }
    return isCurrent ? latest.snapshot : nil
  }

  /// Returns a current snapshot, which is made unless another caller has just done that.
  func make(_ source: SnapshotSource, since askedAt: Int64) async throws(SystemError) -> StoredSnapshot {
    let pool = source.kind == .configuration ? smallCopies : largeCopies
    return try await pool.run { [self] () throws(SystemError) in
      if let found = current(source, since: askedAt) { return found }

      let began = Clock.monotonicNanoseconds
      if let failure = state.withLock({ $0.failures[source.key] }), began < failure.until { throw failure.error }

      do throws(SystemError) {
        let made = try StoredSnapshot.make(
          source, by: rules(for: source), in: store, runtimeDirectory: runtimeDirectory)
        remember(made, of: source, checkedAt: began)
        return made
      } catch {
        let until = began + (Clock.monotonicNanoseconds - began) * Self.retryShare
        state.withLock { $0.failures[source.key] = (error, until) }
        throw error
      }
    }
  }

  private func rules(for source: SnapshotSource) throws(SystemError) -> SnapshotBuilder.Rules {
    if closing.isCancelled { throw SnapshotBuilder.cancelled }
    try Files.makeDirectories(store, permissions: 0o700)

    var rules = source.rules
    rules.isCancelled = { [closing] in closing.isCancelled }
    rules.mostCopiedBytes = try FileDescriptor.open(store, [.path, .directory]).fileSystem().availableBytes / 4
    if !copiesEverything {
      rules.mostCopiedBytes = min(rules.mostCopiedBytes, Self.mostCopiedBytes)
      rules.mostCopiedFiles = Self.mostCopiedFiles
    }
    return rules
  }

  private func remember(_ snapshot: StoredSnapshot, of source: SnapshotSource, checkedAt: Int64) {
    state.withLock { state in
      state.latest[source.key] = Latest(snapshot: snapshot, source: source, checkedAt: checkedAt)
      state.failures[source.key] = nil
    }
    scheduleSweep()
  }

  // MARK: - Tasks

  /// Keeps a snapshot until `release`.
  func hold(_ snapshot: StoredSnapshot, for task: String) { tasks.withLock { $0[task, default: []].append(snapshot) } }

  /// Holds the snapshots of tasks that were found running.
  func adopt(_ ids: Set<String>) {
    scheduleSweep()
    if ids.isEmpty { return }

    // At once, because a task may be released while its record is being read.
    tasks.withLock { for id in ids where $0[id] == nil { $0[id] = [] } }

    upkeep.submit { [self] in
      var opened: [String: StoredSnapshot] = [:]

      // While a record cannot be read, `StoredSnapshot.removeIfUnused` removes nothing.
      for (id, sandbox) in (try? RecordedTasks.sandboxes(in: runtimeDirectory)) ?? [:] {
        for files in sandbox.snapshots where opened[files] == nil {
          opened[files] = try? StoredSnapshot(at: Files.parent(of: files))
        }
        let held: [StoredSnapshot] = sandbox.snapshots.compactMap { opened[$0] }
        tasks.withLock { if $0[id]?.isEmpty == true { $0[id] = held } }
      }
    }
  }

  /// The supervisor has forgotten the task, or has not started it.
  func release(_ task: String) {
    guard let held = tasks.withLock({ $0.removeValue(forKey: task) }) else { return }

    let paths = held.map(\.path)
    let now = Clock.monotonicNanoseconds
    state.withLock { state in
      for (key, latest) in state.latest where paths.contains(latest.snapshot.path) { state.latest[key]?.usedAt = now }
    }
    scheduleSweep()
  }

  /// Whether the store has a Java runtime. One that the host has removed goes soon after its last task. Blocks.
  var hasRuntime: Bool { !StoredSnapshot.paths(in: store, prefix: SnapshotSource.Kind.runtime.rawValue).isEmpty }

  /// The copies of one of the host's files that tasks see. Blocks.
  func copies(of path: String) -> [String] {
    let real: String = path.realPath
    guard let mountID = try? FileStatus.of(real).mountID else { return [] }

    let all: [(String, StoredSnapshot)] = tasks.withLock { $0.values.joined().map { ($0.path, $0) } }
    return Dictionary(all) { first, _ in first }.values.compactMap { snapshot -> String? in
      guard let source = snapshot.source, let relative = real.path(below: source),
        (try? FileStatus.of(source).mountID) == mountID
      else { return nil }

      // Through a symbolic or hard link, it could be a file of the host.
      let copy: String = "\(snapshot.files.realPath)/\(relative)"
      return copy.realPath == copy && (try? FileStatus.of(copy).links) == 1 ? copy : nil
    }
  }

  // MARK: - Removing

  /// Has the unused snapshots removed, unless a sweep is already scheduled.
  /// - Parameter delay: in nanoseconds; nil for the time after which a snapshot that is released now expires.
  func scheduleSweep(after delay: Int64? = nil) {
    let wasScheduled = state.withLock { state in
      defer { state.isSweepScheduled = true }
      return state.isSweepScheduled
    }
    if wasScheduled { return }

    Task {
      await sleep(for: .nanoseconds(delay ?? lingerNanoseconds))
      state.withLock { $0.isSweepScheduled = false }
      if !closing.isCancelled { upkeep.submit { self.sweep() } }
    }
  }

  /// Ends the copying, and removes the snapshots of /etc that no task has.
  func close() async {
    closing.cancel()
    await largeCopies.run {}
    await upkeep.run { self.sweep() }
  }

  /// Whether snapshots of a kind are kept while no task has them.
  private func lasts(_ kind: SnapshotSource.Kind) -> Bool {
    kind == .runtime || (kind == .directory && copiesEverything)
  }

  private func sweep() {
    let held = Set(tasks.withLock { $0.values.joined().map(\.path) })
    for key in state.withLock({ Array($0.latest.keys) }) { review(key, held: held) }

    let kept = held.union(state.withLock { $0.latest.values.map(\.snapshot.path) })
    watch.keep(only: kept)

    let unused = StoredSnapshot.paths(in: store).filter { !kept.contains($0) }
    for kind in SnapshotSource.Kind.allCases {
      for path in unused where path.hasPrefix("\(store)/\(kind.rawValue)") {
        // An earlier agent has made it, and no task has asked for it yet.
        if lasts(kind) && StoredSnapshot.reusable(at: path) != nil { continue }
        StoredSnapshot.removeIfUnused(path)
      }
    }
  }

  /// Gives up or syncs a latest snapshot if its time has come, and otherwise schedules another look.
  private func review(_ key: String, held: Set<String>) {
    guard let latest = state.withLock({ $0.latest[key] }) else { return }
    let now = Clock.monotonicNanoseconds
    let isHeld = held.contains(latest.snapshot.path)

    guard lasts(latest.source.kind) else {
      if isHeld { return }
      let left: Int64 = latest.usedAt + lingerNanoseconds - now
      if left > 0 && !closing.isCancelled { return scheduleSweep(after: left) }
      return state.withLock { $0.latest[key] = nil }
    }

    if closing.isCancelled { return }
    if !isHeld && current(latest.source, since: now) == nil { return }
    if latest.snapshot.isSynced { return }
    if now - latest.foundAt < Self.syncAfterNanoseconds { return scheduleSweep() }

    // If this fails, the snapshot is made again after the next boot.
    try? latest.snapshot.sync()
  }
}

extension SupervisedDriver {
  /// The copies of one of the host's files in the roots of running tasks. Blocks.
  public func copies(ofHostFile path: String) -> [String] { tasks.link.roots?.snapshots.copies(of: path) ?? [] }
}
