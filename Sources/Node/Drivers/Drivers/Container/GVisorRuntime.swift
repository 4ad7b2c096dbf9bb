internal import Glibc
internal import Isolation
internal import Linux
internal import Model

/// `runtime = "runsc"`: what a node needs for it, and what a container cannot have with it.
enum GVisorRuntime {
  static let name: String = ContainerOptions.gVisorRuntime

  /// The path of the host's runsc. Blocks.
  ///
  /// - Throws: `.unsupported` on a node that cannot run it.
  static func program(_ settings: ContainerSettings) throws(DriverError) -> String {
    if let problem = settings.userNamespaceProblem {
      throw DriverError(.unsupported, "runtime = \"\(name)\" needs user ids that this host cannot map: \(problem)")
    }
    if SystemContainer.isHost {
      throw DriverError(.unsupported, "runtime = \"\(name)\" cannot run on a node that is an unprivileged container")
    }

    let path: String = getenv("PATH").map { String(cString: $0) } ?? ""
    let folders: [String] = path.split(separator: ":").map(String.init) + ["/usr/local/bin", "/usr/bin"]
    let candidates: [String] = folders.filter(\.isAbsolutePath).map { "\($0)/\(name)" }
    guard let found = candidates.first(where: { access($0, X_OK) == 0 }) else {
      throw DriverError(.unsupported, "runtime = \"\(name)\" is not installed on this node: install the package runsc")
    }

    // Its other programs lie beside the file itself, not beside a link to it.
    guard let resolved = realpath(found, nil) else { return found }
    defer { free(resolved) }
    return String(cString: resolved)
  }

  static func refusal(of what: String) -> String {
    "\(what) is not supported with runtime = \"\(name)\": remove it, or use the default runtime"
  }

  /// The options of a `config` block that gVisor cannot act on.
  static func unsupportedOptions(of config: ContainerConfig) -> [String] {
    let security: ContainerSecurity = config.security
    let flags: KeyValuePairs<String, Bool> = [
      "privileged": security.isPrivileged, "devices": !config.devices.isEmpty, "tty": config.hasTerminal,
      "init": config.usesInit, "pid_mode = \"host\"": security.hostNamespaces.contains(.pid),
      "ipc_mode = \"host\"": security.hostNamespaces.contains(.ipc),
      "uts_mode = \"host\"": security.hostNamespaces.contains(.uts),
      "cgroupns = \"host\"": security.hostNamespaces.contains(.cgroup),
      "userns_mode = \"host\"": security.hostNamespaces.contains(.user),
      "security_opt with a seccomp profile": security.profilePath != nil,
      "security_opt systempaths=unconfined": security.showsSystemPaths,
    ]
    var found: [String] = flags.filter(\.value).map(\.key)

    // Sockets are those of the host's kernel, in which the container has no capabilities.
    found += security.addedCapabilities.filter(["net_admin", "net_raw"].contains).map { "cap_add \($0)" }
    found += config.sysctls.filter { !$0.name.hasPrefix("net.") }.map { "sysctl \($0.name)" }
    found += config.mounts.compactMap { unsupportedMount(at: $0.target, propagation: $0.propagation) }
    return found
  }

  /// What a task asks for outside of its `config` block that gVisor cannot give.
  static func unsupportedRequests(of task: JobTask, volumes: [TaskVolume]) -> [String] {
    let devices: [String] = (task.resources?.devices ?? []).map { "device \"\($0.name)\"" }
    return devices + (task.csiPluginConfig == nil ? [] : ["csi_plugin"]) + unsupported(among: volumes)
  }

  private static func unsupported(among volumes: [TaskVolume]) -> [String] {
    volumes.compactMap { unsupportedMount(at: $0.target, propagation: $0.propagation) }
  }

  private static func unsupportedMount(at target: String, propagation: MountPropagation) -> String? {
    if propagation != .private { return "the mount propagation of \(target)" }

    let path: String = target.normalizedPath
    let isOfKernel: Bool = ["/proc", "/sys", "/dev"].contains { path.path(below: $0) != nil }
    return isOfKernel && path != "/dev/shm" ? "a mount at \(target)" : nil
  }

  /// Has the container run under gVisor. Blocks.
  ///
  /// - Returns: what users are told.
  static func apply(to sandbox: inout Sandbox, of task: TaskStart, _ settings: ContainerSettings) throws(DriverError)
    -> [String]
  {
    var asked: [String] = unsupported(among: task.volumes)
    asked += task.devices.map { "the device \($0.target)" }
    asked += task.volumes.filter(\.allowsDevices).map { "the block volume at \($0.target)" }
    if task.streams?.terminal != nil { asked.append("a terminal") }
    if let first = asked.first { throw DriverError(.unsupported, refusal(of: first)) }

    guard sandbox.userNamespace != nil else {
      throw DriverError(.unsupported, "runtime = \"\(name)\" needs user ids of its own, and this node has none left")
    }
    let runsc: String = try program(settings)
    sandbox.root?.image?.runsc = runsc
    // The filter that the note about such programs speaks of does not apply.
    sandbox.allowsForeignABI = false
    return RunscRelease.notes(of: runsc)
  }
}

extension TaskHandle {
  /// Why a signal cannot be sent to the task; nil if it can.
  public func refusal(ofSignal signal: Int32) -> String? {
    // gVisor's kernel would not pass these on: it cannot catch the first, and uses the others itself.
    let names: [Int32: String] = [SIGSTOP: "SIGSTOP", SIGCHLD: "SIGCHLD", SIGPIPE: "SIGPIPE", SIGURG: "SIGURG"]
    guard state["runtime"] == GVisorRuntime.name, let name = names[signal] else { return nil }
    return "\(name) cannot be sent to a task with runtime = \"runsc\": run kill with `alloc exec`"
  }
}
