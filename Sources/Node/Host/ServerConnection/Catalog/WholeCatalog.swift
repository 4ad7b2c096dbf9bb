internal import Async
internal import Codec
internal import Log
package import Model
internal import Transport
package import Workload

/// Makes the topics for a client of a server of release 0.2, which sends only all services, all nodes and all intentions.
struct WholeCatalog {
  private let changes: Signal = Signal()
  private let log: Logger
  private let services: CatalogMirror
  private let nodes: CatalogMirror
  private let trust: ServerMirror<MeshTrust>

  init(_ servers: ServerLink, log: Logger) {
    self.log = log
    services = CatalogMirror(pause: .milliseconds(100), observer: changes) { index, wait throws(ClientError) in
      try await servers.readCatalog(ClientRPC.catalogServices, after: index, wait: wait)
    }
    nodes = CatalogMirror(pause: .seconds(2), observer: changes) { index, wait throws(ClientError) in
      try await servers.readCatalog(ClientRPC.catalogNodes, after: index, wait: wait)
    }
    trust = servers.meshTrust(omitsIntentions: false, observer: changes)
  }

  /// Hands on all topics after each change, until the connection ends: the next server may be a newer one.
  func follow(
    until connection: RPCConnection, topics: () -> [CatalogTopic], changing interest: Signal,
    apply: ([TopicUpdate], UInt64) -> Void, fail: (any Error) -> Void
  ) async {
    connection.onClose { [changes] _ in changes.notify() }
    var hasFailed: Bool = false
    while true {
      let marks: [(signal: Signal, mark: Signal.Mark)] = [changes, interest].map { ($0, $0.mark) }
      if connection.isClosed || Task.isCancelled { break }
      apply(topics().compactMap(update), services.current?.index ?? 0)
      let problem: ClientError? = services.problem ?? nodes.problem ?? trust.problem
      if let problem { fail(problem) }
      if let problem, !hasFailed {
        log.warn("failed to copy the catalog from a server of release 0.2, retrying", ["error": problem.message])
      }
      hasFailed = problem != nil
      await Signal.wait(forAnyOf: marks)
    }
    services.stop()
    nodes.stop()
    trust.stop()
  }

  /// Nil until the server has answered.
  private func update(of topic: CatalogTopic) -> TopicUpdate? {
    var (heading, row, records): (CatalogMessage, CatalogMessage, CatalogRecords) = (.init(), .init(), .init())
    (heading.topic, heading.isWhole) = (topic.description, true)
    switch topic.kind {
    case .service, .hosts:
      guard let all = services.contents?.services else { return nil }
      if topic.kind == .service {
        records.instances = all[topic.name] ?? []
      } else {
        records.nodes = all[topic.name]?.map(\.node) ?? []
      }
    case .mesh, .offers, .names:
      guard let all = services.contents?.services.values.joined() else { return nil }
      let node: Identifier? = Identifier(topic.name)
      records.instances = all.filter {
        topic.kind == .mesh ? $0.service.meshServices.contains(topic.name) : topic.kind == .names || $0.node.id == node
      }.sorted { $0.id < $1.id }
    case .node, .nodes, .datacenters:
      guard let all = nodes.contents?.nodes else { return nil }
      records.nodes = all.filter { topic.kind != .node || $0.name.lowercased() == topic.name }
    case .intentions:
      guard let all = trust.contents?.intentions else { return nil }
      records.intentions = all.filter { $0.destination == topic.name }
    case .registrations, .registry, .peers: heading.refusal = "the server runs release 0.2"
    case .clients, .servers: break
    }
    row.records = records.isEmpty ? nil : records
    return TopicUpdate(heading: heading, rows: [row])
  }
}

extension ServerLink {
  /// One blocking query about the catalog.
  package nonisolated func readCatalog(
    _ method: String, _ question: NodeCatalogRequest = NodeCatalogRequest(), after index: UInt64, wait: Duration
  ) async throws(ClientError) -> NodeCatalogResponse {
    var request: NodeCatalogRequest = question
    (request.nodeID, request.secretID) = credentials
    (request.index, request.wait) = (index, .seconds(wait.components.seconds))
    return try await ClientError.wrapping("read the catalog") {
      try await blockingCall(method, request, timeout: wait + ServerLink.callTimeout)
    }
  }
}
