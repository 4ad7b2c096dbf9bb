internal import Codec
internal import Images
internal import Isolation
internal import Linux
internal import Model
internal import Net

/// The `config` block of a `docker` or `podman` task, checked against the node's settings. Pure.
struct ContainerConfig: Sendable {
  var image: ContainerImageConfig
  /// nil: the image's.
  var entrypoint: [String]?
  /// `command` and `args`; empty: the image's.
  var command: [String] = []
  var workingDirectory: String?
  var keepsInputOpen: Bool = false
  var hasTerminal: Bool = false
  var usesInit: Bool = false
  var labels: [String: String] = [:]
  /// What users are told about options that have less effect than under a daemon.
  var notes: [String] = []

  var network: TaskNetworkRequest = TaskNetworkRequest()
  var mounts: [ContainerMount] = []
  var devices: [DeviceNode] = []
  var security: ContainerSecurity

  var isRootReadOnly: Bool = false
  var sharedMemoryBytes: UInt64?
  var sysctls: [Sysctl] = []
  var resourceLimits: [ResourceLimit] = []
  var pidsLimit: UInt64?
  var hasHardCPULimit: Bool = false
  var memoryLimitBytes: UInt64?
  var memoryReservationBytes: UInt64?
  /// Memory and swap together.
  var memoryAndSwapBytes: UInt64?
  var oomScoreAdjustment: Int32?

  /// - Throws: `.configuration` naming every mistake and everything that the node does not allow.
  init(_ config: JSONObject, _ settings: ContainerSettings) throws(DriverError) {
    var decoder = ConfigDecoder(driver: settings.driver, config: config)
    let isPodman: Bool = settings.driver == "podman"
    for key in ContainerOptions.refusedKeys(of: settings.driver) { decoder.ignore(key) }
    for sentence in ContainerOptions.refusals(of: config, driver: settings.driver) { decoder.refuse(sentence) }
    image = ContainerImageConfig(&decoder, settings)
    security = ContainerSecurity(&decoder, settings)
    readProcess(&decoder, config, isPodman: isPodman)
    readNetwork(&decoder, settings)
    readLimits(&decoder, settings)
    readLogging(&decoder)
    mounts = ContainerMount.all(&decoder, isPodman: isPodman)
    readDevices(&decoder)
    notes += mounts.compactMap(\.note)
    devices += mounts.compactMap(\.standardDevice)
    mounts.removeAll { $0.standardDevice != nil }
    if security.usesGVisor {
      for option in GVisorRuntime.unsupportedOptions(of: self) { decoder.refuse(GVisorRuntime.refusal(of: option)) }
    }
    // Images' health checks are never run, container names cannot clash, and there is no daemon to choose.
    for key in ["healthchecks", "container_exists_attempts"] + (isPodman ? ["socket"] : []) { decoder.ignore(key) }
    try decoder.finish()
  }

  private mutating func readProcess(_ decoder: inout ConfigDecoder, _ config: JSONObject, isPodman: Bool) {
    if config["entrypoint"]?.stringValue != nil {
      entrypoint = decoder.string("entrypoint").flatMap { $0.isEmpty ? nil : [$0] }
    } else {
      entrypoint = decoder.strings("entrypoint").flatMap { $0.isEmpty ? nil : $0 }
    }
    command = (decoder.text("command").map { [$0] } ?? []) + (decoder.strings("args") ?? [])
    let podmanDirectory: String? = isPodman ? decoder.text("working_dir") : nil
    workingDirectory = decoder.text("work_dir") ?? podmanDirectory
    if let workingDirectory, !workingDirectory.isAbsolutePath, !workingDirectory.hasPrefix("${") {
      decoder.refuse("work_dir must be an absolute path inside the image")
    }
    keepsInputOpen = decoder.bool("interactive") ?? false
    hasTerminal = decoder.bool("tty") ?? false
    usesInit = decoder.bool("init") ?? false
    labels = decoder.map("labels") ?? [:]
  }

  private mutating func readNetwork(_ decoder: inout ConfigDecoder, _ settings: ContainerSettings) {
    network.hasImageRoot = true
    switch decoder.text("network_mode").map({ ContainerOptions.networkMode(named: $0, driver: settings.driver) }) {
    case nil: network.mode = .groupOrBridge
    case "host"?: network.mode = .host
    case let mode?:
      network.mode = .own(mode)
      network.isNamed = mode.hasPrefix("cni/") && mode != decoder.text("network_mode")
    }
    for (key, isIPv6) in zip(ContainerOptions.addressKeys, [false, true]) {
      guard let text = decoder.text(key), !text.contains("${") else { continue }
      network.addresses.append(text)
      if IPAddress(text)?.isIPv6 != isIPv6 {
        decoder.refuse("\(key) = \"\(text)\" must be an IPv\(isIPv6 ? 6 : 4) address")
      }
    }
    network.ports = decoder.strings("ports") ?? []
    for (label, text) in decoder.map("port_map") ?? [:] {
      guard let port = Int(text), (1...65535).contains(port) else {
        decoder.refuse("port_map.\(label) = \"\(text)\" must be a port number")
        continue
      }
      network.portMap[label] = port
    }
    network.hostname = decoder.string("hostname") ?? ""
    let podmanServers: [String]? = settings.driver == "podman" ? decoder.strings("dns") : nil
    network.dnsServers = decoder.strings("dns_servers") ?? podmanServers ?? settings.dnsServers
    network.dnsSearches = decoder.strings("dns_search_domains") ?? []
    network.dnsOptions = decoder.strings("dns_options") ?? []
    network.extraHosts = decoder.strings("extra_hosts") ?? []
  }

  private mutating func readLimits(_ decoder: inout ConfigDecoder, _ settings: ContainerSettings) {
    isRootReadOnly = decoder.bool("readonly_rootfs") ?? false
    sharedMemoryBytes = decoder.size("shm_size").flatMap { $0 > 0 ? $0 : nil }
    sysctls = decoder.sysctls()
    resourceLimits = decoder.resourceLimits()
    if resourceLimits.contains(where: { $0.resource == .realTimePriority && $0.hard > 0 }),
      !settings.allowedCapabilities.contains("sys_nice"), !settings.allowsPrivileged
    {
      decoder.refuse("ulimit.rtprio needs sys_nice in this node's allow_caps")
    }
    pidsLimit = decoder.int("pids_limit").flatMap { $0 > 0 ? UInt64($0) : nil } ?? settings.pidsLimit
    if let most = settings.pidsLimit, let pidsLimit, pidsLimit > most {
      decoder.refuse("pids_limit = \(pidsLimit) is above this node's limit of \(most) (plugin option pids_limit)")
    }
    hasHardCPULimit = decoder.bool("cpu_hard_limit") ?? false
    if let period = decoder.int("cpu_cfs_period"), hasHardCPULimit, period != 0, period != 100_000 {
      notes.append("cpu_cfs_period: the CPU limit is enforced over periods of 100 ms")
    }
    if let megabytes = decoder.int("memory_hard_limit"), megabytes != 0 {
      if (1...1 << 40).contains(megabytes) {
        memoryLimitBytes = UInt64(megabytes) << 20
      } else {
        decoder.refuse("memory_hard_limit must be a number of MiB")
      }
    }
    oomScoreAdjustment = decoder.oomScoreAdjustment() ?? settings.oomScoreAdjustment
    guard settings.driver == "podman" else { return }
    memoryReservationBytes = decoder.size("memory_reservation")
    memoryAndSwapBytes = decoder.size("memory_swap", orUnlimited: true)
  }

  /// Docker's blocks or Podman's `host[:container][:permissions]`.
  private mutating func readDevices(_ decoder: inout ConfigDecoder) {
    var all: [(host: String, target: String?, permissions: String)] = []
    if decoder.isList("devices") {
      for text in decoder.strings("devices") ?? [] {
        var parts: [String] = text.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        let permissions: String = parts.count > 1 && parts.last?.isAbsolutePath == false ? parts.removeLast() : "rwm"
        if parts.count > 2 { decoder.refuse("devices: \"\(text)\" must be host[:container][:permissions]") }
        all.append((parts.first ?? "", parts.count > 1 ? parts[1] : nil, permissions))
      }
    } else {
      decoder.eachBlock("devices") { block in
        let host: String = block.string("host_path", required: true) ?? ""
        all.append((host, block.text("container_path"), block.text("cgroup_permissions") ?? "rwm"))
      }
    }
    for (host, target, permissions) in all {
      if !permissions.allSatisfy("rwm".contains) {
        decoder.refuse("devices: the permissions \"\(permissions)\" of \(host) must consist of r, w and m")
      }
      let paths: [String] = [host, target ?? host].map { $0.hasPrefix("${") ? $0 : $0.normalizedPath }
      func isInDev(_ path: String) -> Bool { path.hasPrefix("${") || path.path(below: "/dev") != nil }
      var node: DeviceNode = DeviceNode(paths[0], at: paths[1], readOnly: !permissions.contains("w"))
      if host.hasPrefix("nvidia.com/gpu=") {
        decoder.refuse("devices: \"\(host)\" is a CDI name: request GPUs with resources { device \"nvidia/gpu\" {} }")
      } else if !isInDev(node.source) || !(host.isAbsolutePath || host.hasPrefix("${")) {
        decoder.refuse("devices: \"\(host)\" must lie below /dev on the host")
      } else if !isInDev(node.target) {
        node.target = "/dev/.devices/\(devices.count)"
        let mount: ContainerMount = ContainerMount(.device(node.target), at: paths[1])
        mount.check(&decoder)
        mounts.append(mount)
      }
      devices.append(node)
    }
  }

  private mutating func readLogging(_ decoder: inout ConfigDecoder) {
    guard let unused = JournalLogging(&decoder)?.unusedOptions, !unused.isEmpty else { return }
    notes.append("logging: of journald's options only tag applies, not \(unused.joined(separator: ", "))")
  }
}

/// Where a container's image comes from.
struct ContainerImageConfig: Sendable {
  var name: String
  /// An archive in the task's `local` directory that has the image.
  var archive: String?
  var credentials: RegistryCredentials?
  var forcesPull: Bool
  var ignoresAuthFailure: Bool
  var verifiesTLS: Bool = true
  var timeout: Nanoseconds

  init(_ decoder: inout ConfigDecoder, _ settings: ContainerSettings) {
    name = decoder.string("image", required: true) ?? ""
    archive = decoder.text("load")
    forcesPull = decoder.bool("force_pull") ?? false
    ignoresAuthFailure = decoder.bool("auth_soft_fail") ?? false
    timeout = decoder.duration("image_pull_timeout").flatMap { $0.isZero ? nil : $0 } ?? settings.pullTimeout
    decoder.eachBlock("auth") { block in
      let (username, password) = (block.string("username") ?? "", block.string("password") ?? "")
      if !username.isEmpty || !password.isEmpty {
        credentials = RegistryCredentials(username: username, password: password)
      }
      verifiesTLS = block.bool("tls_verify") ?? true
      // As under Docker, the credentials go to the registry that the image names.
      block.ignore("server_address")
      block.ignore("email")
    }
  }

  func source() throws(ImageError) -> ImageSource {
    if let archive { return .archive(path: "local/" + archive, name: name) }
    return try ImageSource(parsing: name)
  }
}

extension ConfigDecoder {
  /// A text; nil also when it is empty.
  mutating func text(_ key: String) -> String? { string(key).flatMap { $0.isEmpty ? nil : $0 } }
}

extension String {
  /// The absolute path without ".", ".." and repeated slashes; a relative one is taken from "/".
  var normalizedPath: String {
    var parts: [Substring] = []
    for part in pathSegments where part != "." {
      if part == ".." { _ = parts.popLast() } else { parts.append(part) }
    }
    return "/" + parts.joined(separator: "/")
  }

  /// What follows `directory` in this path, "" for the directory itself; nil for a path elsewhere. Both are normalized.
  func path(below directory: String) -> String? {
    let (own, other) = (pathSegments, directory.pathSegments)
    guard own.starts(with: other, by: { $0.utf8.elementsEqual($1.utf8) }) else { return nil }
    return own.dropFirst(other.count).joined(separator: "/")
  }
}
