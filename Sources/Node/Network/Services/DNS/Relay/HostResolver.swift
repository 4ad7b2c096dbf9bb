internal import Async
internal import DNS
internal import Locks

/// Asks the name servers that the host has now: the shell around `Failover`.
enum HostResolver {
  /// A burst of queries reads `/etc/resolv.conf` once.
  private static let cacheTime: Duration = .milliseconds(100)
  private static let cache: Mutex<(value: ResolverConfiguration, expiry: ContinuousClock.Instant)?> = .init(nil)

  /// - Parameters:
  ///   - bytes: `query` as it is sent.
  ///   - timeoutSeconds: how long the asker waits; nil for as long as the host's programs do.
  static func exchange(_ query: DNSMessage, as bytes: [UInt8], isStream: Bool, timeoutSeconds: Int? = nil) async
    -> Failover.Outcome
  {
    let began: ContinuousClock.Instant = .now
    let host: ResolverConfiguration = await configuration
    let servers: [String] = host.options.contains("rotate") ? host.effectiveServers.shuffled() : host.effectiveServers
    var failover: Failover = .init(
      serverCount: servers.count, askersTimeout: .seconds(timeoutSeconds ?? host.timeoutSeconds),
      hostsTimeout: .seconds(host.timeoutSeconds))
    var channels: [Int: DNSChannel] = [:]
    let activity: Signal = .init()

    while !Task.isCancelled {
      let mark: Signal.Mark = activity.mark
      for (server, channel) in channels {
        guard let outcome = outcome(of: query, on: channel) else { continue }
        failover.record(outcome, of: server)
        channels[server] = nil
      }

      switch failover.next(at: .now - began) {
      case .ask(let server):
        // Each query has its own socket, and so a random port, which makes answers hard to forge.
        channels[server] = try? DNSChannel(dialling: servers[server], isStream: isStream, activity: activity)
        channels[server]?.send(bytes)
        if channels[server] == nil { failover.record(.failure, of: server) }
      case .wait(let age): await activity.wait(after: mark, for: began + age - .now)
      case .finish(let outcome): return outcome
      }
    }
    return .silence
  }

  /// The whole answer to a question of the agent's own, which is empty if there is no such name. Nil if no server can tell.
  static func lookUp(_ question: DNSQuestion) async -> [DNSRecord]? {
    let query: DNSMessage = .init(asking: question)
    for isStream in [false, true] {
      guard case .answer(let bytes) = await exchange(query, as: query.encoded(), isStream: isStream) else { break }
      if (try? DNSMessage(headerOf: bytes))?.flags.contains(.truncated) == true { continue }
      return (try? DNSMessage(parsing: bytes))?.answers
    }
    return nil
  }

  /// Nil while the server has not responded.
  private static func outcome(of query: DNSMessage, on channel: DNSChannel) -> Failover.Outcome? {
    channel.flush()
    while let message = channel.receive() {
      if let outcome = Failover.Outcome(message, to: query) { return outcome }
    }
    return channel.isClosed ? .failure : nil
  }

  private static var configuration: ResolverConfiguration {
    get async {
      if let cached = cache.withLock({ $0 }), .now < cached.expiry { return cached.value }

      let value: ResolverConfiguration = await BlockingPool.dns.run { ResolverConfiguration.ofHost }
      cache.withLock { $0 = (value, .now + cacheTime) }
      return value
    }
  }
}

extension BlockingPool {
  /// For the short blocking steps of queries, which must not wait behind the agent's work on disks.
  static let dns: BlockingPool = .init(named: "dns-query", threads: 8)
}

extension DNSMessage {
  /// A recursive query with a random id.
  init(asking question: DNSQuestion) {
    self.init()
    id = .random(in: 0...UInt16.max)
    flags = .recursionDesired
    questions = [question]
  }
}
