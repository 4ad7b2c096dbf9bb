import Linux

/// The mounts that show one of the host's directories in a task.
struct HostOverlay {
  /// The mount that the task sees.
  let top: OpenFile
  /// The read-only overlay that is the lower layer of `top`, if there is one. It is attached beneath `top`, because
  /// `RootRefresh` could not reach it otherwise.
  private var beneath: OpenFile?

  static let labelPrefix: String = "chroot_env-"

  init(_ mount: consuming DetachedMount) {
    top = OpenFile(mount.intoDescriptor())
  }

  init(_ mount: consuming DetachedMount, over lower: borrowing DetachedMount) throws(SystemError) {
    top = OpenFile(mount.intoDescriptor())
    beneath = OpenFile(try DetachedMount.clone(lower.descriptor, recursive: false).intoDescriptor())
  }

  /// Once they are attached, moving this mount moves all of them.
  var bottom: OpenFile { beneath ?? top }

  func attach(to target: borrowing FileDescriptor) throws(SystemError) {
    if let beneath { try DetachedMount.attach(mountOf: beneath.descriptor, to: target) }
    try DetachedMount.attach(mountOf: top.descriptor, to: target)
  }

  /// The source of an overlay in the mount table. It records which of the host's directories the overlay shows.
  static func label(of directory: borrowing FileDescriptor) throws(SystemError) -> String {
    let status: FileStatus = try directory.status()
    return "\(labelPrefix)\(status.device)-\(status.inode)"
  }
}
