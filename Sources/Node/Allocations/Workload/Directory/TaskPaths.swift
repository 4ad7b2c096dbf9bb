package import Drivers
package import Linux

/// A `TaskPlace` as a host directory that no task can replace and a path below it, for reading and writing there.
package struct TaskPath: Equatable, Sendable {
  package let place: TaskPlace
  /// The task's directory or the allocation's shared one.
  package var base: String
  /// Relative, without ".."; "" for the base itself.
  package var relative: String
  /// What holds `base`, where it is no directory of the host.
  private var holder: SecretsMount?
  /// The task's directory, which belongs to the task's user.
  private var taskDirectory: String

  /// nil for a path that leads out of the task's directories.
  package init?(_ path: String, _ directories: TaskDirectories) {
    guard let place = TaskPlace(path, directories) else { return nil }
    self.place = place

    var parts: [String] = place.names
    base = directories.task
    taskDirectory = directories.task
    if let mount = directories.secretsMount, place.isWithin(.secrets) {
      parts.removeFirst()
      base = mount.path
      holder = mount
    } else if place.isWithin(.shared) {
      parts.removeFirst()
      base = directories.shared
    }
    relative = parts.joined(separator: "/")
  }

  /// Lets everybody read and run the regular file there, if there is one.
  /// - Returns: whether there is one.
  package func makeExecutable() throws(SystemError) -> Bool {
    // What can't be opened this way is not there, or a link to what is not the task's own.
    guard let root = try? FileDescriptor.open(base, [.path, .directory, .noFollow]),
      let file = try? root.open(
        beneath: relative.isEmpty ? "." : relative, [.readOnly, .nonBlocking, .noControllingTerminal, .noFollow])
    else { return false }
    let status = try file.status()
    guard status.kind == .regular else { return false }
    let wanted = status.permissions | 0o555
    if wanted != status.permissions { try file.setPermissions(wanted) }
    return true
  }

  /// The bytes of the regular file there; no link is followed.
  package func read(limit: Int) throws(SystemError) -> [UInt8] {
    let root = try FileDescriptor.open(base, [.path, .directory, .noFollow])
    let file = try root.open(
      beneath: relative.isEmpty ? "." : relative, [.readOnly, .nonBlocking, .noControllingTerminal, .noFollow])
    guard try file.status().kind == .regular else {
      throw SystemError("read", relative, .invalidArgument, advice: "it is no regular file")
    }
    return try file.readAll(limit: limit)
  }

  /// Whether the regular file there has these bytes.
  package func holds(_ bytes: [UInt8]) -> Bool { (try? read(limit: bytes.count)) == bytes }

  /// The ids that a file there must have on the host to belong to a user of the task.
  package func hostIDs(uid: UInt32, gid: UInt32) -> (uid: UInt32, gid: UInt32) {
    (holder?.hostID(uid) ?? uid, holder?.hostID(gid) ?? gid)
  }

  /// Gives something new at a path below `base` to its owner: by default the task's user.
  private func give(
    _ file: borrowing FileDescriptor, at path: String, to owner: (uid: UInt32, gid: UInt32)? = nil
  ) throws(SystemError) {
    if owner == nil, base == taskDirectory, AllocationDirectory.accountPaths.contains(path) { return }
    let user = try FileStatus.of(taskDirectory, followLink: false)
    let (uid, gid) = hostIDs(uid: owner?.uid ?? user.uid, gid: owner?.gid ?? user.gid)
    try file.setOwner(uid: uid, gid: gid)
  }

  /// Puts a file there, in the place of any that is there, making directories; no link is followed.
  /// - Parameter owner: whom the file belongs to; nil for the task's user, who also gets the directories that are made.
  /// - Parameter durable: whether to wait until it is on the disk.
  /// - Returns: whether the file has changed.
  @discardableResult
  package func write(
    _ bytes: [UInt8], permissions: UInt32, owner: (uid: UInt32, gid: UInt32)?, durable: Bool = false
  ) throws(SystemError) -> Bool {
    var parts = relative.pathSegments.map(String.init)
    guard let name = parts.popLast() else {
      throw SystemError("write", relative, .isDirectory, advice: "name a file")
    }
    if holds(bytes) { return false }
    var place = try FileDescriptor.open(base, [.readOnly, .directory, .noFollow])
    for (index, part) in parts.enumerated() {
      let isNew = (try? place.status(of: part)) == nil
      place = try place.ensureDirectory(part)
      if isNew { try give(place, at: parts[...index].joined(separator: "/")) }
    }
    let temporary = ".\(name).new"
    do throws(SystemError) {
      try place.remove(temporary)
    } catch {
      if error.errno != .noSuchFile { throw error }
    }
    let file = try place.open(beneath: temporary, [.writeOnly, .create, .exclusive], permissions: 0o600)
    do throws(SystemError) { try file.writeAll(bytes) } catch {
      guard error.errno == .noSpace, let holder, holder.hostPath == nil else { throw error }
      throw SystemError("write", relative, .noSpace, advice: "/secrets is full: raise secrets in the task's resources")
    }
    // Never set-user-id: on the host the file may be root's.
    try file.setPermissions(permissions & 0o777)
    try give(file, at: relative, to: owner)
    if durable { try file.synchronizeData() }
    try place.rename(temporary, to: name)
    if durable { try place.open(beneath: ".", [.readOnly, .directory]).synchronize() }
    return true
  }
}
