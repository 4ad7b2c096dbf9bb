internal import Glibc
internal import Linux

/// The file system that holds a directory.
package struct StorageInfo: Equatable, Sendable {
  /// The device or, for file systems without one, the file system's type.
  var volume = ""
  var mountPoint = ""
  var totalBytes = 0
  /// What root may still use.
  var freeBytes = 0
  var usedBytes = 0
  var inodesTotal = 0
  var inodesFree = 0

  /// Of 100; 0 for a file system without a size.
  package var usedPercent: Double { totalBytes == 0 ? 0 : Double(usedBytes) / Double(totalBytes) * 100 }
  /// Of 100; 0 for a file system without a number of inodes.
  package var inodesUsedPercent: Double {
    inodesTotal == 0 ? 0 : Double(inodesTotal - inodesFree) / Double(inodesTotal) * 100
  }

  /// Nil when `directory` does not exist.
  package init?(ofDirectory directory: String) { self.init(ofDirectory: directory, among: HostFiles.mounts) }

  init?(ofDirectory directory: String, among mounts: [Proc.MountInfo]) {
    var status = statvfs()
    guard statvfs(directory, &status) == 0 else { return nil }
    let block = Int(status.f_frsize)
    totalBytes = Int(status.f_blocks) * block
    freeBytes = Int(status.f_bavail) * block
    usedBytes = (Int(status.f_blocks) - Int(status.f_bfree)) * block
    inodesTotal = Int(status.f_files)
    inodesFree = Int(status.f_ffree)
    let mount = Self.mount(of: Self.resolved(directory), among: mounts)
    volume = mount?.source ?? ""
    mountPoint = mount?.target ?? ""
  }

  private static func resolved(_ path: String) -> String {
    guard let resolved = realpath(path, nil) else { return path }
    defer { free(resolved) }
    return String(cString: resolved)
  }

  /// The mount that holds `path`: of those whose mount point contains it the longest, of equal ones the last mounted.
  static func mount(of path: String, among mounts: [Proc.MountInfo]) -> Proc.MountInfo? {
    mounts.reversed().filter { path == $0.target || $0.target == "/" || path.hasPrefix($0.target + "/") }
      .max { $0.target.utf8.count < $1.target.utf8.count }
  }
}
