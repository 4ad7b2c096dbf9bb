import Codec
import Explain
import Model
import Scheduler
import State
import Testing

/// A writer stays with the host volume that it has used, although every node has one of that name.
@Suite struct ClaimedVolumeTests {
  enum Use: CaseIterable {
    case writer, perAlloc, batch, reader, readOnlyMount, interchangeable, network, firstEdition

    var stays: Bool { [.writer, .perAlloc, .batch].contains(self) }
  }

  private let key = JobKey("default", "a")

  private func cluster(_ use: Use = .writer) throws -> Cluster {
    var cluster = Cluster()
    try cluster.addNodes(4) { _, node in
      for name in ["data", "data[0]"] { node.hostVolumes[name] = HostVolumeInfo() }
      if use == .network { node.attributes[Node.networkAttribute(ofVolume: "data")] = "nfs4" }
    }
    return cluster
  }

  private func job(_ use: Use = .writer, type: JobType = .service, count: Int = 1) -> Job {
    makeJob("a", type: use == .batch ? .batch : type, count: count) { job in
      var request = VolumeRequest()
      request.name = "data"
      request.type = "host"
      request.source = "data"
      request.readOnly = use == .reader
      request.perAlloc = use == .perAlloc
      request.isInterchangeable = use == .interchangeable

      var mount = VolumeMount()
      mount.volume = "data"
      mount.destination = "/data"
      mount.readOnly = use == .readOnlyMount

      job.edition = use == .firstEdition ? 0 : Job.newestEdition
      job.editGroup { $0.volumes["data"] = request }
      job.editTask { $0.volumeMounts = [mount] }
    }
  }

  private func loseNode(_ cluster: inout Cluster) throws -> SchedulingResult {
    try cluster.setStatus(try #require(cluster.running("a").first).nodeID, .down)
    return try cluster.evaluate("a", .nodeUpdate)
  }

  @Test(arguments: Use.allCases) func onlyAWriterWaitsForItsNode(use: Use) throws {
    var cluster = try cluster(use)
    try cluster.run(job(use))
    try cluster.settle("a")

    let result = try loseNode(&cluster)
    #expect(cluster.running("a").isEmpty == use.stays)

    let warnings = result.warnings(in: cluster.reader, namesJobs: true).joined()
    #expect(warnings.contains("claim delete") == use.stays)
    #expect(warnings.contains("`interchangeable = true`") == use.stays)
  }

  @Test(arguments: [Use.writer, .firstEdition, .interchangeable])
  func aDrainNamesAWriterThatWasNotAskedAndCanLeaveItsData(use: Use) throws {
    var cluster = try cluster(use)
    try cluster.run(job(use))

    let writer = try #require(cluster.running("a").first)
    #expect(writer.warningsAboutLeaving(cluster.reader).count == (use == .firstEdition ? 1 : 0))
  }

  @Test(arguments: [false, true], [false, true])
  func aFailedStartEndsTheClaimUnlessATaskHasRun(hasStarted: Bool, hasPredecessor: Bool) throws {
    var cluster = try cluster()
    try cluster.run(job())
    if hasPredecessor {
      try cluster.stop("a")
      try cluster.settle("a")
      try cluster.run(job())
    }

    var failure = TaskEvent()
    failure.type = .driverFailure
    var task = TaskState()
    task.events = [failure]
    if hasStarted { task.startedAt = cluster.now }
    var update = AllocationStatusChange()
    update.id = try #require(cluster.running("a").first).id
    update.clientStatus = .failed
    update.taskStates = ["main": task]

    var payload = AllocationClientUpdates()
    payload.updates = [update]
    try cluster.apply(.allocationClientUpdates(payload))
    #expect(cluster.reader.hostVolumeClaims(of: key).count == (hasStarted || hasPredecessor ? 1 : 0))
  }

  @Test func eachInstanceReturnsAfterAStop() throws {
    var cluster = try cluster()
    func places() -> [String: Identifier] {
      Dictionary(uniqueKeysWithValues: cluster.running("a").map { ($0.name, $0.nodeID) })
    }
    try cluster.run(job(count: 3))
    let first = places()
    try #require(first.count == 3)

    for _ in 0..<4 {
      try cluster.stop("a")
      try cluster.settle("a")
      try cluster.restart()
      try cluster.run(job(count: 3))
      #expect(places() == first)
    }
  }

  @Test func theFirstNewVersionClaimsWhatIsInUseAndTheOptOutEndsThat() throws {
    var cluster = try cluster()
    try cluster.run(job(.firstEdition))
    try cluster.settle("a")
    #expect(cluster.reader.hostVolumeClaims(of: key).isEmpty)

    let node = cluster.running("a").map(\.nodeID)
    try cluster.run(job())
    #expect(cluster.reader.hostVolumeClaims(of: key).map(\.nodeID) == node)
    #expect(job(.firstEdition).firstEditionProblems(in: cluster.reader).isEmpty)
    #expect(try loseNode(&cluster).waitCodes["web"] == .volume)
    #expect(job(.firstEdition).firstEditionProblems(in: cluster.reader).count == 1)

    try cluster.run(job(.interchangeable))
    #expect(cluster.reader.hostVolumeClaims(of: key).isEmpty && cluster.running("a").count == 1)
  }

  @Test func aStickyStaticVolumeOfTheFirstEditionTiesNothing() throws {
    var cluster = try cluster()
    var other = DynamicHostVolume()
    other.id = identifier(99)
    other.namespace = "default"
    other.name = "other"
    var change = HostVolumeChange()
    change.volume = other
    try cluster.apply(.hostVolumeChange(change))

    var sticky = job(.firstEdition)
    sticky.editGroup { $0.volumes["data"]?.sticky = true }
    try cluster.run(sticky)
    try cluster.settle("a")
    try #require(cluster.reader.hostVolumeClaims(of: key).count == 1)

    _ = try loseNode(&cluster)
    try #require(cluster.running("a").count == 1)

    sticky.edition = Job.newestEdition
    try cluster.run(sticky)
    #expect(cluster.reader.hostVolumeClaims(of: key).map(\.nodeID) == cluster.running("a").map(\.nodeID))
  }

  @Test(arguments: [Use.writer, .interchangeable]) func aWriterDoesNotLeaveANetworkFileSystem(use: Use) throws {
    var cluster = Cluster()
    var node = makeNode(1)
    node.hostVolumes["data"] = HostVolumeInfo()
    node.attributes[Node.networkAttribute(ofVolume: "data")] = "nfs4"
    try cluster.add(node)
    try cluster.run(job(use))
    try cluster.settle("a")

    var local = makeNode(2)
    local.hostVolumes["data"] = HostVolumeInfo()
    try cluster.add(local)
    _ = try loseNode(&cluster)
    #expect(cluster.running("a").isEmpty == use.stays)
  }

  @Test(arguments: ["keep_original", "keep_replacement"])
  func theClaimEndsUpWithTheCopyThatStays(reconcile: String) throws {
    var cluster = try cluster()
    var patient = job()
    patient.editGroup { group in
      group.disconnect = DisconnectStrategy()
      group.disconnect?.lostAfter = .hours(1)
      group.disconnect?.reconcile = reconcile
    }
    try cluster.run(patient)
    try cluster.settle("a")
    let original = try #require(cluster.running("a").first)

    try cluster.setStatus(original.nodeID, .disconnected)
    try cluster.evaluate("a", .nodeUpdate)
    let waiting = DryRun(
      ClusterSnapshot(cluster.state, now: cluster.now, features: .init(usesStandbys: false)), queue: nil)
    let health = JobHealth(of: try #require(cluster.reader.job(key)), in: cluster.reader, waits: WaitReport(waiting))
    #expect(health.reason.contains("claim delete"))

    var change = HostVolumeChange()
    change.removedClaim = try #require(cluster.reader.hostVolumeClaims(of: key).first).id
    try cluster.apply(.hostVolumeChange(change))
    try cluster.evaluate("a", .nodeUpdate)
    let replacement = try #require(cluster.running("a").first { $0.id != original.id })

    try cluster.setStatus(original.nodeID, .ready)
    for copy in [original, replacement] { try cluster.report(copy.id, .running, healthy: true) }
    try cluster.evaluate("a", .nodeUpdate)

    let kept = reconcile == "keep_original" ? original : replacement
    #expect(cluster.running("a").map(\.id) == [kept.id])
    #expect(cluster.reader.hostVolumeClaims(of: key).map(\.nodeID) == [kept.nodeID])
  }

  @Test(arguments: [false, true]) func anInstanceThatIsDownKeepsTheNodeOfItsVolume(hasSpareNode: Bool) throws {
    var cluster = try cluster()
    var service = job(count: 2)
    service.constraints = [makeConstraint("", "distinct_hosts", "true")]
    try cluster.run(service)
    try cluster.settle("a", healthy: true)
    try cluster.evaluate("a")
    let first = cluster.running("a")
    try #require(first.count == 2)

    // The first instance waits out its reschedule delay. The second loses its node, and is told to start without its data.
    try cluster.report(first[0].id, .failed)
    let nodes = cluster.reader.nodes.map(\.key)
    let unused = nodes.filter { !first.map(\.nodeID).contains($0) }
    let spare = Array(unused.prefix(hasSpareNode ? 1 : 0))
    for node in nodes where node != first[0].nodeID && !spare.contains(node) { try cluster.setStatus(node, .down) }

    var change = HostVolumeChange()
    change.removedClaim = try #require(cluster.reader.hostVolumeClaims(of: key).first { $0.allocIndex == 1 }).id
    try cluster.apply(.hostVolumeChange(change))
    try cluster.evaluate("a", .nodeUpdate)
    #expect(cluster.running("a").filter { $0.nameIndex == 1 }.map(\.nodeID) == spare)
  }

  @Test(arguments: ["", "single-node-multi-writer"])
  func aReplicaThatHasLostItsVolumeDoesNotTakeItsPeers(accessMode: String) throws {
    var cluster = try cluster()
    var service = job(count: 2)
    service.editGroup { $0.volumes["data"]?.accessMode = accessMode }
    try cluster.run(service)
    try cluster.settle("a", healthy: true)
    let peer = try #require(cluster.running("a").first { $0.nameIndex == 0 })
    try #require(Set(cluster.running("a").map(\.nodeID)).count == 2)

    for node in cluster.reader.nodes.map(\.key) where node != peer.nodeID { try cluster.setStatus(node, .down) }
    try cluster.evaluate("a", .nodeUpdate)
    var change = HostVolumeChange()
    change.removedClaim = try #require(cluster.reader.hostVolumeClaims(of: key).first { $0.allocIndex == 1 }).id
    try cluster.apply(.hostVolumeChange(change))
    try cluster.evaluate("a", .nodeUpdate)
    #expect(cluster.running("a").count == (accessMode.isEmpty ? 1 : 2))

    var spare = makeNode(9)
    spare.hostVolumes["data"] = HostVolumeInfo()
    try cluster.add(spare)
    try cluster.evaluate("a", .nodeUpdate)
    #expect(cluster.running("a").count == 2)
  }

  /// Version 0 has worked. Version 1 has other tasks and this source, and its deployment has failed.
  private func failedUpdate(source: String, type: JobType = .service) throws -> Cluster {
    var cluster = try cluster()
    var service = job()
    service.type = type
    service.editGroup { group in
      group.update = UpdateStrategy()
      group.update?.maxParallel = 1
    }
    try cluster.run(service)
    try cluster.settle("a", healthy: true)
    try cluster.evaluate("a")

    service = service.destructivelyChanged()
    service.editGroup { $0.volumes["data"]?.source = source }
    try cluster.run(service)
    try cluster.settle("a")
    try cluster.setDeployment(of: "a", .failed)
    return cluster
  }

  @Test func aFailedVersionWithAnotherVolumeIsNoOptOut() throws {
    var cluster = try failedUpdate(source: "elsewhere")
    try #require(cluster.running("a").map(\.version) == [0])
    #expect(try loseNode(&cluster).waitCodes["web"] == .volume)
  }

  @Test func scalingHandsNoDataToAnOlderVersion() throws {
    var cluster = try failedUpdate(source: "data")
    try #require(cluster.running("a").map(\.version) == [1])

    var scaled = try #require(cluster.reader.job(key)).spec.value
    for count in [0, 2] {
      scaled.editGroup { $0.count = count }
      try cluster.run(scaled)
      try cluster.settle("a")
    }
    #expect(cluster.running("a").sorted { $0.nameIndex < $1.nameIndex }.map(\.version) == [1, 0])
  }

  @Test(arguments: [JobType.service, .system]) func aCollectionHandsNoDataToAnOlderVersion(type: JobType) throws {
    var cluster = try failedUpdate(source: "data", type: type)
    let before = cluster.running("a").sorted { $0.nodeID < $1.nodeID }
    try #require(before.count { $0.version == 1 } == 1)

    var scaled = try #require(cluster.reader.job(key)).spec.value
    for count in [0, 1] {
      let evidence = Evidence(in: cluster.reader)
      var reaping = Reaping()
      reaping.allocations = cluster.allocations("a").filter { $0.isClientTerminal && !evidence.includes($0) }.map(\.id)
      try cluster.apply(.reaping(reaping))

      scaled.editGroup { $0.count = count }
      try cluster.run(scaled)
      try cluster.settle("a")
      try cluster.evaluate("a")
    }
    #expect(cluster.running("a").sorted { $0.nodeID < $1.nodeID }.map(\.version) == before.map(\.version))
  }

  @Test func aPeriodicLaunchWaitsForTheVolumeOfTheLaunchBefore() throws {
    var cluster = try cluster()
    var parent = JobRegistration()
    parent.job = job(.batch)
    parent.job.periodic = PeriodicConfig()
    try cluster.apply(.jobRegistration(parent))

    func launch(_ id: String) throws -> [Identifier] {
      try cluster.launch(id)
      try cluster.evaluate(id)
      return cluster.running(id).map(\.nodeID)
    }

    let node = try #require(try launch("a/1").first)
    try cluster.stop("a/1", purge: true)
    try cluster.settle("a/1")
    try cluster.setStatus(node, .down)
    #expect(try launch("a/2").isEmpty)

    try cluster.setStatus(node, .ready)
    try cluster.evaluate("a/2")
    #expect(cluster.running("a/2").map(\.nodeID) == [node])
  }

  @Test func aSystemJobClaimsNothing() throws {
    var cluster = try cluster()
    try cluster.run(job(type: .system))
    #expect(cluster.running("a").count == 4 && cluster.reader.hostVolumeClaims(of: key).isEmpty)
  }

  @Test(arguments: [Use.writer, .reader, .interchangeable, .network])
  func aCanaryOrANewNameIsRefusedWhereItWouldLeaveTheData(use: Use) throws {
    var cluster = try cluster(use)
    try cluster.run(job(use, count: 2))
    let expected = use.stays ? 1 : 0

    var next = job(use, count: 2)
    #expect(next.volumeWaitNotes(in: cluster.reader).count == expected)
    #expect(next.canaryVolumeProblems(in: cluster.reader).isEmpty && next.renamingProblems(in: cluster.reader).isEmpty)

    next.editGroup { group in
      group.name = "renamed"
      group.update = UpdateStrategy()
      group.update?.maxParallel = 1
      group.update?.canary = 1
    }
    #expect(next.canaryVolumeProblems(in: cluster.reader).count == expected)
    #expect(next.renamingProblems(in: cluster.reader).count == expected)
  }
}
