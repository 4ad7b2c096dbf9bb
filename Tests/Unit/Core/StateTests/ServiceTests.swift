import Codec
import Model
import Testing

@testable import State

/// Registrations are a view of what the allocations offer.
@Suite struct ServiceTests {
  private static let web = ServiceKey("default", "web")

  private static func service(_ port: Int, tags: [String] = []) -> OfferedService {
    var service = OfferedService()
    (service.name, service.portLabel, service.address) = ("web", "http", "10.0.0.1")
    (service.port, service.tags) = (port, tags)
    return service
  }

  /// A job with two allocations on a node.
  private static func cluster() throws -> Cluster {
    var cluster = Cluster()
    try cluster.addNodes(1...1)
    try cluster.register(makeJob("job"))
    try cluster.place("job", 100...101, node: 1)
    return cluster
  }

  private func offer(
    _ services: [OfferedService]?, by allocation: UInt64, in cluster: inout Cluster,
    _ status: AllocationClientStatus = .running, check: ReportedCheck.Status? = nil
  ) throws -> Changes {
    var update = AllocationStatusChange()
    if let check {
      var (condition, reported) = (AllocationCondition(), ReportedCheck())
      (reported.service, reported.portLabel, reported.status) = ("web", "http", check)
      condition.checks = [reported]
      update.condition = condition
    }
    update.id = identifier(allocation)
    update.clientStatus = status
    update.services = services.map { OfferedServices($0) }
    var payload = AllocationClientUpdates()
    payload.updates = [update]
    return try cluster.apply(.allocationClientUpdates(payload))
  }

  @Test func aServiceIsThereWhileItsAllocationOffersIt() throws {
    var cluster = try Self.cluster()
    let before = cluster.state.reader.index(of: .services)
    _ = try offer([Self.service(20_001, tags: ["a"])], by: 100, in: &cluster)
    _ = try offer([Self.service(20_002)], by: 101, in: &cluster)
    let found = cluster.state.reader.registrations(ofService: Self.web)
    #expect(Set(found.map(\.port)) == [20_001, 20_002])
    let first = try #require(found.first { $0.port == 20_001 })
    #expect(first.id == "_nomad-task-\(identifier(100))-group-web-web-http")
    #expect(first.jobID == "job" && first.datacenter == "dc1" && first.nodeID == identifier(1) && first.tags == ["a"])
    #expect(first.createIndex == cluster.index - 1 && cluster.state.reader.index(of: .services) > before)
    // A report that says nothing about services, and one that says the same, change none.
    let index = cluster.state.reader.index(ofService: Self.web)
    _ = try offer(nil, by: 100, in: &cluster)
    _ = try offer([Self.service(20_001, tags: ["a"])], by: 100, in: &cluster)
    #expect(cluster.state.reader.index(ofService: Self.web) == index)
    _ = try offer([Self.service(20_001, tags: ["b"])], by: 100, in: &cluster)
    let changed = cluster.state.reader.registrations(ofService: Self.web).first { $0.port == 20_001 }
    #expect(
      changed?.tags == ["b"] && changed?.createIndex == first.createIndex && changed?.modifyIndex == cluster.index)
    _ = try offer([], by: 100, in: &cluster)
    #expect(cluster.state.reader.registrations(ofService: Self.web).map(\.port) == [20_002])
    #expect(cluster.state.reader.index(ofService: Self.web) == cluster.index)
  }

  @Test func aLastingFaultHidesAnInstanceWhileAnotherPasses() throws {
    var cluster = try Self.cluster()
    var sick = Self.service(1)
    var other = Self.service(2)
    sick.hasFault = true
    sick.hasLastingFault = true
    _ = try offer([sick], by: 100, in: &cluster)
    for (hasFault, ports) in [(false, [2]), (true, [1, 2])] {
      other.hasFault = hasFault
      _ = try offer([other], by: 101, in: &cluster)
      let reader = cluster.state.reader
      #expect(reader.registrations(ofService: Self.web).serving.map(\.port).sorted() == ports)
      #expect(reader.hasPassingInstance(ofService: Self.web) == !hasFault)
      #expect(reader.index(ofService: Self.web) == cluster.index)
    }
  }

  @Test func aServiceHasTheTagsOfItsPresentInstances() throws {
    var cluster = try Self.cluster()
    let steps: [(allocation: UInt64, tags: [String]?, listed: [String])] = [
      (100, ["b", "a"], ["a", "b"]), (101, ["b", "c"], ["a", "b", "c"]), (100, ["d"], ["b", "c", "d"]),
      (101, nil, ["d"]), (100, nil, []),
    ]
    for step in steps {
      _ = try offer(step.tags.map { [Self.service(1, tags: $0)] } ?? [], by: step.allocation, in: &cluster)
      #expect(cluster.state.reader.stub(ofService: Self.web).tags == step.listed)
      #expect(try roundTrip(cluster.state, pieces: 500).reader.stub(ofService: Self.web).tags == step.listed)
    }
    #expect(cluster.state.reader.services.isEmpty)
  }

  @Test func aNameBelongsToTheNamespacesWhosePatternsMatchIt() {
    var names = ListedNames()
    names.set(.init(patterns: ["shop-*", "shop-*-db", "db"], isConfined: false), of: "shop")
    names.set(.init(patterns: ["*-db"], isConfined: false), of: "data")
    #expect(names.owners(of: "Shop-eu-DB") == ["data", "shop"] && names.owners(of: "db") == ["shop"])
    #expect(names.owners(of: "dbs") == [] && names.owners(of: "shop") == [])
    names.set(nil, of: "shop")
    #expect(names.owners(of: "shop-eu-db") == ["data"] && names.owners(of: "db") == [])
  }

  @Test func onlyAChangedListingHasItsServicesReadAgain() throws {
    var cluster = try Self.cluster()
    _ = try offer([Self.service(1)], by: 100, in: &cluster)
    func list(_ patterns: [String]) throws -> Changes {
      var namespace = Namespace()
      namespace.name = "shop"
      namespace.serviceNames = patterns
      var upsert = NamespaceUpsert()
      upsert.namespaces = [namespace]
      return try cluster.apply(.namespaceUpsert(upsert))
    }

    #expect(try list([Self.web.id]).serviceKeys == [Self.web])
    #expect(try !list([Self.web.id]).hasNewServiceOwners)
    #expect(try list(["other"]).serviceKeys == [Self.web])
    #expect(try list(["another"]).serviceKeys.isEmpty)
    #expect(try !cluster.apply(.noOperation).hasNewServiceOwners)

    var deletion = NamespaceDeletion()
    deletion.names = ["shop"]
    #expect(try cluster.apply(.namespaceDeletion(deletion)).hasNewServiceOwners)
  }

  @Test func aRoutedInstanceIsListedOnlyWhileItsChecksPass() throws {
    var cluster = try Self.cluster()
    _ = try offer([Self.service(1)], by: 100, in: &cluster, check: .critical)
    _ = try offer([Self.service(2, tags: ["traefik.enable=true"])], by: 101, in: &cluster, check: .pending)
    #expect(cluster.state.reader.registrations(ofService: Self.web).map(\.port) == [1])
    let steps: [(ReportedCheck.Status, [Int], String)] = [
      (.passing, [1, 2], "ServiceRegistration"), (.critical, [1], "ServiceDeregistration"),
    ]
    for (status, ports, event) in steps {
      let changes = try offer(nil, by: 101, in: &cluster, check: status)
      #expect(cluster.state.reader.registrations(ofService: Self.web).map(\.port).sorted() == ports)
      #expect(cluster.state.reader.index(ofService: Self.web) == cluster.index)
      #expect(changes.events.contains { $0.type == event })
    }
  }

  @Test(arguments: [AllocationClientStatus.complete, .failed, .lost, .unknown])
  func itGoesWithItsAllocationInTheSameEntry(_ status: AllocationClientStatus) throws {
    var cluster = try Self.cluster()
    _ = try offer([Self.service(20_001)], by: 100, in: &cluster)
    let changes = try offer(nil, by: 100, in: &cluster, status)
    #expect(cluster.state.reader.services.isEmpty)
    let removed = changes.records.contains {
      if case .serviceRemoved(let one) = $0 { one.port == 20_001 } else { false }
    }
    #expect(removed && cluster.state.reader.index(of: .services) == cluster.index)
    // A node that is heard of again has what runs there.
    _ = try offer(nil, by: 100, in: &cluster, .running)
    #expect(cluster.state.reader.registrations(ofService: Self.web).count == (status == .unknown ? 1 : 0))
  }

  @Test func aDeletedOneStaysAwayUntilItIsOfferedAnew() throws {
    var cluster = try Self.cluster()
    var deleted = Self.service(20_001)
    _ = try offer([deleted], by: 100, in: &cluster)
    deleted.isDeleted = true
    _ = try offer([deleted], by: 100, in: &cluster)
    #expect(cluster.state.reader.services.isEmpty)
    _ = try offer([Self.service(20_001)], by: 100, in: &cluster)
    #expect(cluster.state.reader.services.isEmpty, "its client only said once more what it runs")
    _ = try offer([], by: 100, in: &cluster)
    _ = try offer([Self.service(20_001)], by: 100, in: &cluster)
    #expect(cluster.state.reader.registrations(ofService: Self.web).count == 1)
  }

  @Test func servicesOfProviderConsulAreInTheCatalogAndNowhereElse() throws {
    var cluster = try Self.cluster()
    var (service, check) = (Self.service(20_001), CatalogCheck())
    check.status = "critical"
    (service.name, service.catalog) = ("Web", CatalogDetails())
    service.catalog?.checks = [check]
    #expect(try offer([service], by: 100, in: &cluster).watchKeys.contains(.table(.catalog)))
    #expect(cluster.state.reader.services.isEmpty)
    #expect(cluster.state.reader.catalogInstances(of: "wEB").map(\.details.status) == [.critical])

    service.catalog?.checks[0].status = "passing"
    _ = try offer([service], by: 100, in: &cluster)
    let index = cluster.index
    _ = try offer([service, Self.service(20_002)], by: 100, in: &cluster)
    #expect(cluster.state.reader.index(ofCatalogService: "web") == index, "provider nomad's service is another")
    let instances = cluster.state.reader.catalogInstances
    #expect(instances.map(\.details.status) == [.passing] && instances.map(\.node.id) == [identifier(1)])
    #expect(try roundTrip(cluster.state, pieces: 500).reader.catalogInstances == instances)

    _ = try offer(nil, by: 100, in: &cluster, .failed)
    #expect(cluster.state.reader.catalog.isEmpty && cluster.state.reader.index(of: .catalog) == cluster.index)
  }

  @Test func aRestartingTaskKeepsItsPortOpenForNetworkPolicies() throws {
    var declared = Service()
    declared.name = "web"
    declared.portLabel = "http"
    var job = makeJob("job")
    job.taskGroups[0].tasks[0].services = [declared]
    job.taskGroups[0].tasks[0].shutdownDelay = .seconds(5)

    var placement = Placement()
    placement.id = identifier(100)
    placement.ports = [makePort(20_001)]
    var plan = PlanResult()
    plan.evaluationID = identifier(9_000)
    plan.namespace = "default"
    plan.jobID = "job"
    plan.nodes = [identifier(1)]
    plan.placements = [placement]

    var cluster = Cluster()
    try cluster.addNodes(1...1)
    try cluster.register(job)
    try cluster.apply(.planResult(plan))

    /// For the callers in its own namespace, and for those that name the service.
    func openPorts(in cluster: Cluster) -> [[Int]] {
      let reader = cluster.state.reader
      return [CatalogTopic(.peers, "default"), CatalogTopic(.service, "web")].map { topic in
        reader.keys(of: topic).flatMap { reader.row($0, of: topic).registrations.map(\.port) }
      }
    }

    // Until the allocation runs, a program of the host may have the port.
    #expect(openPorts(in: cluster) == [[], []])

    var offered = Self.service(20_001)
    offered.task = "main"
    for services in [[offered], []] {
      _ = try offer(services, by: 100, in: &cluster)
      #expect(openPorts(in: cluster) == [[20_001], [20_001]])
    }
    #expect(cluster.state.reader.registrations(ofService: Self.web).isEmpty)

    let before = cluster.state.reader
    var news = CatalogChanges()
    news.add(try offer(nil, by: 100, in: &cluster, .failed))
    #expect(openPorts(in: cluster) == [[], []])

    // The port may be another namespace's next, so the callers' nodes must be told.
    var touched: Set<CatalogTopic> = []
    news.forEachRow(from: before, to: cluster.state.reader) { topic, _ in touched.insert(topic) }
    #expect(touched == [CatalogTopic(.peers, "default"), CatalogTopic(.service, "web")])
  }

  @Test func aSnapshotHasThem() throws {
    var cluster = try Self.cluster()
    _ = try offer([Self.service(20_001, tags: ["a"])], by: 100, in: &cluster)
    let restored = try roundTrip(cluster.state, pieces: 500)
    #expect(
      restored.reader.registrations(ofService: Self.web) == cluster.state.reader.registrations(ofService: Self.web))
    #expect(restored.reader.index(ofService: Self.web) >= cluster.state.reader.index(ofService: Self.web))
  }
}
