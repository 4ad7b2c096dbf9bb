internal import Isolation
internal import Linux
internal import Supervisor

/// A snapshot on disk, which no agent removes while this object exists. Calls block.
///
///     <store>/<key>-<time>/files      the lower layer of tasks' overlays
///                          source     a link to the host's directory
///                          boot       the boot in which it was made
///                          manifest   written last, and removed first
///                          users/     links to the supervisors' directories, whose records hold it while their agents are down
final class StoredSnapshot: Sendable {
  /// One of a directory that no agent has asked for in so long is removed, although it is the latest.
  private static let keptNanoseconds: Int64 = 7 * 86_400 * 1_000_000_000
  /// Its maker locks a new directory well within this time.
  private static let graceNanoseconds: Int64 = 60_000_000_000

  let path: String
  private let lock: OpenFile

  var files: String { path + "/files" }
  var store: String { Files.parent(of: path) }
  var source: String? { try? Files.readLink(path + "/source") }

  init(at path: String) throws(SystemError) {
    let directory: FileDescriptor = try .open(path, [.readOnly, .directory, .noFollow])
    try directory.lock(exclusive: false)
    self.path = path
    lock = OpenFile(directory)
  }

  func manifest() throws(SystemError) -> SnapshotManifest {
    SnapshotManifest(bytes: try Files.read(path + "/manifest", limit: 1 << 30))
  }

  /// The latest one in the store, if it shows the directory as it is now.
  static func find(_ source: HostDirectory.Opened, in store: String) -> StoredSnapshot? {
    guard let name = latest(of: source.key, in: store), let found = try? StoredSnapshot(at: "\(store)/\(name)"),
      found.source != nil, let manifest = try? found.manifest(), manifest.describes(source.directory),
      let files = try? OpenFile(FileDescriptor.open(found.files, [.path, .directory]))
    else { return nil }

    // Checking after a reboot is cheaper than syncing every copy.
    let isOfThisBoot: Bool = (try? Files.readText(found.path + "/boot") == Proc.bootID()) == true
    return isOfThisBoot || manifest.hasIntactCopies(in: files, of: source.directory) ? found : nil
  }

  static func make(_ source: HostDirectory.Opened, of hostPath: String, in store: String) throws(SystemError)
    -> StoredSnapshot
  {
    // The clock may have been set back.
    let previous: Int64 = latest(of: source.key, in: store).map(time(of:)) ?? 0
    let name: String = "\(source.key)-\(max(Clock.realtimeNanoseconds, previous &+ 1))"
    try source.store.descriptor.makeDirectory(name, permissions: 0o700)
    let made: StoredSnapshot = try .init(at: "\(store)/\(name)")

    do throws(SystemError) {
      let directory: FileDescriptor = try source.store.descriptor.open(beneath: name, [.readOnly, .directory])
      try directory.makeDirectory("users")
      try directory.makeSymbolicLink("source", to: hostPath)
      try Files.replace(made.path + "/boot", with: Array(try Proc.bootID().utf8))

      let files: OpenFile = .init(try directory.ensureDirectory("files"))
      let manifest: SnapshotManifest = try SnapshotBuilder.fill(files, from: source.directory, by: source.rules)
      try Files.replace(made.path + "/manifest", with: manifest.bytes, durable: true)
    } catch {
      try? Files.removeTree(made.path)
      throw error
    }
    return made
  }

  func addUser(runtimeDirectory: String) throws(SystemError) {
    let name: String = "users/" + String(AttemptID.fnv1a(runtimeDirectory.utf8), radix: 16)
    do throws(SystemError) { try lock.descriptor.makeSymbolicLink(name, to: runtimeDirectory) } catch {
      if error.errno != .fileExists { throw error }
    }
    // Its time tells when the snapshot was last asked for.
    try lock.descriptor.setPermissions(0o700)
  }

  /// Has it removed once no task has it. If this fails, its age does the same.
  func makeObsolete() { try? Files.remove(path + "/source") }

  /// Removes the snapshots that no task has and no new task would get. The next call retries failures.
  static func removeUnused(in store: String) {
    for name in names(in: store) where isObsolete(name, in: store) { try? removeIfUnused("\(store)/\(name)") }
  }

  private static func isObsolete(_ name: String, in store: String) -> Bool {
    let path: String = "\(store)/\(name)"
    guard let status = try? FileStatus.of(path) else { return false }

    let age: Int64 = Clock.realtimeNanoseconds &- status.changedNanoseconds
    guard Files.exists(path + "/manifest") else { return age > graceNanoseconds }

    let isLatest: Bool = latest(of: String(name.prefix { $0 != "-" }), in: store) == name
    return !isLatest || !Files.exists(path + "/source") || age > keptNanoseconds
  }

  private static func removeIfUnused(_ path: String) throws(SystemError) {
    let lock: OpenFile = .init(try FileDescriptor.open(path, [.readOnly, .directory, .noFollow]))
    defer { withExtendedLifetime(lock) {} }
    try lock.descriptor.lock()

    if Files.exists(path + "/manifest") {
      for user in try lock.descriptor.open(beneath: "users", [.readOnly, .directory]).entries() {
        if try hasTask(on: path + "/files", runtimeDirectory: "\(path)/users/\(user.name)/.") { return }
      }
    }

    try Files.remove(path + "/manifest")
    try Files.removeTree(path)
  }

  private static func hasTask(on files: String, runtimeDirectory: String) throws(SystemError) -> Bool {
    do throws(SystemError) {
      return try RecordedTasks.sandboxes(in: runtimeDirectory).values.contains { $0.snapshots.contains(files) }
    } catch {
      if error.errno == .noSuchFile { return false }
      throw error
    }
  }

  private static func latest(of key: String, in store: String) -> String? {
    names(in: store)
      .filter { $0.hasPrefix(key + "-") && Files.exists("\(store)/\($0)/manifest") }
      .max { time(of: $0) < time(of: $1) }
  }

  private static func time(of name: String) -> Int64 { Int64(name.drop { $0 != "-" }.dropFirst()) ?? 0 }

  private static func names(in store: String) -> [String] {
    let entries: [DirectoryEntry] = (try? FileDescriptor.open(store, [.readOnly, .directory]).entries()) ?? []
    return entries.map(\.name).filter { time(of: $0) > 0 }
  }
}

extension Sandbox {
  /// The `files` of the snapshots in its root.
  var snapshots: [String] { root?.entries.flatMap(\.snapshots.values) ?? [] }
}
