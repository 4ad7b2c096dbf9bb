internal import CLinux

/// A mount namespace that lasts for one call: for what can be done only with attached mounts, and must leave none behind.
public enum ScratchMounts {
  /// Runs `body` in a thread or process that has our memory and descriptors, and a private copy of our mounts. The calling thread
  /// waits. Descriptors that were opened before lead to the original mounts, not to the copies.
  public static func run(_ body: () throws(SystemError) -> Void) throws(SystemError) {
    var failure: SystemError?
    let result: Int32 = withoutActuallyEscaping(body) { body in
      var errand: () -> Void = { do throws(SystemError) { try body() } catch { failure = error } }
      return withUnsafeMutablePointer(to: &errand) {
        serai_with_scratch_mounts({ $0?.assumingMemoryBound(to: (() -> Void).self).pointee() }, $0)
      }
    }
    try check(result, "clone", "a scratch mount namespace")
    if let failure { throw failure }
  }

  /// Attaches a mount there, over a directory or a file that every /proc has and nothing here needs.
  ///
  /// - Returns: its path.
  @discardableResult
  public static func attach(_ root: borrowing FileDescriptor) throws(SystemError) -> String {
    let place: String = try root.status().kind == .directory ? "/proc/driver" : "/proc/version"
    try DetachedMount.attach(mountOf: root, to: try FileDescriptor.open(place, [.path]))
    return place
  }
}

extension MountTree {
  /// Whether this kernel has mount_setattr(2) (Linux 5.12). Without it mounts are changed by mount(2), which is slower.
  public static var hasMountSetattr: Bool {
    serai_mount_setattr(-1, "", 0, 0, 0, 0) != -Errno.notImplemented.rawValue
  }
}

/// What mount_setattr(2) is asked to do.
struct MountChange {
  var set: MountAttributes = []
  var clear: MountAttributes = []
  var propagation: MountPropagation?
  var isRecursive: Bool = false

  /// Changes the mount whose root is open in `root`.
  func apply(to root: borrowing FileDescriptor) throws(SystemError) {
    let result: Int32 = serai_mount_setattr(
      root.number, "", isRecursive ? 1 : 0, set.rawValue, clear.rawValue, propagation?.flag ?? 0)
    guard result == -Errno.notImplemented.rawValue else {
      try check(result, "mount_setattr", "fd \(root.number)")
      return
    }
    if !isRecursive {
      do throws(SystemError) { return try remount(root) } catch {
        // That is the answer for a detached mount.
        guard error.errno == .invalidArgument else { throw error }
      }
    }
    try replace(detached: root)
  }

  private func remount(_ root: borrowing FileDescriptor) throws(SystemError) {
    let path: String = "/proc/self/fd/\(root.number)"
    if let propagation {
      try check(serai_propagate(path, isRecursive ? 1 : 0, propagation.flag), "change propagation", path)
    } else {
      try check(serai_remount(root.number, set.rawValue, clear.rawValue), "remount", path)
    }
  }

  /// mount(2) changes only attached mounts. So the mount is attached where nobody sees it, and its descriptor then names a
  /// detached copy of the result.
  private func replace(detached root: borrowing FileDescriptor) throws(SystemError) {
    try ScratchMounts.run { () throws(SystemError) in
      let place: String = try ScratchMounts.attach(root)
      try remount(root)
      if isRecursive && propagation == nil { try remountAll(below: place) }
      let copy: DetachedMount = try DetachedMount.clone(root, recursive: true)
      try check(serai_dup3(copy.descriptor.number, root.number, SERAI_O_CLOEXEC.intValue), "dup3")
    }
  }

  /// Leaves out mounts that others cover: no path leads to them.
  private func remountAll(below place: String) throws(SystemError) {
    for mount in try Proc.mounts() where mount.target.utf8.starts(with: (place + "/").utf8) {
      do throws(SystemError) {
        try remount(try FileDescriptor.open(mount.target, [.path, .noFollow]))
      } catch {
        guard [.noSuchFile, .notDirectory, .invalidArgument, .permissionDenied].contains(error.errno) else {
          throw error
        }
      }
    }
  }
}
