public import ClientConfig
internal import Glibc
internal import Linux

/// An agent's configuration, as far as the checks need it.
public struct Installation: Sendable {
  /// An address that the agent listens on.
  public struct Listener: Sendable {
    /// Its name in the `ports` block.
    let name: String
    let host: String
    let port: Int

    /// - Parameter name: its name in the `ports` block.
    public init(name: String, host: String, port: Int) { (self.name, self.host, self.port) = (name, host, port) }
  }

  /// `data_dir`.
  public var dataDirectory: String
  /// Nil for an agent that is only a server.
  public var client: ClientConfiguration?
  /// HTTP, and on a server RPC and gossip.
  public var listeners: [Listener] = []

  /// An installation without a client or listeners.
  public init(dataDirectory: String) { self.dataDirectory = dataDirectory }

  /// Whether an agent holds the lock of a data directory. Trying the lock instead could fail an agent that is starting.
  public static func isAgentRunning(in dataDirectory: String) -> Bool {
    guard let inode = try? FileStatus.of(dataDirectory + "/agent.lock").inode else { return false }
    return hostText("/proc/locks").split(separator: "\n").contains { $0.contains("FLOCK") && $0.contains(":\(inode) ") }
  }

  /// Names the agent that runs in this directory of this host, and no other anywhere: the boot and the file that it has locked.
  public static func agentInstance(in dataDirectory: String) -> String? {
    guard let lock = try? FileStatus.of(dataDirectory + "/agent.lock") else { return nil }
    return "\(hostText("/proc/sys/kernel/random/boot_id").prefix(36)):\(lock.device):\(lock.inode)"
  }

  /// Checks this host for this installation. Blocks, and changes nothing outside a temporary directory.
  public func findings() -> [Finding] {
    let isRunning: Bool = Self.isAgentRunning(in: dataDirectory)
    var findings: [Finding] = [KernelChecks.version(hostText("/proc/sys/kernel/osrelease"))]
    if let client {
      findings +=
        KernelChecks.cgroups() + [FeatureChecks.landlock(version: Landlock.version)] + SecurityModuleChecks.all()
      if geteuid() == 0 {
        findings += [KernelChecks.userNamespaces(client), KernelChecks.overlays(client), FeatureChecks.others()]
        findings += [FeatureChecks.memoryFiles()].compactMap { $0 }
        findings += NetworkChecks.netfilter(client)
      } else {
        let message: String = "not root: user namespaces, overlays and netfilter were not checked"
        findings.append(
          Finding(.warning, "privileges", message, fix: "run `sudo serai doctor`; a client needs root too"))
      }
      findings.append(NetworkChecks.forwarding(hostText("/proc/sys/net/ipv4/ip_forward")))
    }
    findings +=
      isRunning
      ? [.ok("ports", "an agent is running on \(dataDirectory)")] : listeners.map(NetworkChecks.port) + tasksOnPorts()
    findings.append(FirewallChecks.firewall(ports: listeners.map(\.port)))
    if let client {
      findings.append(
        NetworkChecks.ephemeralPorts(
          range: hostText("/proc/sys/net/ipv4/ip_local_port_range"),
          reserved: hostText("/proc/sys/net/ipv4/ip_local_reserved_ports"),
          dynamic: (client.minimumDynamicPort, client.maximumDynamicPort)))
    }
    findings += [HostChecks.clock()] + HostChecks.disks(self)
    if let finding = client.flatMap({ HostChecks.execution(below: $0.allocationDirectory) }) {
      findings.append(finding)
    }
    findings += SoftwareChecks.libraries()
    if let client {
      findings += SoftwareChecks.programs(client) + [SoftwareChecks.java(client), SoftwareChecks.gpus()]
    }
    return findings
  }
}

/// A small file of the kernel's without its last line end; empty when it cannot be read.
func hostText(_ path: String) -> String {
  let text: String = (try? Files.readText(path)) ?? ""
  return text.hasSuffix("\n") ? String(text.dropLast()) : text
}

/// The names in a directory, sorted; none when it cannot be read.
func names(in directory: String) -> [String] {
  ((try? FileDescriptor.open(directory, [.readOnly, .directory]).entries()) ?? []).map(\.name).sorted()
}
