import Linux

// Files of the host that are mount points, such as a container's /etc/resolv.conf.
extension Child {
  /// Larger files are copied to disk.
  private static let largestCopyInMemory: Int = 1 << 20

  /// A read-only mount with the content of a file that is itself a mount point, which no overlay shows. It is a copy, so
  /// that the task cannot lock or watch the host's inode.
  ///
  /// - Parameter reader: the host user who must be able to read it; nil: root.
  func snapshot(
    of source: borrowing FileDescriptor, _ entry: ChrootEntry, reader: String?
  ) throws(SystemError) -> DetachedMount {
    let status = try source.status()
    let bound = try DetachedMount.clone(source, recursive: false)
    // Without the mapping the reader has the rights of any other user.
    try? mapIDs(of: bound)
    let path = "/proc/self/fd/\(bound.descriptor.number)"
    let file = try asReader(reader) { () throws(SystemError) in try FileDescriptor.open(path) }
    guard status.size <= UInt64(Self.largestCopyInMemory) else {
      return try fileOfOverlay(entry, in: try sharedCopy(of: file, status), name: Self.copyName(status))
    }
    let memory = try DetachedMount.create(type: "tmpfs", attributes: [.noSetuid, .noDevices])
    try stage(memory)
    do {
      // Closed before the mount is made read-only.
      let copy = try memory.descriptor.open(beneath: "copy", [.writeOnly, .create, .exclusive])
      try copy.writeAll(try file.readAll(limit: Self.largestCopyInMemory))
      let isMapped = hasID(status.uid) && hasID(status.gid)
      if isMapped { try copy.setOwner(uid: hostID(status.uid), gid: hostID(status.gid)) }
      try copy.setPermissions(status.permissions & 0o777)
    }
    let mount = try DetachedMount.clone(try memory.descriptor.open(beneath: "copy", [.path]), recursive: false)
    try mount.set([.readOnly, .noSetuid, .noDevices])
    return mount
  }

  /// Changes whenever the file's content, owner or mode does.
  private static func copyName(_ status: FileStatus) -> String { "\(status.changedNanoseconds).\(status.size)" }

  /// Returns a directory with a copy of the file under `copyName`. All tasks share the copy, each through its own overlay,
  /// so only the first start after a change pays for it.
  private func sharedCopy(of file: borrowing FileDescriptor, _ status: FileStatus) throws(SystemError) -> FileDescriptor
  {
    let path: String = "\(resources.templates)/\(Templates.copies)/\(status.device).\(status.inode)"
    try Files.makeDirectories(path, permissions: 0o755)
    let directory: FileDescriptor = try FileDescriptor.open(path, [.readOnly, .directory, .noFollow])
    let name: String = Self.copyName(status)
    if directory.has(name) { return directory }
    let copy: FileDescriptor = try directory.makeUnnamedFile()
    while case let chunk = try file.read(upTo: 8 << 20), !chunk.isEmpty {
      try copy.writeAll(chunk)
      // Dirty pages count against the task's memory limit.
      try copy.synchronizeData()
    }
    try copy.setOwner(uid: status.uid, gid: status.gid)
    try copy.setPermissions(status.permissions & 0o777)
    do throws(SystemError) { try directory.link(copy, as: name) } catch {
      // Another task was faster.
      if error.errno != .fileExists { throw error }
    }
    // Running tasks keep the older copies open.
    for entry in try directory.entries() where entry.name != name { try? directory.remove(entry.name) }
    return directory
  }
}
