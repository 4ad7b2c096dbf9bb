internal import Codec
internal import HTTP
internal import Model

let jobLogs = Command(
  path: ["job", "logs"], arguments: "<job>", summary: "Print the output of all allocations of a job",
  flags: [
    .bool("f", "Keep printing new output, also of allocations that start later, until the job has ended."),
    .bool("stdout", "Print only standard output."), .bool("stderr", "Print only standard error."),
    .bool("tail", "Begin with the last -n lines of each log. Default: 10 lines."),
    .value("n", "lines", "With -tail: the number of lines."),
    .value("group", "name", "Print only the allocations of this group."),
    .value("task", "name", "Print only the tasks of this name."),
    .bool("running", "Leave out the allocations that have already ended."),
    .bool("no-prefix", "Do not begin lines with the allocation and task."), verboseFlag,
  ] + LogFilter.flags, completes: .jobs
) { invocation in
  let lines: Int? = try invocation.parsed.integer("n")
  if let lines, lines < 0 || !invocation.has("tail") { throw UsageError("-n takes 0 or more lines, and needs -tail") }
  let filter: LogFilter = try .init(invocation)
  let identity = try invocation.job(try invocation.onlyArgument(), .reading)
  let job: Job = try invocation.client.get("/v1/job/\(identity.id.pathEncoded)", namespace: identity.namespace)
  let selection = try JobLogSelection(job, id: identity.id, namespace: identity.namespace, invocation)
  let first: [AllocationListStub] = try selection.allocations()
  let ended: Set<Identifier> = invocation.has("running") ? Set(first.filter(\.hasEnded).map(\.id)) : []
  let tail: Int? = invocation.has("tail") ? lines ?? 10 : nil
  let follows: Bool = invocation.has("f")

  let names: [TaskLog.Name] = first.filter { !ended.contains($0.id) }.flatMap(selection.logs)
  var merge: LogMerge = .init(names.map { TaskLog($0, tail: tail, filter: filter, invocation) }, isFollowed: follows)
  var code: Int32 = 0
  let logs: [TaskLog] = try merge.print { name, error in
    let answer: APIError? = error as? APIError
    // These would be the answer for every log.
    if answer?.isAboutPermission == true || answer?.status == .badRequest && !filter.isEmpty { throw error }
    // The follower tries again, and tells of what still fails.
    if follows { return }

    // A node deletes the directories of ended allocations.
    let isDeleted: Bool = answer?.isMissingOnNode == true && first.contains { $0.id == name.allocation && $0.hasEnded }
    invocation.terminal.printError("\(name): \(isDeleted ? "the node no longer has this log" : "\(error)")")
    if !isDeleted { code = 1 }
  }

  if follows {
    try JobLogFollower(selection, invocation).follow(first, continuing: logs, filter: filter, ignoring: ended)
  }
  return code
}

/// Which logs `job logs` prints.
struct JobLogSelection: Sendable {
  private let id: String
  private let namespace: String
  /// Its allocations are those of the jobs that it launches.
  let isParent: Bool
  private let group: String?
  private let task: String?
  private let kinds: [String]
  private let client: APIClient

  init(_ job: Job, id: String, namespace: String, _ invocation: Invocation) throws(CommandFailure) {
    (self.id, self.namespace, client) = (id, namespace, invocation.client)
    isParent = !job.dispatched && (job.periodic != nil || job.parameterizedJob != nil)
    let (group, task) = (invocation.parsed.value("group"), invocation.parsed.value("task"))
    (self.group, self.task) = (group, task)
    let asked: [String] = ["stdout", "stderr"].filter(invocation.has)
    kinds = asked.isEmpty ? ["stdout", "stderr"] : asked
    let groups = job.taskGroups.filter { group == nil || $0.name == group }
    if let group, groups.isEmpty {
      let names: String = job.taskGroups.compactMap(\.name).joined(separator: ", ")
      throw CommandFailure("Job \"\(id)\" has no group \"\(group)\": it has \(names)")
    }
    let tasks: [String] = groups.flatMap { $0.tasks.map(\.name) }
    if let task, !tasks.contains(task) {
      throw CommandFailure("Job \"\(id)\" has no task \"\(task)\": it has \(tasks.joined(separator: ", "))")
    }
  }

  /// The oldest first.
  func allocations() throws -> [AllocationListStub] {
    let all: [AllocationListStub] =
      if isParent {
        try client.get("/v1/allocations", ["filter": "JobID contains \(JSON.text(id + "/"))"], namespace: namespace)
      } else {
        try client.optional("/v1/job/\(id.pathEncoded)/allocations", namespace: namespace) ?? []
      }
    return all.filter { allocation in
      (group == nil || allocation.taskGroup == group)
        && (!isParent || ["/periodic-", "/dispatch-"].contains { allocation.jobID.hasPrefix(id + $0) })
    }.sorted { ($0.createIndex, $0.name) < ($1.createIndex, $1.name) }
  }

  /// Waits until the job's allocations have changed after `index`, or for some time.
  /// - Returns: their index and number; nil if the request fails. Launches have no common index, so a parent waits for any write,
  ///   and has no number.
  func waitForChange(after index: UInt64) -> (index: UInt64, count: Int?)? {
    if isParent { return client.waitForWrite(after: index).map { ($0, nil) } }

    let answer: (value: [AllocationListStub], index: UInt64)? = try? client.blocking(
      "/v1/job/\(id.pathEncoded)/allocations", after: index, namespace: namespace)
    return answer.map { ($0.index, $0.value.count) }
  }

  /// Whether the job is dead or purged.
  func jobHasEnded() throws -> Bool {
    let job: Job? = try client.optional("/v1/job/\(id.pathEncoded)", namespace: namespace)
    return job.map { $0.status == .dead } ?? true
  }

  /// The logs of the tasks that have started.
  func logs(of allocation: AllocationListStub) -> [TaskLog.Name] {
    allocation.taskStates.filter { (task == nil || $0.key == task) && !$0.value.startedAt.isZero }.keys.sorted()
      .flatMap { task in
        kinds.map { TaskLog.Name(allocation: allocation.id, namespace: namespace, task: task, kind: $0) }
      }
  }
}

extension AllocationListStub {
  var hasEnded: Bool { [.complete, .failed, .lost].contains(clientStatus) }
}

extension APIError {
  var isAboutPermission: Bool { status == .forbidden || status == .unauthorized }

  /// A node that cannot be reached gets a 404 too, as in Nomad, and only the text tells the two apart.
  var isMissingOnNode: Bool { status == .notFound && !text.hasPrefix("No path to node") }
}
