internal import Async
internal import Client
internal import Cloud
internal import Codec
internal import Log
internal import Membership
internal import Model

/// The entries of a `retry_join` list, and the loops that try them.
struct AutoJoin: Sendable {
  /// The entries that are addresses or DNS names.
  let addresses: [String]
  private let sources: [JoinSource]
  private let interval: Nanoseconds
  private let logger: Logger
  /// Until then it is no fault that no server answers: the machines of a cluster are started one after the other.
  private let quietUntil: ContinuousClock.Instant = .now + .seconds(120)

  init(_ entries: [String], every interval: Nanoseconds, logger: Logger) throws(CloudError) {
    addresses = entries.filter { !JoinSource.isSource($0) }
    sources = try entries.filter(JoinSource.isSource).map { entry throws(CloudError) in
      try JoinSource(entry, environment: CloudEnvironment())
    }
    // An interval of 0 would keep a core busy.
    (self.interval, self.logger) = (max(interval, .milliseconds(100)), logger)
  }

  var hasSources: Bool { !sources.isEmpty }

  /// What is wrong with the lists of servers in a configuration.
  static func problems(in configuration: AgentConfiguration) -> [String] {
    let (server, client): (ServerSection, ClientSection) = (configuration.server, configuration.client)
    var problems: [String] = []
    for entry in (server.retryJoin + server.serverJoin.retryJoin + client.serverJoin.retryJoin).filter(
      JoinSource.isSource)
    {
      do { _ = try JoinSource(entry, environment: CloudEnvironment()) } catch {
        problems.append("retry_join: \(error)")
      }
    }
    if (server.startJoin + server.serverJoin.startJoin + client.serverJoin.startJoin).contains(
      where: JoinSource.isSource)
    {
      problems.append("start_join takes addresses only: move provider= and exec= entries to retry_join")
    }
    return problems
  }

  /// Gives a client what the sources list, whenever it is registered at no server. Returns when the task is cancelled.
  func supply(_ client: Client) async {
    repeat {
      guard await client.server == nil else { continue }
      let (found, failures) = await lookUp(defaultPort: 4647)
      if !failures.isEmpty { report("failed to look up servers, retrying", failures) }
      await client.addServers(found)
    } while await pause()
  }

  /// Joins the gossip pool, and goes on until it has `expected` servers of the region: the first answer of a source or of DNS
  /// may list this server alone.
  /// - Parameter attempts: how many may reach nobody; 0 for any number.
  /// - Returns: false if they did.
  func join(_ membership: Membership, attempts: Int, expected: Int, region: String) async -> Bool {
    var (attempt, hasJoined): (Int, Bool) = (0, false)
    return await withDiscardingTaskGroup { group in
      repeat {
        attempt += 1
        let (found, failedSources) = await lookUp(defaultPort: membership.port)
        let result: Membership.JoinResult = await membership.join(addresses + found)
        let failures: [String: String] = result.failures.merging(failedSources) { $1 }
        if result.reached > 0, !hasJoined {
          hasJoined = true
          logger.info("joined the gossip pool", ["servers": "\(result.reached)"])
          group.addTask { await membership.keepAsking(result.failures.keys.sorted()) }
        }
        if !hasJoined {
          if attempts > 0, attempt >= attempts {
            report("failed to reach a server", failures, isLast: true)
            return false
          }
          let isEarly: Bool = failedSources.isEmpty && ContinuousClock.now < quietUntil
          report("failed to reach a server, retrying", failures, level: isEarly ? .info : .warn)
        } else if !failedSources.isEmpty {
          report("failed to look up servers, retrying", failedSources)
        } else if membership.servers.count(where: { $0.region == region }) >= expected {
          break
        }
      } while await pause()
      return true
    }
  }

  /// A source that lists nobody has failed too.
  private func lookUp(defaultPort: UInt16) async -> (found: [String], failures: [String: String]) {
    var (found, failures): ([String], [String: String]) = ([], [:])
    for source in sources {
      do {
        let listed: [String] = try await source.addresses(defaultPort: defaultPort)
        if listed.isEmpty { failures[source.name] = "it lists no servers" }
        found += listed
      } catch {
        failures[source.name] = error.description
      }
    }
    return (found, failures)
  }

  private func report(_ message: String, _ failures: [String: String], level: LogLevel = .warn, isLast: Bool = false) {
    guard !Task.isCancelled else { return }
    let errors: String = failures.sorted { $0.key < $1.key }.map { "\($0.key): \($0.value)" }.joined(separator: "; ")
    logger.log(level, message, (isLast ? [] : [("after", "\(interval)")]) + [("errors", errors)])
  }

  /// False when the agent stops.
  private func pause() async -> Bool { await sleep(for: .nanoseconds(interval.count)) }
}
