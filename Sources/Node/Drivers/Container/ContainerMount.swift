internal import Isolation
internal import Linux

/// One entry of `volumes`, `mount`, `mounts` or `tmpfs`.
struct ContainerMount: Equatable, Sendable {
  enum Source: Equatable, Sendable {
    /// A path of the host, or relative to the task's directory. `volumes` creates a missing one, `mount` does not.
    case path(String, isCreated: Bool)
    /// A volume that the node keeps by name.
    case volume(String, isFilled: Bool)
    /// A volume that lives as long as the container and begins with what the image has there.
    case anonymous
    /// Size 0: only the task's memory limit applies.
    case memory(bytes: UInt64, permissions: UInt32)
  }

  var source: Source
  var target: String
  var attributes: MountAttributes = []
  var propagation: MountPropagation = .private

  init(_ source: Source, at target: String) {
    self.source = source
    self.target = target.normalizedPath
    if case .memory = source { attributes = [.noExecute] }
  }

  /// All mounts of a `config` block.
  static func all(_ decoder: inout ConfigDecoder) -> [ContainerMount] {
    var mounts: [ContainerMount] = []
    let areNamed: Bool = decoder.text("volume_driver") != nil
    for text in decoder.strings("volumes") ?? [] {
      if let mount = volume(text, isNamed: areNamed, &decoder) { mounts.append(mount) }
    }
    for key in ["mount", "mounts"] { decoder.eachBlock(key) { mounts.append(block(&$0)) } }
    if decoder.isList("tmpfs") {
      for text in decoder.strings("tmpfs") ?? [] {
        let path: Substring = text.prefix { $0 != ":" }
        mounts.append(memory(at: String(path), options: text.dropFirst(path.count + 1), &decoder))
      }
    } else {
      for (path, options) in (decoder.map("tmpfs") ?? [:]).sorted(by: { $0.key < $1.key }) {
        mounts.append(memory(at: path, options: options[...], &decoder))
      }
    }
    for mount in mounts { mount.check(&decoder) }
    return mounts
  }

  private func check(_ decoder: inout ConfigDecoder) {
    if target == "/" || target.path(below: "/proc") != nil { decoder.refuse("nothing can be mounted at \(target)") }
    guard case .volume(let name, _) = source, !name.contains("${") else { return }
    let isPlain: Bool = name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "_.-".contains($0)) }
    if !isPlain || name.hasPrefix(".") || name.utf8.count > 255 {
      decoder.refuse("the volume name \"\(name)\" may have only letters, digits, \"_\", \".\" and \"-\"")
    }
  }

  /// `source:target[:options]`, or `target` alone.
  private static func volume(_ text: String, isNamed: Bool, _ decoder: inout ConfigDecoder) -> ContainerMount? {
    let parts: [String] = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
    if parts.count == 1 && text.isAbsolutePath { return ContainerMount(.anonymous, at: text) }
    guard (2...3).contains(parts.count), !parts[0].isEmpty, !parts[1].isEmpty else {
      // A template's variable may still turn it into one.
      if !text.contains("${") { decoder.refuse("volumes: \"\(text)\" must be source:target[:options]") }
      return nil
    }
    let options: [Substring] = parts.count == 3 ? parts[2].split(separator: ",") : []
    let source: Source =
      isNamed && !parts[0].isAbsolutePath
      ? .volume(parts[0], isFilled: !options.contains("nocopy")) : .path(parts[0], isCreated: true)
    var mount = ContainerMount(source, at: parts[1])
    // Labels for SELinux and hints for other systems need no action.
    let harmless: [Substring] = ["z", "Z", "nocopy", "cached", "delegated", "consistent", "bind", "rbind"]
    for option in options where !harmless.contains(option) && !mount.apply(option) {
      decoder.refuse("volumes: \"\(text)\" has the unknown option \"\(option)\"")
    }
    return mount
  }

  private static func memory(at path: String, options: Substring, _ decoder: inout ConfigDecoder) -> ContainerMount {
    var (bytes, permissions): (UInt64, UInt32) = (0, 0o1777)
    var mount = ContainerMount(.memory(bytes: bytes, permissions: permissions), at: path)
    for option in options.split(separator: ",") where !mount.apply(option) {
      if option.hasPrefix("size="), let size = ConfigDecoder.size(parsing: String(option.dropFirst(5))) {
        bytes = size
      } else if option.hasPrefix("mode="), let mode = UInt32(option.dropFirst(5), radix: 8), mode <= 0o7777 {
        permissions = mode
      } else {
        decoder.refuse("tmpfs: the option \"\(option)\" of \(path) is not supported: use size, mode, ro or exec")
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
    case "nosuid", "nodev": break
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
    decoder.eachBlock("volume_options") { options in
      isFilled = options.bool("no_copy") != true
      // `ContainerOptions` refuses all but the local driver.
      options.ignore("driver_config")
      _ = options.map("labels")
    }
    var (bytes, permissions): (UInt64, UInt32) = (0, 0o1777)
    decoder.eachBlock("tmpfs_options") { options in
      bytes = options.size("size") ?? 0
      // A number, as Docker's API takes it: 0o777 is 511.
      guard let mode = options.int("mode"), mode != 0 else { return }
      if mode < 0 { options.refuse("mode must not be negative") }
      permissions = UInt32(truncatingIfNeeded: mode) & 0o7777
    }
    var source: Source = name.map { .volume($0, isFilled: isFilled) } ?? .anonymous
    switch type {
    case "volume": break
    case "bind":
      if name == nil { decoder.refuse("a bind needs a source") }
      source = .path(name ?? "", isCreated: false)
    case "tmpfs":
      if name != nil { decoder.refuse("a tmpfs has no source") }
      source = .memory(bytes: bytes, permissions: permissions)
    default: decoder.refuse("type must be \"bind\", \"volume\" or \"tmpfs\", not \"\(type)\"")
    }
    var mount = ContainerMount(source, at: target)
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

extension ContainerMount {
  /// The mount of the sandbox.
  ///
  /// - Throws: `.configuration` for a source that the node does not allow.
  func mount(in directories: TaskDirectories, _ settings: ContainerSettings) throws(DriverError) -> Mount {
    func requireVolumes(_ what: String) throws(DriverError) {
      if settings.allowsVolumes { return }
      throw DriverError(
        .configuration,
        "volumes are not enabled on this node; cannot mount \(what) (plugin option volumes { enabled = true })")
    }
    var mount = Mount(source: .rootPath(target), target: target, attributes: attributes)
    switch source {
    case .anonymous: return mount
    case .memory(let bytes, let permissions):
      mount.source = .temporary(sizeBytes: bytes, permissions: permissions)
      return mount
    case .volume(let name, let isFilled):
      try requireVolumes("the volume \"\(name)\"")
      mount.source = .bind(settings.volumesDirectory + "/" + name)
      mount.isFilledFromImage = isFilled
    case .path(let text, _):
      let path: String = (text.isAbsolutePath ? text : directories.task + "/" + text).normalizedPath
      if directories.secretsMount != nil, let secret = path.path(below: directories.secrets.normalizedPath) {
        // The secrets are mounted only in the task.
        mount.source = .rootPath("/secrets/" + secret)
        return mount
      }
      mount.source = .bind(path)
      if let inside = path.path(below: directories.allocation.normalizedPath) {
        guard !inside.isEmpty, inside.utf8.first != UInt8(ascii: ".") else {
          throw DriverError(.configuration, "cannot mount \"\(text)\": it holds the writable layers of the tasks")
        }
        // Tasks can plant links there.
        mount.trustedPrefix = directories.allocation.normalizedPath
      } else {
        try requireVolumes("the host path \"\(text)\"")
        mount.propagation = propagation
        mount.allowsDevices = path.path(below: "/dev") != nil || path == "/"
      }
    }
    return mount
  }
}
