internal import Async
internal import Isolation
internal import Linux
internal import Supervisor
internal import Synchronization

/// Snapshots of the host's Java runtimes, one for each installed state, shared by all tasks.
///
/// A JVM opens parts of its runtime long after its start, and they must be of its own version. A snapshot is made of hard links,
/// or is a copy where the state directory is on another file system.
public final class RuntimeSnapshots: Sendable {
  private struct State {
    /// The latest snapshot of each directory, which is kept for the next task.
    var latest: [String: String] = [:]
    /// Starts that may have a snapshot which the supervisor has not recorded yet.
    var starts: Int = 0
  }

  /// A `bin/java` there is a wrapper, and the directory holds much more than Java.
  private static let sharedPrefixes: Set<String> = ["/", "/usr", "/usr/local"]
  /// How often a runtime that is just being upgraded is tried.
  private static let attempts: Int = 3

  private let directory: String
  private let runtimeDirectory: String
  /// One thread, so that simultaneous starts make one snapshot and none is removed while it is being chosen.
  private let pool: BlockingPool = .init(named: "snapshots", threads: 1)
  private let state: Mutex<State> = .init(State())

  /// - Parameters:
  ///   - directory: where they are kept. It is created with the first.
  ///   - runtimeDirectory: the supervisor's, whose records tell which are in use.
  public init(directory: String, runtimeDirectory: String) {
    self.directory = directory
    self.runtimeDirectory = runtimeDirectory
  }

  /// Calls `start` with a sandbox that has a snapshot in the place of each runtime, or else with a note that says why not.
  func withSnapshots<Value>(
    of homes: [String], in sandbox: Sandbox, start: (Sandbox, _ notes: [String]) async throws(DriverError) -> Value
  ) async throws(DriverError) -> Value {
    let homes: [String] = homes.filter { sandbox.root?.showsHost(at: $0) == true && !Self.sharedPrefixes.contains($0) }
    guard var root = sandbox.root, !homes.isEmpty else { return try await start(sandbox, []) }

    state.withLock { $0.starts += 1 }
    defer {
      state.withLock { $0.starts -= 1 }
      removeUnused()
    }

    var notes: [String] = []
    for home in homes {
      do throws(SystemError) {
        root = try await pool.run { [root] () throws(SystemError) in try self.addingSnapshots(of: home, to: root) }
      } catch {
        notes.append("Restart the task after an upgrade of \(home): no snapshot of it could be made (\(error))")
      }
    }

    var sandbox: Sandbox = sandbox
    sandbox.root = root
    return try await start(sandbox, notes)
  }

  /// The same for one runtime.
  func withSnapshot<Value>(
    of home: String, in sandbox: Sandbox, start: (Sandbox, _ notes: [String]) async throws(DriverError) -> Value
  ) async throws(DriverError) -> Value {
    try await withSnapshots(of: [home], in: sandbox, start: start)
  }

  /// Removes, in the background, the snapshots that no task has and no new task would get. The next call retries failures.
  func removeUnused() {
    // Until a start has looked at the runtimes, it is not known which snapshots are current.
    if state.withLock({ $0.latest.isEmpty }) { return }

    pool.submit { [self] in
      let current: State = state.withLock { $0 }
      guard current.starts == 0 else { return }

      let entries: [DirectoryEntry] = (try? FileDescriptor.open(directory, [.readOnly, .directory]).entries()) ?? []
      let wanted: [String] = current.latest.filter { Files.exists($0.key) }.map(\.value)
      let outdated: Set<String> = Set(entries.map { "\(directory)/\($0.name)" }).subtracting(wanted)
      guard !outdated.isEmpty, let tasks = try? RecordedTasks.sandboxes(in: runtimeDirectory) else { return }

      let used: [String] = tasks.values.flatMap { $0.root?.entries ?? [] }.map(\.source)
      for path in outdated.subtracting(used) { try? remove(path) }
    }
  }

  /// The name of a snapshot that is being made or removed, so that no task gets half of one.
  private var incomplete: String { directory + "/incomplete" }

  private func remove(_ path: String) throws(SystemError) {
    try Files.removeTree(incomplete)
    try Files.rename(path, to: incomplete)
    try Files.removeTree(incomplete)
  }

  private func addingSnapshots(of home: String, to root: Root) throws(SystemError) -> Root {
    var root: Root = root
    let runtime = try snapshot(of: home)
    root.show(snapshot: runtime.path, at: home)

    for other in Self.companions(of: home, linkTargets: runtime.listing.linkTargets) where root.showsHost(at: other) {
      guard other.realPath == other, (try? FileStatus.of(other).kind) == .directory else { continue }
      root.show(snapshot: try snapshot(of: other).path, at: other)
    }
    return root
  }

  /// The directories of the runtime's name that its links lead into. RPM packages keep the configuration in such a directory
  /// below /etc, and an upgrade removes it together with the runtime.
  private static func companions(of home: String, linkTargets: [String]) -> [String] {
    // Java 8 has its runtime in a subdirectory.
    guard let name = home.pathSegments.last(where: { $0 != "jre" }) else { return [] }

    let directories: [String] = linkTargets.compactMap { target in
      let segments: [Substring] = target.pathSegments
      return segments.lastIndex(of: name).map { "/" + segments[...$0].joined(separator: "/") }
    }
    return Set(directories).filter { home.path(below: $0) == nil && $0.path(below: home) == nil }.sorted()
  }

  private func snapshot(of source: String) throws(SystemError) -> (path: String, listing: RuntimeListing) {
    for _ in 0..<Self.attempts {
      let listing = try RuntimeListing(of: source)
      // Snapshots are not synced, so one of an earlier boot is never used.
      let path: String = "\(directory)/\(try Proc.bootID())-\(String(listing.fingerprint, radix: 16))"

      if !Files.exists(path) {
        guard try copy(source, to: path, expecting: listing) else { continue }
      }
      state.withLock { $0.latest[source] = path }
      return (path, listing)
    }
    throw SystemError("copy", source, .busy, advice: "it keeps changing")
  }

  /// Returns false, and makes nothing, if the source has changed since it was listed.
  private func copy(_ source: String, to path: String, expecting listing: RuntimeListing) throws(SystemError) -> Bool {
    try Files.makeDirectories(directory, permissions: 0o700)
    try Files.removeTree(incomplete)
    try Files.makeDirectories(incomplete)
    defer { try? Files.removeTree(incomplete) }

    do throws(SystemError) {
      let from = try FileDescriptor.open(source, [.path, .directory])
      try DirectoryCopy.copy(from, to: try FileDescriptor.open(incomplete, [.path, .directory]), linkingFiles: true)
      guard try RuntimeListing(of: source).fingerprint == listing.fingerprint else { return false }
    } catch {
      if error.errno == .noSuchFile { return false }
      throw error
    }

    try Files.rename(incomplete, to: path)
    return true
  }
}

extension Root {
  /// Whether the task has the host's directory of this path at the same path.
  fileprivate func showsHost(at path: String) -> Bool {
    indexOfEntry(containing: path).map { entries[$0].source == entries[$0].target } ?? false
  }

  /// Lays a snapshot over the entry that shows its original, and under the entries that lie within it.
  fileprivate mutating func show(snapshot: String, at target: String) {
    guard let index = indexOfEntry(containing: target) else { return }

    var entry = ChrootEntry(snapshot, target)
    entry.isSnapshot = true
    if entries[index].target.pathSegments == target.pathSegments {
      entries[index] = entry
    } else {
      entries.insert(entry, at: index + 1)
    }
  }

  private func indexOfEntry(containing path: String) -> Int? {
    entries.lastIndex { path.path(below: $0.target) != nil }
  }
}
