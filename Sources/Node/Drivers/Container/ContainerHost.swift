internal import Codec
internal import Isolation
internal import Linux

/// What a container's start depends on in the host's file system.
struct ContainerHost: Sendable {
  /// The host's name.
  var name: String = ""
  /// The task's devices, with directories replaced by the nodes in them.
  var devices: [DeviceNode] = []
  /// The text of the job's seccomp profile.
  var seccompProfile: String?
  /// Why a mount or a device needs the host's user ids; nil when none does.
  var hostIDsReason: String?
}

extension ContainerHost {
  /// Creates the missing sources of `volumes`, and looks at all sources and devices. Blocks.
  init(for task: TaskStart, _ config: ContainerConfig, _ settings: ContainerSettings) throws(DriverError) {
    self.init()
    var sources: [(mount: Mount, isCreated: Bool)] = []
    for entry in config.mounts {
      let isCreated: Bool = if case .path(_, let isCreated) = entry.source { isCreated } else { true }
      sources.append((try entry.mount(in: task.directories, settings), isCreated))
    }
    do throws(SystemError) {
      name = try CurrentProcess.hostname()
      for (mount, isCreated) in sources {
        guard case .bind(let path) = mount.source else { continue }
        if isCreated { try Self.create(path, below: mount.trustedPrefix, settings) }
        if mount.trustedPrefix == nil { try examine(path, isRecursive: true, beside: task.directories.allocation) }
      }
      for volume in task.volumes where volume.ids == .task {
        try examine(volume.source, isRecursive: false, beside: task.directories.allocation)
      }
      for device in task.devices { try add(device, isAllowed: true) }
      for device in config.devices { try add(device, isAllowed: settings.allowsPrivileged) }
      seccompProfile = try config.security.profilePath.map(Self.readProfile)
    } catch {
      throw DriverError(error.errno == .notPermitted ? .configuration : .system, "task \"\(task.taskName)\": \(error)")
    }
  }

  private static func create(_ path: String, below trusted: String?, _ settings: ContainerSettings) throws(SystemError)
  {
    guard let trusted, let relative = path.path(below: trusted) else {
      if Files.exists(path) { return }
      if ["docker.sock", "podman.sock"].contains(where: path.hasSuffix) {
        throw SystemError("mount", path, .noSuchFile, advice: "this node runs containers without a daemon to talk to")
      }
      // Set-user-id files in a volume must be out of the reach of the host's users.
      if path.path(below: settings.volumesDirectory) != nil {
        try Files.makeDirectories(settings.volumesDirectory, permissions: 0o700)
      }
      return try Files.makeDirectories(path)
    }
    var place = try FileDescriptor.open(trusted, [.readOnly, .directory])
    if (try? place.open(beneath: relative, [.path, .noFollow])) != nil { return }
    for part in relative.pathSegments { place = try place.ensureDirectory(String(part)) }
  }

  /// Finds out whether an idmapped mount can show a path as a plain bind would.
  private mutating func examine(_ path: String, isRecursive: Bool, beside allocation: String) throws(SystemError) {
    let source = try FileDescriptor.open(path, [.path], advice: "the source of a mount must exist")
    guard hostIDsReason == nil else { return }
    let status: FileStatus = try source.status()
    if try status.mountID != FileStatus.of(allocation).mountID, UserNamespace.problem(below: path) != nil {
      hostIDsReason = "the file system of \(path) cannot map ids"
    } else if isRecursive, status.kind == .directory, let real = try Files.readLink("/proc/self/fd/\(source.number)") {
      if try Proc.mounts().contains(where: { $0.target.path(below: real)?.isEmpty == false }) {
        hostIDsReason = "\(path) has mounts below it"
      }
    }
    _ = consume source
  }

  /// - Parameter isAllowed: whether it may be a disk or the host's memory, which gives its user the whole host.
  private mutating func add(_ device: DeviceNode, isAllowed: Bool, level: Int = 0) throws(SystemError) {
    let status: FileStatus = try FileDescriptor.open(device.source, [.path], advice: "this node has no such device")
      .status()
    if status.kind == .directory, level < 8 {
      for entry in try FileDescriptor.open(device.source, [.readOnly, .directory]).entries()
      where [.directory, .characterDevice, .blockDevice].contains(entry.kind) {
        let inner = DeviceNode(
          "\(device.source)/\(entry.name)", at: "\(device.target)/\(entry.name)", readOnly: device.isReadOnly)
        try add(inner, isAllowed: isAllowed, level: level + 1)
      }
      return
    }
    // /dev/mem, /dev/kmem and /dev/port.
    let isMemory: Bool = status.deviceMajor == 1 && [1, 2, 4].contains(status.deviceMinor)
    if !isAllowed && (status.kind == .blockDevice || isMemory) {
      throw SystemError(
        "grant device", device.source, .notPermitted,
        advice: "disks and the host's memory need the plugin option allow_privileged = true")
    }
    let isStandard: Bool =
      device.source == device.target && Templates.deviceNames.contains(String(device.target.dropFirst(5)))
    if isStandard || devices.contains(where: { $0.target == device.target }) { return }
    devices.append(device)
    let needed: UInt32 = device.isReadOnly ? 0o4 : 0o6
    if status.permissions & needed != needed, hostIDsReason == nil {
      hostIDsReason = "\(device.source) is open only to its owner and group on the host"
    }
  }

  private static func readProfile(_ path: String) throws(SystemError) -> String {
    let file = try FileDescriptor.open(path, [.readOnly, .nonBlocking, .noControllingTerminal])
    let bytes: [UInt8] = try file.status().kind == .regular ? try file.readAll(limit: 1 << 20) : []
    let text = String(decoding: bytes, as: UTF8.self)
    // The job may name any file: the error must not quote it.
    guard (try? JSON.decode(JSONValue.self, from: text))?["defaultAction"] != nil else {
      throw SystemError("read seccomp profile", path, .notPermitted, advice: "it is no profile in Docker's JSON format")
    }
    return text
  }
}
