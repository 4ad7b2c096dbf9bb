internal import Codec
internal import Cron
internal import Linux
internal import Model

let jobStatus = Command(
  path: ["job", "status"], arguments: "[job]", summary: "List jobs, or show one",
  flags: readFlags + [
    .bool("short", "Omit allocations and deployments."),
    .bool("evals", "Show the job's evaluations."),
    .bool("all-allocs", "Include allocations of earlier jobs with the same ID."),
    verboseFlag, uiFlag,
  ], completes: .jobs
) { invocation in
  try invocation.expectArguments(0...1)
  guard let prefix = invocation.arguments.first else { return try listJobs(invocation) }
  return try showJob(prefix, invocation)
}

private func listJobs(_ invocation: Invocation) throws -> Int32 {
  let client = invocation.client
  let jobs: [JobListStub] = try client.get("/v1/jobs")
  if try invocation.printedRaw(value: .array(jobs.map { try statusDocument($0.id, $0.namespace, invocation) })) {
    return 0
  }
  if jobs.isEmpty {
    invocation.terminal.print("No running jobs")
    return 0
  }
  invocation.terminal.print(
    jobTable(jobs, showsNamespace: client.settings.namespace == "*", health: HealthColumns(invocation)))
  return 0
}

/// One job as `-json` and `-t` see it. The job's specification is what `job inspect` prints.
private func statusDocument(_ id: String, _ namespace: String?, _ invocation: Invocation) throws -> JSONValue {
  func part(_ name: String, _ query: [String: String] = [:]) throws -> JSONValue {
    try invocation.client.get("/v1/job/\(id.pathEncoded)/\(name)", query, namespace: namespace)
  }
  return [
    "Summary": try part("summary"),
    "Allocations": try part("allocations", invocation.has("all-allocs") ? ["all": "true"] : [:]),
    "LatestDeployment": try part("deployment"), "Evaluations": try part("evaluations"),
    "Health": (try? part("health")) ?? .null,
  ]
}

/// The table of jobs that `job status` and `node pool jobs` show.
func jobTable(_ jobs: [JobListStub], showsNamespace: Bool, health: HealthColumns = HealthColumns()) -> Printed {
  var header = ["ID"]
  if showsNamespace { header.append("Namespace") }
  header += ["Type", "Priority", "Status", "Submit Date"] + health.header
  let rows = jobs.map { job -> [String] in
    let type = job.type + (job.periodic ? "/periodic" : "") + (job.parameterizedJob ? "/parameterized" : "")
    let status = job.stop ? "\(job.status) (stopped)" : job.status
    return [job.id] + (showsNamespace ? [job.namespace] : []) + [
      type, "\(job.priority)", status, TimeText.absolute(nanoseconds: job.submitTime),
    ] + health.cells(of: job)
  }
  return Table.columns(header, rows)
}

private func showJob(_ prefix: String, _ invocation: Invocation) throws -> Int32 {
  let client = invocation.client
  let identity = try invocation.job(prefix, .reading)
  let path = "/v1/job/\(identity.id.pathEncoded)"
  if try invocation.printedRaw(value: .array([statusDocument(identity.id, identity.namespace, invocation)])) {
    return 0
  }
  let job: Job = try client.get(path, namespace: identity.namespace)
  let terminal = invocation.terminal
  let health: JobHealth? = try? client.get(path + "/health", namespace: identity.namespace)
  terminal.print(Table.keyValues(jobPairs(job, now: invocation.clock()) + healthPairs(health, invocation)))
  if invocation.has("short") { return 0 }

  let summary: JobSummary = try client.get(path + "/summary", namespace: identity.namespace)
  printSummary(job, summary, terminal)
  if job.launchesChildren { return try printChildren(of: job, invocation) }
  printGroupHealth(health, terminal)
  printDisks(of: job, invocation)
  try printDependencies(of: job, invocation)
  let evaluations: [Evaluation] = try client.get(path + "/evaluations", namespace: identity.namespace)
  if invocation.has("evals") { printEvaluations(evaluations, invocation) }
  printPlacementFailures(evaluations, terminal) { try? client.get(path + "/why", namespace: identity.namespace) }
  let deployment: Deployment? = try client.optional(path + "/deployment", namespace: identity.namespace)
  let query = invocation.has("all-allocs") ? ["all": "true"] : [:]
  let allocations: [AllocationListStub] = try client.get(path + "/allocations", query, namespace: identity.namespace)
  printFutureAttempts(of: job, allocations, evaluations, invocation)
  printLastOutput(health, beside: deployment, invocation)
  if let deployment, !deployment.id.isNone { printDeployment(deployment, invocation) }
  terminal.print("\n" + terminal.bold("Allocations"))
  terminal.print(allocations.isEmpty ? "No allocations placed" : allocationTable(allocations, invocation))
  return 0
}

private func jobPairs(_ job: Job, now: Int64) -> [(key: String, value: String)] {
  let status = (job.status?.rawValue ?? "") + (job.stop == true ? " (stopped)" : "")
  var pairs: [(key: String, value: String)] = [
    ("ID", job.id), ("Name", job.name ?? ""), ("Submit Date", TimeText.absolute(nanoseconds: job.submitTime ?? 0)),
    ("Type", job.type?.rawValue ?? ""), ("Priority", "\(job.priority ?? 0)"),
    ("Datacenters", job.datacenters.joined(separator: ",")), ("Namespace", job.namespace ?? ""),
    ("Node Pool", job.nodePool ?? ""), ("Status", status), ("Periodic", "\(job.periodic != nil)"),
    ("Parameterized", "\(job.isParameterized)"),
  ]
  if let next = nextLaunch(of: job, now: now) { pairs.append(("Next Periodic Launch", next)) }
  if let parent = job.parentID, !parent.isEmpty { pairs.append(("Parent Job", parent)) }
  return pairs
}

/// When a periodic job runs next and how long that is from now; nil for another job. Reckoned with this host's clock and
/// time zones, which need not be the servers'.
func nextLaunch(of job: Job, now: Int64) -> String? {
  guard job.isPeriodic, !job.isParameterized, job.stop != true else { return nil }
  let schedule = job.periodic?.schedule { name in
    // A zone whose file can't be read is unknown here.
    name.isEmpty ? .utc : TimeZone.named(name) { try? Files.read($0, limit: TimeZone.largestFile) }
  }
  guard let next = schedule?.nextLaunch(after: Timestamp(nanoseconds: now)) else { return nil }

  let seconds = (next.nanoseconds - now) / 1_000_000_000
  return "\(TimeText.absolute(nanoseconds: next.nanoseconds)) (\(spanText(seconds: seconds)) from now)"
}

/// The jobs that were launched from a periodic or parameterized one, the newest first.
private func printChildren(of job: Job, _ invocation: Invocation) throws -> Int32 {
  let all: [JobListStub] = try invocation.client.get(
    "/v1/jobs", ["prefix": job.id + "/"], namespace: job.namespace)
  let children = all.filter { $0.parentID == job.id }.sorted { $0.createIndex > $1.createIndex }
  let health = HealthColumns(invocation, prefix: job.id + "/", namespace: job.namespace)
  let title = job.isParameterized ? "Dispatched Jobs" : "Previously Launched Jobs"
  invocation.terminal.print("\n" + invocation.terminal.bold(Printed(title)))
  invocation.terminal.print(
    children.isEmpty
      ? (job.isParameterized
        ? "No dispatched instances of parameterized job found" : "No instances of periodic job found")
      : Table.columns(["ID", "Status"] + health.header, children.map { [$0.id, $0.status] + health.cells(of: $0) }))
  return 0
}

private func printSummary(_ job: Job, _ summary: JobSummary, _ terminal: Terminal) {
  if job.launchesChildren, let children = summary.children {
    if let parameters = job.parameterizedJob, job.isParameterized {
      func list(_ keys: [String]) -> String { keys.isEmpty ? "<none>" : keys.sorted().joined(separator: ", ") }
      let limit: [(key: String, value: String)] = parameters.maxRunning.map { [("Max Running", "\($0)")] } ?? []
      terminal.print("\n" + terminal.bold("Parameterized Job"))
      terminal.print(
        Table.keyValues(
          [
            ("Payload", parameters.payload.isEmpty ? "optional" : parameters.payload),
            ("Required Metadata", list(parameters.metaRequired)), ("Optional Metadata", list(parameters.metaOptional)),
          ] + limit))
    }
    terminal.print("\n" + terminal.bold("\(job.isParameterized ? "Parameterized" : "Children") Job Summary"))
    terminal.print(
      Table.columns(
        ["Pending", "Running", "Dead"], [["\(children.pending)", "\(children.running)", "\(children.dead)"]]))
    return
  }
  terminal.print("\n" + terminal.bold("Summary"))
  let rows = summary.summary.sorted { $0.key < $1.key }.map { name, group in
    [
      name, "\(group.queued)", "\(group.starting)", "\(group.running)", "\(group.failed)", "\(group.complete)",
      "\(group.lost)", "\(group.unknown)",
    ]
  }
  terminal.print(
    Table.columns(["Task Group", "Queued", "Starting", "Running", "Failed", "Complete", "Lost", "Unknown"], rows))
}

private func printEvaluations(_ evaluations: [Evaluation], _ invocation: Invocation) {
  let rows = evaluations.sorted { $0.createIndex > $1.createIndex }.map { evaluation in
    [
      invocation.shown(evaluation.id), "\(evaluation.priority)", evaluation.triggeredBy.rawValue,
      evaluation.status.rawValue,
      evaluation.status == .blocked ? "N/A - In Progress" : "\(!evaluation.failedTGAllocs.isEmpty)",
    ]
  }
  invocation.terminal.print("\n" + invocation.terminal.bold("Evaluations"))
  invocation.terminal.print(Table.columns(["ID", "Priority", "Triggered By", "Status", "Placement Failures"], rows))
}

private func printPlacementFailures(_ evaluations: [Evaluation], _ terminal: Terminal, why: () -> JobWhyResponse?) {
  guard let blocked = evaluations.filter({ $0.status == .blocked }).max(by: { $0.createIndex < $1.createIndex }) else {
    return
  }
  let before = evaluations.first { $0.id == blocked.previousEval }
  var failures = blocked.failedTGAllocs.isEmpty ? before?.failedTGAllocs ?? [:] : blocked.failedTGAllocs

  // An evaluation tells how it was. Nomad sends nothing newer.
  for group in why()?.groups ?? [] where !group.waitReason.isZero { failures[group.name] = group.metrics }
  guard !failures.isEmpty else { return }
  terminal.print("\n" + terminal.bold("Placement Failure"))
  for (group, metric) in failures.sorted(by: { $0.key < $1.key }) {
    terminal.print("Task Group \"\(group)\":")
    for text in placementFailureLines(metric) { terminal.print("  \(text)") }
  }
}

/// When failed allocations are tried again: for each group the next time.
private func printFutureAttempts(
  of job: Job, _ allocations: [AllocationListStub], _ evaluations: [Evaluation], _ invocation: Invocation
) {
  let now = invocation.clock()
  var next: [String: Evaluation] = [:]
  for allocation in allocations where allocation.clientStatus == .failed && allocation.nextAllocation.isNone {
    // A new version places its instances anew, without a link to the ones that had failed.
    let isSuperseded: Bool = allocations.contains {
      $0.name == allocation.name && $0.createIndex > allocation.createIndex
        && ($0.nodeID == allocation.nodeID || !job.runsOnEveryNode)
    }
    guard allocation.desiredStatus == .run, job.stop != true, !isSuperseded,
      let evaluation = evaluations.first(where: { $0.id == allocation.followupEvalID }),
      waitText(evaluation, now: now) != nil
    else { continue }
    let earliest = next[allocation.taskGroup]?.waitUntil
    if earliest.map({ (evaluation.waitUntil ?? $0) < $0 }) ?? true { next[allocation.taskGroup] = evaluation }
  }
  if next.isEmpty { return }
  let rows = next.sorted { $0.key < $1.key }.map { group, evaluation in
    [group, invocation.shown(evaluation.id), waitText(evaluation, now: now) ?? ""]
  }
  invocation.terminal.print("\n" + invocation.terminal.bold("Future Rescheduling Attempts"))
  invocation.terminal.print(Table.columns(["Task Group", "Eval ID", "Eval Time"], rows))
}

private func printDeployment(_ deployment: Deployment, _ invocation: Invocation) {
  let terminal = invocation.terminal
  terminal.print("\n" + terminal.bold("Latest Deployment"))
  terminal.print(
    Table.keyValues([
      ("ID", invocation.shown(deployment.id)), ("Status", deployment.status.rawValue),
      ("Description", deployment.statusDescription),
    ]) + deploymentDetails(deployment, invocation))
}

/// The table of allocations that `job status`, `node status` and others show, newest first.
func allocationTable(_ allocations: [AllocationListStub], _ invocation: Invocation) -> Printed {
  let now = invocation.clock()
  let verbose = invocation.has("verbose")
  let sorted = allocations.sorted { $0.createIndex == $1.createIndex ? $0.id < $1.id : $0.createIndex > $1.createIndex }
  let rows = sorted.map { allocation -> [String] in
    let times =
      verbose
      ? [TimeText.absolute(nanoseconds: allocation.createTime), TimeText.absolute(nanoseconds: allocation.modifyTime)]
      : [
        TimeText.relative(nanoseconds: allocation.createTime, now: now),
        TimeText.relative(nanoseconds: allocation.modifyTime, now: now),
      ]
    let places =
      verbose
      ? ["\(allocation.evalID)", "\(allocation.nodeID)", allocation.nodeName] : [invocation.shown(allocation.nodeID)]
    return [invocation.shown(allocation.id)] + places + [
      allocation.taskGroup, "\(allocation.jobVersion)", allocation.desiredStatus.rawValue,
      allocation.clientStatus.rawValue,
    ] + times
  }
  let places = verbose ? ["Eval ID", "Node ID", "Node Name"] : ["Node ID"]
  let marks: [Printed] = sorted.filter {
    $0.clientStatus == .running && StatusText.reportsExcessDisk($0.clientDescription)
  }
  .map { "\nAllocation \(invocation.shown($0.id)) exceeds its ephemeral_disk" }
  return Table.columns(
    ["ID"] + places + ["Task Group", "Version", "Desired", "Status", "Created", "Modified"], rows)
    + marks.reduce(marks.isEmpty ? "" : "\n", +)
}

let jobAllocs = Command(
  path: ["job", "allocs"], arguments: "<job>", summary: "List the allocations of a job",
  flags: readFlags + [.bool("all", "Include those of earlier jobs with the same ID."), verboseFlag], completes: .jobs
) { invocation in
  let client = invocation.client
  let identity = try invocation.job(try invocation.onlyArgument(), .reading)
  let bytes = try client.raw(
    "/v1/job/\(identity.id.pathEncoded)/allocations", invocation.has("all") ? ["all": "true"] : [:],
    namespace: identity.namespace)
  guard let allocations = try invocation.decode([AllocationListStub].self, bytes) else { return 0 }
  invocation.terminal.print(allocations.isEmpty ? "No allocations placed" : allocationTable(allocations, invocation))
  return 0
}

let jobDeployments = Command(
  path: ["job", "deployments"], arguments: "<job>", summary: "List the deployments of a job",
  flags: readFlags + [
    .bool("latest", "Show only the latest deployment."),
    .bool("all", "Include those of earlier jobs with the same ID."), verboseFlag,
  ],
  completes: .jobs
) { invocation in
  let client = invocation.client
  let identity = try invocation.job(try invocation.onlyArgument(), .reading)
  if invocation.has("latest") {
    let latest: Deployment? = try client.get(
      "/v1/job/\(identity.id.pathEncoded)/deployment", namespace: identity.namespace)
    if let latest { return try show(latest, invocation) }
    invocation.terminal.print("No deployment found")
    return 0
  }
  let bytes = try client.raw("/v1/job/\(identity.id.pathEncoded)/deployments", namespace: identity.namespace)
  if try invocation.printedRaw(bytes) { return 0 }
  let deployments = try JSON.decode([Deployment].self, from: bytes).sorted { $0.createIndex > $1.createIndex }
  invocation.terminal.print(deployments.isEmpty ? "No deployments found" : deploymentTable(deployments, invocation))
  return 0
}
