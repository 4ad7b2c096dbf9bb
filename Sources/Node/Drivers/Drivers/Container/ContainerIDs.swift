internal import Images
internal import Isolation
internal import Linux

// What a container's options mean for its user ids.
extension ContainerSandbox {
  func userIDChoice(hasOwnNetwork: Bool) -> UserIDChoice {
    let security: ContainerSecurity = config.security
    var choice = UserIDChoice(
      for: task, hostProblem: settings.userNamespaceProblem, allowsHostIDs: settings.allowsHostIDs)
    if security.hostNamespaces.contains(.user) { choice.request = "userns_mode = \"host\"" }
    if security.isPrivileged { choice.request = "privileged = true" }
    choice.refusal = choice.refusal ?? ContainerGates.refusalOfHostIDs(sharing: security.hostNamespaces, settings)
    // The ids confine runsc itself. Servers, which rehearse a start, have none to give.
    if security.usesGVisor, task.userNamespace != nil { choice.refusal = "which runtime = \"runsc\" does not allow" }
    choice.need = needOfHostIDs(hasOwnNetwork: hasOwnNetwork)
    choice.accountIDs = host.imageIDs.ids(of: userText, groups: security.groups)
    choice.accountIDs += security.keptOwner.map { [$0.uid, $0.gid] } ?? []
    choice.isDeniedOnHost = settings.gates.deniesAny(of: choice.accountIDs)
    let command: [String] = (config.entrypoint ?? image.entrypoint) + config.command + image.command
    choice.possibleIDs =
      NamedIDs.all(inEnvironment: image.environment) + host.imageIDs.all + command.flatMap(NamedIDs.all(in:))
    if security.hostNamespaces.contains(.pid) && security.addedCapabilities.contains("kill") {
      choice.wish = Capability.reasonForHostIDs("kill")
    }
    return choice
  }

  private func needOfHostIDs(hasOwnNetwork: Bool) -> String? {
    let security: ContainerSecurity = config.security
    let added: [String] = security.addedCapabilities
    // Under gVisor, capabilities are those of its own kernel.
    let ofHostKernel: [String] = security.usesGVisor ? [] : added
    if let name = Capability.overHost(ofHostKernel, seesHostProcesses: security.hostNamespaces.contains(.pid)) {
      return Capability.reasonForHostIDs(name)
    }
    if !hasOwnNetwork && task.lowPorts == nil {
      if added.contains("net_bind_service") { return Capability.reasonForHostIDs("net_bind_service") }
      if let port = privilegedPortOfImage {
        return "the image exposes the privileged port \(port) on the host's network"
      }
    }
    let shared: String? = config.mounts.first { $0.propagation != .private }?.target
    return task.hostIDsReason ?? shared.map { "\($0) shares its mounts with the host" } ?? host.hostIDsReason
  }

  /// Gives a container with ids of its own what its capabilities and its filter allow under Docker.
  ///
  /// - Returns: what users are told.
  func grantRights(to sandbox: inout Sandbox) -> [String] {
    let security: ContainerSecurity = config.security
    let kept: KeptOwner? = security.keptOwner.flatMap { $0.uid == 0 && $0.gid == 0 ? nil : $0 }
    guard sandbox.userNamespace != nil else {
      return kept == nil ? [] : ["keep-id: with the host's user ids, root's files in volumes stay root's"]
    }
    sandbox.keptOwner = kept
    sandbox.allowsRawSockets = security.capabilities.contains("net_raw")
    sandbox.allowsNewNodes = security.capabilities.contains("mknod")
    // A profile of the job's decides for itself whether they can be made.
    sandbox.allowsUserNamespaces = sandbox.seccomp != .container
    // Landlock forbids mounting, also in them.
    if sandbox.seccomp == .unconfined { sandbox.landlock = .off }
    return security.capabilities.contains("net_bind_service") ? grantLowPorts(to: &sandbox) : []
  }

  /// Gives CAP_NET_BIND_SERVICE effect: every network belongs to the host's user namespace.
  ///
  /// - Returns: what users are told.
  private func grantLowPorts(to sandbox: inout Sandbox) -> [String] {
    let isOwn: Bool = sandbox.hasOwnNetwork
    let isRestricted: Bool = config.sysctls.contains {
      $0.name == "net.ipv4.ip_unprivileged_port_start" && $0.value != "0"
    }
    guard !isOwn || isRestricted else { return [] }
    guard var ports = task.lowPorts else {
      let remedy: String = isOwn ? "with its ip_unprivileged_port_start" : "unless it declares one"
      return ["The task cannot bind ports below 1024 on this host, which lacks cgroup v2 or BPF, \(remedy)"]
    }
    if isOwn { ports = LowPorts(closed: LowPorts.noneClosed, own: []) }
    // Other users get the capability from a program's file, which the kernel does not tell a bind's hook.
    let hasFile: Bool = host.imageIDs.bindsLowPorts && !sandbox.noNewPrivileges
    ports.isForAllUsers =
      config.security.addedCapabilities.contains("net_bind_service")
      || (isOwn ? hasFile : exposedLowPort != nil || (hasFile && settings.allowsHostIDs))
    sandbox.lowPorts = ports
    guard hasFile, !ports.isForAllUsers else { return [] }
    return [
      "A program of the image has the file capability net_bind_service, but on this node users other than root bind only "
        + "the group's ports below 1024: declare the port, or add the capability with cap_add"
    ]
  }

  /// A port below 1024 that the image will listen on, as far as can be told: it exposes it, and the job declares no ports
  /// that it could have been moved to.
  private var privilegedPortOfImage: Int? {
    task.environment.contains { $0.hasPrefix("NOMAD_HOST_PORT_") } ? nil : exposedLowPort
  }

  /// The first port below 1024 that the image exposes, on a node that allows what Docker does.
  private var exposedLowPort: Int? {
    guard settings.allowsHostIDs else { return nil }
    return image.exposedPorts.compactMap { Int($0.prefix { $0 != "/" }) }.first { $0 < 1024 }
  }
}

extension TaskStart {
  /// Looks at everything that a container mounts. Blocks.
  mutating func survey(_ config: ContainerConfig, _ settings: ContainerSettings) throws(DriverError) {
    guard userNamespace != nil, !config.security.isPrivileged, !config.security.hostNamespaces.contains(.user) else {
      return
    }
    for (index, entry) in config.mounts.enumerated() where entry.source != .anonymous {
      let mount: Mount = try entry.mount(of: self, number: index, settings)
      guard case .bind(let path) = mount.source, mount.trustedPrefix == nil else { continue }
      survey(path, isHostPath: true)
    }
    for volume in volumes where volume.ids == .task { survey(volume.source) }
    // Artifacts, and data of the allocation before.
    survey(directories.task, seeksSockets: false)
    survey(directories.shared, seeksSockets: false)
  }
}
