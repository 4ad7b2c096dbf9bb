internal import FileTrees
internal import Glibc
internal import Linux

// How overlayfs marks removed files and directories.

extension FileStatus {
  var isWhiteout: Bool { kind == .characterDevice && deviceMajor == 0 && deviceMinor == 0 }
}

extension FileMetadata {
  /// The metadata of a directory that no layer describes.
  static let unlistedDirectory: FileMetadata = .init(owner: (0, 0), permissions: 0o755, modifiedNanoseconds: 0)
}

extension TreeWriter {
  func makeWhiteout(_ path: TreePath) throws {
    try makeDevice(path, type: S_IFCHR, number: 0, FileMetadata(owner: nil, permissions: 0, modifiedNanoseconds: nil))
    // Without this mark overlayfs lists the whiteouts of a directory that only one layer has.
    try existingDirectory(path.parent).setMark("origin", to: [])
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

  fileprivate func setMark(_ name: String, to value: [UInt8]) throws(SystemError) {
    do throws(SystemError) {
      try descriptor.setExtendedAttribute(Self.markPrefix + name, to: value)
    } catch {
      guard error.errno == .notPermitted else { throw error }
      try descriptor.setExtendedAttribute(Self.unprivilegedMarkPrefix + name, to: value)
    }
  }

  /// Throws ENOSPC before the file system is quite full: the agent's database and the tasks' logs are usually on it too.
  func checkFreeSpace() throws(SystemError) {
    let status = try descriptor.fileSystem()
    guard status.availableBytes < min(status.totalBytes / 100, 256 << 20) else { return }
    throw SystemError("write", "the image store", .noSpace)
  }
}
