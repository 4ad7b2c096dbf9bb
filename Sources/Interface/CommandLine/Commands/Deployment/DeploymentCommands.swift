internal import Codec
internal import Model

/// The table of deployments that `deployment list` and `job deployments` show.
func deploymentTable(_ deployments: [Deployment], _ invocation: Invocation) -> Printed {
  let rows = deployments.map { deployment in
    [
      invocation.shown(deployment.id), deployment.jobID, "\(deployment.jobVersion)", deployment.status.rawValue,
      deployment.statusDescription,
    ]
  }
  return Table.columns(["ID", "Job ID", "Job Version", "Status", "Description"], rows)
}

private func listDeployments(_ invocation: Invocation) throws -> Int32 {
  let bytes = try invocation.client.raw("/v1/deployments", invocation.filter)
  guard let deployments = try invocation.decode([Deployment].self, bytes) else { return 0 }
  invocation.terminal.print(deployments.isEmpty ? "No deployments found" : deploymentTable(deployments, invocation))
  return 0
}

let deploymentList = Command(
  path: ["deployment", "list"], summary: "List deployments", flags: readFlags + [filterFlag, verboseFlag]
) { invocation in
  return try listDeployments(invocation)
}

let deploymentStatus = Command(
  path: ["deployment", "status"], arguments: "[deployment]", summary: "List deployments, or show one",
  flags: readFlags + [
    .bool("monitor", "Follow the deployment until it ends."),
    .value(
      "wait", "time", "With -monitor: the minimum time between updates, such as 10s. Default: print every change."),
    verboseFlag, uiFlag,
  ], completes: .deployments
) { invocation in
  guard !invocation.arguments.isEmpty else { return try listDeployments(invocation) }
  let deployment = try invocation.deployment(try invocation.onlyArgument(), .reading)
  if invocation.has("monitor") {
    return try Monitor(invocation).deployment(deployment.id, pause: try invocation.parsed.duration("wait") ?? .zero)
  }
  return try show(deployment, invocation)
}

/// What follows a deployment's status: its groups, its failures, and those that it is a rollback from.
func deploymentDetails(_ deployment: Deployment, _ invocation: Invocation) -> Printed {
  invocation.rolloutTable(deployment) + "\n\n" + deployedTable(deployment) + invocation.failureReport(deployment)
    + invocation.rollbackReport(before: deployment)
}

/// One deployment with all that is known of it.
func show(_ deployment: Deployment, _ invocation: Invocation) throws -> Int32 {
  if try invocation.printedRaw(JSON.encode(deployment)) { return 0 }
  invocation.terminal.print(
    Table.keyValues([
      ("ID", invocation.shown(deployment.id)), ("Job ID", deployment.jobID),
      ("Job Version", "\(deployment.jobVersion)"),
      ("Status", deployment.status.rawValue), ("Description", deployment.statusDescription),
    ]) + deploymentDetails(deployment, invocation))
  if invocation.has("verbose") {
    let allocations: [AllocationListStub] = try invocation.client.get("/v1/deployment/allocations/\(deployment.id)")
    invocation.terminal.print("\n" + invocation.terminal.bold("Allocations"))
    invocation.terminal.print(allocations.isEmpty ? "No allocations placed" : allocationTable(allocations, invocation))
  }
  return 0
}

/// Follows the evaluation that a change of a deployment made.
private func finish(_ response: DeploymentUpdateResponse, _ done: String, _ invocation: Invocation) throws -> Int32 {
  invocation.terminal.print(done)
  if let version = response.revertedJobVersion {
    invocation.terminal.print("Rolling the job back to version \(version)")
  }
  return try follow(response.evalID ?? .none, invocation)
}

let deploymentFail = Command(
  path: ["deployment", "fail"], arguments: "<deployment>", summary: "Mark a deployment as failed",
  flags: [detachFlag, verboseFlag], completes: .deployments
) { invocation in
  let deployment = try invocation.deployment(try invocation.onlyArgument(), .changing)
  let response: DeploymentUpdateResponse = try invocation.client.put(
    "/v1/deployment/fail/\(deployment.id)", body: JSONObject(), namespace: deployment.namespace)
  return try finish(response, "Deployment \"\(deployment.id)\" failed", invocation)
}

private func setPaused(_ isPaused: Bool, _ invocation: Invocation) throws -> Int32 {
  let deployment = try invocation.deployment(try invocation.onlyArgument(), .changing)
  var request = DeploymentPauseRequest()
  request.deploymentID = deployment.id
  request.pause = isPaused
  let response: DeploymentUpdateResponse = try invocation.client.put(
    "/v1/deployment/pause/\(deployment.id)", body: request, namespace: deployment.namespace)
  let outcome = "Deployment \"\(deployment.id)\" \(isPaused ? "paused" : "resumed")"
  guard isPaused else { return try finish(response, outcome, invocation) }
  // Nothing follows that could be watched.
  invocation.terminal.print(outcome)
  return 0
}

let deploymentPause = Command(
  path: ["deployment", "pause"], arguments: "<deployment>", summary: "Pause a deployment's placements",
  flags: [verboseFlag], completes: .deployments
) { invocation in try setPaused(true, invocation) }

let deploymentResume = Command(
  path: ["deployment", "resume"], arguments: "<deployment>",
  summary: "Resume a paused deployment, or start a pending one",
  flags: [detachFlag, verboseFlag], completes: .deployments
) { invocation in try setPaused(false, invocation) }

let deploymentUnblock = Command(
  path: ["deployment", "unblock"], arguments: "<deployment>",
  summary: "Unblock a deployment that is waiting for other regions", flags: [detachFlag, verboseFlag],
  completes: .deployments
) { invocation in
  let deployment = try invocation.deployment(try invocation.onlyArgument(), .changing)
  let response: DeploymentUpdateResponse = try invocation.client.put(
    "/v1/deployment/unblock/\(deployment.id)", body: JSONObject(), namespace: deployment.namespace)
  return try finish(response, "Deployment \"\(deployment.id)\" unblocked", invocation)
}

private let promotionDetails: String = """
  A canary keeps its own sticky disk. The data of the allocation that it replaces is given up.
  """
private let groupFlag = Flag.repeated("group", "name", "Promote only the canaries of this group. May be repeated.")

private func promote(_ deployment: Deployment, _ invocation: Invocation) throws -> Int32 {
  var request = DeploymentPromoteRequest()
  request.deploymentID = deployment.id
  request.groups = invocation.parsed.all("group")
  request.all = request.groups.isEmpty
  if let name = request.groups.first(where: { deployment.taskGroups[$0] == nil }) {
    let known: String = deployment.taskGroups.keys.sorted().joined(separator: ", ")
    throw CommandFailure("The deployment has no group \"\(name)\", so nothing was promoted. Its groups are: \(known)")
  }

  let response: DeploymentUpdateResponse = try invocation.client.put(
    "/v1/deployment/promote/\(deployment.id)", body: request, namespace: deployment.namespace)
  return try finish(response, "Deployment \"\(deployment.id)\" promoted", invocation)
}

let deploymentPromote = Command(
  path: ["deployment", "promote"], arguments: "<deployment>",
  summary: "Promote the canaries of a deployment",
  details: promotionDetails,
  flags: [groupFlag, detachFlag, verboseFlag], completes: .deployments
) { invocation in
  try promote(try invocation.deployment(try invocation.onlyArgument(), .changing), invocation)
}

let jobPromote = Command(
  path: ["job", "promote"], arguments: "<job>",
  summary: "Promote the canaries of a job's latest deployment",
  details: promotionDetails,
  flags: [
    groupFlag, .bool("templates", "Instead, restart all allocations at once that hold back a change of a template."),
    detachFlag, verboseFlag,
  ], completes: .jobs
) { invocation in
  let identity = try invocation.job(try invocation.onlyArgument(), .changing)
  if invocation.has("templates") {
    var request: DeploymentPromoteRequest = DeploymentPromoteRequest()
    request.groups = invocation.parsed.all("group")
    let response: TemplatePromotionResponse = try invocation.client.put(
      "/v1/job/\(identity.id.pathEncoded)/promote-templates", body: request, namespace: identity.namespace)
    for id in response.allocations {
      invocation.terminal.print("Allocation \"\(invocation.shown(id))\" restarts with the changed templates")
    }
    return 0
  }
  let deployment: Deployment? = try invocation.client.optional(
    "/v1/job/\(identity.id.pathEncoded)/deployment", namespace: identity.namespace)
  guard let deployment, !deployment.id.isNone else {
    throw CommandFailure("Job \"\(identity.id)\" has no deployment to promote")
  }
  return try promote(deployment, invocation)
}
