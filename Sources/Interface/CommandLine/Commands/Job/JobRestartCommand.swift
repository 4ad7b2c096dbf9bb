internal import Codec
internal import HTTP
internal import Linux
internal import Model

let jobRestart = Command(
  path: ["job", "restart"], arguments: "<job>", summary: "Restart or reschedule the allocations of a job, in batches",
  details: """
    A batch begins when it leaves no more than -batch-size instances of a service
    unavailable, counting those of failures, updates and drains, but not those that
    fit on no node. Allocations that do not serve go first. With -reschedule the
    replacements start without their files, except for volumes and sticky disks.

    Exit status: 0 if every restarted instance is available again, which takes
    min_healthy_time; 1 otherwise, or if the job should run and nothing of it does.
    """,
  flags: [
    .bool("all-tasks", "Also restart finished tasks, in lifecycle order."),
    .value("batch-size", "number", "Allocations per batch, as a number or a percentage such as 25%. Default: 1."),
    .value("batch-wait", "time", "The time between batches, such as 10s, or \"ask\" to prompt. Default: 0."),
    .bool("force", "Begin each batch without waiting for unavailable instances."),
    .repeated("group", "name", "Restart only allocations of this group. May be repeated."),
    .repeated("task", "name", "Restart only this task. May be repeated."),
    .value(
      "on-error", "action", "What to do after an error: \"ask\" (the default) or \"fail\".",
      completion: .oneOf(["ask", "fail"])),
    .bool("reschedule", "Stop and replace the allocations instead of restarting them in place."),
    .bool("no-shutdown-delay", "With -reschedule: ignore shutdown_delay of the group and its tasks."),
    .bool("yes", "Do not prompt: continue after errors and between batches."), verboseFlag,
  ], completes: .jobs
) { invocation in
  let client = invocation.client
  let terminal = invocation.terminal
  let tasks = invocation.parsed.all("task")
  if invocation.has("reschedule"), !tasks.isEmpty || invocation.has("all-tasks") {
    throw UsageError("-reschedule replaces whole allocations: leave -task and -all-tasks out")
  }
  if let action = invocation.parsed.value("on-error"), !["ask", "fail"].contains(action) {
    throw UsageError("-on-error is \"ask\" or \"fail\", not \"\(action)\"")
  }
  if invocation.has("all-tasks"), !tasks.isEmpty { throw UsageError("give one of -task and -all-tasks") }
  let identity = try invocation.job(try invocation.onlyArgument(), .changing)
  let groups = invocation.parsed.all("group")
  let all: [AllocationListStub] = try client.get(
    "/v1/job/\(identity.id.pathEncoded)/allocations", namespace: identity.namespace)
  let running = all.filter { allocation in
    allocation.clientStatus == .running && allocation.desiredStatus == .run
      && (groups.isEmpty || groups.contains(allocation.taskGroup))
      && (tasks.isEmpty || tasks.contains { allocation.taskStates[$0] != nil })
  }.sorted { ($0.name, $0.id) < ($1.name, $1.id) }
  if running.isEmpty { throw try nothingToRestart(of: JobIdentity(identity.namespace, identity.id), invocation) }
  // A name that is misspelt must not pass because another one is right.
  if let idle = groups.first(where: { name in !running.contains { $0.taskGroup == name } }) {
    throw CommandFailure("No running allocation of job \"\(identity.id)\" is of group \"\(idle)\"")
  }
  if let idle = tasks.first(where: { name in !running.contains { $0.taskStates[name] != nil } }) {
    throw CommandFailure("No running allocation of job \"\(identity.id)\" has a task \"\(idle)\"")
  }

  if invocation.has("reschedule"), running[0].jobType == JobType.sysbatch.rawValue {
    throw CommandFailure("Allocations of a sysbatch job are not replaced when they are stopped: leave -reschedule out")
  }
  if invocation.has("reschedule"), running[0].jobType == JobType.batch.rawValue {
    let job: Job = try client.get("/v1/job/\(identity.id.pathEncoded)", namespace: identity.namespace)
    if job.gang == true {
      throw CommandFailure("A gang is rescheduled as a whole: `serai alloc stop \(running[0].id.short)` does that")
    }
  }
  let size = try batchSize(invocation.parsed.value("batch-size") ?? "1", of: running.count)
  let wait = try BatchWait(invocation.parsed.value("batch-wait") ?? "0s")
  if case .ask = wait, !terminal.isInteractive, !invocation.has("yes") {
    throw UsageError("-batch-wait=ask needs a terminal to ask on: give a time, or -yes")
  }
  var run = RestartRun(JobIdentity(identity.namespace, identity.id), invocation, wait: wait, tasks: tasks)
  return try run.restart(running, batchSize: size)
}

/// Says why no allocation is selected.
private func nothingToRestart(of job: JobIdentity, _ invocation: Invocation) throws -> CommandFailure {
  let groups = try invocation.client.health(of: job)?.groups ?? []
  let names = invocation.parsed.all("group")
  if !groups.isEmpty, let unknown = Set(names).subtracting(groups.map(\.name)).min() {
    return CommandFailure("Job \"\(job.id)\" has no group \"\(unknown)\"")
  }

  let selected = groups.filter { names.isEmpty || names.contains($0.name) }
  guard let group = selected.first(where: { $0.wanted > 0 || !$0.waitReason.isZero }) else {
    return CommandFailure("No allocations to restart")
  }
  let cause = group.reason.isEmpty ? "no running allocation has such a task" : group.reason
  return CommandFailure("No allocations to restart: \(cause)")
}

/// What happens between two batches.
private enum BatchWait {
  case pause(Nanoseconds)
  case ask

  init(_ text: String) throws(UsageError) {
    if text == "ask" {
      self = .ask
    } else if let pause = Nanoseconds(parsing: text), pause >= .zero {
      self = .pause(pause)
    } else {
      throw UsageError("-batch-wait takes a time such as 10s, or \"ask\", not \"\(text)\"")
    }
  }
}

/// What was done about one allocation, and so what shows that it is over.
private enum RestartAction {
  case rescheduled(evaluation: Identifier)
  /// With the states that the restarted tasks had just before.
  case restartedInPlace([String: TaskState])
}

extension TaskState {
  /// Whether the task's node has reported a restart. Until then the servers still judge the process that is being stopped.
  /// - Parameter before: the task's state just before the restart was asked for.
  func showsRestart(since before: TaskState) -> Bool {
    guard before.state == .running else {
      // A restart ends the delay after a crash, which counts no further restart. Other tasks may never start, like a poststop task.
      let last = before.events.last
      return last?.type != .restarting || events.last?.time != last?.time
    }
    if state == .dead || isPaused { return true }
    guard restarts > before.restarts else { return false }

    // A task that cannot start any more is never seen running, but its restarts go on.
    return state == .running || restarts - before.restarts > 1
  }
}

/// One batch after the other.
private struct RestartRun {
  /// The default `healthy_deadline`.
  private static let longestWait: Nanoseconds = .minutes(5)
  /// A short wait for a check is not worth a line.
  private static let quietTime: Nanoseconds = .seconds(2)

  let job: JobIdentity
  let invocation: Invocation
  let tasks: [String]
  var wait: BatchWait
  var failures = 0

  init(_ job: JobIdentity, _ invocation: Invocation, wait: BatchWait, tasks: [String]) {
    self.job = job
    self.invocation = invocation
    self.wait = wait
    self.tasks = tasks
  }

  private func stamped(_ text: String) -> Printed {
    "\(TimeText.absolute(nanoseconds: invocation.clock())): \(text)"
  }
  private func heading(_ text: String) {
    invocation.terminal.print(invocation.terminal.bold("==> ") + stamped(text))
  }
  private func line(_ text: String) { invocation.terminal.print("    " + stamped(text)) }

  mutating func restart(_ allocations: [AllocationListStub], batchSize size: Int) throws -> Int32 {
    heading("Restarting \(allocations.count) \(allocations.count == 1 ? "allocation" : "allocations")")
    var remaining: [AllocationListStub] = allocations
    var restarted: [(old: AllocationListStub, current: Identifier)] = []
    var batch: [AllocationListStub] = []
    for number in allocations.indices where !remaining.isEmpty {
      if number > 0, try !proceed() { return 1 }
      batch = try nextBatch(of: remaining, after: batch, size: size)
      remaining.removeAll { allocation in batch.contains { $0.id == allocation.id } }

      if size > 1, size < allocations.count {
        heading("Restarting \(ordinal(number + 1)) batch of \(batch.count) allocations")
      }
      // All of a batch go at once; the next batch waits until they are available again.
      var actions: [Identifier: RestartAction] = [:]
      for allocation in batch {
        do {
          actions[allocation.id] = try restart(allocation, batchSize: size)
        } catch {
          guard goesOn(after: error, allocation) else { return 1 }
        }
      }
      for allocation in batch {
        guard let action = actions[allocation.id] else { continue }
        do {
          let current = try waitUntilItRuns(allocation, after: action)
          if !invocation.has("force") { try waitUntilAvailable(current) }
          restarted.append((allocation, current))
        } catch {
          guard goesOn(after: error, allocation) else { return 1 }
        }
      }
    }

    // Success is counted from the instances that are available now: an early batch may have crashed since.
    for (old, current) in restarted {
      do { try waitUntilAvailable(current) } catch { report(error, old) }
    }
    if failures == 0, let health = try invocation.client.health(of: job), [.degraded, .failing].contains(health.status)
    {
      invocation.terminal.printError("Warning: job \"\(job.id)\" is \(health.status.rawValue): \(health.reason)")
    }

    heading("Finished job restart")
    let verdict =
      failures == 0
      ? "All allocations restarted successfully!" : "\(failures) of \(allocations.count) could not be restarted"
    invocation.terminal.print("\n\(verdict)")
    return failures == 0 ? 0 : 1
  }

  /// Waits until the job's disruption budgets let some of them go.
  private func nextBatch(of remaining: [AllocationListStub], after finished: [AllocationListStub], size: Int) throws
    -> [AllocationListStub]
  {
    let unchecked: [AllocationListStub] = Array(remaining.prefix(size))
    if invocation.has("force") { return unchecked }

    var request: RestartBatchRequest = .init()
    request.allocations = remaining.map(\.id)
    request.finished = finished.map(\.id)
    request.batchSize = size
    let path: String = "/v1/job/\(remaining[0].jobID.pathEncoded)/restart-batch"
    var reason: String = ""
    var hasSpoken = false
    var pacer = PollPacer(invocation.client)

    while pacer.waited < Self.longestWait {
      let answer: RestartBatch
      do {
        answer = try invocation.client.put(path, body: request, namespace: remaining[0].namespace)
      } catch let error as APIError where (400..<500).contains(error.status.rawValue) {
        // Nomad takes the path for the id of a job.
        return unchecked
      }

      // Without a reason they were collected meanwhile, which their restart will say.
      if !answer.allocations.isEmpty { return remaining.filter { answer.allocations.contains($0.id) } }
      if answer.reason.isEmpty { return unchecked }

      if !hasSpoken, pacer.waited >= Self.quietTime {
        line("Waiting: \(answer.reason)")
        hasSpoken = true
      }
      reason = answer.reason
      pacer.pause()
    }
    throw CommandFailure("\(remaining.count) not restarted after \(Self.longestWait): \(reason). -force does not wait")
  }

  /// Waits for the next batch; false when the user wants none.
  private mutating func proceed() throws -> Bool {
    if case .ask = wait {
      if invocation.has("yes") { return true }
      invocation.terminal.write(
        (invocation.terminal.bold("==> ") + stamped("Proceed with next batch? [Y/n/<duration>] ")).text)
      let answer = (readLine() ?? "n").lowercased()
      if answer.isEmpty || ["y", "yes"].contains(answer) { return true }
      guard let pause = Nanoseconds(parsing: answer), pause >= .zero else { return false }
      wait = .pause(pause)
      heading("Proceeding restarts with new wait time of \(pause)")
    }
    guard case .pause(let pause) = wait, pause > .zero else { return true }
    heading("Waiting \(pause) before restarting the next batch")
    // The user has asked for the pause; nothing ends it sooner.
    Clock.sleep(nanoseconds: pause.count)
    return true
  }

  private mutating func report(_ error: any Error, _ allocation: AllocationListStub) {
    invocation.terminal.printError("    Error: allocation \"\(invocation.shown(allocation.id))\": \(error)")
    failures += 1
  }

  /// Reports what went wrong with one allocation; false when the others are to be left alone. With -yes the rest is restarted
  /// all the same, unless -on-error says otherwise.
  private mutating func goesOn(after error: any Error, _ allocation: AllocationListStub) -> Bool {
    report(error, allocation)
    let action = invocation.parsed.value("on-error")
    if action == "fail" { return false }
    if invocation.has("yes"), action == nil { return true }
    return invocation.terminal.isInteractive && confirm("    Go on with the rest? [y/N] ", invocation.terminal)
  }

  private func restart(_ allocation: AllocationListStub, batchSize: Int) throws -> RestartAction {
    let client = invocation.client
    let what = "allocation \"\(invocation.shown(allocation.id))\" for group \"\(allocation.taskGroup)\""
    if invocation.has("reschedule") {
      line("Rescheduling \(what)")
      var query: [String: String] = ["prepare": "true"]
      query["max_parallel"] = String(invocation.has("force") ? Int32.max : Int32(clamping: batchSize))
      if invocation.has("no-shutdown-delay") { query["no_shutdown_delay"] = "true" }

      let response: AllocStopResponse = try client.put(
        "/v1/allocation/\(allocation.id)/stop", query, body: JSONObject(), namespace: allocation.namespace)
      return .rescheduled(evaluation: response.evalID)
    }

    // The list is as old as the command. Tasks may have restarted since, and a drain or an update may have replaced them.
    let current: Allocation = try client.get("/v1/allocation/\(allocation.id)", namespace: allocation.namespace)
    if current.desiredStatus != .run {
      // The verdict finds its replacement, or fails for lack of one.
      line("Skipping \(what), which has been stopped meanwhile")
      return .restartedInPlace([:])
    }

    let path = "/v1/client/allocation/\(allocation.id)/restart"
    let chosen: [String?] = tasks.isEmpty ? [nil] : tasks.filter { allocation.taskStates[$0] != nil }
    for task in chosen {
      var body = JSONObject()
      if let task { body["TaskName"] = .string(task) }
      if invocation.has("all-tasks") { body["AllTasks"] = true }
      let which = task.map { "task \"\($0)\"" } ?? (invocation.has("all-tasks") ? "all tasks" : "running tasks")
      line("Restarting \(which) in \(what)")
      try client.send(path, body: body, namespace: allocation.namespace)
    }
    return .restartedInPlace(current.taskStates.filter { tasks.isEmpty || tasks.contains($0.key) })
  }

  private func waitUntilAvailable(_ allocation: Identifier) throws {
    let watch = VerdictWatch(job, allocation: allocation, invocation)
    guard let verdict = try watch.wait(), verdict.outcome != .succeeded else { return }

    throw CommandFailure("it is not available after its restart: \(verdict.reason)")
  }

  /// - Returns: the allocation that the instance has now.
  private func waitUntilItRuns(_ allocation: AllocationListStub, after action: RestartAction) throws -> Identifier {
    switch action {
    case .rescheduled(let evaluation):
      let next = try waitForReplacement(of: allocation, evaluation, invocation)
      line("Allocation \"\(invocation.shown(next))\" takes its place")
      return next
    case .restartedInPlace(let before):
      if !before.isEmpty { try waitForRestart(of: allocation, since: before) }
      return allocation.id
    }
  }

  private func waitForRestart(of allocation: AllocationListStub, since before: [String: TaskState]) throws {
    try invocation.client.watch("/v1/allocation/\(allocation.id)", namespace: allocation.namespace) {
      (now: Allocation) -> Void? in
      if [.failed, .lost, .unknown].contains(now.clientStatus) {
        // The verdict has the cause, where the servers give one.
        try waitUntilAvailable(allocation.id)
        throw CommandFailure("it is \(now.clientStatus.rawValue) after its restart")
      }

      let isBack = before.allSatisfy { name, earlier in now.taskStates[name]?.showsRestart(since: earlier) == true }
      return isBack || now.isTerminal ? () : nil
    }
  }
}

/// 1st, 2nd, 3rd, 4th, 11th, 21st.
private func ordinal(_ number: Int) -> String {
  let isTeen = (11...13).contains(number % 100)
  switch number % 10 {
  case 1 where !isTeen: return "\(number)st"
  case 2 where !isTeen: return "\(number)nd"
  case 3 where !isTeen: return "\(number)rd"
  default: return "\(number)th"
  }
}

private func batchSize(_ text: String, of count: Int) throws(UsageError) -> Int {
  if text.hasSuffix("%"), let share = Int(text.dropLast()), (1...100).contains(share) {
    return max(1, (count * share + 99) / 100)
  }
  guard let size = Int(text), size > 0 else {
    throw UsageError("-batch-size takes a number from 1 or a share such as 25%, not \"\(text)\"")
  }
  return size
}

/// Fails if the scheduler keeps an allocation running for lack of a node.
private func requirePlace(for allocation: AllocationListStub, _ evaluation: Identifier, _ client: APIClient) throws {
  let done: Evaluation = try client.watch("/v1/evaluation/\(evaluation)", namespace: allocation.namespace) {
    (seen: Evaluation) in seen.status == .pending ? nil : seen
  }
  guard done.failedTGAllocs[allocation.taskGroup] != nil else { return }

  let all: [AllocationListStub] = try client.get(
    "/v1/job/\(allocation.jobID.pathEncoded)/allocations", namespace: allocation.namespace)
  let isKept: Bool = all.contains { $0.id == allocation.id && $0.desiredStatus == .run }
  guard isKept, !all.contains(where: { $0.previousAllocation == allocation.id && $0.desiredStatus == .run }) else {
    return
  }

  throw CommandFailure(
    "it keeps running, because no node has room for a replacement: see serai eval status \(evaluation.short)")
}

/// Returns when an allocation that was asked to leave is being stopped.
private func waitForPreparation(of allocation: AllocationListStub, _ invocation: Invocation) throws {
  let isKept: Bool = try invocation.client.watch("/v1/allocation/\(allocation.id)", namespace: allocation.namespace) {
    (old: Allocation) -> Bool? in
    if old.desiredStatus != .run || old.clientStatus != .running { return false }
    return old.desiredTransition.prepare == true ? nil : old.desiredTransition.migrate != true
  }
  guard isKept else { return }
  let all: [AllocationListStub] = try invocation.client.get(
    "/v1/job/\(allocation.jobID.pathEncoded)/allocations", namespace: allocation.namespace)
  let standby: AllocationListStub? = all.filter { $0.isStandby && $0.previousAllocation == allocation.id }.max {
    $0.createIndex < $1.createIndex
  }
  let cause: String? = standby?.taskStates.values.first(where: \.failed)?.events.last?.displayMessage
  throw CommandFailure(
    "it keeps running, because its replacement could not be prepared" + (cause.map { ": \($0)" } ?? ""))
}

private func waitForReplacement(
  of allocation: AllocationListStub, _ evaluation: Identifier, _ invocation: Invocation
) throws -> Identifier {
  let client = invocation.client
  try requirePlace(for: allocation, evaluation, client)
  try waitForPreparation(of: allocation, invocation)

  var next: Identifier = .none
  if allocation.jobType != JobType.system.rawValue { next = try successor(of: allocation, evaluation, client) }
  if next.isNone { next = try unnamedSuccessor(of: allocation, evaluation, client) }
  guard !next.isNone else {
    throw CommandFailure("no replacement could be placed: see serai eval status \(invocation.shown(evaluation))")
  }
  return try client.watch("/v1/allocation/\(next)", namespace: allocation.namespace) { (new: Allocation) in
    let isJudged = new.deploymentStatus?.healthy != nil && !new.isTerminal
    if new.clientStatus == .running || new.clientStatus == .complete || isJudged { return new.id }
    guard new.isTerminal else { return nil }
    let job = JobIdentity(allocation.namespace, allocation.jobID)
    let cause = try VerdictWatch(job, allocation: new.id, invocation).current().map { ": \($0.reason)" } ?? ""
    throw CommandFailure("its replacement \"\(invocation.shown(new.id))\" is \(new.clientStatus.rawValue)\(cause)")
  }
}

/// The allocation that a stopped one names as its next; none when the evaluation found no place for it.
private func successor(
  of allocation: AllocationListStub, _ evaluation: Identifier, _ client: APIClient
) throws -> Identifier {
  try client.watch("/v1/allocation/\(allocation.id)", namespace: allocation.namespace) { (old: Allocation) in
    if !old.nextAllocation.isNone { return old.nextAllocation }
    if old.clientStatus == .unknown { throw CommandFailure(try client.whyNotReplaced(old)) }

    let done: Evaluation = try client.get("/v1/evaluation/\(evaluation)", namespace: allocation.namespace)
    let isPlaceless = done.status == .complete && (!done.failedTGAllocs.isEmpty || old.clientStatus.isTerminal)
    return isPlaceless ? Identifier.none : nil
  }
}

/// Canaries and a system job's allocations don't name their successors.
private func unnamedSuccessor(
  of allocation: AllocationListStub, _ evaluation: Identifier, _ client: APIClient
) throws -> Identifier {
  try client.watch("/v1/evaluation/\(evaluation)", namespace: allocation.namespace) { (done: Evaluation) -> Void? in
    done.status == .pending ? nil : ()
  }
  let all: [AllocationListStub] = try client.get(
    "/v1/job/\(allocation.jobID.pathEncoded)/allocations", namespace: allocation.namespace)
  return all.filter { $0.takesPlace(of: allocation) }.max { $0.createIndex < $1.createIndex }?.id ?? .none
}

extension AllocationListStub {
  /// Whether it is a newer allocation of the same system job on the same node, or a newer copy of the same canary.
  func takesPlace(of old: AllocationListStub) -> Bool {
    guard taskGroup == old.taskGroup, createIndex > old.createIndex else { return false }
    if old.jobType == JobType.system.rawValue { return nodeID == old.nodeID }

    return name == old.name && deploymentStatus?.canary == true && old.deploymentStatus?.canary == true
  }
}
