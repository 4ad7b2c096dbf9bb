import Codec
import Model
import State

/// Decides where one instance's disk lies, who gets it next, and when it is given up.
///
/// 1. The *holder* is the allocation whose directory has the data. The *heir* is the newest one that waits for it.
/// 2. An heir on the holder's node moves the data and starts. Until it has reported that, both directories are kept.
/// 3. Any other heir starts only once it is recorded as the holder. So a source is released only when its copy is durable, and
///    no task writes to a copy that the servers do not know.
/// 4. An heir starts empty only for a `DiskLoss`, and never if its group requires the data.
/// 5. A required disk outlasts a stop of its job, a lower count and the removal of its group; see `Job.keepsIdleDisks`.
struct DiskDecision {
  /// Nil if the instance has none, or has ended.
  private(set) var disk: InstanceDisk?
  /// By allocation. One that is not listed keeps its order.
  private(set) var orders: [Identifier: DiskOrder] = [:]

  private let key: DiskKey
  private let job: StoredJob
  private let state: StateReader
  /// The oldest first, without standbys.
  private let allocations: [StoredAllocation]

  /// - Parameter canaries: the holders of canaries' disks.
  init(
    _ key: DiskKey, of job: StoredJob, _ allocations: [StoredAllocation], canaries: Set<Identifier>,
    _ state: StateReader
  ) {
    self.key = key
    self.job = job
    self.state = state
    self.allocations = allocations.sorted { ($0.createIndex, $0.id) < ($1.createIndex, $1.id) }

    // A disk whose holder is none of these is that of a purged job, or of a canary that has been promoted.
    disk = state.disks[key]?.value
    if holder == nil { disk = nil }

    followData(canaries: canaries)
    if !isWanted && !outlastsItsGroup || isUnused { disk = nil }

    disk?.movingTo = .none
    if let heir { handOver(to: heir) }

    for allocation in allocations where orders[allocation.id] == nil {
      orders[allocation.id] = standingOrder(for: allocation)
    }
  }

  /// Of the job's current version.
  private var group: TaskGroup? { job.spec.value.group(named: key.group.text) }
  private var live: [StoredAllocation] { allocations.filter { !$0.isTerminal } }
  private var holder: StoredAllocation? { allocations.first { $0.id == disk?.allocID } }
  private var decidingVersion: Job { job.version(decidingDiskOf: key.group.text, heldBy: holder) }
  private var nextGeneration: UInt64 { (disk?.generation ?? 0) &+ 1 }

  private var heir: StoredAllocation? {
    live.last { $0.diskOrder != nil && !$0.hasData && state.mayAnswer($0.nodeID) }
  }

  // MARK: Where the data is

  /// Records an allocation that has got data without waiting for the servers: by a move, as a canary, or without an order.
  private mutating func followData(canaries: Set<Identifier>) {
    let since: UInt64 = holder?.createIndex ?? 0
    let newer: StoredAllocation? = allocations.last { $0.createIndex > since && $0.hasData }

    // Of two copies that ran side by side, the older one can be the one that stays.
    let survivor: StoredAllocation? = live.count == 1 ? live.first { $0.hasData && $0.clientStatus == .running } : nil

    guard let next = survivor ?? newer, next.id != disk?.allocID, !next.hasGivenUpData(state) else { return }

    // A version without the disk can still be reverted, until it has proven itself.
    let isUnproven: Bool = !next.deploymentID.isNone && next.deploymentStatus?.healthy != true
    if holder?.group?.keepsData == true, next.group?.keepsData != true, isUnproven { return }

    if canaries.contains(next.id), key.scope.isNone {
      record(next, loss: loss(.canary))
    } else {
      if next.createIndex < since { disk?.lastLoss = nil }
      record(next, loss: nil)
    }
  }

  private mutating func record(_ holder: StoredAllocation, loss: DiskLoss?) {
    var next: InstanceDisk = .init()
    next.namespace = key.job.namespace
    next.jobID = key.job.id
    next.group = key.group.text
    next.index = key.index
    next.scope = key.scope

    next.allocID = holder.id
    next.nodeID = holder.nodeID
    next.nodeName = holder.nodeName
    next.generation = nextGeneration
    next.lastLoss = loss ?? disk?.lastLoss
    disk = next
  }

  /// Whether the instance keeps its data.
  private var isWanted: Bool {
    let isKeptIdle: Bool = decidingVersion.keepsIdleDisks(ofGroup: key.group.text)
    guard let holder, !job.isStopped || isKeptIdle else { return false }

    // An update that drops the disk may still fail.
    guard group?.keepsData == true || ([holder] + live).contains(where: { $0.group?.keepsData == true }) else {
      return false
    }
    if !live.isEmpty { return true }
    guard let group, !hasFinishedWork(holder) else { return false }

    let hasPlace: Bool = key.index < group.count ?? 1 || isKeptIdle
    if job.spec.value.runsOnEveryNode { return hasPlace && state.node(key.scope) != nil }
    if !key.scope.isNone { return state.deployment(key.scope)?.value.isActive == true }

    // A lower count can keep a high index, and that is rescheduled like any other.
    let mayBeReplaced: Bool = allocations.last.map { !$0.isServerTerminal && $0.runs(job.spec.value) } ?? false
    let instance: Instance? = job.records?.groups[group.name]?.instances[Instance.Place(index: key.index)]?.value
    return hasPlace || mayBeReplaced || job.spec.value.isLongRunning && instance?.isRetired == false
  }

  /// The current version has no word on a group that it lacks, so the holder's version decides.
  private var outlastsItsGroup: Bool {
    guard group == nil, let holder, holder.job.value.keepsIdleDisks(ofGroup: holder.groupName) else { return false }
    return !hasFinishedWork(holder) && (key.scope.isNone || state.node(key.scope) != nil)
  }

  /// An empty disk must not tie its instance to a node that cannot start it.
  private var isUnused: Bool {
    guard let holder, holder.job.value.hasSafeDefaults, disk?.generation == 1, live.isEmpty else { return false }
    return holder.condition.disk != nil && holder.hasFailedToStart
  }

  private func hasFinishedWork(_ holder: StoredAllocation) -> Bool {
    let spec: Job = job.spec.value
    guard !spec.isLongRunning else { return false }

    // Such work is meant to resume from its data, whatever has cut it short. A new version is often how it gets to resume: with
    // a higher priority, more attempts or more memory.
    let resumesFromData: Bool =
      holder.checkpointRule != nil || holder.job.value.requiresDisks(ofGroup: holder.groupName)
    if resumesFromData, !holder.hasSucceeded { return false }

    // The earlier version goes on while a dependency holds the current version back.
    let continuing: UInt64? = job.isHeldByDependency ? job.dependencies?.value.precedingVersion : nil
    let isScheduled: Bool = holder.runs(spec) || continuing != nil && holder.job.value.version == continuing

    // A new version is new work, but for what it has interrupted. A gang repeats the work of all its members.
    guard isScheduled else { return holder.stopReason != .updated }
    return holder.hasSucceeded && (spec.gang != true || job.status == .dead)
  }

  /// Whether it may have moved the holder's data, and has not reported that yet.
  private func mayHaveMovedData(_ allocation: StoredAllocation) -> Bool {
    guard allocation.diskOrder?.action == .move, allocation.nodeID == disk?.nodeID else { return false }
    guard allocation.createIndex > holder?.createIndex ?? .max else { return false }

    let hasReportedEnd: Bool = allocation.isClientTerminal && allocation.clientStatus != .lost
    return !hasReportedEnd || allocation.condition.disk?.phase == .moving
  }

  // MARK: Who gets it

  private mutating func handOver(to heir: StoredAllocation) {
    let progress: DiskProgress? = heir.condition.disk
    let transfer: DiskOrder = .init(
      heir.nodeID == disk?.nodeID ? .move : .copy, source: disk?.allocID ?? .none, generation: nextGeneration)

    if let progress, progress.answers(transfer) {
      if progress.phase == .ready { return record(heir, loss: nil) }
      if progress.phase == .missing { disk?.isMissing = true }
    }

    let obstacle: DiskLoss? = obstacle(for: heir)
    if disk != nil, obstacle == nil {
      guard isFree(for: heir) else { return }
      orders[heir.id] = transfer
      disk?.movingTo = heir.id
      return
    }

    let waits: Bool = obstacle != nil && decidingVersion.requiresDisks(ofGroup: key.group.text)
    var order: DiskOrder = waits ? DiskOrder(.wait) : DiskOrder(.create, generation: nextGeneration)
    order.loss = obstacle

    if !waits, let progress, progress.phase == .ready, progress.answers(order) {
      record(heir, loss: obstacle)
    } else {
      orders[heir.id] = order
    }
  }

  private func obstacle(for heir: StoredAllocation) -> DiskLoss? {
    guard let disk else { return nil }
    if disk.isMissing { return loss(.missing) }
    if disk.nodeID == heir.nodeID { return nil }
    guard let group = heir.group, disk.mayMigrate(to: group, state) else { return loss(.otherNode) }
    return state.mayAnswer(disk.nodeID) ? nil : loss(.unreachable)
  }

  private func loss(_ cause: DiskLoss.Cause) -> DiskLoss? {
    guard let disk else { return nil }

    var loss: DiskLoss = .init()
    loss.cause = cause
    loss.nodeName = disk.nodeName
    loss.allocID = disk.allocID
    return loss
  }

  /// Whether all who may write to the disk have been told to stop. Their node waits until they have.
  private func isFree(for heir: StoredAllocation) -> Bool {
    let movers: [StoredAllocation] = allocations.filter { $0.id != heir.id && mayHaveMovedData($0) }

    // A mover that has not heard of its stop could take the data away in the middle of a copy.
    let isLocal: Bool = heir.nodeID == disk?.nodeID
    return holder?.isTerminal == true && movers.allSatisfy { isLocal ? $0.isTerminal : $0.isClientTerminal }
  }

  /// For an allocation that the disk is not being handed to.
  private func standingOrder(for allocation: StoredAllocation) -> DiskOrder? {
    if allocation.id == disk?.allocID { return DiskOrder(.use) }
    if mayHaveMovedData(allocation) { return nil }

    // One that follows no orders can turn out to have data until its node reports its end.
    guard allocation.diskOrder != nil else { return allocation.isClientTerminal ? DiskOrder(.release) : nil }

    if allocation.isTerminal { return DiskOrder(.release) }
    return DiskOrder(allocation.hasData ? .use : .wait)
  }
}

extension StoredAllocation {
  /// Whether it has ended with its instance, or has handed its data to an allocation that is collected by now.
  fileprivate func hasGivenUpData(_ state: StateReader) -> Bool {
    guard diskOrder == nil, isTerminal else { return false }
    if [.jobStopped, .groupRemoved, .countReduced, .originalKept].contains(stopReason) { return true }
    return !nextAllocation.isNone && state.allocation(nextAllocation) == nil
  }
}

extension StateReader {
  /// During a hold nothing is given up, so a silent node counts.
  fileprivate func mayAnswer(_ node: Identifier) -> Bool { [.heard, .silent].contains(contact(withNode: node)) }
}
