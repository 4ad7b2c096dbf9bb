internal import Codec
internal import Isolation
internal import Linux
public import Model

/// Finds what a task asks for that strict isolation, a network policy or the network modes of its namespace rule out. Pure.
///
/// Servers ask about what the job shows, and the node asks again when it knows every value.
public enum NamespaceAdmission {
  private static let sandboxedDrivers: [String] = ["exec", "java", "qemu", MeshTask.driver]
  /// With any of these a task could change its network's rules or get around them.
  static let networkCapabilities: Set<String> = ["bpf", "net_admin", "net_raw", "sys_admin", "sys_module", "sys_rawio"]

  /// One sentence for each task that may not run.
  public static func problems(of job: Job, in namespace: Namespace) -> [String] {
    guard namespace.isConfined else { return [] }
    return job.taskGroups.flatMap { group in
      group.tasks.compactMap { task in
        problem(of: task, in: group, namespace).map { "group \"\(group.name)\" > task \"\(task.name)\": \($0)" }
      }
    }
  }

  /// Why a task may not run; nil if it may.
  /// - Parameter start: nil while variables are not known.
  public static func problem(
    of task: JobTask, in group: TaskGroup, _ namespace: Namespace, start: TaskStart? = nil, isOnHost: Bool = false
  ) -> String? {
    guard namespace.isConfined || namespace.capabilities != nil else { return nil }
    var filled: JobTask = task
    filled.config = start?.config ?? task.config
    let mode: String? = isOnHost ? "host" : group.networkMode(of: filled)
    if group.networkMode(of: task) == nil, let mode, mode != "none",
      namespace.capabilities?.allows(networkMode: mode) == false
    {
      return "the namespace \"\(namespace.name)\" does not allow the network mode \"\(mode)\""
    }
    guard namespace.isConfined else { return nil }
    if namespace.isSandboxed, !isFitForSandboxedNamespace(filled) {
      return refusal(
        of: "a task on the host's kernel: use the driver docker or podman with runtime = \"runsc\"", by: namespace)
    }
    var asked: [String]
    if ContainerOptions.drivers.contains(task.driver) {
      asked = requests(ofContainer: task, start, isStrict: namespace.isStrict)
    } else if sandboxedDrivers.contains(task.driver) {
      asked = requests(
        ofProgram: start?.config ?? KnownValues(standIns: [:])(task.config), isStrict: namespace.isStrict)
    } else {
      return refusal(of: "the driver \"\(task.driver)\"", by: namespace)
    }
    if namespace.isStrict, task.csiPluginConfig != nil { asked.append("csi_plugin") }
    if namespace.isStrict, sharesPorts(group.networks + (task.resources?.networks ?? [])) {
      asked.append("ignore_collision, which would take the port from whoever has it")
    }
    if RDMA.isRequested(by: task) { asked.append("device \"rdma\", whose traffic bypasses the task's network") }
    if mode == "host" {
      asked.append(
        "the host's network: give the group `network { mode = \"bridge\" }`"
          + (task.config["network_mode"] == nil ? "" : " and remove network_mode"))
    }
    return asked.isEmpty ? nil : refusal(of: asked.joined(separator: ", "), by: namespace)
  }

  /// The sentence for something that a confined namespace rules out.
  public static func refusal(of what: String, by namespace: Namespace) -> String {
    let rule: String = namespace.isStrict ? "\(namespace.isolation) isolation" : "network policy"
    return "the \(rule) of namespace \"\(namespace.name)\" does not allow \(what)"
  }

  /// The mesh's proxy is the node's own program, and runs nothing of the job's.
  private static func isFitForSandboxedNamespace(_ task: JobTask) -> Bool {
    task.driver == MeshTask.driver
      || (ContainerOptions.drivers.contains(task.driver) && ContainerOptions.usesGVisor(task.config))
  }

  private static func sharesPorts(_ networks: [NetworkResource]) -> Bool {
    networks.contains { $0.reservedPorts.contains(where: \.ignoreCollision) }
  }

  private static func requests(adding capabilities: [String], sharing shared: Namespaces, isStrict: Bool) -> [String] {
    let options: [(Namespaces, String)] = [
      (.pid, "pid_mode"), (.ipc, "ipc_mode"), (.uts, "uts_mode"), (.cgroup, "cgroupns"), (.user, "userns_mode"),
    ]
    let refused: [String] = capabilities.filter { isStrict || networkCapabilities.contains($0) }
    return (refused.isEmpty ? [] : ["cap_add (\(refused.joined(separator: " ")))"])
      + options.filter { shared.contains($0.0) && (isStrict || $0.0 == .pid) }.map { "\($1) = \"host\"" }
  }

  /// A real-time process runs before all others, whatever their CPU shares.
  private static func requests(among limits: [ResourceLimit]) -> [String] {
    limits.contains { $0.resource == .realTimePriority && $0.hard > 0 } ? ["ulimit.rtprio"] : []
  }

  private static func requests(ofProgram block: JSONObject, isStrict: Bool) -> [String] {
    var decoder: ConfigDecoder = ConfigDecoder(driver: "", config: block)
    let config: IsolationConfig = IsolationConfig(&decoder, ProgramAdmission.allowingEverything(for: block))
    var found: [String] = requests(adding: config.addedCapabilities, sharing: config.hostNamespaces, isStrict: isStrict)
    guard isStrict else { return found }
    found += requests(among: config.resourceLimits)
    if config.userIDs == .host { found.append("userns = \"host\"") }
    if config.seccomp != .standard { found.append("an unconfined or other seccomp filter") }
    for case .bind(let path) in config.mounts.map(\.source) { found.append("the host path \"\(path)\"") }
    return found
  }

  private static func requests(ofContainer task: JobTask, _ start: TaskStart?, isStrict: Bool) -> [String] {
    var settings: ContainerSettings = .allowingEverything(driver: task.driver)
    // `DriverAdmission` says what is wrong with it.
    guard let config = try? ContainerConfig(start?.config ?? ContainerAdmission.known(task.config), settings) else {
      return start == nil ? [] : ["a config block that cannot be read"]
    }
    let security: ContainerSecurity = config.security
    var found: [String] = requests(
      adding: security.addedCapabilities, sharing: security.hostNamespaces, isStrict: isStrict)
    if security.isPrivileged { found.append("privileged = true") }
    guard isStrict else { return found }
    if security.isUnconfined || security.profilePath != nil { found.append("an unconfined or other seccomp filter") }
    found += requests(among: config.resourceLimits)
    if security.showsSystemPaths { found.append("systempaths=unconfined") }
    found += config.devices.filter { $0.source.path(below: "/dev").map(Templates.nodeNames.contains) != true }.map {
      "the host's device \($0.source)"
    }
    settings.allowsVolumes = false
    for mount in config.mounts {
      // `KnownValues` puts this path in place of a variable.
      if start == nil, case .path("/source", _) = mount.source { continue }
      if (try? mount.mount(of: start ?? DriverAdmission.start(of: task), number: 0, settings)) == nil {
        found.append("the host path or named volume at \(mount.target)")
      }
    }
    return found
  }
}

extension Sandbox {
  /// Takes away, or refuses, what the node's defaults give and the task's namespace does not.
  /// - Returns: what users are told.
  mutating func confine(_ task: TaskStart) throws(DriverError) -> [String] {
    if task.isStrict, userNamespace == nil || !namespaces.isSuperset(of: [.mount, .pid, .ipc]) || !hasOwnNetwork {
      throw DriverError(
        .unsupported,
        "this node's defaults share a namespace of the host with the task, which strict isolation does not allow: set pid_mode and ipc_mode to \"private\""
      )
    }
    guard task.isStrict || task.isFiltered, capabilities?.contains("net_raw") == true else { return [] }
    capabilities?.removeAll(where: NamespaceAdmission.networkCapabilities.contains)
    allowsRawSockets = false
    return ["The task has no raw sockets (net_raw): its namespace does not allow them"]
  }
}
