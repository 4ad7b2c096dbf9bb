internal import CLinux

/// A user namespace that maps no ids yet, held by a child of this process that shares its memory and does nothing.
public final class UserNamespaceHelper: Sendable {
  private let pid: Int32
  /// The address of the child's stack, which lives as long as the child.
  private let stack: UInt

  /// Makes the namespace.
  ///
  /// - Parameter owner: the id of this namespace that answers for what is used up in the new one: one that nobody has.
  /// - Throws: ENOSPC when the owner's limit of user namespaces is reached.
  public init(owner: UInt32) throws(SystemError) {
    var stack: UnsafeMutableRawPointer?
    pid = try check(
      serai_user_namespace_hold(&stack, owner), "create user namespace",
      advice: "the kernel needs CONFIG_USER_NS, and user.max_user_namespaces must allow one more")
    self.stack = UInt(bitPattern: stack)
  }

  /// Gives the namespace its user and group ids, and opens it. The child is then told to end; whoever lets go of this value
  /// waits for that.
  ///
  /// - Parameters:
  ///   - map: the lines of uid_map (user_namespaces(7)).
  ///   - groups: those of gid_map; nil: the same.
  ///   - proc: a procfs of the caller's pid namespace.
  public func open(map: String, groups: String? = nil, proc: borrowing FileDescriptor) throws(SystemError)
    -> FileDescriptor
  {
    for (name, map) in [("uid_map", map), ("gid_map", groups ?? map)] {
      try proc.open(beneath: "\(pid)/\(name)", [.writeOnly]).writeAll(Array(map.utf8))
    }
    let namespace: FileDescriptor = try proc.open(beneath: "\(pid)/ns/user", [.readOnly], resolve: [])
    _ = serai_kill(pid, 9)
    return namespace
  }

  deinit {
    // Not reaped so far: the number is still this child's.
    _ = serai_kill(pid, 9)
    serai_user_namespace_reap(pid, UnsafeMutableRawPointer(bitPattern: stack))
  }
}

extension CurrentProcess {
  /// setfsuid(2) and setfsgid(2): as whom files are made and opened.
  public static func setFileSystemIDs(uid: UInt32, gid: UInt32) throws(SystemError) {
    try check(serai_setfsids(uid, gid), "setfsuid", "\(uid)")
  }
  /// SECBIT_NO_SETUID_FIXUP on or off: whether changing ids leaves the capabilities alone.
  public static func keepCapabilitiesAcrossIDs(_ on: Bool) throws(SystemError) {
    try check(serai_secure_bits(on ? 4 : 0), "prctl PR_SET_SECUREBITS")
  }
  /// Brings "lo" of the network namespace up.
  public static func bringLoopbackUp() throws(SystemError) {
    try check(serai_loopback_up(), "ioctl SIOCSIFFLAGS", "lo")
  }
}

extension DetachedMount {
  /// MOUNT_ATTR_IDMAP: an id n on disk is seen as what n is in the user namespace, and the other way round.
  ///
  /// - Throws: EINVAL where the file system does not know idmapped mounts.
  public borrowing func mapIDs(as namespace: borrowing FileDescriptor, recursive: Bool = false) throws(SystemError) {
    let result: Int32 = serai_mount_idmap(descriptor.number, namespace.number, recursive ? 1 : 0)
    try check(
      result, "mount_setattr MOUNT_ATTR_IDMAP", "fd \(descriptor.number)",
      advice: result == -Errno.notImplemented.rawValue
        ? "idmapped mounts need Linux 5.12"
        : "the file system must know idmapped mounts (ext4 and XFS do, Btrfs from Linux 5.15, tmpfs from 6.3)")
  }
}
