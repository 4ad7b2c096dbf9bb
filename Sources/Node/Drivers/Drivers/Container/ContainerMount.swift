internal import Isolation
internal import Linux
internal import Model

/// One entry of `volumes`, `mount`, `mounts` or `tmpfs`.
struct ContainerMount: Equatable, Sendable {
  enum Source: Equatable, Sendable {
    /// A path of the host, or relative to the task's directory. `volumes` creates a missing one, `mount` does not.
    case path(String, isCreated: Bool)
    /// A volume that the node keeps by name.
    case volume(String, isFilled: Bool)
    /// A named volume that is a file system of its own.
    case fileSystem(VolumeFileSystem, isFilled: Bool)
    /// A volume that lives as long as the container and begins with what the image has there.
    case anonymous
    /// Size 0: half the host's memory. The task's memory limit applies too. Without permissions it has those of the
    /// image's directory.
    case memory(bytes: UInt64, permissions: UInt32?)
    /// A device, or a directory of them, that the task has at this path of its /dev and wants outside of it.
    case device(String)
  }

  var source: Source
  var target: String
  var attributes: MountAttributes = []
  var propagation: MountPropagation = .private
  /// Whether a tmpfs, or a volume that is a path, begins with the image's files.
  var copiesImage: Bool = false
  /// Podman's option `U`: its files are given to the container's user.
  var isGivenToUser: Bool = false
  /// Podman's option `O`: what the task changes goes with the container.
  var isOverlay: Bool = false
  /// Podman's option `dev`: device nodes in it open, as far as the cgroup allows.
  var allowsDevices: Bool = false
  /// The size of a tmpfs in percent of the host's memory, if it is given so.
  var percentOfMemory: UInt16?
  /// What users are told about it.
  var note: String?

  /// A bind of one standard node onto another, as a device: that needs nothing of the host's file system, nor its ids.
  var standardDevice: DeviceNode? {
    guard case .path(let text, _) = source, text.isAbsolutePath else { return nil }
    let node: DeviceNode = DeviceNode(text.normalizedPath, at: target)
    let areStandard: Bool = [node.source, node.target].allSatisfy {
      $0.path(below: "/dev").map(Templates.nodeNames.contains) == true
    }
    return areStandard ? node : nil
  }

  /// The supervisor takes a few descriptors with one request.
  private static let mostFileSystems: Int = UnixSocket.maximumDescriptors - 2
  /// The host would not survive the option `U` on these.
  private static let systemPaths: Set<String> = [
    "/", "/bin", "/boot", "/dev", "/etc", "/home", "/lib", "/lib64", "/media", "/opt", "/proc", "/root", "/run",
    "/sbin",
    "/srv", "/sys", "/tmp", "/usr", "/var",
  ]

  /// Whether a source that is missing is created.
  var isCreated: Bool { if case .path(_, let isCreated) = source { isCreated } else { true } }

  init(_ source: Source, at target: String) {
    self.source = source
    self.target = target.normalizedPath
    if case .memory = source { attributes = [.noExecute] }
  }

  /// All mounts of a `config` block.
  static func all(_ decoder: inout ConfigDecoder, isPodman: Bool) -> [ContainerMount] {
    var mounts: [ContainerMount] = []
    let areNamed: Bool = decoder.text("volume_driver") != nil
    for text in decoder.strings("volumes") ?? [] {
      if let mount = volume(text, isNamed: areNamed, isPodman: isPodman, &decoder) { mounts.append(mount) }
    }
    for key in ["mount", "mounts"] { decoder.eachBlock(key) { mounts.append(block(&$0)) } }
    if decoder.isList("tmpfs") {
      for text in decoder.strings("tmpfs") ?? [] {
        let path: Substring = text.prefix { $0 != ":" }
        mounts.append(memory(at: String(path), options: text.dropFirst(path.count + 1), isPodman: isPodman, &decoder))
      }
    } else {
      for (path, options) in (decoder.map("tmpfs") ?? [:]).sorted(by: { $0.key < $1.key }) {
        mounts.append(memory(at: path, options: options[...], isPodman: isPodman, &decoder))
      }
    }
    for mount in mounts { mount.check(&decoder) }
    if mounts.count(where: { if case .fileSystem = $0.source { true } else { false } }) > mostFileSystems {
      decoder.refuse(
        "a task can have \(mostFileSystems) volumes with a type of their own: use host volumes for the others")
    }
    return mounts
  }

  /// Refuses what cannot be mounted.
  func check(_ decoder: inout ConfigDecoder) {
    if target == "/" { decoder.refuse("nothing can be mounted at /") }
    let isPath: Bool = if case .path = source { true } else { false }
    if target.path(below: "/proc") != nil && !(isPath && ImageRoot.replaceableInProc.contains(target)) {
      decoder.refuse(
        "this cannot be mounted at \(target): in /proc a file can be bound only onto "
          + ImageRoot.replaceableInProc.joined(separator: ", "))
    }
    if isGivenToUser, case .path(let path, _) = source, path.isAbsolutePath,
      Self.systemPaths.contains(path.normalizedPath)
    {
      decoder.refuse("volumes: the option U would change the owner of the host's \(path)")
    }
    if isOverlay && propagation != .private {
      decoder.refuse("volumes: the option O at \(target) excludes propagation")
    }
    guard case .volume(let name, _) = source, let problem = Self.problem(ofVolumeName: name) else { return }
    decoder.refuse(problem)
  }

  /// Why a text cannot be the name of a volume; nil when it can.
  static func problem(ofVolumeName name: String) -> String? {
    let isPlain: Bool = name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "_.-".contains($0)) }
    if isPlain && !name.hasPrefix(".") && (1...255).contains(name.utf8.count) { return nil }
    return "the volume name \"\(name)\" may have only letters, digits, \"_\", \".\" and \"-\""
  }

  /// `source:target[:options]`, or `target` alone.
  private static func volume(_ text: String, isNamed: Bool, isPodman: Bool, _ decoder: inout ConfigDecoder)
    -> ContainerMount?
  {
    let parts: [String] = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
    if parts.count == 1 && text.isAbsolutePath { return ContainerMount(.anonymous, at: text) }
    guard parts.count >= 2, !parts[0].isEmpty, !parts[1].isEmpty else {
      // A template's variable may still turn it into one.
      if !text.contains("${") { decoder.refuse("volumes: \"\(text)\" must be source:target[:options]") }
      return nil
    }
    let options: [Substring] = parts.count >= 3 ? parts[2].split(separator: ",") : []
    let source: Source =
      isNamed && !parts[0].isAbsolutePath
      ? .volume(parts[0], isFilled: !options.contains("nocopy")) : .path(parts[0], isCreated: true)
    var mount = ContainerMount(source, at: parts[1])
    if isPodman { (mount.isGivenToUser, mount.isOverlay) = (options.contains("U"), options.contains("O")) }
    mount.allowsDevices = isPodman && options.contains("dev")
    // Labels for SELinux and hints for other systems need no action, nor does `idmap`: volumes always show the task's ids.
    let harmless: [Substring] =
      ["z", "Z", "nocopy", "cached", "delegated", "consistent", "bind", "rbind"]
      + (isPodman ? ["U", "O", "copy", "dev", "idmap"] : [])
    for option in options where !harmless.contains(option) && !mount.apply(option) {
      decoder.refuse("volumes: \"\(text)\" has the unknown option \"\(option)\"")
    }
    return mount
  }

  private static func memory(at path: String, options: Substring, isPodman: Bool, _ decoder: inout ConfigDecoder)
    -> ContainerMount
  {
    var (bytes, permissions): (UInt64, UInt32?) = (0, nil)
    var mount = ContainerMount(.memory(bytes: bytes, permissions: permissions), at: path)
    // Podman's may hold programs, and begins with what the image has there.
    if isPodman { (mount.attributes, mount.copiesImage) = ([], true) }
    for option in options.split(separator: ",") where !mount.apply(option) {
      if option == "tmpcopyup" || option == "notmpcopyup" {
        mount.copiesImage = option == "tmpcopyup"
      } else if option.hasPrefix("size="), let size = ContainerOptions.size(parsing: String(option.dropFirst(5))) {
        (bytes, mount.percentOfMemory) = (size, nil)
      } else if option.hasPrefix("size="), option.hasSuffix("%"), let share = UInt16(option.dropFirst(5).dropLast()) {
        mount.percentOfMemory = share
      } else if option.hasPrefix("mode="), let mode = UInt32(option.dropFirst(5), radix: 8), mode <= 0o7777 {
        permissions = mode
      } else {
        decoder.refuse(
          "tmpfs: the option \"\(option)\" of \(path) is not supported: use size, mode, ro, exec, noexec or notmpcopyup"
        )
      }
    }
    mount.source = .memory(bytes: bytes, permissions: permissions)
    return mount
  }

  /// Applies an option of mount(8); false for an unknown one.
  private mutating func apply(_ option: Substring) -> Bool {
    switch option {
    case "ro": attributes.insert(.readOnly)
    case "rw": attributes.remove(.readOnly)
    case "noexec": attributes.insert(.noExecute)
    case "exec": attributes.remove(.noExecute)
    case "nosuid": attributes.insert(.noSetuid)
    case "suid": attributes.remove(.noSetuid)
    case "nodev": attributes.insert(.noDevices)
    case "private", "rprivate": propagation = .private
    case "slave", "rslave": propagation = .slave
    case "shared", "rshared": propagation = .shared
    default: return false
    }
    return true
  }

  private static func block(_ decoder: inout ConfigDecoder) -> ContainerMount {
    let type: String = decoder.text("type") ?? "volume"
    let target: String = decoder.string("target", required: true) ?? "/missing"
    let name: String? = decoder.text("source")
    var isFilled: Bool = true
    var own: VolumeFileSystem?
    decoder.eachBlock("volume_options") { options in
      isFilled = options.bool("no_copy") != true
      options.eachBlock("driver_config") { driver in
        // `ContainerOptions` refuses all but the local driver.
        driver.ignore("name")
        own = VolumeFileSystem(name: name ?? target, options: driver.map("options") ?? [:], &driver)
      }
      _ = options.map("labels")
    }
    var (bytes, permissions): (UInt64, UInt32?) = (0, nil)
    decoder.eachBlock("tmpfs_options") { options in
      bytes = options.size("size") ?? 0
      // A number, as Docker's API takes it: 0o777 is 511.
      guard let mode = options.int("mode"), mode != 0 else { return }
      if mode < 0 { options.refuse("mode must not be negative") }
      permissions = UInt32(truncatingIfNeeded: mode) & 0o7777
    }
    var source: Source = name.map { .volume($0, isFilled: isFilled) } ?? .anonymous
    switch type {
    case "volume":
      guard let own else { break }
      isFilled = isFilled && !own.attributes.contains(.readOnly)
      source = own.isBind ? .path(own.device, isCreated: false) : .fileSystem(own, isFilled: isFilled)
    case "bind":
      if name == nil { decoder.refuse("a bind needs a source") }
      source = .path(name ?? "", isCreated: false)
    case "tmpfs":
      if name != nil { decoder.refuse("a tmpfs has no source") }
      source = .memory(bytes: bytes, permissions: permissions)
    default: decoder.refuse("type must be \"bind\", \"volume\" or \"tmpfs\", not \"\(type)\"")
    }
    var mount = ContainerMount(source, at: target)
    if type == "volume", let own {
      (mount.attributes, mount.copiesImage) = (own.attributes, own.isBind && isFilled)
      if own.type == "tmpfs", !own.isBind, let name {
        mount.note = "the tmpfs volume \"\(name)\" is this task's alone: tasks share files through /alloc"
      }
    }
    if decoder.bool("readonly") == true { mount.attributes.insert(.readOnly) }
    decoder.eachBlock("bind_options") { options in
      guard let mode = options.text("propagation") else { return }
      if !["private", "slave", "shared"].contains(where: mode.hasSuffix) || !mount.apply(mode[...]) {
        options.refuse("propagation must be private, slave or shared, or one of them with an r in front")
      }
    }
    return mount
  }
}

extension Mount {
  /// Whether this binds a file of the host onto one of /proc. All may read those, so their owner does not matter, and
  /// lxcfs cannot map ids.
  var replacesProcFile: Bool { trustedPrefix == nil && !isGivenToUser && ImageRoot.replaceableInProc.contains(target) }
}

extension ContainerMount {
  /// The mount of the sandbox.
  ///
  /// - Parameter number: tells it from the container's other mounts.
  /// - Throws: `.configuration` for a source that the node does not allow.
  func mount(of task: TaskStart, number: Int, _ settings: ContainerSettings) throws(DriverError) -> Mount {
    let directories: TaskDirectories = task.directories
    let scratch: String = "\(task.containerVolumes)/\(number)".normalizedPath
    func requireVolumes(_ what: String) throws(DriverError) {
      if settings.allowsVolumes { return }
      throw DriverError(
        .configuration,
        "volumes are not enabled on this node; cannot mount \(what) (plugin option volumes { enabled = true })")
    }
    var mount = Mount(source: .rootPath(target), target: target, attributes: attributes)
    (mount.isFilledFromImage, mount.allowsDevices) = (copiesImage, allowsDevices)
    switch source {
    case .device(let node):
      (mount.source, mount.allowsDevices) = (.rootPath(node), true)
      return mount
    case .anonymous:
      mount = .bind(scratch, at: target, hasTaskIDs: true)
      (mount.attributes, mount.isFilledFromImage) = (attributes, true)
      // Like the container's root. The cgroup says which devices can be opened.
      mount.allowsDevices = true
      return mount
    case .fileSystem(let volume, let isFilled):
      try requireVolumes("the volume \"\(volume.name)\"")
      (mount.source, mount.isFilledFromImage, mount.isPersistent) = (.handedOver, isFilled, true)
      return mount
    case .memory(let bytes, let permissions):
      let size: UInt64 = percentOfMemory.map { settings.host.memoryBytes / 100 * UInt64($0) } ?? bytes
      mount.source = .temporary(sizeBytes: size, permissions: permissions ?? 0o1777)
      mount.hasModeOfTarget = permissions == nil
      return mount
    case .volume(let name, let isFilled):
      try requireVolumes("the volume \"\(name)\"")
      mount.source = .bind(settings.volumesDirectory + "/" + name)
      (mount.isFilledFromImage, mount.isPersistent) = (isFilled, true)
    case .path(let text, _):
      let path: String = (text.isAbsolutePath ? text : directories.task + "/" + text).normalizedPath
      if directories.secretsMount != nil, let secret = path.path(below: directories.secrets.normalizedPath) {
        // The secrets are mounted only in the task.
        mount.source = .rootPath("/secrets/" + secret)
        return mount
      }
      mount.source = .bind(path)
      if let inside = path.path(below: directories.allocation.normalizedPath) {
        guard inside.utf8.first != UInt8(ascii: ".") else {
          throw DriverError(.configuration, "cannot mount \"\(text)\": it holds the writable layers of the tasks")
        }
        if isGivenToUser, !isOverlay, path.path(below: directories.logs) ?? directories.logs.path(below: path) != nil {
          throw DriverError(.configuration, "cannot mount \"\(text)\" with the option U: it holds the tasks' logs")
        }
        mount.recursive = false
        // Tasks can plant links there.
        mount.trustedPrefix = directories.allocation.normalizedPath
      } else {
        try requireVolumes("the host path \"\(text)\"")
        mount.propagation = propagation
        mount.allowsDevices = allowsDevices || path.path(below: "/dev") != nil || path == "/"
      }
    }
    (mount.isGivenToUser, mount.overlayLayer) = (isGivenToUser, isOverlay ? scratch : nil)
    // An overlay shows one file system.
    if isOverlay { mount.recursive = false }
    return mount
  }
}
