internal import Codec
internal import Isolation
internal import Linux

/// The part of a `config` block that says how a task is isolated: the same for every driver whose tasks have a root of
/// their own. What the node does not allow is refused with the option that would allow it.
struct IsolationConfig {
  var workingDirectory: String?
  var privateIPC: Bool
  var privatePIDs: Bool
  var capabilities: [String] = []
  var seccomp = SeccompPolicy.standard
  /// Whether the kernel's audit log names the calls that the filter refuses.
  var logsRefusedCalls = false
  var usesInit = true
  var noNewPrivileges = true
  var hasHardCPULimit = false
  /// See `CgroupLimits`.
  var ioWeight: UInt64?
  /// See `CgroupLimits`.
  var hugePages: [HugePageLimit] = []
  /// The size of /dev/shm; nil: it follows the memory limit.
  var sharedMemoryBytes: UInt64?
  var oomScoreAdjustment: Int32?
  var userIDs = UserIDs.auto
  var isRootReadOnly = false
  /// The paths of the node's `chroot_env` that the task gets; nil for all.
  var chroot: [String]?
  /// The directories of which the task gets a private copy.
  var writableDirectories: [String] = []
  var sysctls: [Sysctl] = []
  /// Capabilities that the job asks for by name: also a user other than root gets them.
  var addedCapabilities: [String] = []

  /// Which host ids a task's users are.
  enum UserIDs: String {
    /// The allocation's own where that works, else the host's, and users are told why.
    case auto
    /// The host's.
    case host
    /// The allocation's own, or the task does not start.
    case require
  }
  var mounts: [Mount] = []
  var resourceLimits: [ResourceLimit] = []

  /// The namespaces that the task asks to share with the host.
  var hostNamespaces: Namespaces { [privatePIDs ? [] : .pid, privateIPC ? [] : .ipc] }

  /// Reads the keys; mistakes are left with the decoder.
  init(_ decoder: inout ConfigDecoder, _ settings: IsolationSettings) {
    workingDirectory = decoder.string("work_dir")
    if let workingDirectory, !workingDirectory.isAbsolutePath {
      decoder.refuse("work_dir must be an absolute path inside the task's root")
    }
    privateIPC = settings.privateIPC
    privatePIDs = settings.privatePIDs
    namespaces(&decoder)
    for key in AllowedModes.keys(of: hostNamespaces.intersection(settings.allowedModes.refused)) {
      decoder.refuse("\(key)_mode = \"host\" is not allowed on this node (plugin option allowed_modes)")
    }
    capabilities(&decoder, settings)
    privileges(&decoder, settings)
    usesInit = decoder.bool("init") ?? privatePIDs
    if usesInit && !privatePIDs {
      decoder.refuse("init = true needs pid_mode = \"private\": the init is the first process of the task's own")
    }
    limits(&decoder)
    oomScoreAdjustment = decoder.oomScoreAdjustment()
    for (index, block) in decoder.blocks("mount").enumerated() {
      var nested = decoder.nested(block)
      if let mount = MountConfig(&nested, settings).mount { mounts.append(mount) }
      decoder.finish(nested, as: "mount[\(index)]")
    }
    resourceLimits = decoder.resourceLimits()
    if resourceLimits.contains(where: { $0.resource == .realTimePriority && $0.hard > 0 }),
      !settings.allowedCapabilities.contains("sys_nice")
    {
      decoder.refuse(
        "ulimit.rtprio lets the task run before everything else on the host, which only nodes allow whose allow_caps has "
          + "sys_nice")
    }
    isRootReadOnly = decoder.bool("readonly_root") ?? false
    chroot = Self.directories("chroot_env", &decoder)
    writableDirectories = Self.directories("writable_dirs", &decoder) ?? []
    if isRootReadOnly && !writableDirectories.isEmpty { decoder.refuse("give either readonly_root or writable_dirs") }
    sysctls = decoder.sysctls()
    userIDs(&decoder, settings)
  }

  private static func directories(_ key: String, _ decoder: inout ConfigDecoder) -> [String]? {
    let paths: [String]? = decoder.strings(key)
    for path in paths ?? []
    where !path.isAbsolutePath || path.pathSegments.contains("..") || path.utf8.contains(0)
      || path.normalizedPath == "/" || path.normalizedPath.isOfRuntime
    {
      decoder.refuse(
        "\(key): \(path.debugDescription) must be an absolute path below \"/\", outside /dev, /proc and /sys")
    }
    return paths?.map(\.normalizedPath)
  }

  private mutating func userIDs(_ decoder: inout ConfigDecoder, _ settings: IsolationSettings) {
    let text = decoder.string("userns") ?? "auto"
    guard let mode = UserIDs(rawValue: text) else {
      return decoder.refuse("userns must be \"auto\", \"host\" or \"require\", not \"\(text)\"")
    }
    userIDs = mode
    if mode == .host && !settings.allowsHostIDs {
      decoder.refuse("userns = \"host\" is not allowed on this node (plugin option allow_host_userns = false)")
    }
    if mode == .require, let problem = settings.userNamespaceProblem {
      decoder.refuse("userns = \"require\": this host has no user namespaces for tasks: \(problem)")
    }
  }

  private mutating func limits(_ decoder: inout ConfigDecoder) {
    hasHardCPULimit = decoder.bool("cpu_hard_limit") ?? false
    sharedMemoryBytes = decoder.size("shm_size").flatMap { $0 > 0 ? $0 : nil }
    if let weight = decoder.int("io_weight") {
      ioWeight = UInt64(clamping: weight)
      if !(1...10_000).contains(weight) { decoder.refuse("io_weight must be between 1 and 10000") }
    }
    for (size, text) in (decoder.map("hugepages") ?? [:]).sorted(by: { $0.key < $1.key }) {
      guard let megabytes = UInt64(text), megabytes <= 1 << 40 else {
        decoder.refuse("hugepages.\(size) = \"\(text)\" must be a number of MiB")
        continue
      }
      hugePages.append(HugePageLimit(size: size, bytes: megabytes << 20))
    }
  }

  private mutating func namespaces(_ decoder: inout ConfigDecoder) {
    switch decoder.string("pid_mode") ?? "" {
    case "": break
    case "private": privatePIDs = true
    case "host": privatePIDs = false
    case let mode: decoder.refuse("pid_mode must be \"private\" or \"host\", not \"\(mode)\"")
    }
    switch decoder.string("ipc_mode") ?? "" {
    case "": break
    case "private": privateIPC = true
    case "host": privateIPC = false
    case let mode: decoder.refuse("ipc_mode must be \"private\" or \"host\", not \"\(mode)\"")
    }
  }

  private mutating func capabilities(_ decoder: inout ConfigDecoder, _ settings: IsolationSettings) {
    let add = decoder.strings("cap_add") ?? []
    let drop = decoder.strings("cap_drop") ?? []
    do throws(SandboxError) {
      let allowed = try Capability.mask(of: settings.allowedCapabilities)
      let wanted = try Capability.names(base: [], add: add, drop: [])
      addedCapabilities = wanted
      if try Capability.mask(of: wanted) & ~allowed != 0 {
        decoder.refuse(
          "cap_add asks for more than this node allows (allow_caps: \(settings.allowedCapabilities.joined(separator: ", ")))"
        )
      }
      capabilities = try Capability.names(
        base: Capability.defaultNames.filter { settings.allowedCapabilities.contains($0) }, add: add, drop: drop)
    } catch {
      decoder.refuse("\(error.problem) (\(error.field) \"\(error.value)\")")
    }
  }

  private mutating func privileges(_ decoder: inout ConfigDecoder, _ settings: IsolationSettings) {
    logsRefusedCalls = decoder.bool("seccomp_log") ?? false
    if logsRefusedCalls && !settings.allowsSeccompLog {
      decoder.refuse("seccomp_log = true is not allowed on this node (plugin option allow_seccomp_log = true)")
    }
    switch decoder.string("seccomp") ?? "default" {
    case "default": seccomp = .standard
    case "unconfined":
      seccomp = .unconfined
      if !settings.allowsUnconfinedSeccomp {
        decoder.refuse(
          "seccomp = \"unconfined\" is not allowed on this node (plugin option allow_unconfined_seccomp = true)")
      }
    case let name:
      guard let profile = settings.seccompProfiles[name] else {
        let known = settings.seccompProfiles.keys.sorted().joined(separator: ", ")
        decoder.refuse(
          "seccomp = \"\(name)\" is no profile of this node: write \"default\", \"unconfined\" or the name of a file in "
            + "the directory that plugin option seccomp_profile_dir names (\(known.isEmpty ? "none there" : known))")
        break
      }
      seccomp = .profile(profile)
      do throws(SandboxError) { _ = try SeccompProfile(json: profile) } catch {
        decoder.refuse("seccomp = \"\(name)\", a file of this node's: \(error.value) \(error.problem)")
      }
    }
    noNewPrivileges = decoder.bool("no_new_privileges") ?? true
    guard !noNewPrivileges else { return }
    if !settings.allowsNewPrivileges {
      decoder.refuse(
        "no_new_privileges = false is not allowed on this node (plugin option allow_new_privileges = true)")
    }
    if seccomp != .unconfined {
      decoder.refuse("no_new_privileges = false needs seccomp = \"unconfined\": the filter depends on it")
    }
  }
}

/// A `mount` block.
private struct MountConfig {
  var mount: Mount?

  init(_ decoder: inout ConfigDecoder, _ settings: IsolationSettings) {
    let type = decoder.string("type") ?? "bind"
    let target = decoder.string("target", required: true) ?? ""
    let source = decoder.string("source") ?? ""
    let isReadOnly = decoder.bool("readonly") ?? false
    let options = decoder.blocks("tmpfs_options").first
    let place = target.isAbsolutePath ? target : "/" + target
    switch type {
    case "bind":
      if options != nil { decoder.refuse("tmpfs_options belong to type = \"tmpfs\"") }
      guard Self.check(source, &decoder, settings) else { return }
      mount = .bind(source, at: place, readOnly: isReadOnly)
      // Jobs that may write there must not lead others out of it.
      mount?.trustedPrefix = "/"
    case "tmpfs":
      if !source.isEmpty { decoder.refuse("a tmpfs has no source") }
      var nested = decoder.nested(options ?? JSONObject())
      let size = nested.int("size") ?? 64 << 20
      let mode = nested.string("mode") ?? "0777"
      if size <= 0 { nested.refuse("size must be a number of bytes above 0") }
      let permissions = UInt32(mode, radix: 8)
      if permissions.map({ $0 > 0o7777 }) ?? true { nested.refuse("mode must be octal digits, such as \"1777\"") }
      decoder.finish(nested, as: "tmpfs_options")
      mount = .temporary(at: place, sizeBytes: UInt64(max(size, 0)), permissions: permissions ?? 0o777)
      if isReadOnly { mount?.attributes.insert(.readOnly) }
    default: decoder.refuse("type must be \"bind\" or \"tmpfs\", not \"\(type)\"")
    }
  }

  /// Whether a host path may be bound.
  private static func check(_ source: String, _ decoder: inout ConfigDecoder, _ settings: IsolationSettings) -> Bool {
    guard source.isAbsolutePath, !source.pathSegments.contains("..") else {
      decoder.refuse("source must be an absolute path of the host, without \"..\"")
      return false
    }
    let path = "/" + source.pathSegments.joined(separator: "/")
    let isAllowed = settings.allowedHostPaths.contains { allowed in
      let root = "/" + allowed.pathSegments.joined(separator: "/")
      return path == root || root == "/" || path.hasPrefix(root + "/")
    }
    if !isAllowed {
      let paths = settings.allowedHostPaths
      decoder.refuse(
        "source \"\(source)\" is not a path that this node lets jobs bind (plugin option allow_host_paths: "
          + (paths.isEmpty ? "none" : paths.joined(separator: ", ")) + ")")
    }
    return isAllowed
  }
}

/// `ulimit` values, by the names that ulimit(1) of other tools has made common.
enum UserLimit {
  static let names: [String: ResourceLimit.Resource] = [
    "as": .addressSpace, "core": .core, "cpu": .cpu, "data": .data, "fsize": .fileSize, "locks": .locks,
    "memlock": .lockedMemory, "msgqueue": .messageQueues, "nice": .nice, "nofile": .openFiles, "nproc": .processes,
    "rss": .residentSet, "rtprio": .realTimePriority, "rttime": .realTimeMicroseconds, "sigpending": .pendingSignals,
    "stack": .stack,
  ]

  /// `"1024:4096"` or `"1024"`; nil for anything else.
  static func parse(_ name: String, _ text: String) -> ResourceLimit? {
    guard let resource = names[name] else { return nil }
    let parts = text.split(separator: ":", omittingEmptySubsequences: false).map(number)
    guard (1...2).contains(parts.count), let soft = parts[0], let hard = parts[parts.count - 1], soft <= hard else {
      return nil
    }
    return ResourceLimit(resource, soft: soft, hard: hard)
  }

  private static func number(_ text: Substring) -> UInt64? {
    text == "unlimited" || text == "-1" ? .max : UInt64(text)
  }
}
