internal import Codec
internal import Images
internal import Isolation
internal import Linux

/// Translates a container's `config` block and its image into a sandbox. Pure: what must be asked of the host comes in as
/// `ContainerHost`.
struct ContainerSandbox {
  let task: TaskStart
  let config: ContainerConfig
  let settings: ContainerSettings
  let image: ImageConfiguration
  /// The image's layers, lowest first.
  let layers: [String]
  var host: ContainerHost = ContainerHost()

  /// The sandbox, and what users are told about it.
  func make() throws(DriverError) -> (sandbox: Sandbox, notes: [String]) {
    let security: ContainerSecurity = config.security
    var sandbox = Sandbox(command: try command())
    var root = Root(taskDirectory: task.directories.task, layersDirectory: task.containerLayer, entries: [])
    root.image = imageRoot
    sandbox.root = root
    sandbox.isRootReadOnly = config.isRootReadOnly
    sandbox.user = try user()
    sandbox.namespaces.subtract(security.hostNamespaces)
    sandbox.joinNetwork(of: task)
    if security.hostNamespaces.contains(.uts) {
      sandbox.namespaces.remove(.uts)
      sandbox.hostname = nil
    }
    sandbox.addEnvironment(task.imageDefaults)
    sandbox.addEnvironment(
      ["PATH": Self.defaultPath, "HOSTNAME": sandbox.hostname ?? host.name].merging(
        config.hasTerminal ? ["TERM": "xterm"] : [:]
      ) { first, _ in first })
    sandbox.searchPaths = task.searchPaths
    let ids = try userIDChoice(hasOwnNetwork: sandbox.hasOwnNetwork).decide()
    sandbox.userNamespace = ids.range
    sandbox.mounts = try mounts(network: sandbox.mounts, hasOwnIDs: ids.range != nil)
    sandbox.sysctls = config.sysctls
    sandbox.sharedMemoryBytes = config.sharedMemoryBytes ?? sandbox.sharedMemoryBytes
    sandbox.capabilities = security.capabilities
    sandbox.ambientCapabilities = []
    sandbox.seccomp = host.seccompProfile.map { .profile($0) } ?? .container
    if security.isUnconfined || (security.isPrivileged && host.seccompProfile == nil) { sandbox.seccomp = .unconfined }
    sandbox.noNewPrivileges = security.noNewPrivileges || host.seccompProfile != nil
    // Landlock would forbid mounting, the host's abstract sockets, and looking into the task from `alloc exec`.
    sandbox.landlock = .off
    sandbox.allowsForeignABI = settings.allows32BitPrograms
    // Among the host's processes the host's init reaps orphans.
    sandbox.usesInit = config.usesInit && sandbox.namespaces.contains(.pid)
    sandbox.oomScoreAdjustment = config.oomScoreAdjustment
    sandbox.resourceLimits = config.resourceLimits
    sandbox.limits = try limits()
    var notes: [String] = config.notes + ids.notes + grantRights(to: &sandbox)
    if task.config["pids_limit"] != nil, let given = sandbox.limits.pids, given < config.pidsLimit ?? .max {
      notes.append("pids_limit: strict isolation allows \(given) processes and threads; for more, raise memory")
    }
    if security.runtime == "nvidia" && task.devices.isEmpty {
      notes.append("runtime = \"nvidia\": the task has no GPU; request one with resources { device \"nvidia/gpu\" {} }")
    }
    return (sandbox, notes)
  }

  private static let defaultPath: String = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

  private var imageRoot: ImageRoot {
    var root = ImageRoot(layers: layers)
    root.additionalGroups = config.security.groups
    root.isPrivileged = config.security.isPrivileged
    root.showsSystemPaths = config.security.isPrivileged || config.security.showsSystemPaths
    root.keepsInputOpen = config.keepsInputOpen
    root.hasTerminal = config.hasTerminal
    root.marker = settings.driver == "podman" ? "/run/.containerenv" : "/.dockerenv"
    return root
  }

  /// An `entrypoint` of the job's also discards the image's Cmd; `[""]` discards the image's Entrypoint.
  func command() throws(DriverError) -> Command {
    let entrypoint: [String] = config.entrypoint ?? image.entrypoint
    let arguments: [String] = config.command.isEmpty && config.entrypoint == nil ? image.command : config.command
    let words: [String] = (entrypoint == [""] ? [] : entrypoint) + arguments
    guard let program = words.first, !program.isEmpty else {
      throw DriverError(
        .configuration,
        "the image \(config.image.name) names no program: set command or entrypoint in the task's config")
    }
    var command = Command(
      program, arguments: Array(words.dropFirst()), environment: task.environment,
      workingDirectory: (config.workingDirectory ?? image.workingDirectory).normalizedPath)
    // The last of an image's lines with one name counts.
    for line in image.environment.reversed() { command.addUnlessSet(line) }
    return command
  }

  var userText: String {
    [task.user, config.security.keptOwner.map { "\($0.uid):\($0.gid)" } ?? "", image.user].first { !$0.isEmpty } ?? "0"
  }

  func user() throws(DriverError) -> String {
    let name = String(userText.prefix { $0 != ":" })
    guard settings.deniedUsers.contains(name == "0" || name.isEmpty ? "root" : name) else { return userText }
    throw DriverError(
      .configuration,
      "user \"\(userText)\" of task \"\(task.taskName)\" is on this node's user.denylist: choose another")
  }

  func limits() throws(DriverError) -> CgroupLimits {
    var limits: CgroupLimits = task.resources.cgroupLimits
    limits.pids = config.pidsLimit
    if config.security.isPrivileged { limits.devices = nil }
    if config.hasHardCPULimit { limits.cpuQuotaMicroseconds = try task.cpuQuota() }
    if let hard = config.memoryLimitBytes {
      // `resources.memory` becomes the soft limit.
      let soft: UInt64? = limits.memoryReservationBytes ?? limits.memoryBytes
      limits.memoryBytes = max(hard, limits.memoryBytes ?? 0)
      limits.memoryReservationBytes = soft
    }
    if let soft = config.memoryReservationBytes {
      limits.memoryReservationBytes = min(soft, limits.memoryBytes ?? soft)
    }
    if let total = config.memoryAndSwapBytes, let memory = limits.memoryBytes, total > memory {
      limits.swapBytes = total - memory
    }
    if task.isStrict { limits.boundProcessesByMemory() }
    return limits
  }

  /// The labels of the container: the image's, the job's, and those that name its allocation.
  var labels: [String: String] {
    func variable(_ name: String) -> String {
      task.environment.first { $0.hasPrefix(name + "=") }.map { String($0.dropFirst(name.count + 1)) } ?? ""
    }
    let extra: [String: String] = [
      "job_name": variable("NOMAD_JOB_NAME"), "job_id": variable("NOMAD_JOB_ID"), "task_name": task.taskName,
      "task_group_name": variable("NOMAD_GROUP_NAME"), "namespace": variable("NOMAD_NAMESPACE"),
      "parent_job_id": variable("NOMAD_JOB_PARENT_ID"), "node_name": settings.node.name, "node_id": settings.node.id,
    ]
    var all: [String: String] = image.labels.merging(config.labels) { _, own in own }
    all["com.hashicorp.nomad.alloc_id"] = task.allocationID.description
    for (name, value) in extra
    where !value.isEmpty && settings.extraLabels.contains(where: { RawExecDriver.matches(name[...], pattern: $0[...]) })
    {
      all["com.hashicorp.nomad." + name] = value
    }
    return all
  }

  /// The number of an image's StopSignal: a name, a number or `SIGRTMIN+n`; nil for none and for anything else.
  static func signal(_ text: String, named number: (String) -> Int32?) -> Int32? {
    let upper: String = text.uppercased()
    let short: Substring = upper.dropFirst(upper.hasPrefix("SIG") ? 3 : 0)
    // The C library keeps the kernel's first two real-time signals.
    let realTime: Int? =
      short.hasPrefix("RTMIN") ? (short == "RTMIN" ? 0 : Int8(short.dropFirst(5))).map { 34 + Int($0) } : nil
    guard let value = realTime ?? Int(text) else { return number(text) }
    return (1...64).contains(value) ? Int32(value) : nil
  }
}

extension TaskStart {
  /// The directory of this attempt of a container: its writable layer and its files of /etc.
  var containerLayer: String { "\(directories.containers)/\(attempt)" }

  /// The host's path of the container's own /etc/hosts, /etc/hostname or /etc/resolv.conf.
  func containerFile(_ target: String) -> String { containerLayer + "/" + (target.pathSegments.last ?? "") }
}

extension Command {
  /// Adds `NAME=value` unless the name has a value. Other lines are ignored.
  fileprivate mutating func addUnlessSet(_ line: String) {
    guard let equals = line.utf8.firstIndex(of: UInt8(ascii: "=")), equals != line.utf8.startIndex else { return }
    let name = line.utf8[...equals]
    if !environment.contains(where: { $0.utf8.starts(with: name) }) { environment.insert(line, at: 0) }
  }
}

extension Sandbox {
  fileprivate mutating func addEnvironment(_ defaults: [String: String]) {
    for (name, value) in defaults.sorted(by: { $0.key < $1.key }) { command.addUnlessSet("\(name)=\(value)") }
  }
}
