public import Linux

/// The root of a task that runs, as a process of the host reaches it.
public struct RunningRoot: Sendable {
  /// CLONE_FS. A thread that shares its root and working directory cannot join a mount namespace.
  private static let fileSystemState = Namespaces(rawValue: 0x200)

  /// What the task was started with.
  public let sandbox: Sandbox
  private let directory: OpenFile
  private let namespace: OpenFile
  private let pid: Int32
  private let templates: String

  /// Returns nil unless the process is in the task's root: the task may be starting, or have ended and left its pid to another. Blocks.
  /// - Parameter templates: the directory of `Templates`.
  public init?(of sandbox: Sandbox, pid: Int32, templates: String) {
    guard let root = sandbox.root, let expected = try? FileStatus.of(root.taskDirectory),
      let directory = try? OpenFile(FileDescriptor.open("/proc/\(pid)/root", [.path, .directory])),
      let namespace = try? OpenFile(FileDescriptor.open("/proc/\(pid)/ns/mnt")),
      (try? directory.descriptor.status())?.isSameFile(as: expected) == true
    else { return nil }

    self.sandbox = sandbox
    self.directory = directory
    self.namespace = namespace
    self.pid = pid
    self.templates = templates
  }

  /// The entries that are assembled; none if the task has just ended. Blocks.
  public func assemblies() -> [RunningAssembly] {
    guard let table = try? Files.readText("/proc/\(pid)/mountinfo", limit: 256 << 20) else { return [] }

    return (sandbox.root?.entries ?? []).filter { $0.bind != nil }.compactMap { entry in
      RunningAssembly(entry, of: sandbox, root: directory, namespace: namespace, mountTable: table)
    }
  }

  /// Moves the calling thread into a mount namespace.
  static func join(_ namespace: borrowing FileDescriptor) throws(SystemError) {
    try CurrentProcess.unshare(fileSystemState)
    try CurrentProcess.join(namespace, .mount)
  }

  /// Covers each place that shows the host's file that is given for it. So a covered place, a snapshot and a file of the job stay.
  ///
  /// The calling thread may be left in the task's mount namespace, and must end afterwards.
  public func cover(_ places: [String: FileStatus]) throws(SystemError) {
    var covers: [(mount: OpenFile, place: OpenFile)] = []
    for (path, secret) in places {
      // What does not open is absent from the task's root, or closed to the task too.
      guard let place = try? OpenFile(directory.descriptor.open(beneath: "." + path, [.path])),
        try place.descriptor.status().isSameFile(as: secret)
      else { continue }

      let cover = try Templates.cover(isDirectory: secret.kind == .directory, in: templates)
      // The copy would otherwise be a peer of the host's mount.
      try cover.set(MountPropagation.private)
      covers.append((OpenFile(cover.intoDescriptor()), place))
    }
    if covers.isEmpty { return }

    try Self.join(namespace.descriptor)
    for cover in covers { try DetachedMount.attach(mountOf: cover.mount.descriptor, to: cover.place.descriptor) }
  }
}

extension FileStatus {
  func isSameFile(as other: FileStatus) -> Bool { device == other.device && inode == other.inode }
}
