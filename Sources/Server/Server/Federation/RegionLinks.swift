internal import Locks
internal import Model
internal import Transport

/// This server's connections to the servers of other regions. None is made before it is needed.
final class RegionLinks: Sendable {
  /// A connection is given up after `interval + timeout` without a byte, and with it all that waits on it. Gossip takes much
  /// longer to notice that a region is cut off.
  static let keepAlive: (interval: Duration, timeout: Duration) = (.seconds(1), .seconds(3))
  /// Enough for TCP, TLS and our own handshake at a round-trip time of half a second.
  static let connectTimeout: Duration = .milliseconds(2500)
  /// The head start of one server before the next one is tried too.
  private static let stagger: Duration = .milliseconds(250)
  /// How long a failed attempt answers for those that follow it.
  private static let failureLifetime: Duration = .seconds(1)

  private struct Link {
    /// By the server's name.
    var connections: [String: RPCConnection] = [:]
    /// The server that is asked, until it fails.
    var chosen: String?
    /// The servers that have failed a request, the most recent last.
    var avoided: [String] = []
    /// The attempt to connect that everybody waits for.
    var attempt: Task<Result<RPCConnection, RPCError>, Never>?
    var failure: (error: RPCError, until: ContinuousClock.Instant)?

    func open(to server: String?) -> RPCConnection? {
      server.flatMap { connections[$0] }.flatMap { $0.isClosed ? nil : $0 }
    }
  }

  private let peers: PeerLinks
  private let links: Mutex<[String: Link]> = Mutex([:])

  init(peers: PeerLinks) { self.peers = peers }

  /// A connection to some server of a region.
  /// - Throws: why there is none, without the region's name. Nothing has been sent then.
  func connection(to region: String) async throws(RPCError) -> RPCConnection {
    if let open = links.withLock({ $0[region].flatMap { $0.open(to: $0.chosen) } }) { return open }
    let known: [ServerMember] = peers.pool.filter { $0.region == region && $0.status != .left }
    guard !known.isEmpty else {
      throw RPCError(.notFound, "no server of it has joined: see `serai server members`")
    }
    let alive: [ServerMember] = known.filter { $0.status == .alive }
    guard !alive.isEmpty else {
      throw RPCError(.unavailable, "all its servers have failed or are cut off: see `serai server members`")
    }
    let supported: [ServerMember] = alive.filter { $0.refusal == nil }
    if supported.isEmpty, let refusal = alive[0].refusal { throw RPCError(.unavailable, refusal) }

    let attempt = try links.withLock { links throws(RPCError) in
      var link: Link = links[region] ?? Link()
      if let failure = link.failure, failure.until > .now { throw failure.error }
      let attempt = link.attempt ?? Task { await choose(among: supported, in: region) }
      link.attempt = attempt
      links[region] = link
      return attempt
    }
    return try await attempt.value.get()
  }

  /// Makes the next request go to another server of the region, if there is one. What runs on the connection goes on.
  func avoid(_ connection: RPCConnection, in region: String) {
    links.withLock { links in
      guard let chosen = links[region]?.chosen, links[region]?.connections[chosen] === connection else { return }
      links[region]?.avoided.removeAll { $0 == chosen }
      links[region]?.avoided.append(chosen)
      links[region]?.chosen = nil
    }
  }

  private func choose(among servers: [ServerMember], in region: String) async -> Result<RPCConnection, RPCError> {
    let avoided: [String] = links.withLock { links in
      links[region]?.avoided.removeAll { name in !servers.contains { $0.name == name } }
      return links[region]?.avoided ?? []
    }
    let lastResorts = avoided.compactMap { name in servers.first { $0.name == name } }
    let order: [ServerMember] = servers.filter { !avoided.contains($0.name) }.shuffled() + lastResorts
    let outcome = await withTaskGroup(of: (server: String, result: Result<RPCConnection, RPCError>).self) { group in
      for (place, server) in order.enumerated() {
        group.addTask { (server.name, await self.connect(to: server, after: Self.stagger * place)) }
      }
      defer { group.cancelAll() }
      var failure: (server: String, result: Result<RPCConnection, RPCError>)?
      for await outcome in group {
        if case .success = outcome.result { return outcome }
        failure = failure ?? outcome
      }
      return failure ?? ("", .failure(RPCError(.unavailable, "it has no servers")))
    }
    links.withLock { links in
      links[region]?.attempt = nil
      switch outcome.result {
      case .success: links[region]?.chosen = outcome.server
      case .failure(let error): links[region]?.failure = (error, .now + Self.failureLifetime)
      }
    }
    return outcome.result
  }

  private func connect(to server: ServerMember, after delay: Duration) async -> Result<RPCConnection, RPCError> {
    do {
      try await Task.sleep(for: delay)
      if let open = links.withLock({ $0[server.region]?.open(to: server.name) }) { return .success(open) }
      let made = try await peers.connect(to: server.rpcAddress, region: server.region, timeout: Self.connectTimeout)
      made.setKeepAlive(interval: Self.keepAlive.interval, timeout: Self.keepAlive.timeout)
      links.withLock { links in
        let open: [String: RPCConnection] = links[server.region]?.connections.filter { !$0.value.isClosed } ?? [:]
        links[server.region]?.connections = open.merging([server.name: made]) { $1 }
      }
      return .success(made)
    } catch {
      return .failure(RPCError(.unavailable, "server \(server.name): \((error as? RPCError)?.message ?? "\(error)")"))
    }
  }
}
