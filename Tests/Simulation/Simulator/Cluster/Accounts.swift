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
  var parts = changes.records.compactMap { record -> String? in
    switch record {
    case .node(let node): "\(node.value.name) \(node.value.status) \(node.value.id.short)"
    case .allocation(let allocation): account(of: allocation.value)
    case .deployment(let deployment): "deployment of \(deployment.value.jobID) \(deployment.value.status)"
    default: nil
    }
  }
  parts += changes.instances.map { account(of: $0.changes) } ?? []
  return parts.isEmpty ? nil : "entry \(changes.index): " + parts.joined(separator: ", ")
}

private func account(of changes: RecordChanges) -> [String] {
  changes.groups.flatMap { group in
    let rollout = group.rollout.map { rollout in
      let values = rollout.values.map { " \($0.candidate.mark) \($0.status)" }.joined()
      return "{\(group.name) from \(rollout.proven.map { "v\($0)" } ?? "nothing") to v\(rollout.target)\(values)}"
    }
    return [rollout].compactMap(\.self)
      + group.instances.map { instance in
        let place = instance.place
        let name = place.node.isNone ? "\(place.index)\(place.isCanary ? "c" : "")" : place.node.short
        let ticket = instance.ticket.map { " \($0.cause) \($0.phase)" } ?? ""
        let state = instance.isRetired ? "retired" : "\(instance.standing)\(instance.isUnplaced ? " unplaced" : "")"
        return "{\(group.name)[\(name)] \(state)\(ticket)}"
      }
  }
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
