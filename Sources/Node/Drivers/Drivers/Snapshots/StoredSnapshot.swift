internal import Isolation
internal import Linux
internal import Supervisor

/// A snapshot on disk, which no agent removes while this object exists. Calls block.
///
///     <store>/<key>-<time>/files      the copy that tasks see
///                          source     a link to the host's directory
///                          boot       the boot in which it was made
///                          synced     present once it is safe from a power cut
///                          manifest   written last, and removed first
///                          users/     links to the supervisors' directories, whose records hold it while their agents are down
package final class StoredSnapshot: Sendable {
  /// A store outside all data directories. Nothing is added to it, but running tasks may use it, and no task may look into it.
  package static let hostWideStore: String = "/var/lib/serai-snapshots"
  /// Its maker locks a new directory well within this time.
  private static let graceNanoseconds: Int64 = 60_000_000_000

  let path: String
  private let lock: OpenFile

  var files: String { path + "/files" }
  var isSynced: Bool { Files.exists(path + "/synced") }
  var sourceLink: String { path + "/source" }
  var source: String? { try? Files.readLink(sourceLink) }

  init(at path: String) throws(SystemError) {
    let directory: FileDescriptor = try .open(path, [.readOnly, .directory, .noFollow])
    try directory.lock(exclusive: false)
    self.path = path
    lock = OpenFile(directory)
  }

  /// The relative paths of its directories. Nil unless it is complete, and shows its source as that is now.
  var directoriesIfCurrent: [ExactPath]? {
    // The directory or the snapshot may have been removed.
    guard let source, let manifest = try? Files.read(path + "/manifest", limit: 1 << 30),
      let directory = try? OpenFile(FileDescriptor.open(source, [.path, .directory]))
    else { return nil }
    return SnapshotManifest(bytes: manifest).directories(ifItDescribes: directory)
  }

  /// Opens a snapshot that is current, and that no power cut can have damaged.
  static func reusable(at path: String) -> StoredSnapshot? {
    // It is locked while it is being removed.
    guard let found = try? StoredSnapshot(at: path) else { return nil }

    let isOfThisBoot = (try? Files.readText(path + "/boot") == Proc.bootID()) == true
    return (isOfThisBoot || found.isSynced) && found.directoriesIfCurrent != nil ? found : nil
  }

  /// - Parameter runtimeDirectory: the directory of the supervisor whose tasks will use it.
  static func make(
    _ source: SnapshotSource, by rules: SnapshotBuilder.Rules, in store: String, runtimeDirectory: String
  ) throws(SystemError) -> StoredSnapshot {
    let name = "\(source.key)-\(Clock.realtimeNanoseconds)"
    try FileDescriptor.open(store, [.path, .directory]).makeDirectory(name, permissions: 0o700)
    let made = try StoredSnapshot(at: "\(store)/\(name)")

    do throws(SystemError) {
      try made.lock.descriptor.ensureDirectory("users").makeSymbolicLink("supervisor", to: runtimeDirectory)
      try made.lock.descriptor.makeSymbolicLink("source", to: source.path)
      try Files.replace(made.path + "/boot", with: Array(try Proc.bootID().utf8))

      let original = OpenFile(try FileDescriptor.open(source.path, [.readOnly, .directory]))
      let files = OpenFile(try made.lock.descriptor.ensureDirectory("files"))
      let manifest = try SnapshotBuilder.fill(files, from: original, by: rules)
      try Files.replace(made.path + "/manifest", with: manifest.bytes)
    } catch {
      // A later sweep removes what is left.
      try? Files.removeTree(made.path)
      throw error
    }
    return made
  }

  /// Makes it reusable after a reboot.
  func sync() throws(SystemError) {
    try lock.descriptor.synchronizeFileSystem()
    try Files.replace(path + "/synced", with: [])
  }

  /// Removes a snapshot unless an agent holds it or a supervisor has a task on it.
  package static func removeIfUnused(_ path: String) {
    guard let status = try? FileStatus.of(path) else { return }

    let mayAwaitLock = !Files.exists(path + "/files")
    if mayAwaitLock && Clock.realtimeNanoseconds &- status.changedNanoseconds < graceNanoseconds { return }

    // The lock fails while an agent holds it. The caller's next round retries other failures too.
    try? lockAndRemove(path)
  }

  private static func lockAndRemove(_ path: String) throws(SystemError) {
    let lock: OpenFile = .init(try FileDescriptor.open(path, [.readOnly, .directory, .noFollow]))
    defer { withExtendedLifetime(lock) {} }
    try lock.descriptor.lock()

    if Files.exists(path + "/manifest") {
      for user in try lock.descriptor.open(beneath: "users", [.readOnly, .directory]).entries() {
        if try hasTask(on: path, runtimeDirectory: "\(path)/users/\(user.name)/.") { return }
      }
    }

    let wasSynced = Files.exists(path + "/synced")
    try Files.remove(path + "/manifest")
    if wasSynced { try lock.descriptor.synchronize() }
    try Files.removeTree(path)
  }

  private static func hasTask(on path: String, runtimeDirectory: String) throws(SystemError) -> Bool {
    do throws(SystemError) {
      let used = try RecordedTasks.sandboxes(in: runtimeDirectory).values.flatMap(\.snapshots)

      // Only the name is compared, because a store has several paths if its disk is mounted twice.
      return used.contains { Files.parent(of: $0).pathSegments.last == path.pathSegments.last }
    } catch {
      if error.errno == .noSuchFile { return false }
      throw error
    }
  }

  private static func time(of name: String) -> Int64 { Int64(name.drop { $0 != "-" }.dropFirst()) ?? 0 }

  /// The snapshots in a store whose names begin with `prefix`.
  package static func paths(in store: String, prefix: String = "") -> [String] {
    let entries: [DirectoryEntry] = (try? FileDescriptor.open(store, [.readOnly, .directory]).entries()) ?? []
    return entries.map(\.name).filter { $0.hasPrefix(prefix) && time(of: $0) > 0 }.map { "\(store)/\($0)" }
  }
}

extension Sandbox {
  /// The `files` of the snapshots in its root.
  var snapshots: [String] { root?.entries.flatMap(\.snapshots.values) ?? [] }
}
