internal import Codec
internal import Model

let jobScale = Command(
  path: ["job", "scale"], arguments: "<job> [group] <count>", summary: "Change the count of a job's group",
  details: """
    The group may be omitted if the job has only one. Instances that are scaled
    away keep their volumes, and their sticky disks unless required = false.
    """,
  flags: [
    .value("check-index", "index", "Scale only if the job's modify index equals this. 0 disables the check."),
    detachFlag,
    .value("message", "text", "A reason to record in the job's scaling events."), verboseFlag,
  ], completes: .jobs
) { invocation in
  try invocation.expectArguments(2...3)
  let client = invocation.client
  let identity = try invocation.job(invocation.arguments[0], .changing)
  guard let text = invocation.arguments.last, let count = Int64(text), count >= 0 else {
    throw UsageError("a count is a whole number, not \"\(invocation.arguments.last ?? "")\"")
  }
  let path = "/v1/job/\(identity.id.pathEncoded)"
  var group = invocation.arguments[1]
  if invocation.arguments.count == 2 {
    let job: Job = try client.get(path, namespace: identity.namespace)
    guard let only = job.taskGroups.first, job.taskGroups.count == 1 else {
      let names = job.taskGroups.map(\.name).joined(separator: ", ")
      throw UsageError("job \"\(identity.id)\" has several groups: name one of \(names)")
    }
    group = only.name
  }
  var request = ScalingRequest()
  request.count = count
  request.target = ["Job": identity.id, "Group": group]
  request.message = invocation.parsed.value("message") ?? "submitted using the command line"
  if let index = try invocation.parsed.unsigned("check-index") {
    request.jobModifyIndex = index
  }
  let response: JobRegisterResponse = try client.put(path + "/scale", body: request, namespace: identity.namespace)
  if !response.warnings.isEmpty {
    invocation.terminal.print(invocation.terminal.yellow("Job Warnings:\n\(Printed(message: response.warnings))\n"))
  }
  return try follow(response.evalID, invocation, wantsWorkingJob: true)
}

let jobScalingEvents = Command(
  path: ["job", "scaling-events"], arguments: "<job>", summary: "List the scaling events of a job",
  flags: readFlags + [verboseFlag], completes: .jobs
) { invocation in
  let client = invocation.client
  let identity = try invocation.job(try invocation.onlyArgument(), .reading)
  let bytes = try client.raw("/v1/job/\(identity.id.pathEncoded)/scale", namespace: identity.namespace)
  guard let status = try invocation.decode(JobScaleStatus.self, bytes) else { return 0 }
  let events = status.taskGroups.flatMap { name, group in group.events.map { (name, $0) } }
    .sorted { ($1.1.time, $0.0) < ($0.1.time, $1.0) }
  if events.isEmpty {
    invocation.terminal.print("No events found")
    return 0
  }
  let isVerbose = invocation.has("verbose")
  let rows = events.map { name, event -> [String] in
    let count = event.count.map { "\($0)" } ?? ""
    let row = [name, count, "\(event.previousCount)"]
    let date = TimeText.absolute(nanoseconds: Int64(clamping: event.time))
    if !isVerbose { return row + [date] }
    return row + ["\(event.error)", event.message, event.evalID.map { invocation.shown($0) } ?? "", date]
  }
  let columns = ["Task Group", "Count", "PrevCount"] + (isVerbose ? ["Error", "Message", "Eval ID"] : []) + ["Date"]
  invocation.terminal.print(Table.columns(columns, rows))
  return 0
}

let scalingPolicyList = Command(
  path: ["scaling", "policy", "list"], summary: "List the scaling policies of jobs",
  flags: readFlags + [
    .value("job", "job", "Show only those that belong to this job."),
    .value("type", "type", "Show only policies of this type."), verboseFlag,
  ]
) { invocation in
  var query: [String: String] = [:]
  for name in ["job", "type"] { if let value = invocation.parsed.value(name) { query[name] = value } }
  let bytes = try invocation.client.raw("/v1/scaling/policies", query)
  guard let policies = try invocation.decode([ScalingPolicyListStub].self, bytes) else { return 0 }
  if policies.isEmpty {
    invocation.terminal.print("No policies found")
    return 0
  }
  let rows = policies.map { policy in
    [
      invocation.has("verbose") ? policy.id : String(policy.id.prefix(8)), "\(policy.enabled)", policy.type,
      targetText(policy.target),
    ]
  }
  invocation.terminal.print(Table.columns(["ID", "Enabled", "Type", "Target"], rows))
  return 0
}

let scalingPolicyInfo = Command(
  path: ["scaling", "policy", "info"], arguments: "<policy>", summary: "Show a scaling policy",
  flags: readFlags + [verboseFlag]
) { invocation in
  let prefix = try invocation.onlyArgument()
  let client = invocation.client
  let policies: [ScalingPolicyListStub] = try client.get("/v1/scaling/policies", namespace: "*")
  let only = try invocation.resolve(prefix, .reading, kind: "scaling policy", among: policies) {
    Naming(id: $0.id, detail: targetText($0.target))
  }
  guard let policy = try invocation.fetch(ScalingPolicy.self, "/v1/scaling/policy/\(only.id)") else { return 0 }
  var text = Table.keyValues([
    ("ID", invocation.has("verbose") ? policy.id : String(policy.id.prefix(8))),
    ("Enabled", "\(policy.enabled ?? true)"), ("Type", policy.type), ("Target", targetText(policy.target)),
    ("Min", policy.min.map { "\($0)" } ?? ""), ("Max", policy.max.map { "\($0)" } ?? ""),
  ])
  if let rules = policy.policy, !rules.isEmpty {
    text += "\n\nPolicy\n" + Printed(lines: JSON.text(rules, pretty: true))
  }
  invocation.terminal.print(text)
  return 0
}

func targetText(_ target: [String: String]) -> String {
  // From the widest to the narrowest; what this version does not know comes last.
  let order = ["Namespace", "Job", "Group"]
  return target.sorted { ($0.key.place(in: order), $0.key) < ($1.key.place(in: order), $1.key) }
    .map { "\($0.key):\($0.value)" }.joined(separator: ",")
}

extension String {
  fileprivate func place(in order: [String]) -> Int { order.firstIndex(of: self) ?? order.count }
}
