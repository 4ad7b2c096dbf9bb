import Codec
import Model
import State

/// Everything about a job, for whoever looks for the reason.
func account(of key: JobKey, _ state: StateReader) -> String {
  let job = state.job(key)
  var text = "\n    version \(job?.spec.value.version ?? 0)"
  for deployment in state.deployments(ofJob: key).map(\.value).sorted(by: { $0.createIndex < $1.createIndex }) {
    text += "\n    deployment of \(deployment.jobVersion) \(deployment.status): \(deployment.statusDescription)"
    for (name, group) in deployment.taskGroups.sorted(by: { $0.key < $1.key }) {
      text +=
        "; \(name): \(group.placedAllocs) placed, \(group.healthyAllocs) healthy, "
        + "\(group.unhealthyAllocs) unhealthy of \(group.desiredTotal)"
    }
  }
  for evaluation in state.evaluations(ofJob: key).map(\.value).sorted(by: { $0.createIndex < $1.createIndex }) {
    text +=
      "\n    \(evaluation.createIndex) \(evaluation.triggeredBy) \(evaluation.status) \(evaluation.statusDescription)"
      + " blocked \(!evaluation.blockedEval.isNone) failed \(evaluation.failedTGAllocs.count) changed \(evaluation.modifyIndex)"
  }
  for allocation in state.allocations(ofJob: key).map(\.value).sorted(by: { $0.createIndex < $1.createIndex }) {
    text +=
      "\n    \(allocation.createIndex) \(allocation.name) v\(allocation.job.value.version ?? 0) \(allocation.desiredStatus) "
      + "\(allocation.clientStatus) on \(allocation.nodeName) \(allocation.desiredDescription), followed by "
      + "\(allocation.nextAllocation.isNone ? "nothing" : "another"), evaluation \(allocation.followupEvalID.isNone ? "none" : "later"), "
      + "changed \(allocation.modifyIndex)"
  }
  return text
}

/// What an entry has done to nodes, allocations and deployments, in one line; nil for nothing.
func account(of changes: Changes) -> String? {
  if changes.isRestoration { return "entry \(changes.index): a saved state is in force" }
  let parts = changes.records.compactMap { record -> String? in
    switch record {
    case .node(let node): "\(node.value.name) \(node.value.status) \(node.value.id.short)"
    case .allocation(let allocation): account(of: allocation.value)
    case .job(_, let job): account(ofRollouts: job)
    case .deployment(let deployment): "deployment of \(deployment.value.jobID) \(deployment.value.status)"
    default: nil
    }
  }
  return parts.isEmpty ? nil : "entry \(changes.index): " + parts.joined(separator: ", ")
}

private func account(ofRollouts job: StoredJob) -> String? {
  let rollouts = job.rollouts.sorted { $0.key < $1.key }.map { name, rollout in
    let proven = rollout.proven.map { "v\($0)" } ?? "nothing"
    let down = (rollout.leftOutNodes.map(\.short) + rollout.downIndexes.map(String.init)).joined(separator: " ")
    return "rollout of \(job.key.id).\(name) from \(proven) to v\(rollout.candidate) without [\(down)]"
  }
  return rollouts.isEmpty ? nil : rollouts.joined(separator: ", ")
}

func account(of allocation: StoredAllocation) -> String {
  var facts: [String] = [allocation.desiredStatus.rawValue, allocation.clientStatus.rawValue]
  if let reason = allocation.stopReason { facts.append("\(reason)") }
  if let cause = allocation.endCause { facts.append("\(cause)") }
  if allocation.isStandby { facts.append("standby") }
  if allocation.deploymentStatus?.canary == true { facts.append("canary") }
  if allocation.desiredTransition.migrate == true { facts.append("migrate") }
  if allocation.awaitsPredecessor { facts.append("held") }
  if let isHealthy = allocation.deploymentStatus?.healthy { facts.append(isHealthy ? "healthy" : "unhealthy") }
  if let order = allocation.diskOrder { facts.append("disk \(order.action)") }
  if allocation.deploymentID.isNone, allocation.job.value.isLongRunning { facts.append("outside") }
  if let check = allocation.condition.checks.first { facts.append(check.status.rawValue) }
  if !allocation.condition.unsettledTasks.isEmpty { facts.append("unsettled") }
  if let templates = allocation.condition.templates {
    facts.append("template \(templates.phase)")

    let lists = [("taken", templates.taken), ("waiting", templates.waiting), ("failed", templates.failed)]
    for (name, changes) in lists + [("blameless", allocation.valuesTriedWhileDown)] where !changes.isEmpty {
      facts.append(([name] + changes.map { String($0.mark) }).joined(separator: " "))
    }
  }
  if let order = allocation.templateOrder { facts.append("order \(order.verdict) \(order.index)") }

  return "\(allocation.name) \(allocation.id.short) on \(allocation.nodeName) "
    + "(v\(allocation.job.value.version ?? 0), \(facts.joined(separator: ", ")))"
}

/// In one line: a whole job would fill a page.
func account(of request: CallRequest) -> String {
  guard case .change(let change) = request else { return "\(request)" }
  guard case .register(let job) = change else { return "\(change)" }
  let group = job.taskGroups[0]
  let demand = Demand(of: group)
  return
    "register(\(job.id), priority \(job.priority ?? 0), \(group.count ?? 0) of \(demand.cpu) MHz, \(demand.memory) MB, "
    + "ports \(group.networks.flatMap(\.reservedPorts).map(\.value)), \(job.update?.canary ?? 0) canaries)"
}
