internal import Linux
internal import Locks

/// Tells whether a snapshot is current, mostly without looking at its files.
///
/// Comparing a snapshot with the host takes a system call for each file, and /etc with a Java runtime has a thousand. So the first
/// comparison adds an inotify watch to each directory. The result of a later comparison is reused until any watch reports an event.
/// Events never decide that a snapshot is outdated, and a snapshot that cannot be watched is compared every time.
final class SourceWatch: Sendable {
  /// A comparison that found no change.
  private struct Match {
    let generation: Int
    let beganAt: Int64
    /// No watch reports that the source's path leads to another directory, as after a mount or a parent's renaming.
    let source: FileStatus
  }

  /// The collections are by the snapshot's path.
  private struct State {
    var changes: FileChanges?
    /// Rises whenever events are found.
    var generation: Int = 0
    var watched: Set<String> = []
    var matches: [String: Match] = [:]
  }

  /// inotify misses writes by another NFS client, and through a hard link in another directory.
  private static let reuseNanoseconds: Int64 = 30_000_000_000
  /// A snapshot gets at most one part in so many of root's watches, which the host's services need too.
  private static let watchShare: Int = 4

  private let state: Mutex<State> = .init(State())

  /// Blocks.
  func isCurrent(_ snapshot: StoredSnapshot) -> Bool {
    let now = Clock.monotonicNanoseconds
    // The host may have removed the directory, or an operator the snapshot.
    guard let source = try? FileStatus.of(snapshot.sourceLink) else { return false }

    let before = state.withLock { state in
      if state.changes?.takeEvents() == true { state.generation += 1 }
      return state
    }
    if let match = before.matches[snapshot.path], match.generation == before.generation, match.source == source,
      now - match.beganAt < Self.reuseNanoseconds
    {
      return true
    }

    guard let directories = snapshot.directoriesIfCurrent else { return false }

    if before.watched.contains(snapshot.path) {
      let match = Match(generation: before.generation, beganAt: now, source: source)
      state.withLock { $0.matches[snapshot.path] = match }
    } else {
      // The host may be out of watches, or have just removed a directory.
      try? watch(directories, of: snapshot)
    }
    return true
  }

  /// Forgets all other snapshots. The watches end with the last snapshot.
  func keep(only paths: Set<String>) {
    state.withLock { state in
      state.watched.formIntersection(paths)
      state.matches = state.matches.filter { paths.contains($0.key) }
      if state.watched.isEmpty { state = State(generation: state.generation + 1) }
    }
  }

  private func watch(_ directories: [ExactPath], of snapshot: StoredSnapshot) throws(SystemError) {
    let limit = Int(try Files.readText("/proc/sys/fs/inotify/max_user_watches").dropLast()) ?? 0
    guard directories.count <= limit / Self.watchShare else { return }

    let changes = if let shared = state.withLock({ $0.changes }) { shared } else { try FileChanges() }
    let prefix = Array((snapshot.sourceLink + "/").utf8)
    for directory in directories { try changes.watch(ExactPath(bytes: prefix + directory.utf8)) }

    state.withLock { state in
      if state.changes == nil { state.changes = changes }
      // Another thread may have made its own instance meanwhile.
      if state.changes === changes { state.watched.insert(snapshot.path) }
    }
  }
}
