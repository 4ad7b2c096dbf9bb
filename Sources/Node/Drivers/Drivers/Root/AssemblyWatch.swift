internal import Async
internal import Isolation
internal import Linux
internal import Locks
internal import Supervisor

/// Gives the assembled directories of running tasks the names that the host creates, replaces or removes. See `RunningAssembly`.
final class AssemblyWatch: Sendable {
  private struct State {
    /// Nil until `run`.
    var events: FileChanges?
    /// The tasks that may have assembled directories.
    var tasks: Set<String> = []
    /// The watched directories, with their status before the tasks got their names. Nil if that proves nothing.
    var directories: [String: FileStatus?] = [:]
  }

  /// Before Linux 6.13, all changes within a tick of the kernel's clock get the same time.
  private static let tickNanoseconds: Int64 = 11_000_000
  /// While the host keeps changing, the pause after a round is so many times as long as the round.
  private static let pauseFactor: Int = 4
  private static let shortestPause: Duration = .milliseconds(50)

  private let runtimeDirectory: String
  private let state: Mutex<State> = .init(State())

  /// - Parameter runtimeDirectory: the supervisor's, whose records name the tasks.
  init(runtimeDirectory: String) { self.runtimeDirectory = runtimeDirectory }

  /// Catches up with what has changed while no agent ran, and then follows each change. Returns only by throwing.
  /// - Parameter report: is told of each task that could not be updated.
  func run(report: (String) -> Void) async throws {
    let events = try FileChanges()
    state.withLock { $0.events = events }

    // The directory is missing until a supervisor has run.
    let recorded = await BlockingPool.shared.run { [runtimeDirectory] in
      (try? RecordedCgroups(runtimeDirectory: runtimeDirectory).taskIDs()) ?? []
    }
    state.withLock { $0.tasks.formUnion(recorded) }

    while true {
      let began: ContinuousClock.Instant = .now
      let tasks: Set<String> = state.withLock { state in
        state.directories = [:]
        return state.tasks
      }
      for id in tasks {
        do { try await update(id) } catch {
          report("Task \(id) may miss the host's new files until it restarts: \(error)")
        }
      }
      await sleep(for: began.duration(to: .now) * Self.pauseFactor)

      // A thread of its own, because this waits without a limit. Most events are writes to files, which change no name.
      try await DetachedThread.run(named: "assemblies") {
        while !self.haveNamesChanged { events.wait(milliseconds: -1) }
      }
      await sleep(for: Self.shortestPause)
    }
  }

  /// Includes a task that has just started.
  func add(_ id: String, root: Root) {
    Task {
      let isAssembled = await BlockingPool.shared.run {
        root.entries.contains { $0.bind != nil && Files.exists(root.taskDirectory + $0.hostPlace) }
      }
      guard isAssembled else { return }

      state.withLock { _ = $0.tasks.insert(id) }
      // The next round repeats the attempt, and reports its failure.
      try? await update(id)
    }
  }

  /// The supervisor has forgotten the task.
  func remove(_ id: String) { state.withLock { _ = $0.tasks.remove(id) } }

  /// Blocks.
  private var haveNamesChanged: Bool {
    state.withLock { $0.directories }.contains { path, known in known == nil || (try? FileStatus.of(path)) != known }
  }

  private func update(_ id: String) async throws {
    try await DetachedThread.run(named: "assemblies") { [self] in
      let assemblies = try RecordedTasks.root(ofTask: id, in: runtimeDirectory)?.assemblies() ?? []
      if assemblies.isEmpty { remove(id) }
      for assembly in assemblies { try assembly.update(from: assembly.entry.source.realPath, watching: watch) }
    }
  }

  /// Blocks.
  private func watch(_ directory: String) throws(SystemError) {
    do throws(SystemError) { try state.withLock { $0.events }?.watch(ExactPath(directory)) } catch {
      // The host has just removed it, which the directory above reports.
      guard error.errno == .noSuchFile else { throw error }
    }

    var status = try? FileStatus.of(directory)
    let age: Int64 = Clock.realtimeNanoseconds &- (status?.changedNanoseconds ?? 0)
    if (0..<Self.tickNanoseconds).contains(age) { status = nil }

    // An earlier status stays, because other tasks have only the names of that time.
    state.withLock { [status] state in
      if !state.directories.keys.contains(directory) { state.directories.updateValue(status, forKey: directory) }
    }
  }
}
