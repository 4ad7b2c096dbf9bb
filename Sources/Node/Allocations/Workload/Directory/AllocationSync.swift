internal import Linux
internal import Supervisor

/// Writes one allocation's files to disk, and not those of its neighbours.
extension AllocationDirectory {
  /// Beyond this, one sync of the file system costs less than one of each file.
  private static let mostSyncedFiles: Int = 256

  /// Syncs all but the logs and the layers. Blocks.
  /// - Returns: false if the file system must be synced instead: the files are too many, or tasks are moving them.
  package func synchronizeFiles() -> Bool {
    do throws(SystemError) {
      let root: FileDescriptor = try .open(path, [.readOnly, .directory, .noFollow])
      guard let files = try Self.inodes(below: root) else { return false }

      for (name, inode) in files {
        // A task may have put a device there since, which must not be opened.
        let place: FileDescriptor = try root.open(beneath: name, [.path, .noFollow], resolve: Self.inside)
        let status: FileStatus = try place.status()
        guard status.inode == inode, [.regular, .directory].contains(status.kind) else { return false }

        try FileDescriptor.open("/proc/self/fd/\(place.number)", [.readOnly, .nonBlocking]).synchronize()
        _ = consume place
      }
      try FileDescriptor.open(Files.parent(of: path), .directory).synchronize()

      // A file that was moved while the directories were listed may have been overlooked.
      return try Self.inodes(below: root) == files
    } catch {
      return false
    }
  }

  private static var inside: ResolveFlags { [.beneath, .noSymlinks, .noCrossDevice] }

  /// Of directories and regular files, by path; nil if there are too many.
  private static func inodes(below root: borrowing FileDescriptor) throws(SystemError) -> [String: UInt64]? {
    var found: [String: UInt64] = [".": try root.status().inode]
    var unlisted: [String] = ["."]
    var budget: Int = mostSyncedFiles

    while let folder = unlisted.popLast() {
      let directory: FileDescriptor = try root.open(beneath: folder, [.readOnly, .directory], resolve: inside)
      for entry in try directory.entries(limit: budget) {
        budget -= 1
        guard budget > 0 else { return nil }

        let name: String = "\(folder)/\(entry.name)"
        let status: FileStatus = try directory.status(of: entry.exactName)
        guard name != "./\(layersName)", status.uid != LogFiles.owner, [.regular, .directory].contains(status.kind)
        else { continue }

        // Names with different bytes can be equal as text.
        guard found.updateValue(status.inode, forKey: name) == nil else { return nil }
        if status.kind == .directory { unlisted.append(name) }
      }
    }
    return found
  }
}
