internal import Codec
internal import Linux
internal import Model

/// Follows an evaluation, and the deployment it belongs to, and prints what happens.
struct Monitor {
  let invocation: Invocation
  let client: APIClient
  /// Whether the command asks for the job to run, as `job run` does and `alloc stop` does not. Then finding nothing to do is
  /// a success only if the job works.
  private let wantsWorkingJob: Bool
  /// Whether the command only replaces allocations. A deployment that has failed before is then not its failure.
  private let isRepair: Bool
  /// Whether the command asks for a version to be deployed, as `job run` does and `job scale` does not.
  private let deploys: Bool

  init(_ invocation: Invocation, wantsWorkingJob: Bool = false, isRepair: Bool = false, deploys: Bool = false) {
    self.isRepair = isRepair
    self.deploys = deploys
    self.invocation = invocation
    self.wantsWorkingJob = wantsWorkingJob
    client = invocation.client
  }

  /// Prints until the evaluation is done and every evaluation that follows it at once, too.
  /// - Returns: a `JobExitStatus`.
  func evaluation(_ id: Identifier) throws -> Int32 {
    say("Monitoring evaluation \"\(invocation.shown(id))\"")
    var seen = Seen()
    var index: UInt64 = 0
    while true {
      let (evaluation, next): (Evaluation, UInt64) = try client.blocking("/v1/evaluation/\(id)", after: index)
      index = next
      seen.trigger(evaluation, self)
      let allocations: [AllocationListStub] = try client.get("/v1/evaluation/\(id)/allocations", namespace: "*")
      for allocation in allocations { seen.allocation(allocation, of: evaluation, self) }
      if evaluation.status == .pending { continue }
      seen.deployment(evaluation, self)
      return try finish(evaluation, hasChangedAllocations: !allocations.isEmpty)
    }
  }

  private func finish(_ evaluation: Evaluation, hasChangedAllocations: Bool) throws -> Int32 {
    line("Evaluation status changed: \"pending\" -> \"\(evaluation.status.rawValue)\"")
    say("Evaluation \"\(invocation.shown(evaluation.id))\" finished with status \"\(evaluation.status.rawValue)\"")
    if evaluation.status == .failed || evaluation.status == .canceled {
      if !evaluation.statusDescription.isEmpty { line("Reason: \(evaluation.statusDescription)") }
      return JobExitStatus.failed
    }

    let job = JobIdentity(evaluation.namespace, evaluation.jobID)
    let watch = VerdictWatch(job, since: evaluation.createIndex, invocation)
    var deploymentID = evaluation.deploymentID

    // That no node is feasible is no failed placement for a system job, so only the verdict tells.
    let type = JobType(rawValue: evaluation.type)
    let hasFailures = !evaluation.failedTGAllocs.isEmpty
    if hasFailures || wantsWorkingJob && (type == .system || type == .sysbatch) {
      let verdict = try watch.wait(while: \.isAboutPlacement)
      if verdict.map({ $0.outcome == .blocked && $0.isAboutPlacement }) ?? hasFailures {
        if hasFailures { printFailedPlacements(of: evaluation) } else if let verdict { watch.report(verdict) }

        // Scripts for Nomad register system jobs before their nodes exist.
        let hasLostNode = verdict?.waitReason == .disconnected
        let awaitsNodes = try type == .system && !hasFailures && !hasLostNode && client.health(of: job)?.wanted == 0
        return awaitsNodes ? JobExitStatus.succeeded : JobExitStatus.blocked
      }

      if deploymentID.isNone { deploymentID = verdict?.deploymentID ?? Identifier.none }
      if hasFailures, deploymentID.isNone, let verdict, verdict.outcome == .failed {
        watch.report(verdict)
        return verdict.exitStatus
      }
    }

    if !hasFailures, !evaluation.blockedEval.isNone {
      let blocked: Evaluation = try client.get("/v1/evaluation/\(evaluation.blockedEval)")
      if blocked.status == .blocked { line("Not all of the job has started: \(blocked.statusDescription)") }
    }
    if !evaluation.nextEval.isNone, evaluation.wait == .zero { return try self.evaluation(evaluation.nextEval) }
    if invocation.has("detach") { return JobExitStatus.succeeded }

    if isRepair, hasChangedAllocations, !deploymentID.isNone {
      let earlier: Deployment = try client.get("/v1/deployment/\(deploymentID)")
      if !earlier.isActive, earlier.createIndex < evaluation.createIndex { return JobExitStatus.succeeded }
    }

    // A version that only changes the count of a failed one has failed from its start, so no evaluation names its deployment.
    if deploys, deploymentID.isNone, hasChangedAllocations, type == .service || type == .system,
      let latest: Deployment = try client.optional(
        "/v1/job/\(job.id.pathEncoded)/deployment", namespace: job.namespace),
      latest.status == .failed, latest.createIndex >= evaluation.createIndex
    {
      deploymentID = latest.id
    }

    // Without new work, the deployment may have ended long ago, and says nothing about the job as it is now.
    let isIdle = wantsWorkingJob && !hasChangedAllocations && evaluation.blockedEval.isNone
    let isRepetition = try isIdle && watch.current()?.deploymentID.isNone == true
    let status = try deploymentID.isNone ? JobExitStatus.succeeded : deployment(deploymentID)

    let isBatch = type == .batch || type == .sysbatch
    guard isRepetition, let verdict = try watch.wait(while: { !isBatch && $0.waitReason != .dependency }),
      verdict.waitReason != .dependency
    else { return status }

    if status != JobExitStatus.succeeded, verdict.outcome == .succeeded { line("The job has recovered since") }
    watch.report(verdict)
    return verdict.exitStatus
  }

  private func printFailedPlacements(of evaluation: Evaluation) {
    say("Some allocations could not be placed:")
    // Nomad has no such route, and the evaluation's figures are shown without it.
    let why: JobWhyResponse? = try? client.get(
      "/v1/job/\(evaluation.jobID.pathEncoded)/why", namespace: evaluation.namespace)

    for (group, metric) in evaluation.failedTGAllocs.sorted(by: { $0.key < $1.key }) {
      line("Task Group \"\(group)\" (failed to place \(metric.coalescedFailures + 1) allocation(s)):")
      for text in placementFailureLines(metric) { line("  \(text)") }
      for text in why?.groups.first(where: { $0.name == group })?.reasons.prefix(3) ?? [] { line("  Why: \(text)") }
    }
    if !evaluation.blockedEval.isNone {
      line("Evaluation \"\(invocation.shown(evaluation.blockedEval))\" waits for more capacity to place the remainder")
    }
  }

  /// Prints until the deployment is over.
  /// - Parameter pause: at least so long between one state and the next.
  /// - Returns: 0 when it was successful, 1 otherwise.
  func deployment(_ id: Identifier, pause: Nanoseconds = .zero) throws -> Int32 {
    say("Monitoring deployment \"\(invocation.shown(id))\"")
    var index: UInt64 = 0
    var shown: Printed = ""
    var waiting: String = ""
    var messages = DriverMessages()
    var failures: FailureMessages = .init()
    var preparations: [String: String] = [:]
    while true {
      let (deployment, next): (Deployment, UInt64) = try client.blocking(
        "/v1/deployment/\(id)", after: index, wait: messages.expectsMore ? "1s" : FailureMessages.interval)
      index = next
      messages.show(of: deployment, self)
      failures.show(of: deployment, self, isTold: messages.hasShown)
      let table = deployedTable(deployment, showsPreparation: false)
      if table != shown {
        line("")
        for row in table.lines { line(row.text) }
        shown = table
      }
      for (name, group) in deployment.taskGroups.sorted(by: { $0.key < $1.key })
      where preparations.updateValue(group.preparation, forKey: name) != group.preparation && !group.preparation.isEmpty
      {
        line("Group \"\(name)\": \(group.preparation)")
      }
      let waitsForRegions: Bool =
        [.pending, .blocked].contains(deployment.status)
        && !StatusText.asksToUnblock(deployment.statusDescription)
      if waitsForRegions, deployment.statusDescription != waiting {
        waiting = deployment.statusDescription
        line(waiting)
      }
      if let step = operatorStep(in: deployment), step != waiting {
        waiting = step
        line("Waiting: \(step)")
      }
      switch deployment.status {
      case .blocked where waitsForRegions: continue
      case .running, .pending, .initializing, .unblocking:
        // The user has asked to see it no more often; what happens meanwhile is shown afterwards.
        Clock.sleep(nanoseconds: pause.count)
        continue
      case .paused where !deploymentNeedsPromotion(deployment): continue
      default: break
      }
      line("")
      say("Deployment \"\(invocation.shown(id))\" \(deployment.status.rawValue)")
      if !deployment.statusDescription.isEmpty { line(deployment.statusDescription) }
      if deployment.status == .successful { return 0 }
      for row in invocation.failureReport(deployment, waitsForLogs: true).lines.dropFirst() { line(row.text) }
      // What becomes of the job is told, and that its version has failed all the same.
      if let next = try rollback(of: deployment) { _ = try self.deployment(next, pause: pause) }
      return 1
    }
  }

  /// What an operator has to do before the deployment goes on. It has no deadline meanwhile.
  private func operatorStep(in deployment: Deployment) -> String? {
    // A pause before the promotion ends the command.
    let mayWait = deployment.status == (deploymentNeedsPromotion(deployment) ? .running : .paused)
    guard mayWait else { return nil }

    // An extra, whose failure must not end the wait.
    let job = JobIdentity(deployment.namespace, deployment.jobID)
    guard let verdict = try? VerdictWatch(job, since: deployment.createIndex, invocation).current() else { return nil }
    return verdict.outcome == .blocked && verdict.waitReason == .deployment ? verdict.reason : nil
  }

  /// The deployment of the version that a job goes back to; nil when it doesn't.
  private func rollback(of deployment: Deployment) throws -> Identifier? {
    // Nomad says so only in words.
    let saysRollback = StatusText.rollbackTarget(ofDeployment: deployment.statusDescription) != nil
    guard deployment.wasRolledBack || deployment.status == .failed && saysRollback else { return nil }

    let path = "/v1/job/\(deployment.jobID.pathEncoded)/deployment"
    var index: UInt64 = 0
    // It begins with the evaluation that the failure has made: a moment later.
    for _ in 0..<10 {
      let (latest, next): (Deployment, UInt64) = try client.blocking(
        path, after: index, namespace: deployment.namespace, wait: "500ms")
      if latest.jobVersion > deployment.jobVersion { return latest.id }
      index = next
    }
    return nil
  }

  private func deploymentNeedsPromotion(_ deployment: Deployment) -> Bool {
    deployment.taskGroups.values.contains { $0.desiredCanaries > 0 && !$0.promoted }
  }

  func say(_ text: String) { invocation.terminal.print(invocation.terminal.bold("==> ") + Printed(text)) }
  func line(_ text: String) { invocation.terminal.print(text.isEmpty ? "" : "    " + text) }

  /// What was printed already.
  private struct Seen {
    var triggered = false
    var allocations: [Identifier: AllocationClientStatus] = [:]
    var deploymentShown = false

    mutating func trigger(_ evaluation: Evaluation, _ monitor: Monitor) {
      if triggered { return }
      triggered = true
      if !evaluation.nodeID.isNone {
        monitor.line("Evaluation triggered by node \"\(monitor.invocation.shown(evaluation.nodeID))\"")
      } else {
        monitor.line("Evaluation triggered by job \"\(evaluation.jobID)\"")
      }
    }

    mutating func allocation(_ allocation: AllocationListStub, of evaluation: Evaluation, _ monitor: Monitor) {
      let id = monitor.invocation.shown(allocation.id)
      if let before = allocations[allocation.id] {
        if before != allocation.clientStatus {
          monitor.line(
            "Allocation \"\(id)\" status changed: \"\(before.rawValue)\" -> \"\(allocation.clientStatus.rawValue)\"")
        }
      } else {
        // "Modified" is an update in place. Nomad also lists what the evaluation has stopped.
        let isCreated: Bool = allocation.createIndex >= evaluation.createIndex
        guard isCreated || allocation.desiredStatus == .run else { return }
        let verb: String = isCreated ? "created" : "modified"
        monitor.line(
          "Allocation \"\(id)\" \(verb): node \"\(monitor.invocation.shown(allocation.nodeID))\", group \"\(allocation.taskGroup)\""
        )
      }
      allocations[allocation.id] = allocation.clientStatus
    }

    mutating func deployment(_ evaluation: Evaluation, _ monitor: Monitor) {
      if deploymentShown || evaluation.deploymentID.isNone { return }
      deploymentShown = true
      monitor.line("Evaluation within deployment: \"\(monitor.invocation.shown(evaluation.deploymentID))\"")
    }
  }
}

/// The reasons why a group could not be placed, one a line.
func placementFailureLines(_ metric: AllocMetric) -> [String] {
  var lines: [String] = []
  if metric.nodesEvaluated == 0, !metric.lacksOnlyQuota {
    lines.append("* No nodes were eligible for evaluation")
  }
  for (datacenter, count) in metric.nodesAvailable.sorted(by: { $0.key < $1.key }) where count == 0 {
    lines.append("* No nodes are available in datacenter \"\(datacenter)\"")
  }
  for (name, count) in metric.classFiltered.sorted(by: { $0.key < $1.key }) {
    lines.append("* Class \"\(name)\": \(count) nodes excluded by filter")
  }
  for (constraint, count) in metric.constraintFiltered.sorted(by: { $0.key < $1.key }) {
    lines.append("* Constraint \"\(constraint)\": \(count) nodes excluded by filter")
  }
  if metric.nodesExhausted > 0 {
    lines.append("* Resources exhausted on \(metric.nodesExhausted) nodes")
  }
  for (name, count) in metric.classExhausted.sorted(by: { $0.key < $1.key }) {
    lines.append("* Class \"\(name)\" exhausted on \(count) nodes")
  }
  for (dimension, count) in metric.dimensionExhausted.sorted(by: { $0.key < $1.key }) {
    lines.append("* Dimension \"\(dimension)\" exhausted on \(count) nodes")
  }
  for quota in metric.quotaExhausted {
    lines.append("* Quota limit hit \"\(quota)\"")
  }
  return lines
}

/// The groups of a deployment and how far they are.
func deployedTable(_ deployment: Deployment, showsPreparation: Bool = true) -> Printed {
  let groups = deployment.taskGroups.sorted { $0.key < $1.key }
  let canaries = groups.contains { $0.value.desiredCanaries > 0 }
  var header = ["Task Group"]
  if groups.contains(where: { $0.value.autoRevert }) { header.append("Auto Revert") }
  if canaries { header.append("Promoted") }
  header.append("Desired")
  if canaries { header.append("Canaries") }
  header += ["Placed", "Healthy", "Unhealthy", "Progress Deadline"]
  let rows = groups.map { name, state -> [String] in
    var row = [name]
    if header.contains("Auto Revert") { row.append("\(state.autoRevert)") }
    if canaries { row.append(state.desiredCanaries > 0 ? "\(state.promoted)" : "N/A") }
    row.append("\(state.desiredTotal)")
    if canaries { row.append("\(state.desiredCanaries)") }
    return row + [
      "\(state.placedAllocs)", "\(state.healthyAllocs)", "\(state.unhealthyAllocs)",
      TimeText.absolute(nanoseconds: state.requireProgressBy.nanoseconds),
    ]
  }
  let preparing: [[String]] = groups.filter { $0.value.preparingAllocs > 0 && deployment.status == .running }.map {
    [
      $0.key, "\($0.value.preparingAllocs)",
      $0.value.preparation.isEmpty ? "Waiting for the node" : $0.value.preparation,
    ]
  }
  let deployed: Printed = "Deployed\n" + Table.columns(header, rows)
  guard showsPreparation, !preparing.isEmpty else { return deployed }
  return deployed + "\n\nReplacements Being Prepared\n" + Table.columns(["Task Group", "Count", "Progress"], preparing)
}

/// Prints the id of an evaluation, or follows it.
func follow(_ evaluation: Identifier, _ invocation: Invocation, wantsWorkingJob: Bool = false) throws -> Int32 {
  if evaluation.isNone { return 0 }
  if invocation.has("detach") {
    invocation.terminal.print("Evaluation ID: \(invocation.shown(evaluation))")
    return 0
  }
  return try Monitor(invocation, wantsWorkingJob: wantsWorkingJob).evaluation(evaluation)
}
