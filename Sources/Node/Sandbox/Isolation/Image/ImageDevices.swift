internal import Glibc
import Linux

// /dev of a container: a tmpfs of its own, because images put sockets and links there.
extension Child {
  func mountImageDevices(sharedMemoryBytes: UInt64, ipc: Bool, own: [DeviceNode], all: Bool) throws(SystemError) {
    let mount = try DetachedMount.create(
      type: "tmpfs", options: [("mode", "755"), ("size", "\(64 << 20)")] + taskOwner, attributes: [.noSetuid])
    try mount.attach(to: try openTarget("/dev", directory: true, followLinks: false))
    let dev = OpenFile(mount.intoDescriptor())
    try addStandardNodes(to: dev.descriptor, except: own)
    for device in own { try copy(device, to: dev.descriptor) }
    if plan.hasConsole && !dev.descriptor.has("console") {
      try dev.descriptor.open(beneath: ".", [.readOnly, .directory]).makeSymbolicLink("console", to: "pts/0")
    }
    // With the host's IPC namespace, /dev/mqueue shows the host's queues.
    try mountParts(of: dev, sharedMemoryBytes: sharedMemoryBytes, ipc: true)
    for name in ["pts", "pts/ptmx"] + (ipc ? ["mqueue"] : []) where userNamespace != nil {
      try dev.descriptor.open(beneath: name, [.path]).setOwner(uid: hostID(0), gid: hostID(0))
    }
    guard all else { return try showDriverState(for: own) }
    try copyNodes(of: try FileDescriptor.open("/dev", [.readOnly, .directory]), to: dev.descriptor, isTop: true)
  }

  /// A null device that stays the container's when the standard ones are locked. Entry scripts chown their streams before they
  /// drop root, standard input included.
  private static let nullOfStreams: String = ".null"

  /// What a stream is opened on that leads nowhere.
  var nullPath: String {
    let own: String = "/dev/" + Self.nullOfStreams
    return plan.steps.contains(.image(.lockDevices)) && Files.exists(own) ? own : "/dev/null"
  }

  func lockStandardDevices() throws(SystemError) {
    // They are read-only binds there.
    if SystemContainer.isHost { return }

    let dev: FileDescriptor = try openTarget("/dev", directory: true, followLinks: false)
    for name in Templates.nodeNames { try dev.open(beneath: name, [.path]).setOwner(uid: 0, gid: 0) }
    try makeNode(Self.nullOfStreams, like: try dev.status(of: "null"), in: dev)
  }

  /// A node of the container's own, unlike a bind, can be opened with its own ids and given to its users.
  private func copy(_ device: DeviceNode, to dev: borrowing FileDescriptor) throws(SystemError) {
    let node = try FileDescriptor.open(device.source, [.path])
    let status: FileStatus = try node.status()
    _ = try device.confirm(status)
    let path: [String] = device.target.pathSegments.dropFirst().map(String.init)
    if SystemContainer.isHost { return try bind(device: node, at: path, in: dev, readOnly: true) }

    var parent = try dev.open(beneath: ".", [.readOnly, .directory])
    for name in path.dropLast() {
      parent = try parent.ensureDirectory(name)
      try parent.setOwner(uid: hostID(0), gid: hostID(0))
    }
    try makeNode(path.last ?? "", like: status, in: parent)
  }

  /// Creates the host's device nodes that are not there yet. Mounts below the host's /dev are left out.
  private func copyNodes(of host: borrowing FileDescriptor, to own: borrowing FileDescriptor, isTop: Bool = false)
    throws(SystemError)
  {
    let mountID: UInt64 = try host.status().mountID
    for entry in try host.entries() where !isTop || Templates.isPassedOn(entry.name) {
      // Devices come and go.
      guard let status = try? host.status(of: entry.name) else { continue }
      if status.kind == .directory, status.mountID == mountID {
        try copyNodes(
          of: try host.open(beneath: entry.name, [.readOnly, .directory]), to: try own.ensureDirectory(entry.name))
      }
      guard DeviceNumber(status) != nil, !own.has(entry.name) else { continue }
      if SystemContainer.isHost {
        try bind(device: try host.open(beneath: entry.name, [.path]), at: [entry.name], in: own, readOnly: true)
        continue
      }
      do throws(SystemError) { try makeNode(entry.name, like: status, in: own) } catch {
        // The host's own cgroup may forbid this device.
        if error.errno != .notPermitted { throw error }
      }
    }
  }

  /// Creates a node with the number, owner and mode of one of the host's.
  func makeNode(_ name: String, like status: FileStatus, in directory: borrowing FileDescriptor)
    throws(SystemError)
  {
    let (major, minor) = (dev_t(status.deviceMajor), dev_t(status.deviceMinor))
    let number: dev_t = (minor & 0xff) | major << 8 | (minor & ~0xff) << 12
    guard mknodat(directory.number, name, status.kind?.rawValue ?? 0, number) == 0 else {
      throw SystemError("mknod", name, Errno(rawValue: errno))
    }
    // Every user namespace has the ids of 16 bits.
    func owner(_ id: UInt32) -> UInt32 { hostID(userNamespace == nil || id <= UInt16.max ? id : 0) }
    try directory.open(beneath: name, [.path]).setOwner(uid: owner(status.uid), gid: owner(status.gid))
    guard fchmodat(directory.number, name, status.permissions & 0o777, 0) == 0 else {
      throw SystemError("chmod", name, Errno(rawValue: errno))
    }
  }
}
