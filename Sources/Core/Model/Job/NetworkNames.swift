import Codec

/// Node attributes about networks that Nomad does not have.
public enum NetworkAttribute {
  /// `true` on clients that enforce a network policy.
  public static let policy: String = "serai.network.policy"
  /// Followed by a network mode or a file name: why the node does not offer it, and what to do.
  public static let problemPrefix: String = "unique.network.problem."
  /// The addresses of all the node's interfaces, separated by commas.
  public static let addresses: String = "unique.network.addresses"
}

extension NetworkResource {
  /// Whether the tasks share a network namespace that CNI sets up: mode `bridge` or `cni/<name>`.
  public var hasOwnNamespace: Bool { mode == "bridge" || mode.hasPrefix("cni/") }

  /// What is wrong with the texts that end up in `CNI_ARGS`, `/etc/hosts` and `/etc/resolv.conf`. Texts with a variable in
  /// them are left out, and are checked by the client after interpolation.
  public var problemsWithNames: [String] { problemsWithNames { !$0.contains("${") } }

  /// The same for the texts that `isFinal` accepts.
  public func problemsWithNames(where isFinal: (String) -> Bool) -> [String] {
    var problems: [String] = []
    if !hostname.isEmpty, isFinal(hostname), !Self.isHostname(hostname) {
      problems.append(
        "hostname is \(hostname.debugDescription); it must be at most 64 letters, digits, dots, hyphens and underscores"
      )
    }
    for (name, texts) in [("servers", dns?.servers), ("searches", dns?.searches), ("options", dns?.options)] {
      for text in texts ?? [] where isFinal(text) && text.utf8.contains(where: { $0 < 0x20 || $0 == 0x7F }) {
        problems.append("dns \(name) has \(text.debugDescription); remove the control character from it")
      }
    }
    for (key, value) in (cni?.args ?? [:]).sorted(by: { $0.key < $1.key }) {
      if isFinal(key), key.isEmpty || !Self.isArgumentText(key) {
        problems.append(
          "cni args has the key \(key.debugDescription); it must not be empty or have \";\", \"=\" or a control character"
        )
      }
      if isFinal(value), value.utf8.contains(where: { $0 == UInt8(ascii: ";") || $0 < 0x20 }) {
        problems.append(
          "cni args \(key.debugDescription) is \(value.debugDescription); it must not have \";\" or a control character"
        )
      }
    }
    return problems
  }

  /// Whether a text can be a key or value in `CNI_ARGS`, which has no way to escape its separators.
  public static func isArgumentText(_ text: String) -> Bool {
    !text.utf8.contains { $0 == UInt8(ascii: ";") || $0 == UInt8(ascii: "=") || $0 < 0x20 || $0 == 0x7F }
  }

  /// Whether the kernel takes a text as a host name, and it is one word of `/etc/hosts`.
  public static func isHostname(_ text: String) -> Bool {
    (1...64).contains(text.utf8.count)
      && text.utf8.allSatisfy { byte in
        (0x61...0x7A).contains(byte | 0x20) || (0x30...0x39).contains(byte) || ".-_".utf8.contains(byte)
      }
  }
}

extension TaskGroup {
  /// Whether a task of the group is a container that gets a bridge network of its own.
  public func needsOwnBridge(_ task: JobTask) -> Bool {
    guard ContainerOptions.drivers.contains(task.driver) else { return false }
    let mode: String = task.config["network_mode"]?.stringValue ?? ""
    if mode.isEmpty { return ["", "host"].contains(networks.first?.mode ?? "") }
    return ContainerOptions.networkMode(named: mode, driver: task.driver) == "bridge"
  }
}
