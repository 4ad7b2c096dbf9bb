internal import CNIPlugins

/// The host's own firewall. The agent keeps the bridge working beside it, and opens nothing else.
enum FirewallChecks {
  static func firewall(ports: [Int]) -> Finding {
    firewall(
      ufwConfiguration: hostText("/etc/ufw/ufw.conf"),
      hasFirewalld: Firewalld(programs: ProgramPath(environment: [:])) != nil, ports: ports)
  }

  /// - Parameter ports: the agent's own.
  static func firewall(ufwConfiguration: String, hasFirewalld: Bool, ports: [Int]) -> Finding {
    guard hasFirewalld || ufwConfiguration.split(separator: "\n").contains("ENABLED=yes") else {
      return .ok("firewall", "neither ufw nor firewalld is on")
    }
    let list: String = ports.map(String.init).joined(separator: ", ")
    return Finding(
      .note, "firewall",
      "\(hasFirewalld ? "firewalld" : "ufw") is on. Mapped ports of the bridge are open whatever it says; the agent's ports "
        + "(\(list)) and those of tasks on the host's network are not",
      fix: "open those that others must reach: `"
        + (hasFirewalld ? "firewall-cmd --permanent --add-port=PORT/tcp; firewall-cmd --reload" : "ufw allow PORT")
        + "`")
  }
}
