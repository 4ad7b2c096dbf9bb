internal import CNI
internal import ClientConfig
internal import Glibc
internal import Linux

/// Bridge networks and ports.
enum NetworkChecks {
  /// Builds a bridge with a mapped port in a scratch network namespace, as the agent does when it starts.
  static func netfilter(_ client: ClientConfiguration) -> [Finding] {
    var template: [CChar] = Array("/run/serai-doctor-XXXXXX".utf8CString)
    guard
      let scratch = template.withUnsafeMutableBufferPointer({
        $0.baseAddress.flatMap { mkdtemp($0) }.map { String(cString: $0) }
      })
    else {
      let message: String = "cannot create a directory in /run: \(Errno(rawValue: errno))"
      return [Finding(.fault, "netfilter", message, fix: "make /run writable: network namespaces are mounted there")]
    }
    // It holds a few links at most, and /run is emptied at boot.
    defer { try? Files.removeTree(scratch) }
    let support: HostSupport = NetworkManager(settings: client.networks.settings(stateDirectory: scratch)).probe()
    let bridge: Finding =
      support.bridgeProblem.map { finding(.fault, "netfilter", "bridge networks do not work", problem: $0) }
      ?? .ok("netfilter", "a bridge network with a mapped port works")
    return [bridge]
      + support.networkProblems.sorted { $0.key < $1.key }.map { name, problem in
        let fix: String = "correct or remove its file in \(client.networks.configDirectory)"
        return Finding(.warning, "cni", "the network \(name) cannot be used: \(problem)", fix: fix)
      }
  }

  /// The probe's problems end in their remedy, after the last colon.
  private static func finding(_ severity: Finding.Severity, _ check: String, _ what: String, problem: String) -> Finding
  {
    let parts: [Substring] = problem.split(separator: ": ")
    guard parts.count > 1, let fix = parts.last else {
      return Finding(severity, check, "\(what): \(problem)", fix: "install the package iptables")
    }
    return Finding(severity, check, "\(what): \(parts.dropLast().joined(separator: ": "))", fix: String(fix))
  }

  static func forwarding(_ setting: String) -> Finding {
    if setting == "1" { return .ok("forwarding", "net.ipv4.ip_forward is on") }
    // Whoever turns it on beforehand makes the host a router, so that is no advice to give.
    return .ok("forwarding", "net.ipv4.ip_forward is off; the agent turns it on for its bridge alone")
  }

  /// Binds the address as the agent would, without listening on it.
  static func port(_ listener: Installation.Listener) -> Finding {
    let place: String = "\(listener.name) address \(hostPort(listener.host, listener.port))"
    let kinds: [__socket_type] = listener.name == "serf" ? [SOCK_STREAM, SOCK_DGRAM] : [SOCK_STREAM]
    guard let failure = kinds.compactMap({ bindFailure(listener, $0) }).first else {
      return .ok("ports", "the \(place) is free")
    }
    let fix: String =
      switch failure {
      case .addressInUse:
        "stop the program that `ss -tulpn sport = :\(listener.port)` shows, or change ports.\(listener.name)"
      case .permissionDenied: "set ports.\(listener.name) to 1024 or more, or run the agent as root"
      default: "set bind_addr or addresses.\(listener.name) to an address that `ip address` shows"
      }
    return Finding(.fault, "ports", "cannot bind the \(place): \(failure)", fix: fix)
  }

  private static func bindFailure(_ listener: Installation.Listener, _ kind: __socket_type) -> Errno? {
    var hints: addrinfo = addrinfo()
    hints.ai_socktype = Int32(kind.rawValue)
    var found: UnsafeMutablePointer<addrinfo>?
    guard getaddrinfo(listener.host, "\(listener.port)", &hints, &found) == 0, let address = found?.pointee else {
      return Errno(rawValue: EADDRNOTAVAIL)
    }
    defer { freeaddrinfo(found) }
    let number: Int32 = socket(address.ai_family, Int32(kind.rawValue | SOCK_CLOEXEC.rawValue), 0)
    guard number >= 0 else { return Errno(rawValue: errno) }
    defer { close(number) }
    // Connections in TIME_WAIT do not hinder the agent.
    var reuses: Int32 = kind == SOCK_STREAM ? 1 : 0
    setsockopt(number, SOL_SOCKET, SO_REUSEADDR, &reuses, socklen_t(MemoryLayout<Int32>.size))
    return bind(number, address.ai_addr, address.ai_addrlen) == 0 ? nil : Errno(rawValue: errno)
  }

  /// An outgoing connection that holds a task's dynamic port fails that task.
  /// - Parameters:
  ///   - range: net.ipv4.ip_local_port_range.
  ///   - reserved: net.ipv4.ip_local_reserved_ports.
  static func ephemeralPorts(range: String, reserved: String, dynamic: (first: Int, last: Int)) -> Finding {
    let ends: [Int] = range.split(whereSeparator: \.isWhitespace).compactMap { UInt16($0).map(Int.init) }
    guard ends.count == 2 else {
      return Finding(.warning, "port range", "cannot read net.ipv4.ip_local_port_range", fix: "mount /proc")
    }
    let exempt: [[Int]] = reserved.split(separator: ",").map { $0.split(separator: "-").compactMap { Int($0) } }
    let shared: Int = stride(from: max(ends[0], dynamic.first), through: min(ends[1], dynamic.last), by: 1).count {
      port in
      !exempt.contains { $0.first ?? .max <= port && port <= $0.last ?? 0 }
    }
    let (ephemeral, ours) = ("\(ends[0])-\(ends[1])", "\(dynamic.first)-\(dynamic.last)")
    if shared == 0 { return .ok("port range", "no ephemeral port (\(ephemeral)) can be a dynamic port (\(ours))") }
    return Finding(
      .warning, "port range", "\(shared) ephemeral ports (\(ephemeral)) are also dynamic ports of tasks (\(ours))",
      fix: "run `sysctl -w net.ipv4.ip_local_reserved_ports=\(reserved.isEmpty ? "" : reserved + ",")\(ours)`, "
        + "or change min_dynamic_port and max_dynamic_port")
  }
}
