import Codec
import Model
import Reconciler
import State

/// Makes the records of a job that has none, from its allocations. That is a job of an earlier release or of a restored snapshot,
/// or one that was stopped or purged and runs again. This is the only code that reads history, and it stops nothing: where an
/// instance has several copies, the reconciler's rows sort them out.
extension JobRecords {
  /// - Parameters:
  ///   - job: the version that is scheduled.
  ///   - latest: the job's latest deployment.
  init(
    adopting stored: StoredJob, as job: Job, under latest: Deployment?, _ state: StateReader, _ world: JobSurroundings
  ) {
    self.init()
    guard state.allocationsByJob[stored.key] != nil else { return }

    let lastStop = stored.lastStoppedVersion ?? 0
    func isOwn(_ allocation: StoredAllocation) -> Bool {
      allocation.job.value.createIndex == job.createIndex && (!allocation.isTerminal || allocation.version >= lastStop)
    }

    let all = state.allocations(ofJob: stored.key).map(\.value).filter { isOwn($0) || !$0.isClientTerminal }
    let newestFirst = all.sorted { ($0.createIndex, $0.id) > ($1.createIndex, $1.id) }
    let newest = all.filter(isOwn).map(\.version).max()
    let deployment = latest.flatMap {
      $0.jobCreateIndex == job.createIndex && $0.jobVersion >= newest ?? lastStop ? $0 : nil
    }

    // Without either, any other number makes the scheduled version a new target.
    let target = deployment?.jobVersion ?? newest ?? .max
    for (name, own) in Dictionary(grouping: newestFirst, by: \.groupName) {
      let adoption = GroupAdoption(
        name: name, stored: stored, job: job, target: target, deployment: deployment, state: state, world: world,
        own: own.filter(isOwn), foreign: own.filter { !isOwn($0) })
      groups[name] = adoption.records
    }
  }
}

private struct GroupAdoption {
  let name: String
  let stored: StoredJob
  let job: Job
  let target: UInt64
  /// That of the target.
  let deployment: Deployment?
  let state: StateReader
  let world: JobSurroundings
  /// The newest first.
  let own: [StoredAllocation]
  /// What has not ended of a purged job, or from before `job stop`.
  let foreign: [StoredAllocation]

  private var group: TaskGroup { job.group(named: name) ?? own.first?.group ?? TaskGroup() }
  private var earlier: Format6Rollouts.Group? {
    stored.format6.groups[name].flatMap { $0.candidate == target ? $0 : nil }
  }

  var records: JobRecords.Group {
    var records = JobRecords.Group()
    records.rollout = rollout

    var instances = Dictionary(grouping: own, by: place).mapValues {
      instance(at: place(of: $0[0]), $0, records.rollout)
    }
    for allocation in foreign {
      instances[place(of: allocation), default: retired(at: place(of: allocation), [])].leaving.append(allocation.id)
    }
    if job.type == .service { fitToCount(&instances) }

    for (place, instance) in instances where !instance.isRetired || !instance.leaving.isEmpty {
      records.instances.set(place, Shared(instance))
    }
    return records
  }

  private func place(of allocation: StoredAllocation) -> Instance.Place {
    Instance.Place(
      index: Int(allocation.nameIndex), node: job.runsOnEveryNode ? allocation.nodeID : .none,
      isCanary: job.type == .service && allocation.isCanary)
  }

  // MARK: The group

  private var rollout: GroupRollout {
    var rollout = GroupRollout()
    rollout.target = target
    rollout.progressBy =
      deployment?.isActive == true ? deployment?.taskGroups[name]?.requireProgressBy ?? .zeroValue : .zeroValue

    // A system job's promotion proves nothing for the nodes that had no canary.
    let marked = stored.provenVersions.filter { $0.stable || job.type == .service }.compactMap(\.spec.value.version)
    let known = (marked + [stored.format6.groups[name]?.proven].compactMap(\.self)).filter {
      $0 >= stored.lastStoppedVersion ?? 0 && $0 <= target
    }
    let working = own.filter { $0.clientStatus == .running && $0.deploymentStatus?.healthy != false && !$0.isCanary }
    rollout.proven = known.max() ?? working.map(\.version).filter { $0 < target }.min()
    if deployment == nil, !own.isEmpty { rollout.proven = target }

    rollout.values = stored.format6.values.filter { $0.group == name && $0.status != .resumed }

    // A halt outlasts the allocations that have held its value back. While none runs, each instance's last one tells of it.
    let isRunning = own.contains { !$0.isTerminal && $0.clientStatus == .running }
    var seen: Set<Instance.Place> = []
    for allocation in own where isRunning ? !allocation.isTerminal : seen.insert(place(of: allocation)).inserted {
      guard let order = allocation.templateOrder, order.verdict == .halt || order.verdict == .force else { continue }
      for value in order.changes where !rollout.values.contains(where: { [$0.candidate].has(value) }) {
        rollout.values.append(
          ValueRollout(value, order.verdict == .halt ? .halted : .promoted, by: order.haltedBy, reason: order.reason))
      }
    }
    return rollout
  }

  /// Nothing has stopped a failed allocation whose index a lower count removed, and a missing instance may have left no trace.
  private func fitToCount(_ instances: inout [Instance.Place: Instance]) {
    func isLive(_ instance: Instance) -> Bool { state.allocation(instance.holder)?.value.isTerminal == false }
    let regular = instances.values.filter { !$0.place.isCanary && !$0.isRetired }

    // A new count waits for its canaries.
    var count = world.version(target)?.value.group(named: name)?.count ?? 0
    if deployment?.taskGroups[name]?.awaitsPromotion == true {
      let counts = own.filter { !$0.isTerminal && !$0.isCanary }.compactMap(\.group?.count)
      count = earlier?.establishedCount ?? counts.max() ?? count
    }

    var missing = count - regular.count(where: isLive)
    for instance in regular.sorted(by: { $0.place < $1.place }) where !isLive(instance) {
      if missing <= 0 { instances[instance.place] = retired(at: instance.place, instance.allocations) }
      missing -= 1
    }

    // An open gate adds them by itself, but a new version may close it.
    let isOpen = deployment.map {
      $0.status != .failed && $0.status != .paused && $0.taskGroups[name]?.awaitsPromotion != true
    }
    guard isOpen == false || target != job.version else { return }
    let free = (0..<count).map { Instance.Place(index: $0) }.filter { instances[$0]?.isRetired != false }
    for place in free.prefix(max(missing, 0)) { instances[place, default: Instance(at: place)].isRetired = false }
  }

  // MARK: An instance

  private func retired(at place: Instance.Place, _ copies: [Identifier]) -> Instance {
    var instance = Instance(at: place)
    instance.isRetired = true
    instance.leaving = copies.filter { state.allocation($0)?.value.isClientTerminal == false }
    return instance
  }

  /// - Parameter copies: the newest first.
  private func instance(at place: Instance.Place, _ copies: [StoredAllocation], _ rollout: GroupRollout) -> Instance {
    var instance = Instance(at: place)
    let started = copies.filter { !$0.isStandby && $0.stopReason != .originalKept }
    var live = started.filter { !$0.isTerminal }
    let done = started.first { !job.isLongRunning && job.gang != true && $0.runs(job) && $0.hasSucceeded }
    var holder = done ?? (job.gang == true ? nil : live.first) ?? started.first

    let endings: [StopReason?] = [.jobStopped, .groupRemoved, .countReduced, .canarySuperseded, .nodeNoLongerEligible]
    let isOldCanary = place.isCanary && holder?.version != target && live.isEmpty
    if done == nil, endings.contains(holder?.stopReason) || isOldCanary { holder = nil }

    // The source of a move serves until its replacement is available.
    if live.count > 1, done == nil, live[1].desiredTransition.prepare == true, live[1].contact(in: state) == .heard {
      instance.successor = live.removeFirst().id
      instance.ticket = Instance.Ticket(.move, .overlapping)
      holder = live[0]
    }

    guard let holder else { return retired(at: place, copies.map(\.id)) }
    instance.holder = holder.id

    let standbys = copies.filter { $0.isStandby && $0.previousAllocation == holder.id }
    if instance.successor.isNone, let standby = standbys.first(where: { !$0.isServerTerminal }) {
      instance.successor = standby.id
      let cause: Instance.Ticket.Cause = holder.desiredTransition.migrate == true ? .move : .update
      instance.ticket = state.isAheadOfVolumes(standby) ? nil : Instance.Ticket(cause, .preparing)
    }

    for copy in copies where copy.id != holder.id && copy.id != instance.successor {
      let mayHaveSucceeded = !job.isLongRunning && done == nil && copy.runs(job) && copy.clientStatus == .lost
      if !copy.isTerminal && !copy.isStandby || mayHaveSucceeded {
        instance.away.append(copy.id)
      } else if !copy.isClientTerminal {
        instance.leaving.append(copy.id)
      }
    }

    let failedTries = standbys.filter { $0.isServerTerminal && $0.clientStatus == .failed && $0.version == target }
    instance.failedTries = failedTries.reversed().map(\.nodeID)
    instance.failures = started.first { $0.version == holder.version }?.rescheduleTracker?.events ?? []
    if job.isLongRunning { judge(&instance, holder, among: started, rollout) }
    return instance
  }

  private func judge(
    _ instance: inout Instance, _ holder: StoredAllocation, among started: [StoredAllocation], _ rollout: GroupRollout
  ) {
    let place = instance.place
    let noted = stored.format6.instances.first { $0.group == name && $0.index == place.index && $0.node == place.node }
    let passed = started.first { !$0.isCanary && $0.deploymentStatus?.healthy == true }?.version
    instance.goodVersion = [noted?.version, passed].compactMap(\.self).max()

    let copy = world.copy(holder.id, in: group)
    guard copy?.isHealthy == false else { return }

    let status = holder.templates
    let isTakenByValue = holder.templateOrder?.verdict == .take && holder.valuesTriedWhileDown.isEmpty
    if holder.hasTemplateTurn || holder.templateOrder?.changes.contains(where: status.failed.has) == true,
      isTakenByValue
    {
      instance.standing = .owed
      if instance.ticket == nil { instance.ticket = Instance.Ticket(.value, .trial, counts: true) }
      return
    }

    // A version that has not worked may be why the instance is down. Only a node that was down before is known not to be its victim.
    let proven = (rollout.proven ?? instance.goodVersion).flatMap(world.version)?.value
    let isSuspect = proven.map {
      holder.version > $0.version ?? 0 && UpdateEffect.needsReplacement(group: name, old: $0, new: holder.job.value)
    }
    let hasHaltedValue = rollout.values.contains { value in
      value.status == .halted && started.contains { $0.id == value.haltedBy }
    }
    let wasDown =
      earlier?.leftOutNodes.contains(place.node) == true || earlier?.downIndexes.contains(place.index) == true
    if wasDown, copy?.mayServe == false {
      instance.standing = .fallen
    } else if isSuspect == true || hasHaltedValue || isDownSinceMove(started)
      || job.type == .service && holder.deploymentID == deployment?.id && deployment?.isActive == true
    {
      instance.standing = .owed
    }

    let isOnTrial = !holder.isTerminal && holder.deploymentStatus?.healthy == nil && !holder.deploymentID.isNone
    if isOnTrial, instance.ticket == nil, !holder.previousAllocation.isNone {
      instance.ticket = Instance.Ticket(.update, .trial)
    }
  }

  /// Whether a voluntary move has stopped a copy, and none has outlasted its `healthy_deadline` since.
  /// - Parameter started: the newest first.
  private func isDownSinceMove(_ started: [StoredAllocation]) -> Bool {
    let since = started.prefix { $0.stopReason != .migrating || $0.desiredTransition.prepare != true }
    let deadline = group.update?.healthyDeadline ?? Readiness.defaultDeadline
    return since.count < started.count && since.allSatisfy { $0.modifyTime - $0.createTime < deadline }
  }
}
