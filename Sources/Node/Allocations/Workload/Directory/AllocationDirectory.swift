package import Drivers
internal import Glibc
package import Linux
package import Model
internal import Supervisor

/// The directories of one allocation on the host:
///
///     <alloc dir>/<id>/            0700 root; 0711 where a task of the host's file system is another user
///       alloc/{data,logs,tmp}      0777: shared by the tasks of the group (logs and tmp with the sticky bit)
///       <task>/                    0755, the task's user: the root directory of an isolated task
///         local  tmp               0777, the task's user (tmp with the sticky bit)
///         secrets                  0700, the task's user; or a link, see `LinkedSecrets`
///       .layers/<task>/            0700 root: what the task writes into the overlays of its root
///
/// Other users of the host cannot get in. That is more than a courtesy: on disk files belong to whom they belong in the
/// task, whatever ids its users have on the host, so what a task's root makes set-user-id would make its host's users root.
///
/// Tasks can write into their part at
/// any time: everything below is made and opened relative to open directories, and no symbolic link is followed.
package struct AllocationDirectory: Sendable {
  /// `<alloc dir>/<id>`, absolute.
  package let path: String

  package static let layersName = ".layers"

  /// The disk that it is to have; nil where `ephemeral_disk` is not enforced.
  package let geometry: DiskGeometry?

  package init(_ path: String, geometry: DiskGeometry? = nil) {
    self.path = path
    self.geometry = geometry
  }

  /// The names of the allocation directories in `parent` that this program has made. Nomad's lack the layers.
  package static func names(in parent: String) throws(SystemError) -> [String] {
    let directory: FileDescriptor = try FileDescriptor.open(parent, [.readOnly, .directory])
    let names: [String] = try directory.entries().filter { $0.kind == .directory }.map(\.name)
    return names.filter { Files.exists("\(parent)/\($0)/\(layersName)") }
  }

  /// The directories of a task.
  package func task(_ name: String) -> TaskDirectories { TaskDirectories(allocation: path, task: name) }

  /// Makes sure that the allocation's shared directories are there with their modes.
  package func ensure() throws(SystemError) { try ensure(isStandby: false) }

  /// - Parameter isStandby: neither its quota nor its node has counted its disk yet, so no space is set aside for that.
  package func ensure(isStandby: Bool) throws(SystemError) {
    try Files.makeDirectories(Files.parent(of: path), permissions: 0o711)
    try ensureDisk(isSparse: isStandby)
    try Files.makeDirectories(path, permissions: 0o700)
    let root = try FileDescriptor.open(path, [.readOnly, .directory, .noFollow])
    let shared = try root.ensureDirectory("alloc", permissions: 0o777)
    try shared.setPermissions(0o777)
    if !shared.has("logs") { LogFiles.markAsNew(try shared.ensureDirectory("logs")) }
    if !Self.hasPrivateData(shared) { try Self.ensureOwn("data", in: shared, permissions: 0o777) }
    for name in ["logs", "tmp"] { try Self.ensureOwn(name, in: shared, permissions: 0o1777) }
    // A task without isolation may have put something else there.
    if let logs = try? shared.open(beneath: "logs", [.readOnly, .directory, .noFollow]) { try disk.keepLogs(in: logs) }
    let layers = try root.ensureDirectory(Self.layersName, permissions: 0o700)
    try layers.setPermissions(0o700)
  }

  /// Whether a task's user owns `alloc/data` and has closed it to others. PostgreSQL does not start on it otherwise.
  private static func hasPrivateData(_ shared: borrowing FileDescriptor) -> Bool {
    // It is missing in a new allocation.
    guard let status = try? shared.status(of: "data") else { return false }
    return status.uid != geteuid() && status.permissions & UInt32(S_IRWXO) == 0
  }

  /// Makes sure that a task's directories are there with their modes.
  /// - Parameter owner: the task's user, whom they belong to.
  /// - Parameter secretsPath: where `secrets` leads, if it is a link.
  package func ensure(task name: String, owner: (uid: UInt32, gid: UInt32), secretsPath: String? = nil)
    throws(SystemError)
  {
    let root = try FileDescriptor.open(path, [.readOnly, .directory, .noFollow])
    let task = try root.ensureDirectory(name, permissions: 0o755)
    try task.setPermissions(0o755)
    try task.setOwner(uid: owner.uid, gid: owner.gid, toleratingUnprivileged: true)
    try Self.ensureOwn("local", in: task, permissions: 0o777, owner: owner)
    try Self.ensureOwn("tmp", in: task, permissions: 0o1777, owner: owner)
    let secrets: FileDescriptor
    if let secretsPath {
      try task.ensureLink("secrets", to: secretsPath)
      secrets = try Self.open(secretsPath)
    } else {
      secrets = try task.ensureDirectory("secrets", permissions: 0o700)
    }
    try secrets.setPermissions(0o700)
    try secrets.setOwner(uid: owner.uid, gid: owner.gid, toleratingUnprivileged: true)
    let layers = try root.open(beneath: Self.layersName, [.readOnly, .directory, .noFollow])
    _ = try layers.ensureDirectory(name, permissions: 0o700)
  }

  /// Makes sure that a directory is there in a task's own, for a mount to lie on.
  /// - Parameter path: relative, without "..".
  package func ensurePlace(_ path: String, inTask name: String) throws(SystemError) {
    var place = try FileDescriptor.open(self.path, [.readOnly, .directory, .noFollow])
      .open(beneath: name, [.readOnly, .directory, .noFollow])
    for part in path.pathSegments.map(String.init) where part != "." {
      place = try place.ensureDirectory(part, permissions: 0o755)
    }
  }

  /// A directory that tasks may do with as they like. One that has put something else in its place keeps that, and
  /// neither it nor the tasks beside it are kept from starting again.
  ///
  /// - Parameter owner: whom it is given to. Once it is that user's, its mode is theirs to change.
  private static func ensureOwn(
    _ name: String, in place: borrowing FileDescriptor, permissions: UInt32, owner: (uid: UInt32, gid: UInt32)? = nil
  ) throws(SystemError) {
    do throws(SystemError) {
      let directory = try place.ensureDirectory(name, permissions: permissions)
      if let owner, owner.uid != geteuid(), try directory.status().uid == owner.uid { return }
      try directory.setPermissions(permissions)
      if let owner { try directory.setOwner(uid: owner.uid, gid: owner.gid, toleratingUnprivileged: true) }
    } catch {
      if error.errno != .notDirectory && error.errno != .tooManyLinks { throw error }
    }
  }

  /// Moves `alloc/data` and every task's `local` here from the allocation that this one replaces (`ephemeral_disk` with
  /// `sticky`). What is not there any more, because it was moved before, is left alone. Only where one of them has a disk
  /// of its own is anything copied.
  package func takeData(from old: AllocationDirectory, tasks: [String]) throws(SystemError) {
    try ensure()
    try old.disk.restore()
    let from = try Self.open(old.path)
    let to = try Self.open(path)
    for name in tasks { _ = try to.ensureDirectory(name, permissions: 0o755) }
    let places: [String] = ["alloc/data"] + tasks.map { $0 + "/local" }
    // A directory that is moved out of a project would stay in its quota.
    guard !disk.exists, !old.disk.exists, try from.status().device == to.status().device else {
      return try copyData(from: old, places: places)
    }

    // A link cannot be renamed onto a directory. If that has files, it stays and the rename says so.
    if old.isDataALink { try? to.remove("alloc/data", directory: true) }

    for (done, place) in places.enumerated() {
      do throws(SystemError) {
        try Self.move(place, from: from, to: to)
      } catch {
        for moved in places.prefix(done + 1) { try? Self.move(moved, from: to, to: from) }
        throw error
      }
    }
  }

  /// Whether a task has replaced `alloc/data` with a symbolic link.
  var isDataALink: Bool { (try? FileStatus.of(path + "/alloc/data", followLink: false))?.kind == .symbolicLink }

  /// Durable when it returns.
  private static func move(_ place: String, from old: borrowing FileDescriptor, to new: borrowing FileDescriptor)
    throws(SystemError)
  {
    let parts: [String] = place.pathSegments.map(String.init)
    do throws(SystemError) {
      let source: FileDescriptor = try old.open(beneath: parts[0], [.readOnly, .directory, .noFollow])
      let target: FileDescriptor = try new.open(beneath: parts[0], [.readOnly, .directory, .noFollow])
      try source.move(parts[1], into: target)
      try target.synchronize()
    } catch {
      if error.errno != .noSuchFile && error.errno != .notEmpty && error.errno != .fileExists { throw error }
    }
  }

  /// Removes what lies in `alloc/data` and the tasks' `local` directories, of an allocation whose tasks have not begun.
  package func clearData(tasks: [String]) throws(SystemError) {
    for place in ["alloc/data"] + tasks.map({ $0 + "/local" }) { try Files.removeTree(path + "/" + place) }
    try ensure()
  }

  private static func open(_ path: String) throws(SystemError) -> FileDescriptor {
    try FileDescriptor.open(path, [.readOnly, .directory, .noFollow])
  }

  /// Deletes everything. Links are removed, never followed; what is not there is no error.
  package func remove() throws(SystemError) { try disk.remove() }
}

extension FileDescriptor {
  /// fchown(2), which an agent that is not root (a test) may not do; then everything belongs to that agent's user.
  fileprivate borrowing func setOwner(uid: UInt32, gid: UInt32, toleratingUnprivileged: Bool) throws(SystemError) {
    do throws(SystemError) {
      try setOwner(uid: uid, gid: gid)
    } catch {
      if toleratingUnprivileged, error.errno == .notPermitted, geteuid() != 0 { return }
      throw error
    }
  }
}

extension FileDescriptor {
  /// Replaces a symbolic link in one step, and durably.
  borrowing func replaceLink(_ name: String, to target: String) throws(SystemError) {
    if (try? readSymbolicLink(name)) != target {
      try ensureLink(name + ".new", to: target)
      try rename(name + ".new", to: name)
    }
    try synchronize()
  }

  /// Makes sure that a symbolic link is there, in the place of any other link or file.
  package borrowing func ensureLink(_ name: String, to target: String) throws(SystemError) {
    if (try? readSymbolicLink(name)) == target { return }
    // If anything stays in the way, the next line says so.
    try? remove(name)
    try makeSymbolicLink(name, to: target)
  }
}
