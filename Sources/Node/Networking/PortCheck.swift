internal import Glibc
internal import Linux
internal import Net
internal import Workload

/// Looks whether a port that an allocation was given is free on this host.
enum PortCheck {
  /// A sentence for the first port that another program of this host holds; nil when all are free.
  ///
  /// A port counts as taken when TCP cannot bind it (bind(2), EADDRINUSE). Any other refusal, such as an address that
  /// is not this host's or a privileged port, is the task's own to meet.
  static func firstTaken(_ ports: [TaskEnvironmentInput.Port]) -> String? {
    for port in ports where port.to == 0 || port.allocationIP.isEmpty {
      guard (1...65535).contains(port.hostPort), !isFree(port.hostIP, UInt16(port.hostPort)) else { continue }
      return
        "port \(port.hostPort) (\"\(port.label)\") on \(port.hostIP.isEmpty ? "this host" : port.hostIP) is taken by "
        + "another program of this node: stop it, reserve the port in the client's configuration, or use another one"
    }
    return nil
  }

  private static func isFree(_ address: String, _ port: UInt16) -> Bool {
    // No address: the wildcard, which any program on that port is in the way of.
    let host: IPAddress = IPAddress(address) ?? IPAddress(.ipv4, value: 0)
    do throws(SystemError) { _ = try SocketAddress(host, port: port).bind(.stream) } catch {
      return error.errno.rawValue != EADDRINUSE
    }
    return true
  }

}
