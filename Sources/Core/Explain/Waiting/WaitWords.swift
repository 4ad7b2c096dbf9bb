import Codec
import Model
import Reconciler
import Scheduler
import State

/// Turns a job's wait reasons into sentences, in lower case and without a full stop.
struct WaitWords {
  private static let mostDependencies: Int = 4
  /// The default `job_max_priority`. No advice goes beyond it.
  private static let highestPriority: Int = 100
  static let afterRefusal: String = "it is tried again within a minute. This is a bug in Serai, please report it"
  static func givingUp(diskOf holder: Identifier, in job: JobKey) -> String {
    "to start without the data, run `serai job recover-disk -empty \(job.asCommandTarget) \(holder)`, "
      + "or set `required = false` in ephemeral_disk"
  }

  let job: StoredJob
  let state: StateReader
  /// Nil leaves out how long a delay still lasts, so that the sentences stay the same while it does.
  var now: Timestamp?
  /// Whether the reader may know the other jobs of the namespace. Those of other namespaces are never named.
  var namesJobs: Bool = true
  /// Whether the sentences are about allocations that leave a node which the reader has named.
  var isOfMove: Bool = false

  private var version: UInt64 { job.spec.value.version ?? 0 }

  /// One sentence for each kind of reason.
  /// - Parameter nodes: what the nodes lack for the current version, in more detail than the scheduler's figures give.
  func sentences(for reasons: [WaitReason], of group: String, nodes: [String] = []) -> [String] {
    var codes: [WaitCode] = []
    for reason in reasons where !codes.contains(reason.code) { codes.append(reason.code) }

    var found: [String] = []
    for code in codes {
      let alike: [WaitReason] = reasons.filter { $0.code == code }
      guard let first = alike.min(by: { $0.time < $1.time }) else { continue }

      let isSurveyed: Bool =
        isToldByNodes(first) && first.shortage.map { isOwn($0, group) } == true && !nodes.isEmpty
      let new: [String] = isSurveyed ? nodes : [sentence(for: first, of: group, times: alike.count)]
      found += new.filter { !found.contains($0) }

      if code == .delay, alike.count > 1, let last = alike.map(\.time).max() {
        found.append(
          "\(counted(alike.count - 1, "other allocation")) must wait too, until \(moment(last)) at the latest")
      }
    }
    return found
  }

  /// Whether what the nodes lack is all that there is to say.
  func isToldByNodes(_ reason: WaitReason) -> Bool {
    switch reason {
    case .resources(let shortage) where shortage.claim != nil, .volume(let shortage) where shortage.claim != nil: false
    case .resources: true
    case .constraints(let shortage): closedNode(of: shortage) == nil
    case .volume(let shortage): shortage.unofferedVolume(state) == nil
    default: false
    }
  }

  /// - Parameter times: how many allocations or nodes have a reason of this kind.
  func sentence(for reason: WaitReason, of group: String, times: Int = 1) -> String {
    switch reason {
    case .schedulerPaused:
      "the scheduler is paused; `serai operator scheduler set-config -pause-eval-broker=false` resumes it"
    case .dependencyFailed(let cause): "\(cause); `serai job eval \(job.key.asCommandTarget)` tries again"
    case .dependency(let links): dependency(links)
    case .region(let deployment) where deployment.isActive:
      "version \(version) waits for this region's turn in the rollout"
    case .region: "the rollout of version \(version) ended before this region's turn"
    case .concurrencyLimit(let parent, let limit):
      "waits for another job of \"\(parent.id)\" to end (max_running = \(limit))"

    case .quota(let shortage):
      "it waits for its quota \"\(shortage.quota)\": " + shortage.excess.map(\.metricText).joined(separator: "; ")
    case .reservedQuota(let holder, let shortage):
      "it waits for its quota \"\(shortage.quota)\": the free \(listed(shortage.excess.map(\.resource))) "
        + "\(shortage.excess.count == 1 ? "is" : "are") reserved for \(name(of: holder))"
    case .reserved(let reservation, let node, _): reserved(reservation, on: node)
    case .resources(let shortage), .constraints(let shortage): tied(shortage, of: group) ?? lack(shortage, of: group)
    case .volume(let shortage):
      shortage.unofferedVolume(state).map(unoffered) ?? tied(shortage, of: group) ?? lack(shortage, of: group)
    case .disk(let disk, let shortage): pinned(by: disk, shortage, of: group)

    case .delay(let allocation, let due): delay(of: allocation.value, until: due)
    case .notRescheduled(let allocation, let limit): notRescheduled(allocation.value, limit, times: times)
    case .disconnected(let allocation, let due): disconnected(allocation.value, until: due, times: times)

    case .gang(.stopping): "waits for all members of the gang to stop"
    case .gang(.delayed): "the gang waits out its reschedule delay"
    case .gang(.ended): "a member of the gang has failed, and the others only start again with it"
    case .gang(.finishing): "the leader has succeeded, and the other members are being stopped"
    case .checkpoint(let allocation): "waits for \(names(allocation.value, times)) to save a checkpoint and stop"

    case .deployment(.failed): "nothing more is placed because \(failedDeployment)"
    case .deployment:
      state.currentDeployment(ofJob: job.key)?.operatorStep(for: group, state)
        ?? "the rest of version \(version) waits for its canaries to be healthy and promoted"
    case .evaluation(isDue: true): "it is about to be placed"
    case .evaluation(isDue: false):
      "no evaluation of the job is due; `serai job eval \(job.key.asCommandTarget)` makes one"

    case .planRefused(let problem): "\(problem); \(Self.afterRefusal)"
    case .lostDisk(let allocation, let loss): allocation.value.sentence(for: .lacksDisk(loss))
    case .templateHalt(let allocation):
      "\(names(allocation.value, times)) \(times == 1 ? "is" : "are") not moved before the drain's deadline "
        + "while the rollout of a template is halted"
    case .disruptionBudget(let unavailable?):
      "no further allocation is stopped until \(name(ofInstance: unavailable.value)) is available"
        + adviceIfPaused(unavailable.value)
    case .disruptionBudget(nil):
      "no further allocation is stopped until the missing ones are placed and available, or `count` is lowered"
    }
  }

  // MARK: Capacity and dependencies

  /// The shortage may be that of another job of the same equivalence class.
  private func isOfEarlierVersion(_ shortage: Shortage) -> Bool {
    shortage.job.id == job.key.id && shortage.job.version != version
  }

  private func isOwn(_ shortage: Shortage, _ group: String) -> Bool {
    shortage.group.name == group && !isOfEarlierVersion(shortage)
  }

  private func lack(_ shortage: Shortage, of group: String) -> String {
    let figures: String = figures(of: shortage)

    if shortage.group.name != group {
      return "it starts together with group \"\(shortage.group.name)\", for which \(figures)"
    }

    // The figures count the allocations that had found a node before the whole placement was given up.
    if shortage.job.isAllAtOnce, shortage.metric.nodesExhausted > 0, shortage.group.count ?? 1 > 1 {
      return figures + ", counting the allocations that have to start together"
    }
    return isOfEarlierVersion(shortage) ? "for version \(shortage.job.version ?? 0), \(figures)" : figures
  }

  /// The scheduler counts only open nodes, so its figures alone would blame those that the job was never meant for.
  private func closedNode(of shortage: Shortage) -> Node? {
    isOfMove || shortage.metric.constraintFiltered.isEmpty ? nil : shortage.closedNodes.first?.value
  }

  private func figures(of shortage: Shortage) -> String {
    let failure: PlacementFailure = .init(shortage.metric, shortage.job, group: shortage.group.name)
    guard let node = closedNode(of: shortage) else {
      return failure.sentence(calling: isOfMove ? "other node" : "node")
    }

    let count: Int = shortage.closedNodes.count
    let closures: String = listed(Set(shortage.closedNodes.map(\.value.closure)).sorted(), last: "or")
    return "node \"\(node.name)\"\(others(count)) \(count == 1 ? "is" : "are") feasible but \(closures); "
      + failure.sentence(calling: "other node")
  }

  private func unoffered(_ volume: DynamicHostVolume) -> String {
    if volume.move != nil { return moving(volume) }

    return "host volume \"\(volume.name)\" is unavailable; "
      + "`serai volume status \(commandTarget(volume.id.description, in: volume.namespace))` says why, and what to do"
  }

  private func moving(_ volume: DynamicHostVolume) -> String {
    func name(_ id: Identifier?) -> String { id.flatMap { state.node($0)?.value.name } ?? "" }

    return "host volume \"\(volume.name)\" is being moved from node \"\(name(volume.move?.source))\" "
      + "to node \"\(name(volume.move?.target))\"; "
      + "`serai volume status \(commandTarget(volume.id.description, in: volume.namespace))` shows the move"
  }

  private func pinned(by disk: InstanceDisk, _ shortage: Shortage, of group: String) -> String {
    let start: String = "the disk of \(disk.jobID).\(disk.group)[\(disk.index)] is on node \"\(disk.nodeName)\""
    guard state.isRequired(disk) else {
      return start + ", where an earlier allocation is still stopping"
    }

    let node: Node? = state.node(disk.nodeID)?.value
    let remedy: String = node?.status == .ready ? "to take the data elsewhere, set `migrate`;" : "bring it back, or,"
    return "\(start), \(obstacle(on: node, shortage, of: group)); \(remedy) "
      + Self.givingUp(diskOf: disk.allocID, in: job.key)
  }

  /// Nil unless a claim keeps the instance from volumes of the same name.
  private func tied(_ shortage: Shortage, of group: String) -> String? {
    guard let claim = shortage.claim else { return nil }

    let node: Node? = state.node(with: claim)
    let place: String = node.map { "node \"\($0.name)\"" } ?? "a removed node"
    return "the data of \(claim.jobID).\(claim.taskGroupName)[\(claim.allocIndex)] is in the sticky host volume "
      + "\"\(claim.volumeName)\" on \(place), \(obstacle(on: node, shortage, of: group)); to start without the data, run "
      + "`serai volume claim delete -y \(commandTarget(claim.id.description, in: claim.namespace))`; if any volume of that "
      + "name will do, set `interchangeable = true` in the volume block"
  }

  /// Why the node with an instance's data does not run it.
  private func obstacle(on node: Node?, _ shortage: Shortage, of group: String) -> String {
    guard let node, node.status == .ready else { return "which is not ready" }
    guard node.schedulingEligibility == .eligible else { return "which is ineligible" }
    return "which cannot take it (\(lack(shortage, of: group)))"
  }

  private func mayName(_ other: JobKey) -> Bool { namesJobs && other.namespace == job.key.namespace }

  private func name(of other: JobKey) -> String { mayName(other) ? "job \"\(other.id)\"" : "another job" }

  private func reserved(_ reservation: Reservation, on node: Identifier) -> String {
    let start: String =
      "the free capacity on node \"\(state.node(node)?.value.name ?? "")\" is reserved for \(name(of: reservation.job))"
    let isRescheduling: Bool = reservation.purpose == .rescheduling
    let cause: String =
      isRescheduling ? ", a service that waits out its reschedule delay" : ", which is ahead in the queue"
    guard mayName(reservation.job) else { return start + cause }

    let needsMore: Bool =
      !isRescheduling && (job.spec.value.type == .batch || state.job(reservation.job)?.spec.value.type != .batch)
    let highest: Int =
      state.namespace(job.key.namespace).flatMap { $0.value.maxPriority > 0 ? $0.value.maxPriority : nil }
      ?? Self.highestPriority
    guard reservation.priority + (needsMore ? 1 : 0) <= highest else { return start + cause }

    return start + cause + "; to start sooner, "
      + raisingPriority(to: "\(needsMore ? "above" : "to") \(reservation.priority)")
  }

  /// A launch cannot be registered again, and a new version of a batch job repeats its work.
  private func raisingPriority(to target: String) -> String {
    if let parent = job.spec.value.parentKey {
      return "raise the priority of job \"\(parent.id)\" \(target), stop this launch and launch it again"
    }

    let hasCompleted: Bool = state.activity[job.key]?.groups.contains { $0.complete > 0 } == true
    let repeatsWork: Bool = job.spec.value.type == .batch && hasCompleted
    return "raise this job's priority \(target)"
      + (repeatsWork ? ", which also runs its completed instances again" : "")
  }

  private func dependency(_ links: [DependencyLink]) -> String {
    var parts: [String] = links.map { "\($0.kind) \"\($0.name)\" to be \($0.status)" }
    if parts.count > Self.mostDependencies {
      let shown: Int = Self.mostDependencies - 1
      parts = parts.prefix(shown) + ["\(parts.count - shown) more"]
    }
    return "waits for " + listed(parts)
  }

  // MARK: Allocations that have ended or are unreachable

  private var failedDeployment: String {
    "the deployment of version \(version) failed; \(job.remedyForFailedDeployment)"
  }

  private func delay(of allocation: StoredAllocation, until due: Timestamp) -> String {
    let waits: String = job.spec.value.runsOnEveryNode ? "waits for its next start" : "waits out its reschedule delay"
    let sentence = "\(allocation.name) \(waits) until \(moment(due))" + cause(allocation)

    // Only a running allocation watches the sources of its templates, so nobody may notice that a bad value was corrected.
    let hasTemplates = allocation.group?.tasks.contains { !$0.templates.isEmpty } == true
    guard hasTemplates, job.spec.value.isLongRunning else { return sentence }

    return sentence + "; after correcting a template's value, "
      + "`serai job eval -force-reschedule \(job.key.asCommandTarget)` ends the wait"
  }

  private func notRescheduled(_ allocation: StoredAllocation, _ limit: RescheduleLimit, times: Int) -> String {
    let why: String
    switch limit {
    case .drainDeadline:
      return "\(names(allocation, times)) stopped at a drain's deadline, after which batch work is not run again"
    case .checkpointAttempts:
      return "\(names(allocation, times)) stopped in attempt \(allocation.earlierAttempts + 1), and the checkpoint "
        + "block allows no more; raise its attempts and run the job again"
    case .oncePerNode:
      return "it failed on \(counted(times, "node")), and a sysbatch job runs once on each" + cause(allocation)
    case .failedDeployment: why = failedDeployment
    case .noProgressDeadline: why = "progress_deadline = 0 allows no second attempt"
    case .attempts:
      why = usedAttempts(of: allocation) + "; `serai job eval -force-reschedule \(job.key.asCommandTarget)` tries again"
    }

    let subject: String = "\(names(allocation, times)) \(allocation.isServerTerminal ? "stopped" : "failed")"
    let failure: String = TaskFailure(of: allocation).map { " (\($0.sentence))" } ?? ""
    return "\(subject)\(failure) and \(times == 1 ? "is" : "are") not replaced: \(why)"
  }

  private func usedAttempts(of allocation: StoredAllocation) -> String {
    if DeviceFaults.keepsBreakingDevices(allocation) { return "it takes one device after another out of service" }

    let policy: ReschedulePolicy? = allocation.group?.reschedulePolicy ?? job.spec.value.reschedule
    guard let attempts = policy?.attempts, attempts > 0 else { return "its reschedule block allows no attempt" }
    return "it has used up its \(counted(attempts, "reschedule attempt")) in \(span(policy?.interval ?? .zero))"
  }

  private func disconnected(_ allocation: StoredAllocation, until due: Timestamp?, times: Int) -> String {
    let verb: String = times == 1 ? "is" : "are"
    let node: String = "node \"\(allocation.nodeName)\""
    if state.contact(withNode: allocation.nodeID) == .heard {
      return "\(node) is back, and has yet to say whether \(allocation.name) has finished"
    }
    guard !job.spec.value.runsOnEveryNode, let group = job.spec.value.group(named: allocation.groupName) else {
      return "\(node)\(others(times)) \(verb) disconnected"
    }

    let start: String = "\(node) does not answer; \(names(allocation, times)) \(verb)"
    let policy: DisconnectPolicy = .init(group)
    guard policy.replaces, let due else {
      return "\(start) not replaced while it is disconnected, because of `replace = false`; "
        + "if the node is gone for good, run `serai operator api -X PUT /v1/node/\(allocation.nodeID)/purge`"
    }

    let why: String =
      policy.lostAfter == nil
      ? "stop_on_client_after has passed" : "lost_after has passed: the reschedule block allows no second copy"
    return "\(start) replaced at \(moment(due)), when \(why)"
  }

  private func adviceIfPaused(_ allocation: StoredAllocation) -> String {
    guard let task = allocation.taskStates.filter(\.value.isPaused).keys.min() else { return "" }

    let target: String = commandTarget(String(allocation.id.description.prefix(8)), in: job.key.namespace)
    return "; it is paused, and `serai alloc pause -state run \(target) \(shellWord(task))` resumes it"
  }

  private func name(ofInstance allocation: StoredAllocation) -> String {
    allocation.name + (job.spec.value.runsOnEveryNode ? " on node \"\(allocation.nodeName)\"" : "")
  }

  private func others(_ times: Int) -> String { times > 1 ? " and \(counted(times - 1, "other"))" : "" }

  private func names(_ first: StoredAllocation, _ times: Int) -> String { first.name + others(times) }

  private func cause(_ allocation: StoredAllocation) -> String {
    TaskFailure(of: allocation).map { ": \($0.sentence)" } ?? ""
  }

  private func span(_ time: Nanoseconds) -> String { spanText(seconds: time.count / Nanoseconds.seconds(1).count) }

  private func moment(_ time: Timestamp) -> String {
    "\(time.wholeSecond)" + (now.map { " (\(span(max(time - $0, .zero))) from now)" } ?? "")
  }
}

extension WaitReason {
  /// When the wait ends, where that is known.
  fileprivate var time: Timestamp {
    switch self {
    case .delay(_, let due), .disconnected(_, let due?): due
    default: .zeroValue
    }
  }
}

extension Deployment {
  /// What an operator has to do before it continues; nil if nothing.
  /// - Parameter group: nil for any.
  func operatorStep(for group: String?, _ state: StateReader) -> String? {
    let shortID: Substring = id.description.prefix(8)
    if status == .paused { return "the deployment is paused; `serai deployment resume \(shortID)` continues it" }

    let groups: [DeploymentState] = taskGroups.filter { (group ?? $0.key) == $0.key }.map(\.value).filter(
      \.awaitsPromotion)
    guard status == .running, !groups.isEmpty else { return nil }

    let start: String = "the rest of version \(jobVersion) waits for its canaries to be"
    // The command promotes all groups, so any of them can make it fail.
    let areHealthy: Bool = obstacleToPromotion(state) == nil
    return start + (areHealthy ? " promoted; `serai deployment promote \(shortID)` does that" : " healthy and promoted")
  }
}
