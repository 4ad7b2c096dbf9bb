import Async
import Codec
import Log
import Model
import ServerConnection
import Synchronization
import Templates
import Transport

/// A client without tasks. Its connection, heartbeats, reports and watches are the real client's code.
///
/// It says of every allocation that it runs, is healthy and offers its group's services. The job's meta says what its task would
/// use: `dns` names, a `template` of a service and the job's variable, and a `mesh` upstream.
final class PlayedNode: Sendable {
  private struct Played {
    var report: AllocationClientUpdate
    var watches: [Task<Void, Never>]
  }

  private struct Contents {
    var running: Set<Identifier> = []
    /// Those with services.
    var offering: [Identifier: Played] = [:]
    var resolved: Set<String> = []
    var lastReported: Identifier = .none
  }

  /// The link is made before the node that it calls.
  private final class Owner: Sendable { let node = Mutex<PlayedNode?>(nil) }

  let node: Node
  let link: ServerLink
  let feed: CatalogFeed
  private let templates: TemplateCatalog
  private let trust: ServerMirror<MeshTrust>
  private let updates = UpdateQueue()
  private let contents = Mutex(Contents())

  init(_ node: Node, _ endpoint: RPCEndpoint, _ servers: [String], _ log: Logger) {
    let owner = Owner()
    self.node = node
    link = ServerLink(
      endpoint: endpoint, servers: servers, identity: NodeIdentity(id: node.id, secretID: node.secretID),
      client: ServerLink.Client(
        node: { node },
        received: { message in for each in message.allocations { owner.node.withLock { $0 }?.take(each) } },
        updates: updates, hasAllocations: { false }, isReached: { _ in }), log: log)
    feed = CatalogFeed(servers: link, log: log)
    templates = TemplateCatalog(servers: link, feed: feed)
    trust = link.meshTrust()
    owner.node.withLock { $0 = self }
  }

  func start() async throws {
    await link.start()
    _ = try await link.connection(timeout: .seconds(120))
    feed.hold([CatalogTopic(.servers)])
  }

  func stop() async {
    feed.stop()
    trust.stop()
    await link.close()
  }

  var running: Int { contents.withLock { updates.isConfirmed($0.lastReported) ? $0.running.count : 0 } }
  /// The names that its DNS has been asked for.
  var resolved: Set<String> { contents.withLock { $0.resolved } }
  /// The first service of each allocation.
  var offers: [Identifier: String] { contents.withLock { $0.offering.mapValues { $0.report.services[0].name } } }

  func isConfirmed(_ allocation: Identifier) -> Bool { updates.isConfirmed(allocation) }

  /// Lets an allocation's check fail, or pass again.
  func flipCheck(of allocation: Identifier, output: String) {
    contents.withLock { contents in
      guard var report = contents.offering[allocation]?.report else { return }
      let fails = report.condition.checks[0].status == .passing
      (report.condition.checks[0].status, report.condition.checks[0].output) = (fails ? .critical : .passing, output)
      report.services[0].catalog?.checks[0].status = fails ? "critical" : "passing"
      report.services[0].catalog?.checks[0].output = output
      contents.offering[allocation]?.report = report
      updates.put(report)
    }
  }

  private func take(_ allocation: Allocation) {
    contents.withLock { contents in
      var (report, task) = (AllocationClientUpdate(), TaskState())
      (report.id, report.deploymentID) = (allocation.id, allocation.deploymentID)
      if allocation.desiredStatus != .run {
        contents.running.remove(allocation.id)
        for watch in contents.offering.removeValue(forKey: allocation.id)?.watches ?? [] { watch.cancel() }
        if allocation.clientStatus.isTerminal { return }
        (report.clientStatus, task.state) = (.complete, .dead)
      } else if allocation.isStandby {
        (report.condition.preparation, task.state) = (.ready, .pending)
      } else {
        guard contents.running.insert(allocation.id).inserted else { return }
        (report.clientStatus, task.state, report.deploymentStatus) = (.running, .running, AllocDeploymentStatus())
        report.deploymentStatus?.healthy = true
        offerServices(of: allocation, in: &report)
      }
      report.taskStates = ["main": task]
      if !report.services.isEmpty {
        let names = (allocation.job?.meta["dns"] ?? "").split(separator: " ").map(String.init)
        contents.resolved.formUnion(names)
        feed.lookUp(names.map { CatalogTopic(.service, $0) })
        contents.offering[allocation.id] = Played(report: report, watches: watches(of: allocation))
      }
      contents.lastReported = allocation.id
      updates.put(report)
    }
  }

  private func offerServices(of allocation: Allocation, in report: inout AllocationClientUpdate) {
    for service in allocation.job?.taskGroups[0].services ?? [] {
      var (offered, details, check, reported) = (OfferedService(), CatalogDetails(), CatalogCheck(), ReportedCheck())
      (check.id, check.name, check.type) = ("_nomad-check-\(allocation.id)", "alive", "http")
      (check.status, check.output) = ("passing", "nomad: http ok")
      details.checks = [check]
      if allocation.job?.meta["mesh"] != nil { details.mesh = MeshEndpoint(.native, services: [service.name]) }
      (offered.name, offered.tags, offered.catalog) = (service.name, service.tags, details)
      (offered.address, offered.port) = (CatalogNode(node).address, .random(in: 20_000..<32_000))
      (reported.name, reported.service, reported.status) = (check.name, service.name, .passing)
      report.services.append(offered)
      report.condition.checks.append(reported)
    }
  }

  private func watches(of allocation: Allocation) -> [Task<Void, Never>] {
    func watch(_ next: @escaping @Sendable (UInt64) async throws -> UInt64) -> Task<Void, Never> {
      Task {
        var (index, backoff) = (UInt64(0), Backoff(limit: .seconds(8)))
        while !Task.isCancelled { do { index = try await next(index) } catch { await backoff.wait() } }
      }
    }
    func watch(topics: CatalogTopic...) -> Task<Void, Never> {
      watch { [feed] in try await feed.read(topics, after: $0, wait: .seconds(60)).index }
    }
    var all: [Task<Void, Never>] = []
    if let name = allocation.job?.meta["template"] {
      var reader = VariableReader()
      (reader.namespace, reader.jobID, reader.group, reader.task) = (
        allocation.namespace, allocation.jobID, allocation.taskGroup, "main"
      )
      let query = ServerQuery.variable("nomad/jobs/" + reader.jobID, namespace: reader.namespace)
      all.append(watch(topics: CatalogTopic(.service, name), CatalogTopic(.hosts, name)))
      all.append(
        watch { [templates, reader] in
          try await templates.answer(to: query, for: reader, since: $0, waits: $0 > 0).index
        })
    }
    if let name = allocation.job?.meta["mesh"] {
      trust.start()
      all.append(watch(topics: CatalogTopic(.mesh, name), CatalogTopic(.service, name)))
      all.append(
        watch(topics: CatalogTopic(.intentions, allocation.jobID), CatalogTopic(.intentions, Intention.wildcard)))
    }
    return all
  }
}
