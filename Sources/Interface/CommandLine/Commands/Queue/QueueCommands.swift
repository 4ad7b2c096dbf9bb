internal import Codec
internal import Model

let queueJobs: Command = Command(
  path: ["queue", "jobs"], summary: "List the jobs that wait, in their order",
  details: "Places count the jobs of all namespaces. A job that waits for a dependency has none yet.",
  flags: readFlags + [
    .value("per-page", "count", "How many jobs to show; at most 1000."),
    .value("page-token", "token", "The token of the page to start at, or how many jobs to skip."),
  ]
) { invocation in
  try invocation.expectArguments(0...0)
  let (bytes, nextPage): ([UInt8], String?) = try invocation.client.page("/v1/queue/jobs", try invocation.page)
  defer { invocation.printNextPage(nextPage) }
  guard let jobs = try invocation.decode([QueuedJob].self, bytes) else { return 0 }
  let now: Int64 = invocation.clock()
  let rows: [[String]] = jobs.map { job in
    [
      job.position > 0 ? "\(job.position)" : "-", job.jobID, job.namespace, job.tenant, "\(job.priority)",
      "\(job.allocations)", TimeText.relative(nanoseconds: job.submitTime, now: now),
      job.expectedStart > 0 ? TimeText.absolute(nanoseconds: job.expectedStart) : "unknown", job.reason,
    ]
  }
  let header: [String] = [
    "Place", "Job ID", "Namespace", "Tenant", "Priority", "Allocations", "Submitted", "Expected Start", "Reason",
  ]
  invocation.terminal.print(rows.isEmpty ? "No jobs are waiting" : Table.columns(header, rows))
  return 0
}

let queueTenants: Command = Command(
  path: ["queue", "tenants"], summary: "List who has used the cluster for batch work, the next in turn first",
  flags: readFlags
) { invocation in
  try invocation.expectArguments(0...0)
  let bytes: [UInt8] = try invocation.client.raw("/v1/queue/tenants", namespace: "*")
  guard let tenants = try invocation.decode([QueueTenant].self, bytes) else { return 0 }
  let rows: [[String]] = tenants.map { tenant in
    let (percent, score): (Double, Double) = (
      (tenant.usage * 1000).rounded() / 10, (tenant.score * 100).rounded() / 100
    )
    return [tenant.name, "\(percent)%", tenant.resource, "\(score)", "\(tenant.running)", "\(tenant.waiting)"]
  }
  let header: [String] = ["Tenant", "Recent Use", "Resource", "Score", "Running Allocations", "Waiting Jobs"]
  invocation.terminal.print(rows.isEmpty ? "No batch work has run recently" : Table.columns(header, rows))
  return 0
}

/// The chain of dependencies in `job status`.
func printDependencies(of job: Job, _ invocation: Invocation) throws {
  guard job.hasDependencies else { return }
  let links: [DependencyLink] = try invocation.client.get(
    "/v1/job/\(job.id.pathEncoded)/dependencies", namespace: job.namespace)
  if links.isEmpty { return }
  let rows: [[String]] = links.map {
    [$0.jobID, $0.taskGroup, "\($0.kind) \($0.name)", $0.status, $0.state, $0.reason]
  }
  invocation.terminal.print("\n" + invocation.terminal.bold("Dependencies"))
  invocation.terminal.print(Table.columns(["Job ID", "Task Group", "Waits For", "To Be", "State", "Reason"], rows))
}

extension BatchQueueConfiguration {
  /// The lines of `operator scheduler get-config`.
  var pairs: [(key: String, value: String)] {
    [
      ("Batch Queue", isFIFO ? "fifo" : "dynamic_priority"),
      ("Batch Queue Tenant", metadataKey.isEmpty ? "namespace" : "meta.\(metadataKey)"),
      ("Batch Queue Half-Life", "\(halfLife)"),
      ("Batch Queue Weights", isFIFO ? "" : "usage \(usageWeight), age \(ageWeight), size \(sizeWeight)"),
    ]
  }

  /// With the flags of `operator scheduler set-config`; nil if they change nothing.
  func changed(by invocation: Invocation) throws(UsageError) -> BatchQueueConfiguration? {
    var (new, weights): (BatchQueueConfiguration, BatchQueueWeights) = (self, config ?? BatchQueueWeights())
    new.type = invocation.parsed.value("batch-queue-type") ?? type
    new.tenantType = invocation.parsed.value("batch-queue-tenant-type") ?? tenantType
    new.metadataKey =
      invocation.parsed.value("batch-queue-metadata-key") ?? (new.tenantType == "metadata" ? metadataKey : "")
    if new.isFIFO { (weights.usageWeight, weights.ageWeight, weights.sizeWeight) = (nil, nil, nil) }
    weights.halfLife = try invocation.parsed.duration("batch-queue-half-life") ?? weights.halfLife
    weights.usageWeight = try invocation.parsed.integer("batch-queue-usage-weight") ?? weights.usageWeight
    weights.ageWeight = try invocation.parsed.integer("batch-queue-age-weight") ?? weights.ageWeight
    weights.sizeWeight = try invocation.parsed.integer("batch-queue-size-weight") ?? weights.sizeWeight
    new.config = weights == BatchQueueWeights() ? nil : weights
    return new == self ? nil : new
  }
}
