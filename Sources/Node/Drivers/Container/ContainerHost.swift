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
  /// The detached mounts of the volumes that are file systems, by their place in the task.
  var fileSystems: [String: OpenFile] = [:]
  /// The directories of the allocation that a mount of all of it shows.
  var allocationEntries: [String] = []
}

extension ContainerHost {
  /// Creates the missing sources of `volumes`, and looks at all sources and devices. Blocks.
  init(for task: TaskStart, _ config: ContainerConfig, _ settings: ContainerSettings) throws(DriverError) {
    self.init()
    try openSources(of: config.mounts, for: task, settings)
    do throws(SystemError) {
      name = try CurrentProcess.hostname()
      for device in task.devices { try add(device, isAllowed: true) }
      for device in config.devices { try add(device, isAllowed: settings.allowsPrivileged) }
      seccompProfile = try config.security.profilePath.map(Self.readProfile)
    } catch {
      throw DriverError(error.errno == .notPermitted ? .configuration : .system, "task \"\(task.taskName)\": \(error)")
    }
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
