/// Property 7, up to the operator's work: when faults are over, each job reaches its goal or says why not.
extension ClusterHistory {
  /// Only more capacity ends these waits.
  static let shortages: Set<String> = ["resources", "constraints", "quota", "reserved", "reserved-quota"]
  /// Longer than any start, restart delay or stop of a generated job.
  private static let transition: Milliseconds = 10_000

  /// What is still under way in the last view.
  package var unsettled: [Violation] {
    guard let view = views.last else { return [Violation(.unsettled, at: 0, "the API never answered")] }

    let nodes = view.nodes.filter { !isSettled($0, in: view) }.map {
      Violation(.unsettled, at: view.time, "node \($0.number) is \($0.isDraining ? "still draining" : $0.status)")
    }
    return nodes + runs.compactMap { unrest(of: $0, in: view) } + view.jobs.compactMap { unrest(of: $0, in: view) }
  }

  package var hasReservation: Bool {
    excuses(
      .noCapacity, if: views.last?.jobs.flatMap(\.groups).contains { $0.waitReason.hasPrefix("reserved") } == true)
  }

  private func isSettled(_ node: NodeView, in view: ClusterView) -> Bool {
    let isOff = steps([.cutPower], from: view.time, to: view.time).contains { $0.node == node.number }
    if isOff, excuses(.askedToWait, if: node.status == "disconnected") { return true }
    return node.status == (isOff ? "down" : "ready") && !node.isDraining
  }

  private func unrest(of run: Run, in view: ClusterView) -> Violation? {
    if run.endedAt > view.time, run.start.time < view.time - cluster.latency,
      view.job(run.start.job)?.live.first(where: { $0.id == run.start.allocation })?.clientStatus != "running"
    {
      return Violation(.unsettled, at: view.time, "\(run) runs, but not for the API")
    }

    // A job that is replaced in a loop looks settled between two replacements.
    guard let time = run.signalledAt, time > view.time - Self.transition, run.served(from: time, to: time),
      let life = allocation(of: run), !wasForcedToStop(life, at: time)
    else { return nil }
    return Violation(.unsettled, at: time, "\(run) is still being replaced")
  }

  private func unrest(of job: JobView, in view: ClusterView) -> Violation? {
    func broken(_ rule: Rule, _ text: String) -> Violation {
      Violation(rule, at: view.time, "\(job.id) \(text) (\(job.health): \(job.reason))")
    }

    guard let lack = lack(of: job, in: view) else { return nil }
    if let group = job.groups.first(where: { waitsInVain($0, of: job, in: view) }) {
      return broken(.fitsButWaits, "waits for capacity, but group \(group.number) fits")
    }

    // Nomad gives no reasons.
    let isExplained = !job.reason.isEmpty || job.health.isEmpty
    let isWaiting = job.groups.contains { !["", "evaluation"].contains($0.waitReason) }
    let working = job.live.filter { view.node($0.node)?.isReady == true && !runs(of: $0.id).isEmpty }

    if shape(of: job).isBatch, !working.isEmpty {
      return excuses(.backlog, if: mayGoOn(working, of: job, at: view.time)) ? nil : broken(.unsettled, "still runs")
    }
    if shape(of: job).kind == .service, let deployment = job.deployment, deployment.status == "running",
      deployment.unpromotedGroups.isEmpty, !isWaiting, job.live.allSatisfy({ !runs(of: $0.id).isEmpty })
    {
      return broken(.unsettled, "is still being deployed")
    }
    return isExplained && !job.isStopped && !job.groups.contains { $0.waitReason == "evaluation" }
      ? nil : broken(.unsettled, lack)
  }

  /// What keeps a job from its goal; nil if it is there.
  func lack(of job: JobView, in view: ClusterView) -> String? {
    let shape = shape(of: job)
    if job.isStopped { return job.live.isEmpty ? nil : "is stopped, but has allocations" }
    if job.parent.isEmpty, shape.launch != .once { return nil }
    if shape.isBatch { return job.isDead ? nil : "has not ended" }
    if job.deployment?.status == "running" { return "is still being deployed" }

    for allocation in job.live {
      let run = runs(of: allocation.id).last
      if allocation.version != job.version { return "runs an earlier version" }
      if run?.served(from: view.time, to: view.time) != true { return "has an allocation that does not serve" }
      if shape.hasTemplate, run?.start.value != view.value { return "lacks the newest value" }
    }

    for group in job.groups {
      let live = job.live(of: group.number)
      let isWhole =
        shape.isOnEveryNode
        ? Set(nodes(fitting: group.number, of: job, in: view)).isSubset(of: live.map(\.node))
        : live.count == group.count && Set(live.map(\.index)).count == group.count
      if !isWhole { return "has \(live.count) allocations of group \(group.number)" }
    }
    return nil
  }

  /// A broken program is rescheduled without end, and there is always a periodic launch. Other work has to make progress.
  private func mayGoOn(_ working: [AllocationView], of job: JobView, at time: Milliseconds) -> Bool {
    let isBroken =
      shape(of: job).groups.contains { $0.flaw != .sound } || working.contains { group(of: $0).flaw != .sound }
    if isBroken || shape(of: job).launch == .periodic { return true }

    let longestWork: Milliseconds = 60_000
    return time > (steps.last?.time ?? 0) + 2 * longestWork
      && runs.contains { $0.endedAt <= time && $0.endedAt > time - longestWork && shape(of: $0).isBatch }
  }

  /// Whether a group says that it lacks capacity, and the sums show a place for it.
  private func waitsInVain(_ group: GroupView, of job: JobView, in view: ClusterView) -> Bool {
    guard Self.shortages.contains(group.waitReason) else { return false }

    // The sums know neither reservations, nor which version an instance is to get, nor what a gang needs as a whole.
    let isReserved = job.groups.contains { $0.waitReason.hasPrefix("reserved") } && view.jobs.count > 1
    let isHeld = job.deployment.map { $0.status == "failed" || !$0.unpromotedGroups.isEmpty } ?? false
    let isMixed = isHeld || job.allocations.contains { $0.version != job.version && !$0.hasEnded }
    if excuses(.noCapacity, if: isReserved || isMixed || shape(of: job).isGang) { return false }

    var fitting = Set(nodes(fitting: group.number, of: job, in: view))
    if shape(of: job).isOnEveryNode { fitting.subtract(job.allocations(of: group.number).map(\.node)) }
    let isSealed = shape(of: job).isOnEveryNode && !job.parent.isEmpty
    return !excuses(.noCapacity, if: fitting.isEmpty || isSealed)
  }
}
