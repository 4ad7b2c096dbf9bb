internal import CArchive
internal import Glibc
internal import Linux

// How overlayfs marks removed files and directories, and the metadata that layers may give their files.

extension FileStatus {
  var isWhiteout: Bool { kind == .characterDevice && deviceMajor == 0 && deviceMinor == 0 }

  var modified: timespec {
    let (seconds, nanoseconds) = Int(modifiedNanoseconds).quotientAndRemainder(dividingBy: 1_000_000_000)
    return nanoseconds < 0
      ? timespec(tv_sec: seconds - 1, tv_nsec: nanoseconds + 1_000_000_000)
      : timespec(tv_sec: seconds, tv_nsec: nanoseconds)
  }
}

extension OpenFile {
  private static let markPrefix: String = "trusted.overlay."
  /// The root of a system container may not set the former, and mounts its overlays with `userxattr`.
  private static let unprivilegedMarkPrefix: String = "user.overlay."

  /// Whether this directory hides what lower layers have under its name.
  var isOpaque: Bool {
    get throws {
      let names: [String] = try descriptor.extendedAttributeNames()
      return names.contains(Self.markPrefix + "opaque") || names.contains(Self.unprivilegedMarkPrefix + "opaque")
    }
  }

  func makeOpaque() throws { try setMark("opaque", to: Array("y".utf8)) }

  func makeWhiteout(_ name: [UInt8]) throws {
    try call("mknod", name) { mknodat($0, $1, S_IFCHR, 0) }
    // Without this mark overlayfs lists the whiteouts of a directory that only one layer has.
    try setMark("origin", to: [])
  }

  private func setMark(_ name: String, to value: [UInt8]) throws(SystemError) {
    do throws(SystemError) {
      try descriptor.setExtendedAttribute(Self.markPrefix + name, to: value)
    } catch {
      guard error.errno == .notPermitted else { throw error }
      try descriptor.setExtendedAttribute(Self.unprivilegedMarkPrefix + name, to: value)
    }
  }

  /// Nil if this directory has no such name. Does not follow a link.
  func status(of name: [UInt8]) throws -> FileStatus? {
    do throws(SystemError) {
      return try descriptor.status(of: ExactPath(bytes: name))
    } catch {
      guard error.errno == .noSuchFile else { throw error }
      return nil
    }
  }

  /// Opens a path below this directory. No link is followed.
  func open(_ path: [UInt8], _ flags: OpenFlags = .directory) throws(SystemError) -> OpenFile {
    OpenFile(try descriptor.open(beneath: ExactPath(bytes: path), flags))
  }

  /// Makes a system call with this directory and one name in it.
  func call(_ operation: String, _ name: [UInt8], _ body: (Int32, UnsafePointer<CChar>) -> Int32) throws(SystemError) {
    let path = ExactPath(bytes: name)
    let failure = withExtendedLifetime(self) { path.withPath { body(descriptor.number, $0) == 0 ? 0 : errno } }
    if failure != 0 { throw SystemError(operation, path.description, Errno(rawValue: failure)) }
  }

  /// Changes this directory's entries without changing its modification time.
  func keepingTime<Value>(_ change: () throws -> Value) throws -> Value {
    let modified = try descriptor.status().modified
    let value = try change()
    try setTime(modified)
    return value
  }

  /// The owner comes first, because changing it clears the setuid bit and file capabilities.
  func apply(_ metadata: FileMetadata) throws {
    try descriptor.setOwner(uid: metadata.uid, gid: metadata.gid)
    try descriptor.setPermissions(metadata.permissions)
    for (name, value) in metadata.attributes where FileDescriptor.isPortable(attribute: name) {
      do throws(SystemError) {
        try descriptor.setExtendedAttribute(name, to: value)
      } catch {
        // As under Docker, an image also works on a file system without extended attributes.
        guard error.errno != .notSupported else { continue }
        throw ImageError(.refused, "its extended attribute \(printable(name)) cannot be set: \(error.errno)")
      }
    }
    try setTime(metadata.modified)
  }

  /// The same for a link, a device or a FIFO in this directory, which must not be opened.
  func apply(_ metadata: FileMetadata, to name: [UInt8], isLink: Bool) throws {
    try call("chown", name) { fchownat($0, $1, metadata.uid, metadata.gid, AT_SYMLINK_NOFOLLOW) }
    if !isLink { try call("chmod", name) { fchmodat($0, $1, metadata.permissions, 0) } }
    try call("utimensat", name) { utimensat($0, $1, [metadata.modified, metadata.modified], AT_SYMLINK_NOFOLLOW) }
  }

  /// What `apply` needs to make another file like this one.
  func metadata() throws -> FileMetadata {
    let status = try descriptor.status()
    var metadata = FileMetadata(
      uid: status.uid, gid: status.gid, permissions: status.permissions, modified: status.modified)
    var list = [CChar](repeating: 0, count: max(0, flistxattr(descriptor.number, nil, 0)))
    let count = list.isEmpty ? 0 : max(0, flistxattr(descriptor.number, &list, list.count))
    for bytes in list.prefix(count).split(separator: 0) {
      let name = String(decoding: bytes.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
      if let value = try descriptor.extendedAttribute(name) { metadata.attributes.append((name, value)) }
    }
    return metadata
  }

  /// Throws ENOSPC before the file system is quite full: the agent's database and the tasks' logs are usually on it too.
  func checkFreeSpace() throws(SystemError) {
    let status = try descriptor.fileSystem()
    guard status.availableBytes < min(status.totalBytes / 100, 256 << 20) else { return }
    throw SystemError("write", "the image store", .noSpace)
  }

  private func setTime(_ time: timespec) throws(SystemError) {
    try call("futimens", []) { number, _ in futimens(number, [time, time]) }
  }
}
