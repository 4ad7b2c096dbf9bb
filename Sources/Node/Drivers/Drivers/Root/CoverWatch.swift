internal import Async
internal import Isolation
internal import Linux
internal import Locks
internal import Supervisor

/// Covers the agent's paths in running tasks when the host creates or replaces one.
///
/// A task's start covers them too. But a mount needs something to lie on, and goes away with it, as when /etc/serai.d is replaced.
/// The kernel reports a new name only when it is there, so the task can read it for a moment.
final class CoverWatch: Sendable {
  private let paths: [String]
  private let runtimeDirectory: String
  private let changes: Mutex<Int> = .init(0)

  /// - Parameter runtimeDirectory: the supervisor's, whose records name the tasks.
  init(paths: [String], runtimeDirectory: String) {
    self.paths = paths
    self.runtimeDirectory = runtimeDirectory
  }

  /// Rises before tasks are covered. A task that was starting meanwhile may have been missed.
  var changeCount: Int { changes.withLock { $0 } }

  /// Covers what has changed while no agent ran, and then each change. Returns only by throwing.
  /// - Parameters:
  ///   - shown: the host's directories that tasks see. Others are not watched, because a busy file may lie beside the agent's.
  ///   - report: is told of each task that could not be covered.
  func run(below shown: [String], report: (String) -> Void) async throws {
    let events = try FileChanges()
    var covered: [String: FileStatus] = [:]

    while true {
      // Threads of their own, because these calls wait without a limit.
      let current = try await DetachedThread.run(named: "covers") { try self.watch(below: shown, by: events) }
      if current != covered {
        changes.withLock { $0 += 1 }
        await coverTasks().forEach(report)
        covered = current
      }
      try await DetachedThread.run(named: "covers") { events.wait(milliseconds: -1) }
    }
  }

  /// Covers the paths in one task, or in all. Returns what has failed.
  func coverTasks(only id: String? = nil) async -> [String] {
    let (host, ids) = await BlockingPool.shared.run { [self] in
      // The directory is missing until a supervisor has run.
      let ids = id.map { [$0] } ?? (try? RecordedCgroups(runtimeDirectory: runtimeDirectory).taskIDs()) ?? []
      return (HostView(agentDirectories: paths), ids)
    }

    var failures: [String] = []
    for id in ids {
      do {
        try await DetachedThread.run(named: "covers") { [runtimeDirectory] in
          guard let root = try RecordedTasks.root(ofTask: id, in: runtimeDirectory) else { return }
          // The host may have removed a path again.
          try root.cover(host.hiddenPlaces(in: root.sandbox).compactMapValues { try? FileStatus.of($0) })
        }
      } catch {
        failures.append("Task \(id) may read the agent's new files until it restarts: \(error)")
      }
    }
    return failures
  }

  /// Watches the directories above the paths, and returns the paths that exist in `shown`. Blocks.
  private func watch(below shown: [String], by events: FileChanges) throws(SystemError) -> [String: FileStatus] {
    let shown = shown.map(\.realPath)
    let visible = Set(paths + paths.map(\.realPath)).filter { shown.contains(where: $0.lies(below:)) }

    for path in visible {
      // From the top, so that a directory that is still missing is reported by the one above it.
      for depth in path.pathSegments.indices {
        let directory = "/" + path.pathSegments[..<depth].joined(separator: "/")
        guard shown.contains(where: directory.isWithin) else { continue }
        do { try events.watch(ExactPath(directory)) } catch {
          // An agent that may not look there is not root, and isolates no task.
          guard [.noSuchFile, .notDirectory, .permissionDenied].contains(error.errno) else { throw error }
        }
      }
    }

    var found: [String: FileStatus] = [:]
    for path in visible { found[path] = try? FileStatus.of(path) }
    return found
  }
}

extension HostView {
  /// Returns the agent's paths on the host, by the places at which a task's binds may show them. Blocks.
  func hiddenPlaces(in sandbox: Sandbox) -> [String: String] {
    let entries = sandbox.root?.entries ?? []
    var places: [String: String] = [:]

    // An overlay keeps its covers, and /etc is then a snapshot.
    for entry in entries where entry.bind != nil {
      let source = entry.source.realPath
      for path in hiddenPaths(below: source) {
        guard let name = path.path(below: source) else { continue }
        places["\(entry.hostPlace)/\(name)"] = path

        // The node may show such a path on purpose, by a volume or an entry of its own.
        let target = "\(entry.target)/\(name)"
        let isMounted = sandbox.mounts.contains { target.isWithin($0.target) }
        if !isMounted, entries.holder(of: target) == entry { places[target] = path }
      }
    }
    return places
  }
}
