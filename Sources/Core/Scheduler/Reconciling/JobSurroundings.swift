import Codec
import Model
import Reconciler
import State

/// Shows the reconciler the allocations that it names, their nodes, and the versions of one job.
final class JobSurroundings: Surroundings {
  let now: Timestamp
  /// The nodes that a distinct rule closes to a group of a system job that runs there, by group.
  var crowded: [String: Set<Identifier>] = [:]

  private let key: JobKey
  private let shared: Shared<StateReader>
  private let columns: NodeColumns?
  private var versions: [UInt64: Shared<Job>?] = [:]
  private var suitabilities: [UInt64?: NodeSuitability] = [:]
  /// By group and version. Comparing two jobs is costly.
  private var methods: [String: [UInt64: UpdateMethod]] = [:]

  /// - Parameter columns: without them, every node is taken to suit the job.
  init(of key: JobKey, _ state: StateReader, columns: NodeColumns?, now: Timestamp) {
    self.key = key
    self.columns = columns
    self.now = now
    shared = Shared(state)
  }

  private var state: StateReader { _read { yield shared.value } }

  func suitability(of job: Job) -> NodeSuitability? {
    if let known = suitabilities[job.version] { return known }
    suitabilities[job.version] = columns.map { NodeSuitability(job: job, columns: $0, state: shared) }
    return suitabilities[job.version]
  }

  func version(_ number: UInt64) -> Shared<Job>? {
    if let known = versions[number] { return known }
    let found = state.version(number, ofJob: key)
    versions[number] = .some(found)
    return found
  }

  func lastWriter(at place: Instance.Place, in group: TaskGroup) -> Shared<Job>? {
    state.lastWriter(at: place, in: group, of: key)?.job
  }

  func endOfVictims(of allocation: StoredAllocation) -> Timestamp? {
    // The other members of a victim's gang are merely stopped.
    let victims = allocation.startsAfter.compactMap { state.allocation($0)?.value }.filter { $0.jobKey != key }
    return victims.map { $0.isClientTerminal ? $0.modifyTime : now }.max()
  }

  func method(toUpdate allocation: StoredAllocation, to group: TaskGroup, of job: Job) -> UpdateMethod {
    if allocation.groupName != group.name || UpdateEffect.runsOtherImage(allocation, than: group) {
      return .replacement
    }
    if let known = methods[group.name]?[allocation.version] { return known }

    var method: UpdateMethod = .inPlace
    if UpdateEffect.needsReplacement(allocation, toRun: group, of: job) {
      let resizes = UpdateEffect.onlyResizes(allocation, toRun: group, of: job)
      method = !resizes ? .replacement : allocation.losesMemory(in: group) ? .shrinking : .inPlace
    }
    methods[group.name, default: [:]][allocation.version] = method
    return method
  }

  func differ(_ group: TaskGroup, of job: Job, from other: TaskGroup, of otherJob: Job) -> Bool {
    let hasOtherImages = group.pinnedImages.contains { image, digest in other.pinnedImages[image] ?? digest != digest }
    return group.name != other.name || hasOtherImages
      || UpdateEffect.needsReplacement(other, of: otherJob, toRun: group, of: job)
  }

  func fit(of node: Identifier, for group: TaskGroup, of job: Job) -> NodeFit {
    if crowded[group.name]?.contains(node) == true { return .excluded }
    if let suitability = suitability(of: job) { return suitability.fit(of: node, for: group) }

    guard let record = state.node(node) else { return .gone }
    return record.value.schedulingEligibility != .eligible
      ? .closed : record.value.status == .ready ? .open : .unavailable
  }

  func openNodes(for group: TaskGroup, of job: Job) -> [Identifier] {
    guard let ids = columns?.ids, let candidates = suitability(of: job)?.candidates else { return [] }
    return candidates.map { ids[$0] }.filter { fit(of: $0, for: group, of: job) == .open }
  }

  func score(of node: Identifier, for group: TaskGroup, of job: Job) -> Double {
    suitability(of: job)?.score(group: group, node: node) ?? 0
  }

  // MARK: Conditions

  func copy(_ id: Identifier, in group: TaskGroup) -> Copy? {
    guard let record = state.allocation(id) else { return nil }
    let allocation = record.value
    let node = state.node(allocation.nodeID)

    var copy = Copy(record)
    copy.contact = state.contact(withNode: allocation.nodeID)
    copy.contactSince = node?.value.statusTime
    copy.isDraining = node?.value.drainStrategy != nil

    if allocation.isClientTerminal {
      copy.condition = .ended
      copy.breaksDevices = DeviceFaults.keepsBreakingDevices(allocation)
      return copy
    }

    if !state.hostVolumes.isEmpty, allocation.group?.volumes.isEmpty == false {
      copy.volumes.moveIt = state.followsVolume(allocation)
      copy.volumes.target = state.volumesToPrepareFor(allocation).first?.move?.target
      copy.volumes.awaited = state.awaitedVolumes(of: allocation).compactMap(\.move?.phase)
    }

    if copy.contact != .heard || allocation.clientStatus == .unknown {
      copy.condition = .unreachable
    } else if allocation.isStandby {
      copy.condition = allocation.condition.preparation == .ready ? .prepared : .waiting
    } else if allocation.awaitsPredecessor || allocation.isServerTerminal {
      copy.condition = .waiting
    } else if allocation.job.value.isLongRunning {
      judge(allocation, in: group, &copy)
    } else {
      copy.condition = .starting
    }
    return copy
  }

  /// The one place that says how far a service's or a system job's allocation is, once it has been told to begin.
  private func judge(_ allocation: StoredAllocation, in group: TaskGroup, _ copy: inout Copy) {
    let ignoresChecks = group.update?.healthCheck == "task_states"
    let availability = Availability(of: allocation, ignoresChecks: ignoresChecks, state)
    let verdict = allocation.deploymentStatus?.healthy
    let phase = allocation.templates.phase
    let isInTurn = phase == .trying || phase == .reverting
    let isAboutToRestart = allocation.hasRestartGrant || allocation.hasTemplateTurn && !isInTurn

    // A verdict is final for its deployment, even if the allocation comes up later.
    let isDeployed = state.deployment(allocation.deploymentID)?.value.isActive == true
    let isInDoubt = isAboutToRestart || isInTurn || isDeployed && verdict != true
    copy.mayServe = availability.mayServe
    copy.isSteady = availability.serves && !allocation.hasTemplateTurn

    if isAboutToRestart {
      copy.condition = .starting
    } else if availability.serves {
      copy.condition = availability.isAvailable && !isInDoubt ? .available : .serving
    } else if availability.mayServe {
      // A check without a result, as after a restart of the agent.
      copy.condition = verdict == true && !isInTurn ? .serving : .starting
    } else if isInTurn || allocation.condition.isVerifying {
      copy.condition = .starting
    } else {
      let failsAt = failureTime(of: allocation, in: group, heardSince: copy.contactSince ?? now)
      copy.condition = failsAt.map { $0 <= now } == true ? .failing : .starting
      if copy.condition == .starting { copy.changesAt = failsAt }
    }

    if copy.condition == .available, verdict != true, allocation.job.value.rollingUpdate(of: group) != nil {
      let provenAt = allocation.latestStart + (group.update?.minHealthyTime ?? Readiness.defaultHealthyTime)
      if now < provenAt { copy.provenAt = provenAt }
    }

    let isIdle = !availability.mayServe && !isInDoubt && !allocation.condition.isVerifying
    copy.isHealthy = copy.condition == .available || isIdle && allocation.isStillHealthy(state)

    let ignoresChecksInMoves = group.migrate?.healthCheck == "task_states"
    copy.isAvailableToMoves =
      ignoresChecksInMoves == ignoresChecks
      ? copy.condition == .available
      : !isInDoubt && Availability(of: allocation, ignoresChecks: ignoresChecksInMoves, state).isAvailable
  }

  /// From when an allocation that does not serve counts as failing; nil if only a report can say so.
  private func failureTime(of allocation: StoredAllocation, in group: TaskGroup, heardSince: Timestamp) -> Timestamp? {
    let verdict = allocation.deploymentStatus?.healthy
    if verdict == false || allocation.isBrokenByTemplate { return now }

    // Programs fail their checks while they start. The time decides only where no node will give a verdict.
    let isAwaited = verdict == nil && Availability.getsVerdict(allocation, state)
    let deadline = group.update?.healthyDeadline ?? Readiness.defaultDeadline
    switch AllocationHealth(allocation, state).problem {
    case .crashed, .deviceFailed, .lacksDisk: return now
    case .paused: return nil
    // Its tasks are being stopped, as when its host shuts down.
    case .check(let check) where check.status == .pending: break
    case .check, .replacesFailing:
      if isAwaited { return nil }
      return allocation.hasVerdictOnItsRun ? now : max(allocation.latestStart, allocation.createTime) + deadline
    default: break
    }

    // A node that is back has had no chance to report before.
    return isAwaited ? nil : max(allocation.modifyTime, heardSince) + deadline
  }
}

extension StoredAllocation {
  /// A verdict stays when the tasks start again, as after a reboot.
  fileprivate var hasVerdictOnItsRun: Bool {
    guard let status = deploymentStatus, status.healthy != nil else { return false }
    return taskStates.values.allSatisfy { $0.startedAt <= status.timestamp }
  }
}

extension Node {
  /// Since when it has its status.
  var statusTime: Timestamp { Timestamp(nanoseconds: statusUpdatedAt * 1_000_000_000) }
}

extension StateReader {
  /// Whether a node has missed its heartbeat or is gone, and replacement is not on hold.
  func isCutOff(_ node: Identifier) -> Bool { [.down, .disconnected].contains(contact(withNode: node)) }
}
