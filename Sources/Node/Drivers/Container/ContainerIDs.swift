internal import Images
internal import Isolation
internal import Linux

// What a container's options mean for its user ids.
extension ContainerSandbox {
  /// The capabilities that work inside a user namespace. The others concern the host, or namespaces that it owns.
  private static let namespacedCapabilities: Set<String> = Set(
    Capability.defaultNames + ["dac_read_search", "sys_ptrace"])

  func userIDChoice(hasOwnNetwork: Bool) -> UserIDChoice {
    let security: ContainerSecurity = config.security
    var choice = UserIDChoice(
      for: task, hostProblem: settings.userNamespaceProblem, allowsHostIDs: settings.allowsHostIDs)
    if security.hostNamespaces.contains(.user) { choice.request = "userns_mode = \"host\"" }
    if security.isPrivileged { choice.request = "privileged = true" }
    choice.refusal = choice.refusal ?? ContainerGates.refusalOfHostIDs(sharing: security.hostNamespaces, settings)
    choice.need = needOfHostIDs(hasOwnNetwork: hasOwnNetwork)
    if security.addedCapabilities.contains("mknod") {
      choice.wish = choice.wish ?? "cap_add mknod has no effect in a user namespace"
    }
    return choice
  }

  private func needOfHostIDs(hasOwnNetwork: Bool) -> String? {
    let security: ContainerSecurity = config.security
    let needsHost: String? = security.addedCapabilities.first { name in
      !Self.namespacedCapabilities.contains(name) || (name == "net_bind_service" && !hasOwnNetwork)
        || (name == "sys_ptrace" && security.hostNamespaces.contains(.pid))
    }
    if let needsHost { return "cap_add \(needsHost) has no effect in a user namespace" }
    let ids: [UInt32] = (userText.split(separator: ":").map(String.init) + security.groups).compactMap { UInt32($0) }
    if let range = task.userNamespace, let id = ids.first(where: { $0 >= range.count }) {
      return "the id \(id) is above those of a user namespace"
    }
    if !hasOwnNetwork, let port = privilegedPortOfImage {
      return "the image exposes the privileged port \(port) on the host's network"
    }
    let shared: String? = config.mounts.first { $0.propagation != .private }?.target
    return task.hostIDsReason ?? shared.map { "\($0) shares its mounts with the host" } ?? host.hostIDsReason
  }

  /// A port below 1024 that the image will listen on, as far as can be told: it exposes it, and the job declares no ports
  /// that it could have been moved to.
  private var privilegedPortOfImage: Int? {
    guard settings.allowsHostIDs, !task.environment.contains(where: { $0.hasPrefix("NOMAD_HOST_PORT_") }) else {
      return nil
    }
    return image.exposedPorts.compactMap { Int($0.prefix { $0 != "/" }) }.first { $0 < 1024 }
  }
}
