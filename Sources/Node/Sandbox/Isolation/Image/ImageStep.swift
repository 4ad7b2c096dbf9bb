import Linux

/// A step of building a sandbox whose root is a container image.
public enum ImageStep: Sendable, Equatable {
  /// Keeps the host's AppArmor profiles from attaching to the image's programs.
  case leaveHostProfiles
  /// Mounts the overlay of the layers, with its writable layer in a directory of the host.
  case root(layers: [String], directory: String)
  /// Mounts a /sys in which nothing is hidden.
  case wholeSys(isWritable: Bool)
  /// Mounts the task's own cgroups, writable.
  case writableCgroups
  /// Mounts a writable /dev; `all` adds every device of the host.
  case devices(sharedMemoryBytes: UInt64, ipc: Bool, own: [DeviceNode], all: Bool)
  /// Gives the standard devices to the host's root, so that the container cannot change their mode or owner.
  case lockDevices
  /// Creates a directory unless it exists.
  case directory(String)
  /// Creates the file that marks a container, and /etc/mtab.
  case marker(String)
  /// Gives the files of some volumes to the user.
  case volumesOfUser
  /// Makes the overlay read-only; the mounts on it stay as they are.
  case readOnly
  /// Looks up `user[:group]` and additional groups in the image.
  case user(String, groups: [String])
  /// Refuses a user that has one of these ids.
  case deny(users: [ClosedRange<UInt32>], groups: [ClosedRange<UInt32>])
  /// Replaces standard input by a pipe that never ends.
  case openInput
  /// Replaces the standard streams by a terminal.
  case terminal
  /// A step that only a container under gVisor has.
  case gVisor(GVisorStep)

  var name: StepName {
    switch self {
    case .leaveHostProfiles: .appArmor
    case .root, .marker: .rootDirectory
    case .volumesOfUser: .mount
    case .wholeSys, .writableCgroups: .mountSys
    case .devices, .lockDevices: .mountDevices
    case .directory: .workingDirectory
    case .readOnly: .readOnlyRoot
    case .user, .deny: .user
    case .openInput: .streams
    case .terminal: .terminal
    case .gVisor(let step): step.name
    }
  }
}

extension MaskedPath {
  /// What no container sees. Monitoring agents and start scripts read the rest of `all`, and /sys/fs and /sys/kernel have the
  /// mount points for the host's bpf and debug file systems.
  static let ofImage: [MaskedPath] =
    all.filter { !["bus", "cmdline", "config.gz", "pressure", "schedstat"].contains($0.path) }
    + ["kernel/notes", "kernel/vmcoreinfo"].map { MaskedPath(path: $0, inSys: true, isDirectory: false) }
    + ["kernel/boot_params", "kernel/irq"].map { MaskedPath(path: $0, inSys: true, isDirectory: true) }
}

extension Plan {
  /// The steps that build a container's root and enter it. They follow joining the network, which /sys shows.
  static func imageSteps(of sandbox: Sandbox, _ root: Root, _ image: ImageRoot) -> [Step] {
    var steps: [Step] = [.mountProc]
    if image.showsSystemPaths {
      steps += [.image(.wholeSys(isWritable: image.isPrivileged))]
      steps.append(image.isPrivileged ? .image(.writableCgroups) : .cgroupView)
    } else if image.isHardened {
      steps += sysSteps + MaskedPath.all.filter { !$0.inSys }.map { .maskPath($0) }
      steps += MaskedPath.readOnlyInProc.map { .protectPath($0) }
    } else {
      let masked: [MaskedPath] = MaskedPath.ofImage + (sandbox.userNamespace == nil ? MaskedPath.ofRoot : [])
      steps += [.image(.wholeSys(isWritable: false)), .cgroupView] + masked.map { .maskPath($0) }
      steps += (MaskedPath.readOnlyInProc + ["bus"]).map { .protectPath($0) }
    }
    if let range = sandbox.userNamespace { steps.append(.userNamespace(range)) }
    if let owner = sandbox.keptOwner { steps.append(.keptOwner(owner)) }
    steps.append(.image(.root(layers: image.layers, directory: root.layersDirectory)))
    if sandbox.hasOwnNetwork {
      // The kernel refuses a group that a system container does not have.
      let lastGroup: Int32 = SystemContainer.isHost ? 65535 : .max
      // Before the job's settings, which may change them. Ping works without CAP_NET_RAW.
      steps += [.unprivilegedPorts, .sysctl(Sysctl("net.ipv4.ping_group_range", "0 \(lastGroup)"))]
    }
    steps += sandbox.sysctls.map { .sysctl($0) }
    // After the settings, which are written through it.
    if let marker = image.marker { steps.append(.image(.marker(marker))) }
    steps.append(.placeProc(readOnly: false))
    steps.append(.placeSys)
    let devices = ImageStep.devices(
      sharedMemoryBytes: sandbox.sharedMemoryBytes, ipc: sandbox.namespaces.contains(.ipc), own: sandbox.devices,
      all: image.isPrivileged)
    steps.append(.image(devices))
    if image.isHardened { steps.append(.image(.lockDevices)) }
    steps += lxcfsSteps(of: sandbox)
    steps += sandbox.mounts.map { .mount($0) }
    if let directory = sandbox.command.workingDirectory { steps.append(.image(.directory(directory))) }
    if sandbox.isRootReadOnly { steps.append(.image(.readOnly)) }
    return steps + [.pivot]
  }
}

extension Child {
  mutating func take(_ step: ImageStep) throws(SystemError) {
    switch step {
    case .leaveHostProfiles: leaveHostProfiles()
    case .root(let layers, let directory): try mountImage(layers, in: directory)
    case .wholeSys(let isWritable):
      let attributes: MountAttributes = [.noSetuid, .noDevices, .noExecute]
      let mount = try DetachedMount.create(
        type: "sysfs", attributes: isWritable ? attributes : attributes.union(.readOnly))
      sys = try attachAside(mount, Templates.sys)
    case .writableCgroups: try mountWritableCgroups()
    case .devices(let bytes, let ipc, let own, let all):
      try mountImageDevices(sharedMemoryBytes: bytes, ipc: ipc, own: own, all: all)
    case .lockDevices: try lockStandardDevices()
    case .directory(let path): try ensureInImage(directory: path)
    case .marker(let path): try markAsContainer(with: path)
    case .volumesOfUser: try giveVolumesToUser()
    case .readOnly: try DetachedMount.set([.readOnly], mountOf: try rootFile().descriptor)
    case .user(let name, let groups): try lookUpInImage(name, groups: groups)
    case .deny(let users, let groups):
      if let account { try refuse(account, as: account.name, deniedUsers: users, deniedGroups: groups) }
    case .openInput: try keepInputOpen()
    case .terminal: try openTerminal()
    case .gVisor(let step): try take(step)
    }
  }
}
