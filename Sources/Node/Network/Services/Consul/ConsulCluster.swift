internal import Async
package import ConsulAPI
internal import Log
internal import Synchronization

/// A Consul cluster of the agent's configuration, as all allocations of the node share it.
package final class ConsulCluster: Sendable {
  package let client: ConsulClient
  let registrar: ConsulRegistrar
  /// How many blocking queries are under way.
  private let waiting: Atomic<Int> = Atomic(0)

  /// Consul takes 200 connections from one address by default, and registrations need some. Further queries are repeated
  /// instead, and those give way first whose answers may be late.
  package enum Urgency {
    case relaxed
    case normal
    case urgent

    fileprivate var mostWaiting: Int { self == .relaxed ? 50 : self == .normal ? 150 : 180 }
    fileprivate var pollingInterval: Duration { self == .urgent ? .milliseconds(700) : .seconds(10) }
  }

  init(_ configuration: ConsulConfiguration, owner: ConsulOwner, log: Logger) throws(ConsulError) {
    client = try ConsulClient(configuration)
    registrar = ConsulRegistrar(
      client: client, owner: owner, log: log.named("consul", ["cluster": configuration.name]))
  }

  /// How events call it.
  package var title: String {
    let name = client.configuration.name
    return name == ConsulConfiguration.defaultName ? "Consul" : "Consul cluster \"\(name)\""
  }

  package func read(
    _ query: ConsulQuery, after index: UInt64, wait: Duration, scope: ConsulScope
  ) async throws(ConsulError) -> ConsulAnswer {
    try await admit(after: index, .normal) { index throws(ConsulError) in
      try await client.read(query, after: index, wait: wait, scope: scope)
    }
  }

  /// Runs a blocking query, or, when too many are under way, pauses and runs it with index 0.
  package func admit<Answer>(
    after index: UInt64, _ urgency: Urgency, _ query: (UInt64) async throws(ConsulError) -> Answer
  ) async throws(ConsulError) -> Answer {
    guard index > 0 else { return try await query(0) }
    guard waiting.add(1, ordering: .relaxed).newValue <= urgency.mostWaiting else {
      waiting.subtract(1, ordering: .relaxed)
      // Consul limits the connections of one address, so a query beyond that limit polls instead of blocking.
      await sleep(about: urgency.pollingInterval)
      return try await query(0)
    }
    defer { waiting.subtract(1, ordering: .relaxed) }
    return try await query(index)
  }
}
