internal import Isolation
internal import Linux

/// The options of a container that decide which walls it has.
struct ContainerSecurity: Sendable {
  var isPrivileged: Bool = false
  /// The bounding set.
  var capabilities: [String] = []
  /// Those of `cap_add`.
  var addedCapabilities: [String] = []
  var groups: [String] = []
  var runtime: String?
  /// Namespaces that the task shares with the host.
  var hostNamespaces: Namespaces = []
  /// The user of Podman's `keep-id`, who replaces the image's.
  var keptOwner: KeptOwner?
  var noNewPrivileges: Bool = false
  var isUnconfined: Bool = false
  /// A seccomp profile on the host.
  var profilePath: String?
  var showsSystemPaths: Bool = false

  var usesGVisor: Bool { runtime == GVisorRuntime.name }

  /// Docker's default set. Nodes allow all of it but `net_raw` by default.
  private static let defaultCapabilities: [String] = Capability.defaultNames + ["net_raw"]

  init(_ decoder: inout ConfigDecoder, _ settings: ContainerSettings) {
    isPrivileged = decoder.bool("privileged") ?? false
    if isPrivileged && !settings.allowsPrivileged {
      decoder.refuse("privileged = true is not allowed on this node (plugin option allow_privileged = true)")
    }
    runtime = decoder.text("runtime")
    if let runtime, !settings.allowedRuntimes.contains(runtime == "crun" ? "runc" : runtime) {
      decoder.refuse("runtime = \"\(runtime)\" is not allowed on this node (plugin option allow_runtimes)")
    }
    groups = decoder.strings("group_add") ?? []
    readCapabilities(&decoder, settings)
    readNamespaces(&decoder, settings)
    var options: [String] = decoder.strings("security_opt") ?? []
    if settings.driver == "podman" {
      options += (decoder.strings("selinux_opts") ?? []).map { "label=" + $0 }
      if let profile = decoder.text("apparmor_profile") { options.append("apparmor=" + profile) }
    }
    for option in options { read(option: option, on: settings.host, &decoder) }
    // With the host's ids root could then write the kernel's settings.
    if showsSystemPaths && !settings.allowsPrivileged {
      decoder.refuse("security_opt systempaths=unconfined is not allowed on this node (plugin option allow_privileged)")
    }
  }

  private mutating func readCapabilities(_ decoder: inout ConfigDecoder, _ settings: ContainerSettings) {
    addedCapabilities = decoder.capabilities("cap_add") ?? []
    let dropped: [String] = decoder.capabilities("cap_drop") ?? []
    let forbidden: [String] = addedCapabilities.filter { !settings.allowedCapabilities.contains($0) }
    if !forbidden.isEmpty {
      decoder.refuse(
        "cap_add: this node does not allow \(forbidden.joined(separator: ", ")) (plugin option allow_caps)")
    }
    let base: Set<String> = Set(Self.defaultCapabilities).intersection(settings.allowedCapabilities)
    // With cap_add = ["all"] the dropped ones are the exceptions, otherwise the added ones are.
    let addsAll: Bool = addedCapabilities.count == Capability.allNames.count
    if addsAll { addedCapabilities.removeAll(where: dropped.contains) }
    capabilities = isPrivileged ? Capability.allNames : base.subtracting(dropped).union(addedCapabilities).sorted()
  }

  private mutating func readNamespaces(_ decoder: inout ConfigDecoder, _ settings: ContainerSettings) {
    var modes: [(key: String, namespace: Namespaces, own: [String])] = [
      ("pid_mode", .pid, ["private"]), ("ipc_mode", .ipc, ["private", "shareable", "none"]),
      ("uts_mode", .uts, ["private"]), ("cgroupns", .cgroup, ["private"]), ("userns_mode", .user, ["private", "auto"]),
    ]
    if settings.driver == "podman" { modes.append(("userns", .user, ["private", "auto"])) }
    for (key, namespace, own) in modes {
      guard let mode = decoder.text(key), !own.contains(mode) else { continue }
      if namespace == .user, settings.driver == "podman", let podman = PodmanUserMode(mode, key: key, &decoder) {
        keptOwner = podman.owner ?? keptOwner
      } else if mode == "host" {
        hostNamespaces.insert(namespace)
      } else if !mode.hasPrefix("${") {
        decoder.refuse("\(key) must be \"host\" or \"private\", not \"\(mode)\"")
      }
    }
    for key in settings.gates.unlisted(among: hostNamespaces) where !settings.allowsPrivileged {
      decoder.refuse("\(key)_mode = \"host\" is not allowed on this node (plugin option allowed_modes)")
    }
  }

  /// One entry of `security_opt`: `name`, `name=value` or `name:value`.
  private mutating func read(option: String, on host: ContainerNode, _ decoder: inout ConfigDecoder) {
    let name: Substring = option.prefix { $0 != "=" && $0 != ":" }
    let value = String(option.dropFirst(name.count + 1))
    switch (name, value) {
    case ("no-new-privileges", ""), ("no-new-privileges", "true"): noNewPrivileges = true
    case ("no-new-privileges", "false"): noNewPrivileges = false
    case ("seccomp", "unconfined"): isUnconfined = true
    case ("seccomp", "builtin"): break
    case ("seccomp", _) where value.isAbsolutePath: profilePath = value
    case ("systempaths", "unconfined"), ("unmask", "ALL"): showsSystemPaths = true
    // No task has an AppArmor profile or an SELinux label.
    case ("apparmor", "unconfined"), ("apparmor", "docker-default"), ("disable", ""): break
    case ("label", "disable"), ("label", "nested"), ("label", "type:spc_t"): break
    // Docker ignores the others, too, on a host without that module.
    case ("apparmor", _) where !value.isEmpty, ("label", _) where !value.isEmpty:
      guard name == "label" ? host.hasSELinux : host.hasAppArmor else { break }
      decoder.refuse(
        "security_opt \"\(option)\" would confine the task on this node, but tasks get no AppArmor profile or SELinux "
          + "label: remove it")
    default:
      decoder.refuse(
        "security_opt \"\(option)\" is not supported: use no-new-privileges, seccomp=unconfined, seccomp=/path, "
          + "systempaths=unconfined, apparmor=<profile> or label=<option>")
    }
  }
}
