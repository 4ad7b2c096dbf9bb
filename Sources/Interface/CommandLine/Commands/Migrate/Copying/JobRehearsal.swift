internal import Codec
internal import HTTP
internal import Model

/// Asks the servers about a job as if a dry run had written all that comes before it.
extension Migration {
  /// Why the servers would refuse the job.
  func problems(of job: Job, notes: inout [String]) throws -> [String] {
    var request = JobValidateRequest()
    request.job = try standIn(for: job)
    let answer: JobValidateResponse = try target.put(
      "/v1/validate/job", body: request, namespace: request.job?.namespace)
    // A dry run has not yet written the settings that end this warning.
    let willOversubscribe: Bool =
      oversubscribesInNomad(pool: job.nodePool) == true
      && (isPending("scheduler", "configuration") || isPending("node pool", job.nodePool ?? ""))
    notes += answer.warnings.split(separator: "\n").map(String.init).filter {
      !(willOversubscribe && $0.contains("memory oversubscription is not enabled"))
    }
    return answer.validationErrors
  }

  /// Why the present nodes could not run the job, or one launch of it, if it were the only one to be added.
  func shortages(of given: Job, notes: inout [String]) throws -> [String] {
    var job: Job = try standIn(for: given)
    guard job.nodePool == given.nodePool else { return ["no node has joined node pool \"\(given.nodePool ?? "")\""] }
    if job.periodic != nil || job.parameterizedJob != nil || job.namespace != given.namespace {
      // Another job of this name must not be taken for an earlier version.
      job.id = Self.unusedName()
    }
    (job.stop, job.periodic, job.parameterizedJob) = (false, nil, nil)
    let replaced: [Constraint] = try foreseeMetadata(in: &job)
    let answer: JobPlanResponse = try plan(job)
    let reasons: [String] = answer.failedTGAllocs.values.flatMap(\.constraintFiltered.keys)
    if reasons.contains(where: usesPendingMetadata) {
      notes.append("it was planned without the node metadata that a real run copies first")
    }
    let failures: [String] = job.taskGroups.compactMap { group in
      guard var metric = answer.failedTGAllocs[group.name] else { return nil }
      let restored: [(String, Int)] = metric.constraintFiltered.map { reason, nodes in
        let place: Int? = replaced.indices.first { reason.hasPrefix(Self.standIn($0, for: []).reason) }
        return (place.map { replaced[$0].reason } ?? reason, nodes)
      }
      metric.constraintFiltered = Dictionary(restored, uniquingKeysWith: +)
      return "group \"\(group.name)\" cannot be placed: " + PlacementFailure(metric, job, group: group.name).sentence()
    }
    guard failures.isEmpty, job.type == .system || job.type == .sysbatch else { return failures }
    let isPlaced: Bool = (answer.annotations?.desiredTGUpdates ?? [:]).values.contains {
      $0.place + $0.ignore + $0.inPlaceUpdate + $0.destructiveUpdate + $0.canary > 0
    }
    return isPlaced ? [] : ["no node is eligible for it"]
  }

  private static func unusedName() -> String {
    var random = SystemRandomNumberGenerator()
    return "\(Identifier(using: &random))"
  }

  private func usesPendingMetadata(_ text: String) -> Bool {
    pendingMetadata.values.contains { $0.keys.contains { text.contains("${meta.\($0)}") } }
  }

  /// Replaces each constraint on metadata that a dry run has not written by a list of the nodes that will meet it.
  /// - Returns: the constraints that were replaced.
  private func foreseeMetadata(in job: inout Job) throws -> [Constraint] {
    var replaced: [Constraint] = []
    let namespace: String? = job.namespace
    func foreseen(_ constraint: Constraint) throws -> Constraint {
      guard usesPendingMetadata(constraint.reason), let nodes = try nodes(meeting: constraint, in: namespace) else {
        return constraint
      }
      replaced.append(constraint)
      return Self.standIn(replaced.count - 1, for: nodes)
    }
    job.constraints = try job.constraints.map(foreseen)
    for group in job.taskGroups.indices {
      job.taskGroups[group].constraints = try job.taskGroups[group].constraints.map(foreseen)
      for task in job.taskGroups[group].tasks.indices {
        job.taskGroups[group].tasks[task].constraints = try job.taskGroups[group].tasks[task].constraints.map(foreseen)
      }
    }
    return replaced
  }

  /// - Parameter number: heads the list, so that the scheduler's reason tells which constraint it stands for.
  private static func standIn(_ number: Int, for nodes: [Identifier]) -> Constraint {
    var constraint = Constraint()
    (constraint.lTarget, constraint.operand) = ("${node.unique.id}", "set_contains_any")
    constraint.rTarget = (["#\(number)#"] + nodes.map(\.description)).joined(separator: ",")
    return constraint
  }

  /// The nodes that meet a constraint once they have their metadata; nil if more than metadata decides that. The scheduler
  /// does the comparing: it plans a job with a group for each value, in which the value takes the key's place.
  private func nodes(meeting constraint: Constraint, in namespace: String?) throws -> [Identifier]? {
    guard !constraint.operand.hasPrefix("distinct_") else { return nil }
    let unset: String = "${meta.\(Self.unusedName())}"
    func value(of side: String, on node: Node) -> String? {
      guard side.hasPrefix("${"), side.hasSuffix("}") else { return side }
      guard side.hasPrefix("${meta.") else { return nil }
      let key = String(side.dropFirst("${meta.".count).dropLast())
      return (pendingMetadata[node.id]?[key] ?? node.meta[key]) ?? unset
    }
    var cases: [[String]: [Identifier]] = [:]
    for node in nodes ?? [] {
      guard let left = value(of: constraint.lTarget, on: node), let right = value(of: constraint.rTarget, on: node)
      else { return nil }
      cases[[left, right], default: []].append(node.id)
    }
    var task = JobTask()
    (task.name, task.driver, task.config) = ("probe", "exec", ["command": "/bin/true"])
    let probes: [(group: TaskGroup, nodes: [Identifier])] = cases.enumerated().map { number, each in
      var (group, filled) = (TaskGroup(), constraint)
      (filled.lTarget, filled.rTarget) = (each.key[0], each.key[1])
      (group.name, group.constraints, group.tasks) = ("\(number)", [filled], [task])
      return (group, each.value)
    }
    var job = Job()
    (job.id, job.namespace, job.type, job.nodePool) = (Self.unusedName(), namespace, .batch, "all")
    job.taskGroups = probes.map(\.group)
    let failures: [String: AllocMetric]
    do { failures = try plan(job).failedTGAllocs } catch let error as APIError where error.status.rawValue < 500 {
      return nil
    }
    return probes.filter { group, _ in
      // The scheduler cuts a long reason.
      let reasons: [String] = failures[group.name].map { Array($0.constraintFiltered.keys) } ?? []
      return !reasons.contains { reason in reason.hasSuffix("…") || group.constraints.contains { $0.reason == reason } }
    }.flatMap(\.nodes)
  }

  /// The job in the default namespace and pool, and without its volumes, where a dry run has not created them.
  private func standIn(for given: Job) throws -> Job {
    var job: Job = given
    if let name = job.namespace, isPending("namespace", name) { job.namespace = "default" }
    if let name = job.nodePool, isPending("node pool", name),
      try target.optional("/v1/node/pool/\(name.pathEncoded)") as NodePool? == nil
    {
      job.nodePool = "default"
    }
    for place in job.taskGroups.indices {
      let pending: [String] = job.taskGroups[place].volumes.filter { isPending($0.value, in: given.namespace) }.map(
        \.key)
      for name in pending { job.taskGroups[place].volumes[name] = nil }
      for task in job.taskGroups[place].tasks.indices {
        job.taskGroups[place].tasks[task].volumeMounts.removeAll { pending.contains($0.volume ?? "") }
      }
    }
    return job
  }

  private func isPending(_ request: VolumeRequest, in namespace: String?) -> Bool {
    let (name, namespace) = (request.source + (request.perAlloc ? "[0]" : ""), namespace ?? "default")
    guard request.type != "csi" else { return isPending("CSI volume", name, in: namespace) }
    return inventory.hostVolumes.contains {
      $0.volume.name == name && isPending("host volume", title(of: $0.volume), in: namespace)
    }
  }

  func plan(_ job: Job) throws -> JobPlanResponse {
    var request = JobPlanRequest()
    (request.job, request.diff) = (job, true)
    return try target.put("/v1/job/\(job.id.pathEncoded)/plan", body: request, namespace: job.namespace)
  }
}

extension Constraint {
  /// As the scheduler names it when a node does not meet it.
  fileprivate var reason: String {
    "\(lTarget) \(operand.isEmpty ? "=" : operand)" + (rTarget.isEmpty ? "" : " \(rTarget)")
  }
}
