import Codec
import Explain
import Model
import Testing

@testable import Scheduler
@testable import State

/// Who has an instance's disk, who gets it next, and when it is given up.
@Suite struct DiskTests {
  private func job(_ release: String, migrate: Bool = false, required: Bool? = nil, cpu: Int = 500) -> Job {
    ServingCluster.job(release, count: 1) { job in
      job.taskGroups[0].ephemeralDisk = EphemeralDisk()
      job.taskGroups[0].ephemeralDisk?.sticky = true
      job.taskGroups[0].ephemeralDisk?.migrate = migrate
      job.taskGroups[0].ephemeralDisk?.required = required
      job.editTask { $0.resources?.cpu = cpu }
    }
  }

  /// The job is stored with an allocation that was placed without an order.
  private func adopted(_ job: Job) throws -> (ServingCluster, holder: StoredAllocation) {
    var earlier = job
    earlier.taskGroups[0].ephemeralDisk?.required = nil
    earlier.taskGroups[0].checkpoint = nil
    var web = try ServingCluster(earlier)
    var holder = web.live[0]
    holder.changeRare { $0.diskOrder = nil }
    web.cluster.state.reader.allocations.set(holder.id, Shared(holder))
    try web.report(holder) { $0.taskStates["main"]?.startedAt = Timestamp(nanoseconds: 1) }

    try web.run(job)
    try web.decideDisks()
    try #require(web.disk?.allocID == holder.id)
    return (web, holder)
  }

  @Test func aSourceIsReleasedOnlyWhenItsCopyIsReported() throws {
    var (web, old) = try adopted(job("a", migrate: true))
    try web.drain(old.nodeID)
    try web.prepare()
    try web.cluster.report(old.id, .complete)
    try web.decideDisks()
    let new = web.live[0]
    #expect(new.diskOrder == DiskOrder(.copy, source: old.id, generation: 2))

    try web.reach(.copying, in: new)
    #expect(web.disk?.movingTo == new.id && web.current(old).holdsMigratingDisk(web.cluster.reader))

    try web.reach(.ready, in: new)
    #expect(web.current(new).diskOrder?.action == .use && !web.current(old).retainsDisk)
    #expect(web.disk?.nodeID == new.nodeID && web.disk?.generation == 2 && web.disk?.lastLoss == nil)
  }

  /// A batch job that saves checkpoints, and whose only allocation holds the disk.
  private func training() throws -> (ServingCluster, Job, holder: StoredAllocation) {
    var training = job("a", migrate: true)
    training.type = .batch
    training.update = nil
    training.editGroup { group in
      group.update = nil
      group.checkpoint = Checkpoint()
      group.checkpoint?.notice = .minutes(1)
      group.checkpoint?.attempts = 0
    }

    let (web, holder) = try adopted(training)
    return (web, training, holder)
  }

  @Test(arguments: [
    (AllocationClientStatus.complete, EndCause.timedOut), (.lost, .interrupted), (.failed, .failed),
    (.complete, .succeeded),
  ]) func aCheckpointIsKeptInANewVersionUntilTheWorkHasSucceeded(status: AllocationClientStatus, end: EndCause) throws {
    var (web, job, old) = try training()
    try web.cluster.report(old.id, status, cause: end)
    try web.decideDisks()

    job.editGroup { $0.checkpoint?.attempts = 5 }
    try web.runAfterDecidingDisks(job)
    #expect(web.live.count == 1)
    try web.decideDisks()
    #expect((web.live.first?.diskOrder?.source == old.id) == (end != .succeeded))
  }

  @Test(arguments: [false, true]) func otherBatchWorkThatHasEndedKeepsOnlyARequiredDisk(required: Bool) throws {
    var batch = job("a", required: required)
    batch.type = .batch
    batch.update = nil
    batch.editGroup { $0.update = nil }
    var (web, old) = try adopted(batch)
    try web.cluster.report(old.id, .lost, cause: .interrupted)
    try web.decideDisks()

    batch.priority = 60
    try web.runAfterDecidingDisks(batch)
    #expect(web.live.count == 1)
    try web.decideDisks()
    #expect((web.live.first?.diskOrder?.source == old.id) == required)
  }

  @Test func aSecondUpdateWaitsForTheCapacityOnTheNodeOfItsDisk() throws {
    var (web, old) = try adopted(job("a", cpu: 3_000))
    try web.run(job("b", cpu: 3_000))
    try web.prepare()
    try web.decideDisks()
    let skipped = web.live[0]

    #expect(try web.run(job("c", cpu: 3_000)).waits["web"].map(\.code) == [.disk])
    try web.cluster.report(old.id, .complete)
    try web.evaluate()
    try web.decideDisks()

    let last = web.live[0]
    #expect(last.id != skipped.id && last.diskOrder == DiskOrder(.move, source: old.id, generation: 2))
    #expect(web.current(skipped).retainsDisk, "it may have moved the data before it heard of its stop")

    try web.reach(.inUse, in: last)
    #expect(web.cluster.allocations("web").filter(\.retainsDisk).map(\.id) == [last.id])
  }

  @Test(arguments: [false, true]) func anEmptyStartIsRecordedWithItsCause(migrates: Bool) throws {
    var (web, old) = try adopted(job("a", migrate: migrates))
    try web.lose(old.nodeID)
    #expect(web.live[0].diskOrder?.action == .create && web.current(old).retainsDisk)

    try web.reach(.ready, in: web.live[0])
    #expect(web.disk?.lastLoss?.cause == (migrates ? .unreachable : .otherNode))
    #expect(web.disk?.lastLoss?.allocID == old.id && !web.current(old).retainsDisk)
  }

  @Test(arguments: [false, true], [false, true])
  func aRequiredDiskIsWaitedForUntilItReturnsOrIsGivenUp(migrates: Bool, returns: Bool) throws {
    var (web, old) = try adopted(job("a", migrate: migrates, required: true))
    try web.lose(old.nodeID)
    #expect(web.live.map(\.diskOrder?.action) == (migrates ? [.wait] : []))

    if returns { try web.cluster.setStatus(old.nodeID, .ready) } else { try web.run(job("a", migrate: migrates)) }
    try web.evaluate()
    try web.decideDisks()
    #expect(web.live.map(\.diskOrder?.action) == [returns ? migrates ? .copy : .move : .create])
  }

  @Test(arguments: [false, true], [false, true]) func aPlanNamesALostDiskIfItRequiresIt(migrates: Bool, requires: Bool)
    throws
  {
    var (web, old) = try adopted(job("a", migrate: migrates, required: true))
    try web.lose(old.nodeID)

    var dryRun = web.dryRun
    let plan = try dryRun.plan(job("a", migrate: migrates, required: requires))
    #expect(plan.waitCodes["web"] == (requires ? .disk : nil))

    let ruledOut = plan.evaluation.failedTGAllocs["web"]?.constraintFiltered
    #expect(ruledOut == (requires && !migrates ? ["missing sticky disk": 2] : nil))
  }

  @Test func aCopyThatWasFinishedCountsAlthoughItsSourceIsLost() throws {
    var (web, old) = try adopted(job("a", migrate: true))
    try web.drain(old.nodeID)
    try web.prepare()
    try web.decideDisks()
    let new = web.live[0]

    try web.lose(old.nodeID)
    try web.reach(.ready, in: new)
    #expect(web.disk?.allocID == new.id && web.disk?.lastLoss == nil)
  }

  @Test(arguments: [false, true]) func aDrainIsCompleteOnlyWithoutItsRequiredDisks(isRequired: Bool) throws {
    var (web, old) = try adopted(job("a", migrate: true, required: isRequired))
    try web.drain(old.nodeID)
    try web.prepare()
    try web.cluster.report(old.id, .complete)
    try web.decideDisks()

    let copying = web.cluster.reader
    #expect(DrainEnd(of: old.nodeID, isPastDeadline: false, copying) == .notYet)
    #expect(DrainEnd(of: old.nodeID, isPastDeadline: true, copying) == (isRequired ? .incomplete : .complete))

    try web.reach(.ready, in: web.live[0])
    #expect(DrainEnd(of: old.nodeID, isPastDeadline: true, web.cluster.reader) == .complete)
  }

  @Test func aFailedHandOverLeavesTheDataWhereItIs() throws {
    var (web, old) = try adopted(job("a"))
    try web.run(job("b"))
    try web.prepare()
    try web.decideDisks()

    try web.reach(.failed, in: web.live[0], status: .failed)
    #expect(web.cluster.allocations("web").filter(\.retainsDisk).map(\.id) == [old.id])

    // The job is tried again where its data is, even if only other nodes have the capacity.
    try web.cluster.report(old.id, .complete)
    var node = try #require(web.cluster.reader.node(old.nodeID)).value
    node.nodeResources?.cpu.cpuShares = 1_000
    try web.cluster.add(node)
    #expect(try web.run(job("c", cpu: 3_000)).plan.placements.isEmpty)

    try web.run(job("d"))
    #expect(web.live.map(\.nodeID) == [old.nodeID])
  }

  @Test(arguments: [false, true]) func aVersionWithoutTheDiskGivesItUpOnlyWhenHealthy(isHealthy: Bool) throws {
    var (web, old) = try adopted(job("a"))
    try web.run(ServingCluster.job("b", count: 1))
    try web.prepare()

    try web.report(web.live[0], healthy: isHealthy) { $0.taskStates["main"]?.startedAt = Timestamp(nanoseconds: 2) }
    try web.decideDisks()
    #expect(web.disk?.allocID == (isHealthy ? nil : old.id))
  }

  @Test(arguments: ["best_score", "keep_replacement"])
  func aReturningOriginalBeatsAnEmptyReplacement(reconcile: String) throws {
    var patient = job("a", migrate: true, required: false)
    patient.edition = Job.newestEdition
    patient.editGroup { group in
      group.disconnect = DisconnectStrategy()
      group.disconnect?.lostAfter = .hours(1)
      group.disconnect?.reconcile = reconcile
    }
    var web = try ServingCluster(patient)
    try web.decideDisks()
    let original = web.live[0]
    try web.reach(.ready, in: original, status: .running)
    try web.report(original) { $0.condition?.disk = DiskProgress(.inUse, of: DiskOrder(.use)) }

    try web.cluster.setStatus(original.nodeID, .disconnected)
    try web.evaluate()
    try web.decideDisks()
    let replacement = try #require(web.live.first { $0.id != original.id })
    try web.reach(.ready, in: replacement, status: .running)
    try web.report(replacement, healthy: true)

    // Only the replacement gets this version, which would decide for it.
    patient.priority = 60
    try web.run(patient)
    try web.report(replacement, healthy: true)

    try web.cluster.setStatus(original.nodeID, .ready)
    try web.report(original) { $0.condition?.disk = DiskProgress(.inUse, of: DiskOrder(.use)) }
    try web.evaluate()
    try web.decideDisks()

    let kept = reconcile == "best_score" ? original : replacement
    #expect(web.live.map(\.id) == [kept.id] && web.disk?.allocID == kept.id)
  }

  @Test func aRevertFetchesTheDiskThatAMigratingVersionHasTakenAway() throws {
    var (web, old) = try adopted(job("a", migrate: true, required: true))

    var back = job("b", required: true)
    back.constraints = [makeConstraint("${node.unique.id}", "!=", old.nodeID.description)]
    try web.run(back)
    try web.prepare()
    try web.cluster.report(old.id, .complete)
    try web.decideDisks()
    #expect(web.live.map(\.diskOrder) == [DiskOrder(.copy, source: old.id, generation: 2)])
  }

  @Test func theDiskOfADisconnectedAllocationIsGivenUpAfterItsNodeIsPurged() throws {
    var patient = job("a", required: true)
    patient.editGroup { group in
      group.disconnect = DisconnectStrategy()
      group.disconnect?.lostAfter = .hours(1)
    }
    var (web, old) = try adopted(patient)
    #expect(web.disk?.obstacleToGivingUp(web.cluster.reader)?.contains("stop the job") == true)

    try web.cluster.setStatus(old.nodeID, .disconnected)
    try web.evaluate()
    #expect(web.disk?.obstacleToGivingUp(web.cluster.reader)?.contains("/v1/node/\(old.nodeID)/purge") == true)
  }

  @Test func aCanaryHasADiskOfItsOwn() throws {
    var (web, old) = try adopted(job("a"))
    var next = job("b")
    next.update?.canary = 1
    next.taskGroups[0].update?.canary = 1
    try web.run(next)
    try web.decideDisks()

    let canary = try #require(web.live.first { $0.id != old.id })
    #expect(canary.diskOrder == DiskOrder(.create, generation: 1))
    try web.reach(.ready, in: canary)
    #expect(web.cluster.reader.disks(ofJob: old.jobKey).map(\.allocID) == [old.id, canary.id])
  }

  /// A lower count waits for its canaries, so until then the high index is rescheduled like any other.
  @Test(arguments: [0, 1]) func anIndexAboveTheCountKeepsItsDiskAsLongAsItsInstance(canaries: Int) throws {
    var pair = job("a")
    pair.taskGroups[0].count = 2
    var web = try ServingCluster(pair)
    try web.decideDisks()
    for allocation in web.live { try web.reach(.ready, in: allocation, status: .running) }
    let high = try #require(web.live.first { $0.nameIndex == 1 })
    try #require(web.cluster.reader.disks(ofJob: high.jobKey).count == 2)

    var next = job("b")
    next.update?.canary = canaries
    next.taskGroups[0].update?.canary = canaries
    try web.run(next)
    try web.cluster.report(high.id, .failed)
    try web.decideDisks()
    try web.evaluate()
    try web.decideDisks()

    #expect(web.current(high).retainsDisk == (canaries > 0))
  }

  /// A job of the newest edition, whose only allocation holds the disk.
  private func kept(migrate: Bool = false, required: Bool? = nil) throws -> (ServingCluster, Job, StoredAllocation) {
    var kept = job("a", migrate: migrate, required: required)
    var (web, holder) = try adopted(kept)
    kept.edition = Job.newestEdition
    try web.run(kept)
    try web.settle()
    return (web, kept, holder)
  }

  @Test(arguments: [false, true], [nil, false] as [Bool?])
  func aNewVersionWaitsForItsDiskUnlessItOptsOut(migrates: Bool, required: Bool?) throws {
    var (web, _, old) = try kept(migrate: migrates, required: required)
    let earlier = job("a", migrate: migrates, required: required)
    #expect(earlier.firstEditionProblems(in: web.cluster.reader).isEmpty)

    try web.lose(old.nodeID)
    #expect(web.live.contains { $0.diskOrder?.action == .create } == (required == false))
    #expect(earlier.firstEditionProblems(in: web.cluster.reader).count == (required == nil ? 1 : 0))
    guard required == nil else { return }

    try web.cluster.apply(.diskChange(DiskChange(givingUp: try #require(web.disk))))
    try web.evaluate()
    try web.decideDisks()
    #expect(web.live.map(\.diskOrder?.action) == [.create] && !web.current(old).retainsDisk)
  }

  @Test(arguments: [false, true], [nil, false] as [Bool?])
  func anIdleDiskIsKeptUnlessTheJobOptsOut(isStopped: Bool, required: Bool?) throws {
    var (web, job, old) = try kept(migrate: true, required: required)
    var idle = job
    idle.editGroup { $0.count = 0 }
    if isStopped { try web.cluster.stop("web") } else { try web.run(idle) }
    try web.cluster.report(old.id, .complete)
    try web.decideDisks()
    #expect(web.current(old).retainsDisk == (required == nil))
    #expect(!web.current(old).holdsMigratingDisk(web.cluster.reader), "a drain does not wait for it")

    job.priority = 60
    try web.runAfterDecidingDisks(job)
    try web.decideDisks()
    #expect((web.live.first?.diskOrder?.source == old.id) == (required == nil))

    try web.cluster.stop("web", purge: true)
    try web.decideDisks()
    #expect(web.disk == nil && !web.current(old).retainsDisk)
  }

  @Test(arguments: [nil, false] as [Bool?]) func aFailedVersionWithoutTheDiskIsNoOptOut(required: Bool?) throws {
    var (web, first, old) = try kept(migrate: false, required: required)
    var next = ServingCluster.job("b", count: 1)
    next.edition = first.edition
    try web.run(next)
    try web.cluster.setDeployment(of: "web", .failed)
    try web.evaluate()

    try web.lose(old.nodeID)
    #expect(web.live.isEmpty == (required == nil))

    try web.cluster.stop("web")
    try web.decideDisks()
    #expect(web.current(old).retainsDisk == (required == nil))
  }

  @Test func aNamespaceWithAKeptDiskIsDeletedOnlyAfterThePurge() throws {
    var (web, _, _) = try kept(migrate: false, required: nil)
    var team = Namespace()
    team.name = "team"
    var upsert = NamespaceUpsert()
    upsert.namespaces = [team]
    try web.cluster.apply(.namespaceUpsert(upsert))

    var stopped = JobRegistration()
    stopped.job = try #require(web.stored).spec.value
    stopped.job.namespace = team.name
    stopped.job.stop = true
    try web.cluster.apply(.jobRegistration(stopped))
    #expect(web.cluster.reader.obstacle(toDeletingNamespace: team.name) == nil)

    var disk = try #require(web.disk)
    disk.namespace = team.name
    var change = DiskChange()
    change.disks = [disk]
    try web.cluster.apply(.diskChange(change))
    let obstacle = try #require(web.cluster.reader.obstacle(toDeletingNamespace: team.name))
    #expect("\(obstacle)".contains("`serai job stop -purge -namespace team web`"))
  }

  @Test(arguments: [nil, false] as [Bool?]) func aCanaryOrANewNameNeedsTheOptOut(required: Bool?) throws {
    let (web, job, _) = try kept(required: required)
    #expect(job.canaryDiskProblems.isEmpty && job.renamingProblems(in: web.cluster.reader).isEmpty)
    #expect(job.diskWaitNotes.count == (required == nil ? 1 : 0))

    var next = job
    next.editGroup { $0.update?.canary = 1 }
    #expect(next.canaryDiskProblems.count == (required == nil ? 1 : 0))

    next.editGroup { $0.name = "renamed" }
    #expect(next.renamingProblems(in: web.cluster.reader).count == (required == nil ? 1 : 0))

    next = job
    next.editTask { $0.name = "renamed" }
    #expect(next.renamingProblems(in: web.cluster.reader).count == (required == nil ? 1 : 0))

    next.editGroup { $0.tasks += job.taskGroups[0].tasks }
    #expect(next.renamingProblems(in: web.cluster.reader).isEmpty, "a task may be added")
  }

  @Test(arguments: [nil, false] as [Bool?]) func aRequiredDiskOutlastsItsGroup(required: Bool?) throws {
    var (web, job, old) = try kept(required: required)
    var without = job
    without.editGroup { $0.name = "other" }
    without.editGroup { $0.ephemeralDisk?.sticky = false }
    try web.run(without)
    try web.cluster.report(old.id, .complete)
    try web.decideDisks()
    #expect(web.current(old).retainsDisk == (required == nil))

    job.priority = 60
    try web.runAfterDecidingDisks(job)
    try web.decideDisks()
    #expect(web.live.contains { $0.diskOrder?.source == old.id } == (required == nil))
  }

  @Test(arguments: [false, true]) func aDiskThatNoTaskHasUsedTiesNothing(hasStarted: Bool) throws {
    var fresh = job("a")
    fresh.edition = Job.newestEdition
    var web = try ServingCluster(fresh)
    try web.decideDisks()
    try web.reach(.ready, in: web.live[0])
    try #require(web.disk?.generation == 1)

    var failure = TaskEvent()
    failure.type = .driverFailure
    try web.report(web.live[0]) { update in
      update.clientStatus = .failed
      update.condition = nil
      update.taskStates["main"]?.events = [failure]
      if hasStarted { update.taskStates["main"]?.startedAt = Timestamp(nanoseconds: 1) }
    }
    try web.decideDisks()
    #expect((web.disk != nil) == hasStarted)

    let failed = try #require(web.cluster.allocations("web").first)
    try web.cluster.transition([failed.id]) { $0.forceReschedule = true }
    try web.evaluate()
    let next = try #require(web.live.first { $0.id != failed.id })
    #expect((next.nodeID == failed.nodeID) == hasStarted)
  }

  @Test(arguments: [0, Job.newestEdition]) func whatGivesADiskUpSaysSo(edition: Int) throws {
    var next = job("a")
    var (web, holder) = try adopted(next)
    next.edition = edition
    try web.run(next)

    let state = web.cluster.reader
    let stored = try #require(state.job(holder.jobKey))

    #expect((stored.warning(aboutStopping: false, state) != nil) == (edition == 0))
    #expect(stored.warning(aboutStopping: true, state)?.contains("deleted now") == true)
    #expect((stored.diskWarning(aboutScaling: "web", to: 0, state) != nil) == (edition == 0))
    #expect(stored.diskWarning(aboutScaling: "web", to: 2, state) == nil)
    #expect(web.current(holder).warningsAboutLeaving(state).count == (edition == 0 ? 1 : 0))
  }

  @Test func stoppingAJobOfTheFirstEditionEndsTheInstance() throws {
    var (web, old) = try adopted(job("a"))
    try web.cluster.stop("web")
    try web.evaluate()
    try web.decideDisks()
    #expect(web.disk == nil && !web.current(old).retainsDisk)

    try web.run(job("a"))
    try web.decideDisks()
    #expect(web.live[0].diskOrder == DiskOrder(.create, generation: 1))
  }
}

extension ServingCluster {
  fileprivate var disk: InstanceDisk? { cluster.reader.disks(ofJob: JobKey("default", "web")).first }

  fileprivate func current(_ allocation: StoredAllocation) -> StoredAllocation {
    cluster.reader.allocation(allocation.id)?.value ?? allocation
  }

  fileprivate mutating func decideDisks() throws {
    let key = JobKey("default", "web")
    if let change = DiskChange(for: key, in: cluster.reader) { try cluster.apply(.diskChange(change)) }
    #expect(DiskChange(for: key, in: cluster.reader) == nil, "one entry settles it")
  }

  /// The leader can decide about the disks before the new version has an allocation, which would keep them by itself.
  fileprivate mutating func runAfterDecidingDisks(_ job: Job) throws {
    var payload = JobRegistration()
    payload.job = job
    try cluster.apply(.jobRegistration(payload))
    try decideDisks()
    try evaluate()
  }

  fileprivate mutating func lose(_ node: Identifier) throws {
    try cluster.setStatus(node, .down)
    try evaluate()
    try decideDisks()
  }

  /// Reports progress with the order that `allocation` had when it was read.
  fileprivate mutating func reach(
    _ phase: DiskProgress.Phase, in allocation: StoredAllocation, status: AllocationClientStatus = .pending
  ) throws {
    let order = try #require(allocation.diskOrder)
    try report(allocation) {
      $0.clientStatus = status
      $0.taskStates = [:]
      $0.condition?.disk = DiskProgress(phase, of: order)
    }
    try decideDisks()
  }
}
