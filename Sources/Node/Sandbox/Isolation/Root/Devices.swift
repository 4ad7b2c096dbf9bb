public import Linux

// /dev of a task.
extension Child {
  /// /dev is a read-only view of one directory that all tasks share, or, for a task with devices of its own, one of its
  /// own; pts, shm and mqueue are always the task's own.
  func mountDevices(sharedMemoryBytes: UInt64, ipc: Bool, own: [DeviceNode]) throws(SystemError) {
    let dev: OpenFile
    if let ready = prepared?.devices, ready.sharedMemoryBytes == sharedMemoryBytes, ready.hasIPC == ipc,
      ready.isShared == own.isEmpty
    {
      try place(ready.mount, at: "/dev")
      dev = ready.mount
    } else {
      dev = try newDevices(
        at: try openTarget("/dev", directory: true, followLinks: false), sharedMemoryBytes: sharedMemoryBytes, ipc: ipc,
        isShared: own.isEmpty)
    }
    if own.isEmpty { return }
    try addNodes(own, to: dev.descriptor)
    try DetachedMount.set([.readOnly], mountOf: dev.descriptor)
    try showDriverState(for: own)
  }

  /// A task with an NVIDIA GPU sees that driver's directory of the masked /proc/driver, read-only. CUDA reads the
  /// module's parameters and the MIG capabilities there.
  func showDriverState(for own: [DeviceNode]) throws(SystemError) {
    let name: String = "nvidia"
    guard own.contains(where: { $0.target == "/dev/nvidiactl" }), let proc, Files.exists("/proc/driver/\(name)") else {
      return
    }
    let cover = try DetachedMount.create(
      type: "tmpfs", options: [("mode", "555"), ("size", "64k")], attributes: [.noSetuid, .noDevices, .noExecute])
    try cover.attach(toKernelPath: "driver", in: proc.descriptor)
    try cover.descriptor.open(beneath: ".", [.readOnly, .directory]).makeDirectory(name)
    let parameters: String = "\(name)/params"
    let text: String? = try? Files.readText("/proc/driver/\(parameters)", limit: 32 << 10)
    if let text {
      // Or the libraries try to create the nodes of other GPUs, and to change the owner of the task's.
      let (on, off): (Substring, Substring) = ("ModifyDeviceFiles: 1", "ModifyDeviceFiles: 0")
      let copy = try cover.descriptor.open(beneath: parameters, [.writeOnly, .create, .exclusive])
      try copy.writeAll(text.split(separator: "\n").flatMap { Array(($0 == on ? off : $0).utf8) + [10] })
      try copy.setPermissions(0o444)
    }
    try cover.set([.readOnly])
    let changed: OpenFile? = try? OpenFile(cover.descriptor.open(beneath: parameters, [.path]))
    let state = try DetachedMount.clone(path: "/proc/driver/\(name)", recursive: false)
    try state.set([.readOnly, .noSetuid, .noDevices, .noExecute])
    try state.attach(to: try cover.descriptor.open(beneath: name, [.path, .directory]))
    guard let changed else { return }
    try DetachedMount.clone(changed.descriptor, recursive: false)
      .attach(to: try cover.descriptor.open(beneath: parameters, [.path]))
  }

  /// A /dev with the standard nodes: the view of the shared directory, or a tmpfs that can still take more.
  func newDevices(
    at target: borrowing FileDescriptor, sharedMemoryBytes: UInt64, ipc: Bool, isShared: Bool
  ) throws(SystemError) -> OpenFile {
    // In a system container the shared directory has no nodes.
    let usesTemplate: Bool = isShared && !SystemContainer.isHost
    let mount: OpenFile = usesTemplate ? try sharedDevices(at: target) : try makeDevices(at: target)
    if isShared && !usesTemplate { try DetachedMount.set([.readOnly], mountOf: mount.descriptor) }
    try mountParts(of: mount, sharedMemoryBytes: sharedMemoryBytes, ipc: ipc)
    return mount
  }

  private func sharedDevices(at target: borrowing FileDescriptor) throws(SystemError) -> OpenFile {
    let devices = try DetachedMount.clone(path: "\(resources.templates)/\(Templates.devices)", recursive: false)
    // /run is mainly mounted nodev; a device node on a read-only mount can be used, but not chmod'ed.
    try devices.set([.readOnly, .noSetuid, .noExecute], clearing: [.noDevices])
    // Only for the looks: where it cannot be, the nodes belong to "nobody", and anyone may use them all the same.
    try? mapIDs(of: devices)
    try devices.attach(to: target)
    return OpenFile(devices.intoDescriptor())
  }

  /// pts, shm and mqueue in a /dev that is attached.
  func mountParts(of dev: OpenFile, sharedMemoryBytes: UInt64, ipc: Bool) throws(SystemError) {
    // A group of the terminals as programs expect it, tty; as the task sees it.
    try mount(
      "pts", in: dev, type: "devpts",
      options: [
        ("newinstance", nil), ("ptmxmode", "0666"), ("mode", "0620"), ("gid", "\(hostID(5))"),
        ("max", "\(Templates.terminalsOfTask)"),
      ],
      attributes: [.noSetuid, .noExecute])
    let size: String = sharedMemoryBytes == 0 ? "100%" : "\(sharedMemoryBytes)"
    try mount(
      "shm", in: dev, type: "tmpfs", options: [("mode", "1777"), ("size", size)] + taskOwner,
      attributes: [.noSetuid, .noDevices, .noExecute])
    // A message queue file system shows the IPC namespace of its maker: only a task's own may be shown.
    if ipc {
      try mount("mqueue", in: dev, type: "mqueue", options: [], attributes: [.noSetuid, .noDevices, .noExecute])
    }
  }

  /// Options that make a tmpfs belong to the task's root.
  var taskOwner: [(String, String?)] {
    firstID == 0 ? [] : [("uid", "\(firstID)"), ("gid", "\(firstID)")]
  }

  private func mount(
    _ name: String, in dev: OpenFile, type: String, options: [(String, String?)], attributes: MountAttributes
  ) throws(SystemError) {
    let target = try dev.descriptor.open(beneath: name, [.path, .directory])
    try DetachedMount.create(type: type, options: options, attributes: attributes).attach(to: target)
  }

  /// A tmpfs with the standard nodes, bound one by one. Nothing is made with mknod: the nodes are the
  /// host's, and which may be opened is the cgroup's rule.
  private func makeDevices(at target: borrowing FileDescriptor) throws(SystemError) -> OpenFile {
    let mount = try DetachedMount.create(
      type: "tmpfs", options: [("mode", "755"), ("size", "64m")] + taskOwner,
      attributes: [.noSetuid, .noExecute])
    try mount.attach(to: target)
    try addStandardNodes(to: mount.descriptor)
    return OpenFile(mount.intoDescriptor())
  }

  /// Binds the standard nodes into the attached tmpfs that is or becomes /dev. A container gets copies, which start scripts
  /// may touch, chown and replace.
  func addStandardNodes(to dev: borrowing FileDescriptor, except replaced: [DeviceNode] = []) throws(SystemError) {
    let template = try FileDescriptor.open("\(resources.templates)/\(Templates.devices)", [.readOnly, .directory])
    let taken: [String] = replaced.map { $0.target.pathSegments.dropFirst().joined(separator: "/") }
    if SystemContainer.isHost {
      for name in Templates.nodeNames.subtracting(taken).sorted() {
        // A read-only mount protects the node's mode and owner. The device can still be written to.
        try bind(device: try FileDescriptor.open("/dev/\(name)", [.path]), at: [name], in: dev, readOnly: true)
      }
    }
    for entry in try template.entries() where !taken.contains(entry.name) {
      switch entry.kind {
      case .characterDevice where plan.hasImage:
        try makeNode(entry.name, like: try template.status(of: entry.name), in: dev)
      case .characterDevice:
        try bind(device: try template.open(beneath: entry.name, [.path]), at: [entry.name], in: dev, readOnly: false)
      case .symbolicLink:
        try dev.open(beneath: ".", [.readOnly, .directory])
          .makeSymbolicLink(entry.name, to: try template.readSymbolicLink(entry.name))
      default:
        try dev.open(beneath: ".", [.readOnly, .directory]).makeDirectory(entry.name)
      }
    }
  }

  /// Binds the job's nodes, likewise.
  private func addNodes(_ own: [DeviceNode], to dev: borrowing FileDescriptor) throws(SystemError) {
    for device in own {
      let node = try FileDescriptor.open(device.source, [.path])
      _ = try device.confirm(try node.status())
      let path: [String] = device.target.pathSegments.dropFirst().map(String.init)
      try bind(device: node, at: path, in: dev, readOnly: device.isReadOnly)
    }
  }

  /// Only the runtime has written to `dev`, so the mount point needs none of `openTarget`'s costly precautions.
  func bind(
    device: borrowing FileDescriptor, at path: [String], in dev: borrowing FileDescriptor, readOnly: Bool
  ) throws(SystemError) {
    if path.count > 1 {
      try asTaskRoot { () throws(SystemError) in
        var parent = try dev.open(beneath: ".", [.readOnly, .directory])
        for name in path.dropLast() { parent = try parent.ensureDirectory(name) }
      }
    }
    let place: String = path.joined(separator: "/")
    if !dev.has(place) { _ = try dev.open(beneath: place, [.writeOnly, .create, .exclusive], permissions: 0o644) }
    let node = try DetachedMount.clone(device, recursive: false)
    try node.set(readOnly ? [.readOnly, .noSetuid, .noExecute] : [.noSetuid, .noExecute], clearing: [.noDevices])
    try node.attach(to: try dev.open(beneath: place, [.path]))
  }
}

/// What all tasks share read-only: the device nodes of /dev and the covers for masked paths. They are plain files in a
/// root-only directory of the host, of which every task mounts its own read-only view: the host has no mount for them.
public enum Templates {
  /// How many terminals a task may have open: the host's number of them (kernel.pty.max) is for all together.
  public static let terminalsOfTask = 3072
  static let devices = "dev"
  static let emptyFile = "empty"
  static let emptyDirectory = "void"
  /// Covers /sys/fs: a directory for the cgroup's view and nothing else.
  static let fileSystems = "fs"
  /// Covers /sys/kernel: a directory for its `mm` and nothing else.
  static let kernel = "kernel"
  /// An empty layer, for overlays that would have too few.
  static let base = "base"
  /// Where the layers of overlays are attached until the old root goes.
  static let stage = "stage"
  /// Where a /dev that was made ahead waits.
  static let ready = "ready"
  /// Copies of large bind-mounted files. They are not durable, so every supervisor starts without any.
  static let copies: String = "copies"
  /// Where a task's /proc and /sys are attached while they are built.
  static let proc = "proc"
  static let sys = "sys"

  private static let nodes: [(String, UInt32, UInt32)] = [
    ("null", 1, 3), ("zero", 1, 5), ("full", 1, 7), ("random", 1, 8), ("urandom", 1, 9), ("tty", 5, 0),
  ]
  private static let links = [
    ("ptmx", "pts/ptmx"), ("fd", "/proc/self/fd"), ("stdin", "/proc/self/fd/0"), ("stdout", "/proc/self/fd/1"),
    ("stderr", "/proc/self/fd/2"),
  ]
  /// The standard nodes. A job may put another device in the place of one.
  public static let nodeNames: Set<String> = Set(nodes.map(\.0))
  /// What every task has in /dev.
  public static let deviceNames: Set<String> = nodeNames.union(links.map(\.0) + ["pts", "shm", "mqueue"])
  /// What the names of the agent's own directories in the host's /run or /dev begin with.
  public static let agentPrefix: String = "serai-"

  /// Whether a task that gets all of the host's /dev gets this entry of it.
  public static func isPassedOn(_ name: String) -> Bool {
    name != "console" && !deviceNames.contains(name) && !name.hasPrefix(agentPrefix)
  }

  /// Returns a read-only mount of an empty directory or file.
  static func cover(isDirectory: Bool, in path: String) throws(SystemError) -> DetachedMount {
    let cover = try DetachedMount.clone(path: "\(path)/\(isDirectory ? emptyDirectory : emptyFile)", recursive: false)
    try cover.set([.readOnly, .noSetuid, .noDevices, .noExecute])
    return cover
  }

  /// Makes what is missing below an existing directory that only root can enter.
  public static func prepare(at path: String, cgroups: any CgroupDriver) throws(SystemError) {
    try Files.removeTree("\(path)/\(copies)")
    let root = try FileDescriptor.open(path, [.readOnly, .directory, .noFollow])
    let mask = CurrentProcess.setUmask(0)
    defer { CurrentProcess.setUmask(mask) }
    _ = try root.open(beneath: emptyFile, [.readOnly, .create], permissions: 0o444)
    _ = try root.ensureDirectory(emptyDirectory, permissions: 0o555)
    _ = try root.ensureDirectory(base, permissions: 0o755)
    for name in [stage, proc, sys] { _ = try root.ensureDirectory(name, permissions: 0o700) }
    let waiting = try root.ensureDirectory(ready, permissions: 0o700)
    for name in ["dev", stage] { _ = try waiting.ensureDirectory(name) }
    _ = try root.ensureDirectory(kernel).ensureDirectory("mm")
    let groups = try root.ensureDirectory(fileSystems).ensureDirectory("cgroup")
    let names = Set(try groups.entries().map(\.name))
    for view in cgroups.views("") where !view.name.isEmpty {
      _ = try groups.ensureDirectory(view.name)
      // Controllers that share a hierarchy have a link each, as on the host.
      let parts = view.name.split(separator: ",").map(String.init)
      for part in parts where parts.count > 1 && !names.contains(part) {
        try groups.makeSymbolicLink(part, to: view.name)
      }
    }
    let dev = try root.ensureDirectory(devices)
    let there = Set(try dev.entries().map(\.name))
    for (name, major, minor) in nodes where !SystemContainer.isHost && !there.contains(name) {
      try dev.makeCharacterDevice(name, permissions: 0o666, major: major, minor: minor)
    }
    for (name, target) in links where !there.contains(name) { try dev.makeSymbolicLink(name, to: target) }
    for name in ["pts", "shm", "mqueue"] { _ = try dev.ensureDirectory(name) }
  }
}
