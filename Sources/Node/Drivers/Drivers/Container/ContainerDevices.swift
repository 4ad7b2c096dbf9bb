internal import Devices
internal import Isolation
internal import Linux

/// The devices of a container, looked up on the host. Each carries the number that was checked, and the task gets that one
/// whatever its path leads to later. Calls block.
struct ContainerDevices: Sendable {
  /// What appears in /dev, with directories replaced by the nodes in them.
  var nodes: [DeviceNode] = []
  /// What the task may open besides: nodes in its volumes, and those that it makes itself.
  var rules: [DeviceRule] = []
  /// What users are told.
  var notes: [String] = []
  /// Why a device needs the host's user ids; nil when none does.
  var hostIDsReason: String?

  private typealias Found = (node: DeviceNode, status: FileStatus)

  private static let tun: DeviceRule = DeviceRule(major: 10, minor: 200)
  private static let deepest: Int = 8
}

extension ContainerDevices {
  /// - Parameter bound: the host's paths that are mounted into the task.
  init(for task: TaskStart, _ config: ContainerConfig, _ settings: ContainerSettings, bound: [String])
    throws(SystemError)
  {
    self.init()
    // VPN images make its node themselves.
    if config.security.capabilities.contains("net_admin") { rules.append(Self.tun) }
    for device in task.devices {
      let object = try FileDescriptor.open(device.source, [.path], advice: "this node has no such device")
      var status: FileStatus = try object.status()
      // It gets a copy of those.
      if task.gpuDriver?.openNodes.contains(device.target) == true { status.permissions = 0o666 }
      for found in status.kind == .directory ? Self.nodes(of: device, object) : [(device, status)] { add(found) }
    }
    let volumes: [String] = bound.filter(Self.holdsDevices)
    if volumes.isEmpty && config.devices.isEmpty { return }
    let harmless: HarmlessDevices = .ofThisHost()
    func isHarmless(_ found: Found) -> Bool {
      found.status.kind == .characterDevice
        && harmless.contains(major: found.status.deviceMajor, minor: found.status.deviceMinor)
    }
    for device in config.devices {
      let all: [Found] = Self.find(device) ?? []
      let allowed: [Found] = settings.allowsPrivileged ? all : all.filter(isHarmless)
      // One answer for what is missing and for what is forbidden: a job is not told which files the host has.
      guard !allowed.isEmpty || (settings.allowsPrivileged && Self.find(device) != nil) else {
        let advice: String =
          settings.allowsPrivileged
          ? "this node has no such device"
          : "this node has no such device, or it is of a kind that needs the plugin option allow_privileged = true"
        throw SystemError("grant device", device.source, .notPermitted, advice: advice)
      }
      if allowed.count < all.count {
        notes.append("devices: those in \(device.source) that need the plugin option allow_privileged are left out")
      }
      for found in allowed { add(found) }
    }
    for (node, status) in volumes.flatMap({ Self.find(DeviceNode($0)) ?? [] }).filter(isHarmless) {
      let rule = DeviceRule(major: status.deviceMajor, minor: status.deviceMinor)
      if !rules.contains(rule) { rules.append(rule) }
      // A bound node keeps the host's owner.
      requireHostIDs(for: node, status)
    }
  }

  /// Gives them to the task.
  func grant(to sandbox: inout Sandbox) {
    sandbox.devices = nodes
    sandbox.limits.devices? += rules.filter { !DeviceRule.standard.contains($0) }
    for (index, mount) in sandbox.mounts.enumerated() {
      if case .bind(let path) = mount.source, Self.holdsDevices(path) { sandbox.mounts[index].allowsDevices = true }
    }
  }

  private static func holdsDevices(_ path: String) -> Bool {
    path.path(below: "/dev") != nil && path.path(below: "/dev/shm") == nil
  }

  private mutating func add(_ found: Found) {
    var (node, status): Found = found
    // What every task has is its own.
    let name: String = String(node.target.pathSegments.dropFirst().first ?? "")
    if node.source == node.target && Templates.deviceNames.contains(name) { return }
    if nodes.contains(where: { $0.target == node.target }) { return }
    node.number = DeviceNumber(status)
    nodes.append(node)
    if max(status.uid, status.gid) > UInt16.max { requireHostIDs(for: node, status) }
  }

  private mutating func requireHostIDs(for node: DeviceNode, _ status: FileStatus) {
    let needed: UInt32 = node.isReadOnly ? 0o4 : 0o6
    guard status.permissions & needed != needed, hostIDsReason == nil else { return }
    hostIDsReason = "\(node.source) is open only to its owner and group on the host"
  }

  /// The node at a job's path, or those below it; nil if it leads to no device or directory in /dev.
  private static func find(_ device: DeviceNode) -> [Found]? {
    // Tasks can plant links in /dev/shm. /dev/fd leads to the agent's descriptors.
    let links: ResolveFlags = device.source.path(below: "/dev/shm") == nil ? .noMagicLinks : .noSymlinks
    do throws(SystemError) {
      let object = try FileDescriptor.open("/", [.path, .directory])
        .open(beneath: device.source, [.path], resolve: links.union(.inRoot))
      let path: String? = try Files.readLink("/proc/self/fd/\(object.number)")
      let status: FileStatus = try object.status()
      guard path?.path(below: "/dev") != nil else { return nil }
      if status.kind == .directory { return nodes(of: device, object) }
      return DeviceNumber(status) == nil ? nil : [(device, status)]
    } catch {
      return nil
    }
  }

  /// The nodes below a directory. Links are not followed, and what goes away meanwhile is left out.
  private static func nodes(of device: DeviceNode, _ object: borrowing FileDescriptor, level: Int = 0) -> [Found] {
    guard level < deepest, let entries = try? object.open(beneath: ".", [.readOnly, .directory]).entries() else {
      return []
    }
    var all: [Found] = []
    for entry in entries where device.source != "/dev" || Templates.isPassedOn(entry.name) {
      if device.target == "/dev" && Templates.deviceNames.contains(entry.name) { continue }
      guard let inner = try? object.open(beneath: entry.name, [.path, .noFollow]) else { continue }
      guard let status = try? inner.status() else { continue }
      let node = DeviceNode(
        "\(device.source)/\(entry.name)", at: "\(device.target)/\(entry.name)", readOnly: device.isReadOnly)
      if status.kind == .directory { all += nodes(of: node, inner, level: level + 1) }
      if DeviceNumber(status) != nil { all.append((node, status)) }
    }
    return all
  }
}
