internal import Glibc
internal import HTTP
internal import Linux
internal import LocalPeers
internal import Locks
internal import Net

extension APIClient {
  /// Commands make a client for each request, so what was found is kept outside of it, by address.
  private static let operatorSockets: Mutex<[String: String?]> = Mutex([:])
  /// The connection that has shown who listens. The first request uses it, which spares the agent the work for a second one.
  private static let probe: Mutex<(path: String, socket: OpenFile, made: ContinuousClock.Instant)?> = Mutex(nil)

  /// The caller owns the result. Nil if the probe is used up, or so old that the agent may have closed it.
  static func takeProbe(to path: String) -> Int32? {
    guard let kept = probe.withLock({ $0.take() }), kept.path == path, .now < kept.made + .seconds(1) else {
      return nil
    }
    let copy = withExtendedLifetime(kept.socket) { fcntl($0.descriptor.number, F_DUPFD_CLOEXEC, 0) }
    return copy < 0 ? nil : copy
  }

  /// The Unix socket that stands for the agent's address, if the agent runs on this host. There the kernel tells the agent who
  /// asks. A command with a token needs it only at the default address, whose TCP port may speak TLS.
  func operatorSocket(for agent: HTTPAddress) -> String? {
    let isOfUse: Bool = settings.token == nil || agent.base == ConnectionSettings.defaultAddress
    guard isOfUse, settings.clientCertificate == nil, settings.httpAuth == nil,
      agent.unixSocketPath == nil
    else { return nil }
    if let known = Self.operatorSockets.withLock({ $0[agent.base] }) { return known }

    let names: [HTTPAddress] = [agent, Self.loopbackAddress(meantBy: agent)].compactMap { $0 }
    let found: String? = names.first(where: Self.hasTrustedSocket).map { "@" + $0.operatorSocketName }
    Self.operatorSockets.withLock { $0[agent.base] = .some(found) }
    return found
  }

  /// The address with 127.0.0.1 for a host that leads there. Nil for other hosts.
  private static func loopbackAddress(meantBy agent: HTTPAddress) -> HTTPAddress? {
    guard agent.base.hasPrefix("http://"), let place = HostPort(URLParts(agent.base).hostAndPort, defaultPort: 80),
      ["localhost", "0.0.0.0"].contains(place.host)
    else { return nil }

    // There localhost may lead to another agent, such as one behind an SSH tunnel.
    let overIPv6 = SocketAddress(host: "::1", port: place.port).flatMap { TCPSocketOwner(listeningAt: $0) }
    if place.host == "localhost", overIPv6 != nil { return nil }
    return try? HTTPAddress(parsing: "http://127.0.0.1:\(place.port)")
  }

  /// Any process can listen on an abstract name, also on the name of an agent that runs elsewhere.
  private static func hasTrustedSocket(_ agent: HTTPAddress) -> Bool {
    // Usually ECONNREFUSED: the agent is on another host.
    guard let socket = try? OpenFile(SocketAddress(path: agent.operatorSocketName, isAbstract: true).startDial()),
      let listener = LocalProcess(peerOf: socket.descriptor.number), isTrusted(listener, for: agent)
    else { return false }
    probe.withLock { $0 = ("@" + agent.operatorSocketName, socket, .now) }
    return true
  }

  private static func isTrusted(_ listener: LocalProcess, for agent: HTTPAddress) -> Bool {
    if listener.isConfined { return false }
    if listener.isRootOrOurUser { return true }

    // An agent that runs as a user of its own: that user would get the request over TCP too.
    guard let place = HostPort(URLParts(agent.base).hostAndPort, defaultPort: 80),
      let address = SocketAddress(host: place.host, port: place.port), address.ip?.isLoopback == true
    else { return false }
    return TCPSocketOwner(listeningAt: address)?.uid == listener.uid
  }
}
