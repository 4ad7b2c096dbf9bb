internal import Glibc
public import Linux
public import Net

/// An open network namespace. It lives as long as it is open, has a process or is mounted on a file.
public final class NetworkNamespace: Sendable {
  /// The namespace's file, for setns(2).
  public let descriptor: FileDescriptor

  private static let ownPath: String = "/proc/thread-self/ns/net"
  /// NSFS_MAGIC.
  private static let fileSystemType: Int64 = 0x6e73_6673

  /// Opens a namespace that is mounted on `path`, or `/proc/PID/ns/net`.
  /// - Throws: ENOENT if there is no such file, and EINVAL if it is not a namespace.
  public init(path: String) throws(SystemError) {
    let file = try FileDescriptor.open(path, [.nonBlocking])
    guard try file.fileSystem().type == Self.fileSystemType else {
      throw SystemError(
        "open network namespace", path, .invalidArgument, advice: "no namespace is mounted on this file")
    }
    descriptor = file
  }

  /// The calling thread's namespace.
  public static func current() throws(SystemError) -> NetworkNamespace { try NetworkNamespace(path: ownPath) }

  /// Creates a namespace whose loopback interface is up and has `label` as its alias.
  /// - Parameter prepare: runs inside it.
  public static func create(label: String = "", prepare: () -> Void = {}) throws(SystemError) -> NetworkNamespace {
    let home: NetworkNamespace = try departure()
    try CurrentProcess.unshare(.network)
    defer { home.comeBack() }

    try RouteSocket().setLink(RouteSocket.loopbackIndex, up: true, alias: label.isEmpty ? nil : label)
    prepare()
    return try current()
  }

  /// The label that it was created with.
  public var label: String? { (try? routeSocket().link(index: RouteSocket.loopbackIndex))?.alias }

  /// The inode number, which tells it from every other living namespace.
  public var inode: UInt64 { (try? descriptor.status().inode) ?? 0 }

  /// Runs `body` inside the namespace, on the calling thread. Sockets, threads and processes that it makes stay in the
  /// namespace, so it must not submit to a pool that others use.
  public func run<Value, Failure: Error>(_ body: () throws(Failure) -> Value) throws -> Value {
    let home: NetworkNamespace = try enter()
    defer { home.comeBack() }
    return try body()
  }

  /// A socket for the links, addresses and routes in the namespace.
  public func routeSocket() throws(SystemError) -> RouteSocket {
    let home: NetworkNamespace = try enter()
    defer { home.comeBack() }
    return try RouteSocket()
  }

  /// - Returns: the namespace that the thread has left.
  private func enter() throws(SystemError) -> NetworkNamespace {
    let home: NetworkNamespace = try Self.departure()
    try CurrentProcess.join(descriptor, .network)
    return home
  }

  /// The calling thread's namespace, if the thread may enter it again. In a user namespace it may only be allowed to leave.
  private static func departure() throws(SystemError) -> NetworkNamespace {
    let home: NetworkNamespace = try current()
    try CurrentProcess.join(home.descriptor, .network)
    return home
  }

  /// After `departure` only a lack of memory can fail this. The thread then waits: it must do no other work in a task's network.
  private func comeBack() {
    while (try? CurrentProcess.join(descriptor, .network)) == nil { Clock.sleep(nanoseconds: 10_000_000) }
  }
}

extension NetworkNamespace {
  /// Mounts the namespace on a new file, which keeps it alive without a process, as `ip netns add` does.
  public func persist(at path: String) throws(SystemError) {
    try Self.prepare(directory: Files.parent(of: path))
    _ = try FileDescriptor.open(path, [.create, .exclusive], permissions: 0o444)
    guard mount("/proc/self/fd/\(descriptor.number)", path, nil, UInt(MS_BIND), nil) == 0 else {
      let cause = Errno(rawValue: errno)
      try? Files.remove(path)
      throw SystemError("mount a network namespace on", path, cause)
    }
  }

  /// Undoes `persist`; a missing file is no error. The kernel frees the namespace and its links when nothing else holds it.
  ///
  /// Removing the file also detaches the copies of the mount that other mount namespaces have inherited.
  public static func remove(at path: String) throws(SystemError) {
    while umount2(path, Int32(MNT_DETACH | UMOUNT_NOFOLLOW)) == 0 {}
    try Files.remove(path)
  }

  /// The names of the files in a directory of namespaces.
  public static func names(in directory: String) -> [String] {
    ((try? FileDescriptor.open(directory, .directory).entries()) ?? []).map(\.name).sorted()
  }

  /// Makes the directory a shared mount. Otherwise a later `ip netns add` would, and in doing so bury the mounts in it
  /// under copies, after which their files cannot be removed.
  private static func prepare(directory: String) throws(SystemError) {
    func share() -> Bool { mount("", directory, nil, UInt(MS_SHARED), nil) == 0 }
    if share() { return }
    try Files.makeDirectories(directory)
    // `ip` takes the same lock.
    let folder = try FileDescriptor.open(directory, .directory)
    flock(folder.number, LOCK_EX)
    defer { flock(folder.number, LOCK_UN) }
    guard share() || (mount(directory, directory, nil, UInt(MS_BIND | MS_REC), nil) == 0 && share()) else {
      throw SystemError("make a shared mount of", directory, Errno(rawValue: errno))
    }
  }
}

/// The settings under `/proc/sys/net` of the calling thread's network namespace.
public enum NetworkSysctl {
  /// Sets `name`, such as `ipv4/ip_forward`, unless it has that value: some writes have side effects on every interface.
  public static func set(_ name: String, to value: Int) throws(SystemError) {
    let path = "/proc/sys/net/" + name
    if try Files.readText(path) != "\(value)\n" { try Files.writeControl(path, "\(value)") }
  }

  /// Whether the host routes between its interfaces.
  public static func forwards(_ family: IPAddress.Family) throws(SystemError) -> Bool {
    try Files.readText("/proc/sys/net/" + (family == .ipv4 ? "ipv4/ip_forward" : "ipv6/conf/all/forwarding")) != "0\n"
  }

  /// Turns on routing between interfaces.
  public static func enableForwarding(_ family: IPAddress.Family) throws(SystemError) {
    if try forwards(family) { return }
    guard family == .ipv6 else { return try set("ipv4/ip_forward", to: 1) }
    // A router ignores advertisements unless `accept_ra` is 2, so the host would lose a default route learnt from them.
    let socket = try RouteSocket()
    for route in try socket.routes(.ipv6) where route.destination.prefixLength == 0 {
      guard let index = route.link, let name = try socket.link(index: index)?.name else { continue }
      let setting = "ipv6/conf/\(name)/accept_ra"
      if (try? Files.readText("/proc/sys/net/" + setting)) == "1\n" { try set(setting, to: 2) }
    }
    try set("ipv6/conf/all/forwarding", to: 1)
  }
}
