internal import Async
package import ClientConfig
internal import Codec
package import ConsulAPI
package import TemplateEngine
package import Workload

/// Where Consul's template functions get their data: a real Consul, or the servers' own catalog and variables.
package protocol ConsulData: Sendable {
  /// Sources with equal keys share their queries on the node.
  var key: String { get }
  /// Who answers, as events name it.
  var system: String { get }

  /// - Parameter index: 0 to answer at once; otherwise a blocking query for at most `wait`.
  func read(_ query: ConsulQuery, after index: UInt64, wait: Duration) async throws(TemplateSourceError) -> ConsulAnswer
}

/// Answers `key`, `ls`, `tree`, `service`, `node` and their like.
package struct ConsulTemplateSource: TemplateSource {
  private struct Query: TemplateQuery {
    let data: any ConsulData
    let query: ConsulQuery
    let wait: Duration

    /// The longest time between two queries that cannot block.
    private static let pollingInterval: Duration = .seconds(10)
    /// The shortest time between two queries, however often the answer changes.
    private static let spacing: Duration = .milliseconds(100)
    /// The same when a query ends early without news.
    private static let idleSpacing: Duration = .seconds(1)

    var key: String { "consul/\(data.key)/\(query)" }
    var system: String { data.system }
    var subject: String? {
      let place: String = query.datacenter.isEmpty ? "" : "@" + query.datacenter
      return switch query.subject {
      case .key(let path): "key \"\(path)\(place)\""
      case .keys(let prefix): "the keys below \"\(prefix)\(place)\""
      case .service, .services, .node, .nodes, .datacenters: nil
      }
    }
    var retry: KeyPath<TemplateSettings, TemplateSettings.Retry> { \.consulRetry }

    func fetch(after previous: ConsulAnswer?, waits: Bool) async throws(TemplateSourceError) -> ConsulAnswer {
      guard waits, let previous else { return try await data.read(query, after: 0, wait: .zero) }
      // Without an index there is no blocking query.
      if previous.index == 0 { await sleep(about: Self.pollingInterval) } else { await sleep(for: Self.spacing) }
      let start = ContinuousClock.now
      // The next query goes on from this answer's index even if that is less: waiting for the old one could take for ever.
      let answer = try await data.read(query, after: previous.index, wait: wait)
      if answer.content == previous.content {
        await sleep(for: Self.idleSpacing - start.duration(to: .now))
      }
      return answer
    }
  }

  /// Consul holds no query for longer.
  private static let waits: ClosedRange<Duration> = .seconds(1)...(.seconds(600))

  package let data: any ConsulData
  package let settings: TemplateSettings

  package init(data: any ConsulData, settings: TemplateSettings) { (self.data, self.settings) = (data, settings) }

  package func query(for dependency: TemplateDependency) throws(ClientError) -> (any TemplateQuery)? {
    guard var query = try ConsulCall(dependency)?.query else { return nil }
    query.maxStale = .nanoseconds(settings.maxStale.count)
    let wait: Duration = .nanoseconds(settings.blockingWait.count)
    return Query(data: data, query: query, wait: min(max(wait, Self.waits.lowerBound), Self.waits.upperBound))
  }
}
