internal import Isolation
public import Linux
internal import Locks

/// A task's `/secrets`: a small file system in memory, never swapped out where the kernel can (Linux 6.4), that is mounted
/// nowhere on the host. The agent writes to it through a descriptor, and the task's child attaches it in the task's own
/// mount namespace. What is in it goes with the last of both.
///
/// A task without a mount namespace has a directory on a tmpfs of the host instead.
public final class SecretsMount: Sendable, Equatable {
  private let root: FileDescriptor
  /// Whether it can be attached once more, for the task's next attempt (Linux 6.15); else that one needs a new one.
  public let isReusable: Bool
  /// Where it is if it is a directory of the host, which the task reaches by a link.
  public let hostPath: String?
  /// The task's ids; empty while they are the host's.
  private let map = Mutex<[UserNamespace.Extent]>([])

  /// A new one, empty, for root alone until `give`.
  ///
  /// - Throws: EPERM for users other than root.
  public init(sizeBytes: UInt64) throws(SystemError) {
    let mount = try DetachedMount.temporary(
      [("size", "\(sizeBytes)"), ("mode", "700")], [.noSetuid, .noDevices, .noExecute])
    isReusable = Self.kernelCopiesDetachedMounts
    hostPath = nil
    root = mount.intoDescriptor()
  }

  /// A directory of the host.
  public init(directory: consuming FileDescriptor, at path: String) {
    isReusable = true
    hostPath = path
    root = directory
  }

  /// Tried only once, because dropping the copy waits for an RCU grace period.
  private static let kernelCopiesDetachedMounts: Bool = {
    do throws(SystemError) {
      let mount: DetachedMount = try .create(type: "tmpfs", attributes: [])
      _ = try DetachedMount.clone(mount.descriptor, recursive: false)
      return true
    } catch {
      return false
    }
  }()

  /// The one that a running task has: its agent has ended, and this is the next one.
  ///
  /// - Throws: ENOENT when the task has none, or has gone.
  public init(ofRunning pid: Int) throws(SystemError) {
    let task = try FileDescriptor.open("/proc/\(pid)/root", [.path, .directory])
    // No link of the task's is followed: it may put one there only where it has no mount.
    let found = try task.open(
      beneath: "secrets", [.readOnly, .directory, .noFollow], resolve: [.beneath, .noSymlinks, .noMagicLinks])
    guard try found.fileSystem().type == 0x0102_1994, try found.status().mountID != task.status().mountID else {
      throw SystemError("open secrets", "/proc/\(pid)/root", .noSuchFile, advice: "the task has no such mount")
    }
    let ids: [UserNamespace.Extent] = .init(map: try Files.readText("/proc/\(pid)/uid_map"))
    isReusable = false
    hostPath = nil
    root = found
    map.withLock { $0 = ids }
  }

  /// Its root, as a path that only this process can use, while it holds this value.
  public var path: String { "/proc/self/fd/\(root.number)/." }
  /// Its root, to be handed over.
  public var number: Int32 { root.number }
  /// What an id of the task's files is on the host. One that the task does not have stays what it is: jobs may write any.
  public func hostID(_ id: UInt32) -> UInt32 { map.withLock { $0.hostID(id) } ?? id }

  /// Makes the root directory the task's user's.
  public func give(to uid: UInt32, gid: UInt32) throws(SystemError) {
    try root.setOwner(uid: hostID(uid), gid: hostID(gid))
  }

  /// Lets every user of the task enter and write: a container's entry script may change to any of them.
  func openToAllUsers() throws(SystemError) {
    try root.open(beneath: ".", [.readOnly, .directory]).setPermissions(0o777)
  }

  /// Gives everything in it to the task's own ids: what belongs to n belongs to n in the task afterwards.
  func shift(to ids: UserNamespace?) throws(SystemError) {
    let new: [UserNamespace.Extent] = ids?.extents ?? []
    let old: [UserNamespace.Extent] = map.withLock { exchange(&$0, with: new) }
    guard old != new else { return }
    try Self.shift(root, depth: 0) { host in
      let id: UInt32 = old.id(ofHost: host) ?? host
      return new.hostID(id) ?? id
    }
  }

  private static func shift(
    _ object: borrowing FileDescriptor, depth: Int, by shifted: (UInt32) -> UInt32
  ) throws(SystemError) {
    let status = try object.status()
    try object.setOwner(uid: shifted(status.uid), gid: shifted(status.gid))
    guard status.kind == .directory, depth < 64 else { return }
    let directory = try object.open(beneath: ".", [.readOnly, .directory])
    for entry in try directory.entries() {
      let inner = try directory.open(
        beneath: entry.exactName, [.path, .noFollow], resolve: [.beneath, .noMagicLinks])
      try shift(inner, depth: depth + 1, by: shifted)
    }
  }

  /// Two names of the same one.
  public static func == (left: SecretsMount, right: SecretsMount) -> Bool { left === right }
}
