internal import Isolation
internal import Linux

/// The space that a file system has for new disks. Calls block.
package enum DiskSpace {
  /// What disks must leave free, for the agent's own state. The node does not offer it.
  package static let headroomBytes: UInt64 = 32 << 20

  /// The free space at a path that disks with project quotas have been promised.
  package static func promisedBytes(at path: String) -> UInt64 {
    (try? promisedBytes(at: FileDescriptor.open(path, [.readOnly, .directory]))) ?? 0
  }

  private static func promisedBytes(at file: borrowing FileDescriptor) throws(SystemError) -> UInt64 {
    ProjectQuota.areEnforced(at: file) ? ProjectDisk.promisedBytes(among: try ProjectQuota.all(at: file)) : 0
  }

  /// What is neither used nor promised.
  static func freeBytes(at file: borrowing FileDescriptor) throws(SystemError) -> UInt64 {
    let available: UInt64 = try file.fileSystem().availableBytes
    return available - min(available, try promisedBytes(at: file))
  }

  /// What a new volume may take in a directory, which need not exist yet. Nil if that cannot be read.
  package static func unclaimed(at directory: String) -> (bytes: UInt64, device: UInt64)? {
    var path = directory
    while !Files.exists(path), Files.parent(of: path).count < path.count { path = Files.parent(of: path) }

    guard let free = try? freeBytes(at: FileDescriptor.open(path, [.readOnly, .directory])),
      let status = try? FileStatus.of(path)
    else { return nil }
    return (free - min(free, headroomBytes), UInt64(status.device))
  }

  /// Whether a file system with so many free bytes can give disks so many.
  static func fits(_ bytes: UInt64, into free: UInt64) -> Bool { free - min(free, headroomBytes) >= bytes }

  /// Throws unless the disk at `path` can have so many bytes of the file system that holds `file`.
  static func require(_ bytes: UInt64, beside file: borrowing FileDescriptor, path: String) throws(SystemError) {
    let free: UInt64 = try freeBytes(at: file)
    if fits(bytes, into: free) { return }

    throw SystemError(
      "create", path, .noSpace,
      advice: "with its logs and file system the disk takes \(bytes >> 20) MiB, and the node has \(free >> 20) free: "
        + "ask for less, or free space on the node")
  }
}
