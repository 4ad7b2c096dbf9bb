internal import Codec
internal import HTTP
internal import Jobspec
internal import Model

/// Flags of the commands that read a jobspec.
private let jobspecFlags: [Flag] = [
  .repeated(
    "var", "name=value", "Set a jobspec variable. Overrides -var-file and NOMAD_VAR_*. May be repeated."),
  .repeated("var-file", "path", "Read variables from an HCL or JSON file. May be repeated.", completion: .files),
  .bool("json", "Read the file as a JSON job, as printed by job run -output."),
  .bool("hcl2-strict", "Reject -var and -var-file variables that the jobspec does not declare. Default: true."),
  .value("vault-namespace", "name", "The Vault namespace of tasks that name none."),
]

private let refreshImagesFlag: Flag = .bool(
  "refresh-images", "Ask the registries whether image tags have moved, and update the groups of those that have.")

let jobRun = Command(
  path: ["job", "run"], aliases: [["run"]], arguments: "<path>",
  summary: "Run a new job or update an existing one",
  details: """
    Reads the jobspec at <path> (a file, a URL or "-" for standard input),
    registers the job and follows it until placement or deployment is complete.

    Exit status: 0 if everything was placed and the deployment succeeded, 2 if
    some allocations cannot be placed, 1 for any other error. An unchanged job
    gives 0 only if it works. With -wait: 0 if the job completed, else the exit
    status of the task that failed, or 1.
    """,
  flags: jobspecFlags + [
    .bool("detach", "Print the evaluation ID and return as soon as the job is registered."),
    waitFlag,
    .value(
      "check-index", "index",
      "Register only if the job's modify index equals this. 0 requires that the job does not exist."),
    .value("eval-priority", "priority", "The priority of the resulting evaluation."),
    .bool("output", "Print the job as JSON instead of registering it."),
    .bool("preserve-counts", "Keep the current counts of existing groups."),
    .bool("preserve-resources", "Keep the current resources of existing tasks."),
    refreshImagesFlag,
    policyOverrideFlag,
    .value("consul-namespace", "name", "The Consul namespace of groups and tasks that name none."),
    .bool("verbose", "Print full IDs."), uiFlag,
  ],
  completes: .files
) { invocation in
  let path = try invocation.onlyArgument()
  let (document, submission) = try readJobDocument(path, invocation, requiresDriverArguments: !invocation.has("output"))
  if invocation.has("output") {
    let wrapped: JSONValue = ["Job": try document.json()]
    invocation.terminal.print(Printed(lines: JSON.text(wrapped, pretty: true)))
    return 0
  }
  return try register(document.job, submission, invocation.inRegion(of: document.job))
}

private func register(_ job: Job, _ submission: JobSubmission, _ invocation: Invocation) throws -> Int32 {
  if invocation.has("wait") { try checkWait(for: job, invocation) }
  var request = JobRegisterRequest()
  request.job = job
  request.submission = submission
  request.refreshImages = invocation.has("refresh-images")
  request.preserveCounts = invocation.has("preserve-counts")
  request.preserveResources = invocation.has("preserve-resources")
  request.evalPriority = try invocation.parsed.integer("eval-priority") ?? 0
  if let index = try invocation.parsed.unsigned("check-index") {
    request.enforceIndex = true
    request.jobModifyIndex = index
  }
  let response: JobRegisterResponse = try invocation.client.put("/v1/jobs", body: request, namespace: job.namespace)
  if !response.warnings.isEmpty {
    invocation.terminal.print(invocation.terminal.yellow("Job Warnings:\n\(Printed(message: response.warnings))\n"))
  }
  let page = WebPage.job(job.id, namespace: job.namespace ?? invocation.settings.namespace ?? "default")
  page.printHint(invocation)
  if invocation.has("ui") { page.open(invocation) }
  if invocation.has("wait") {
    _ = try follow(response.evalID, invocation)
    return try waitForEnd(
      of: job.id, in: job.namespace, since: max(response.evalCreateIndex, response.jobModifyIndex), invocation)
  }
  if response.evalID.isNone {
    invocation.terminal.print("Job registration successful")
    if let next = nextLaunch(of: job, now: invocation.clock()) {
      invocation.terminal.print("Approximate next launch time: \(next)")
    }
    if job.isParameterized { invocation.terminal.print("It is parameterized: it runs when it is dispatched") }
    return 0
  }
  if invocation.has("detach") {
    invocation.terminal.print("Job registration successful\nEvaluation ID: \(response.evalID)")
    return 0
  }
  return try Monitor(invocation, wantsWorkingJob: true, deploys: true).evaluation(response.evalID)
}

private func checkWait(for job: Job, _ invocation: Invocation) throws(UsageError) {
  if invocation.has("detach") { throw UsageError("-wait and -detach exclude each other") }
  if job.isParameterized {
    throw UsageError("-wait: register a parameterized job without it, then use job dispatch -wait")
  }
  guard job.type == .batch || job.type == .sysbatch, job.periodic == nil, job.multiregion == nil else {
    throw UsageError("-wait needs a job with one end: of type batch or sysbatch, and neither periodic nor multiregion")
  }
}

let jobPlan = Command(
  path: ["job", "plan"], aliases: [["plan"]], arguments: "<path>",
  summary: "Show what job run would change, without changing anything",
  details: """
    Exit status: 0 if nothing would change, 1 if the job or an allocation would,
    255 if planning failed.
    """,
  flags: jobspecFlags + [
    .bool("diff", "Show the differences from the registered job. Default: true."),
    refreshImagesFlag,
    policyOverrideFlag,
    .bool("json-output", "Print the plan as JSON; that of a multiregion job by region."),
    .value("t", "template", "Format the plan with a Go template."),
    .bool("verbose", "Also show unchanged fields."),
  ],
  completes: .files, failureStatus: 255
) { invocation in
  let path = try invocation.onlyArgument()
  let (job, _) = try readJob(path, invocation)
  let (terminal, home) = (invocation.terminal, invocation.inRegion(of: job))
  let template: String? = invocation.parsed.value("t")
  if template != nil, invocation.has("json-output") { throw UsageError("-json-output and -t exclude each other") }
  let isRaw: Bool = template != nil || invocation.has("json-output")
  var plans: JSONObject = JSONObject()
  var (index, changes): (UInt64, Bool) = (0, false)
  for asked in job.regionNames.isEmpty ? [home] : job.regionNames.map(invocation.asking) {
    var request = JobPlanRequest()
    request.job = job
    request.refreshImages = invocation.has("refresh-images")
    request.diff = !isRaw || invocation.parsed.value("diff") != "false"
    let plan: JSONValue = try asked.client.put(
      "/v1/job/\(job.id.pathEncoded)/plan", body: request, namespace: job.namespace)
    let response: JobPlanResponse = try JSON.decode(JobPlanResponse.self, from: JSON.encode(plan))
    plans[asked.region ?? ""] = plan
    if !isRaw {
      if job.multiregion != nil { terminal.print(terminal.bold("Region: \"\(asked.region ?? "")\"")) }
      printPlan(response, asked)
    }
    if asked.region == home.region { index = response.jobModifyIndex }
    // A job without instances changes although no allocation does.
    if let diff = response.diff, diff.type != .none { changes = true }
    for updates in (response.annotations?.desiredTGUpdates ?? [:]).values
    where updates.place + updates.stop + updates.migrate + updates.destructiveUpdate + updates.canary
      + updates.inPlaceUpdate > 0
    {
      changes = true
    }
  }
  if isRaw {
    let shown: JSONValue = job.regionNames.isEmpty ? plans[home.region ?? ""] ?? .null : .object(plans)
    if let template {
      terminal.write(try renderTemplate(template, over: shown))
    } else {
      terminal.print(Printed(lines: JSON.text(shown, pretty: true)))
    }
    return changes ? 1 : 0
  }
  var flags = invocation.has("json") ? " -json" : ""
  if invocation.parsed.value("hcl2-strict") == "false" { flags += " -hcl2-strict=false" }
  if invocation.has("refresh-images") { flags += " -refresh-images" }
  flags += invocation.scopeFlags
  for name in ["var", "var-file", "vault-namespace"] {
    for value in invocation.parsed.all(name) { flags += " -\(name) \(shellQuoted(value))" }
  }
  terminal.print(
    """

    Job Modify Index: \(index)
    To run exactly what is planned here, and nothing if the job changes before, use:

    \(Help.program) job run -check-index \(index)\(flags) \(shellWord(path))
    """)
  return changes ? 1 : 0
}

/// Prints what one region would do with a job.
func printPlan(_ response: JobPlanResponse, _ invocation: Invocation) {
  let terminal = invocation.terminal
  if let diff = response.diff, invocation.parsed.value("diff") != "false" {
    terminal.print(
      DiffText(terminal: terminal, verbose: invocation.has("verbose")).text(
        for: diff, annotations: response.annotations))
  }
  terminal.print(terminal.bold("Scheduler dry-run:"))
  if response.failedTGAllocs.isEmpty, let warning = planWarning(for: Array(response.waitReasons.values)) {
    terminal.print(terminal.yellow("- WARNING: \(warning)"))
  } else if response.failedTGAllocs.isEmpty {
    terminal.print(terminal.green("- All tasks successfully allocated."))
  } else {
    terminal.print(terminal.yellow("- WARNING: Failed to place all allocations."))
    for (group, metric) in response.failedTGAllocs.sorted(by: { $0.key < $1.key }) {
      terminal.print("  Task Group \"\(group)\" (failed to place \(metric.coalescedFailures + 1) allocation(s)):")
      for text in placementFailureLines(metric) { terminal.print("    \(text)") }
    }
  }
  if !response.nextPeriodicLaunch.isZero {
    let time = response.nextPeriodicLaunch.nanoseconds
    terminal.print(
      "- If submitted now, next periodic launch would be at \(TimeText.absolute(nanoseconds: time, inUTC: true)) "
        + "(\(TimeText.relative(nanoseconds: time, now: invocation.clock()))).")
  }
  let preempted = response.annotations?.preemptedAllocs ?? []
  if !preempted.isEmpty {
    terminal.print("\nPreemptions:\n")
    terminal.print(
      Table.columns(
        ["Alloc ID", "Job ID", "Task Group"], preempted.map { [$0.id.short, $0.jobID, $0.taskGroup] }))
  }
  if !response.warnings.isEmpty {
    terminal.print("\n" + terminal.yellow("Job Warnings:\n\(Printed(message: response.warnings))"))
  }
}

/// The headline of a plan in which no placement has failed; nil if nothing waits but the later steps of a rollout.
private func planWarning(for codes: [WaitCode]) -> String? {
  if codes.contains(.schedulerPaused) { return "All tasks would fit, but the scheduler is paused." }
  if codes.contains(.disk) { return "All tasks would fit, but not all have their disks." }
  if codes.contains(.constraints) { return "Not every group has a feasible node." }

  let stepsOfRollout: [WaitCode] = [.deployment, .disruptionBudget, .templateHalt, .evaluation]
  return codes.allSatisfy(stepsOfRollout.contains) ? nil : "Not all tasks would start now; the warnings below say why."
}

/// One word for a shell, whatever is in it.
private func shellQuoted(_ text: String) -> String { "'" + text.replacing("'", with: "'\\''") + "'" }

let jobValidate = Command(
  path: ["job", "validate"], aliases: [["validate"]], arguments: "<path>",
  summary: "Validate a jobspec, on an agent if one is reachable",
  flags: jobspecFlags, completes: .files
) { invocation in
  let path = try invocation.onlyArgument()
  let (job, _) = try readJob(path, invocation)
  var request = JobValidateRequest()
  request.job = job
  let terminal = invocation.terminal
  let response = try validated(request, invocation.inRegion(of: job))
  if !response.error.isEmpty || !response.validationErrors.isEmpty {
    let errors = response.validationErrors.isEmpty ? [response.error] : response.validationErrors
    terminal.printError("Job validation errors:\n" + Printed(list: errors.map { "  * \($0)" }))
    return 1
  }
  if !response.warnings.isEmpty {
    terminal.print(terminal.yellow("Job Warnings:\n\(Printed(message: response.warnings))\n"))
  }
  terminal.print(terminal.green("Job validation successful"))
  return 0
}

/// What an agent says of a job, or this program alone where no agent can be reached.
private func validated(_ request: JobValidateRequest, _ invocation: Invocation) throws -> JobValidateResponse {
  do {
    var response: JobValidateResponse = try invocation.client.put(
      "/v1/validate/job", body: request, namespace: request.job?.namespace)
    if let job = request.job, isAgentOlder(invocation) { addOwnFindings(about: job, to: &response, invocation) }
    return response
  } catch let error as HTTPClientError where [.unreachable, .nameNotFound, .timedOut].contains(error.kind) {
    guard let job = request.job else { throw error }
    invocation.terminal.printError("No agent answers, so only the jobspec itself was checked: \(error)")
    let (problems, warnings) = invocation.offline.validate(job)
    var response = JobValidateResponse()
    (response.validationErrors, response.warnings) = (problems, Printed(list: warnings).text)
    return response
  }
}

private func isAgentOlder(_ invocation: Invocation) -> Bool {
  func numbers(_ version: String) -> [Int] { version.split(separator: ".").compactMap { Int($0) } }

  // An unhealthy agent has still validated the job, so that failure is no reason to stop.
  guard let version = try? invocation.client.list("/v1/agent/health", [:]).headers["X-Serai-Version"] else {
    return false
  }
  return numbers(version).lexicographicallyPrecedes(numbers(SeraiVersion.text))
}

/// Says before an upgrade what it will mean for the job. These are only warnings, because the cluster still takes the job.
private func addOwnFindings(about job: Job, to response: inout JobValidateResponse, _ invocation: Invocation) {
  let (problems, warnings) = invocation.offline.validate(job)
  let known: [String] = response.warnings.split(separator: "\n").map(String.init)
  let refusals: [String] = problems.map { "Serai \(SeraiVersion.text) will refuse a new version of this job: \($0)" }
  let notes: [String] = warnings.filter { !known.contains($0) }.map { "with Serai \(SeraiVersion.text): \($0)" }
  response.warnings = Printed(list: known + refusals + notes).text
}

let jobInspect = Command(
  path: ["job", "inspect"], aliases: [["inspect"]], arguments: "<job>",
  summary: "Print a job as JSON or as its submitted source",
  flags: readFlags + [
    .value("version", "number", "Print this version of the job."),
    .bool("hcl", "Print the submitted source, if the job was registered with it."),
    .bool("with-vars", "With -hcl: also print the submitted variables."),
  ], completes: .jobs
) { invocation in
  let client = invocation.client
  guard let prefix = invocation.arguments.first else {
    _ = try invocation.printedRaw(try client.raw("/v1/jobs"))
    return 0
  }
  try invocation.expectArguments(0...1)
  let identity = try invocation.job(prefix, .reading)
  if invocation.has("hcl") { return try printSource(identity, invocation) }
  var job: JSONValue = try client.get("/v1/job/\(identity.id.pathEncoded)", namespace: identity.namespace)
  if let version = try invocation.parsed.unsigned("version") {
    let versions: JobVersionsResponse = try client.get(
      "/v1/job/\(identity.id.pathEncoded)/versions", namespace: identity.namespace)
    guard let found = versions.versions.first(where: { $0.version == version }) else {
      throw CommandFailure("job \"\(identity.id)\" has no version \(version)")
    }
    job = try JSON.decode(JSONValue.self, from: JSON.encode(found))
  }
  if let template = invocation.parsed.value("t") {
    invocation.terminal.write(try renderTemplate(template, over: job))
  } else {
    let wrapped: JSONValue = ["Job": job]
    invocation.terminal.print(Printed(lines: JSON.text(wrapped, pretty: true)))
  }
  return 0
}

/// Prints the text that a version of a job was written as.
private func printSource(_ identity: (id: String, namespace: String), _ invocation: Invocation) throws -> Int32 {
  var query: [String: String] = [:]
  if let version = try invocation.parsed.unsigned("version") { query["version"] = "\(version)" }
  let submission: JobSubmission = try invocation.client.get(
    "/v1/job/\(identity.id.pathEncoded)/submission", query, namespace: identity.namespace)
  let terminal = invocation.terminal
  if invocation.has("with-vars") {
    for (name, value) in submission.variableFlags.sorted(by: { $0.key < $1.key }) {
      terminal.print("# -var \(name)=\(value)")
    }
    if !submission.variables.isEmpty { terminal.print(Printed(lines: submission.variables)) }
  }
  terminal.write(submission.source.hasSuffix("\n") ? submission.source : submission.source + "\n")
  return 0
}

let jobStop = Command(
  path: ["job", "stop"], aliases: [["stop"]], arguments: "<job>...",
  summary: "Stop running jobs",
  details: """
    Their files and logs are deleted by the next garbage collection. Volumes and
    variables stay. So do sticky disks, until -purge, unless required = false.
    """,
  flags: [
    detachFlag,
    .bool("purge", "Also delete the job's versions, run records, files, logs, sticky disks and claims on volumes."),
    .bool("global", "Stop a multiregion job in all its regions."),
    .bool("no-shutdown-delay", "Ignore shutdown_delay of groups and tasks."),
    .value("eval-priority", "priority", "The priority of the resulting evaluation."),
    .bool("yes", "Never ask: refuse a prefix instead of offering its match."),
    verboseFlag,
  ], completes: .jobs
) { invocation in
  guard !invocation.arguments.isEmpty else { throw UsageError("job stop takes at least one job") }
  let client = invocation.client
  var status: Int32 = 0
  for prefix in invocation.arguments {
    let identity: (id: String, namespace: String)
    do {
      identity = try invocation.job(prefix, .changing)
    } catch let failure as CommandFailure {
      // The others are stopped all the same.
      invocation.terminal.printError(failure.description)
      status = 1
      continue
    }
    var query = ["purge": invocation.has("purge") ? "true" : "false"]
    if invocation.has("global") { query["global"] = "true" }
    if invocation.has("no-shutdown-delay") { query["no_shutdown_delay"] = "true" }
    if let priority = try invocation.parsed.integer("eval-priority") { query["eval_priority"] = "\(priority)" }
    let response: JobRegisterResponse = try client.delete(
      "/v1/job/\(identity.id.pathEncoded)", query, namespace: identity.namespace)
    if !response.warnings.isEmpty { invocation.terminal.printError("Warning: \(response.warnings)") }
    if response.evalID.isNone { continue }
    if invocation.has("detach") {
      invocation.terminal.print("\(response.evalID)")
      continue
    }
    status = max(status, try Monitor(invocation).evaluation(response.evalID))
  }
  return status
}

let jobStart = Command(
  path: ["job", "start"], aliases: [["start"]], arguments: "<job>",
  summary: "Start the latest version of a stopped job",
  flags: [detachFlag, verboseFlag], completes: .jobs
) { invocation in
  let client = invocation.client
  let identity = try invocation.job(try invocation.onlyArgument(), .changing)
  let path = "/v1/job/\(identity.id.pathEncoded)"
  var job: Job = try client.get(path, namespace: identity.namespace)
  guard job.stop == true else {
    throw CommandFailure("Job \"\(identity.id)\" is not stopped: it is \(job.status?.rawValue ?? "there")")
  }
  job.stop = false
  var request = JobRegisterRequest()
  request.job = job
  // A job that changes between the two requests is not what was asked for.
  request.enforceIndex = true
  request.jobModifyIndex = job.jobModifyIndex ?? 0
  // The stop made a version of its own, which nobody wrote down.
  let versions: JobVersionsResponse = try client.get(path + "/versions", namespace: identity.namespace)
  if let written = versions.versions.first(where: { $0.stop != true })?.version {
    request.submission = try client.optional(
      path + "/submission", ["version": "\(written)"], namespace: identity.namespace)
  }
  let response: JobRegisterResponse = try client.put("/v1/jobs", body: request, namespace: identity.namespace)
  if response.evalID.isNone {
    invocation.terminal.print("Job registration successful")
    return 0
  }
  if invocation.has("detach") {
    invocation.terminal.print("\(response.evalID)")
    return 0
  }
  return try Monitor(invocation, wantsWorkingJob: true).evaluation(response.evalID)
}

let jobEval = Command(
  path: ["job", "eval"], arguments: "<job>", summary: "Create a new evaluation for a job",
  flags: [
    .bool("force-reschedule", "Reschedule failed allocations even if their policy does not allow it now."),
    detachFlag, verboseFlag,
  ], completes: .jobs
) { invocation in
  let identity = try invocation.job(try invocation.onlyArgument(), .changing)
  var request = JobEvaluateRequest()
  request.jobID = identity.id
  request.evalOptions.forceReschedule = invocation.has("force-reschedule")
  let response: JobRegisterResponse = try invocation.client.put(
    "/v1/job/\(identity.id.pathEncoded)/evaluate", body: request, namespace: identity.namespace)
  if invocation.has("detach") {
    invocation.terminal.print("Created eval ID: \"\(invocation.shown(response.evalID))\"")
    return 0
  }
  return try Monitor(invocation, isRepair: true).evaluation(response.evalID)
}

/// Asks on the terminal; anything but "y" or "yes" is a no.
func confirm(_ question: String, _ terminal: Terminal) -> Bool {
  terminal.write(Printed(message: question).text)
  return ["y", "yes"].contains((readLine() ?? "").lowercased())
}
