internal import Codec
internal import Linux
internal import Model

let waitFlag: Flag = .bool(
  "wait", "Follow the batch job until it has ended, print its output, and exit with its task's status.")

/// `-wait`: prints a job's output until it is dead, and then how it has ended.
/// - Parameter index: of the job's registration.
/// - Returns: 0 if all its work is complete; else the exit status of the first task that failed for good, or 1.
func waitForEnd(of id: String, in namespace: String?, since index: UInt64, _ invocation: Invocation) throws -> Int32 {
  let terminal: Terminal = invocation.terminal
  let run: BatchRun = BatchRun(id: id, namespace: namespace, client: invocation.client, terminal: terminal)
  let purged: CommandFailure = CommandFailure("Job \"\(id)\" was purged, so its result is not known")
  guard let job = try run.wait(until: { _ in true }) else { throw purged }
  if job.periodic != nil, job.status != .dead {
    throw CommandFailure("Job \"\(id)\" is periodic, so it has no end to wait for")
  }
  terminal.print("Waiting for job \"\(id)\" to end")
  let first: [AllocationListStub] = try run.allocations()
  let earlier: Set<Identifier> = Set(
    first.filter {
      $0.createIndex < index && $0.jobVersion != job.version && ($0.hasEnded || $0.desiredStatus != .run)
    }.map(\.id))
  let finishOutput: () -> Void = try printOutput(of: job, first, ignoring: earlier, invocation)
  let ended: Job? = try run.wait { $0.status == .dead }
  finishOutput()
  guard let ended else { throw purged }
  let outcome: BatchOutcome = BatchOutcome(try run.allocations().filter { !earlier.contains($0.id) }, of: ended)
  let rows: [[String]] = outcome.last.map {
    [invocation.shown($0.id), $0.taskGroup, $0.clientStatus.rawValue, $0.knownEndCause?.rawValue ?? ""]
  }
  if !rows.isEmpty { terminal.print(Table.columns(["ID", "Task Group", "Status", "End Cause"], rows)) }
  if ended.version != job.version, ended.stop != true {
    terminal.printError("The job was changed meanwhile: this is the result of version \(ended.version ?? 0)")
  }

  // The allocations supply the task's exit status. Whether the job has failed is for its health to say.
  let health: JobHealth? = try invocation.client.health(of: ended.identity)
  var status: Int32 = JobExitStatus.succeeded
  if !outcome.isComplete(job, given: health) {
    status = outcome.failure?.status ?? JobExitStatus.failed
    if let failure = outcome.failure { terminal.printError(failure.reason) }

    let isTold: Bool = outcome.failure != nil && health?.allocID.isNone == false
    if let reason = health?.reason, !reason.isEmpty, !isTold { terminal.printError("Job \"\(id)\": \(reason)") }
  }
  terminal.print("Job \"\(id)\" \(status == 0 ? "completed" : ended.stop == true ? "was stopped" : "failed")")
  return status
}

/// Prints the job's logs on a thread. Lines have a prefix unless the job is one task.
/// - Returns: what waits for the rest, once the job has ended.
private func printOutput(
  of job: Job, _ first: [AllocationListStub], ignoring earlier: Set<Identifier>, _ invocation: Invocation
) throws -> () -> Void {
  let isOneTask: Bool =
    job.type == .batch && job.taskGroups.count == 1
    && job.taskGroups.allSatisfy {
      $0.tasks.count { PrivateName(parsing: $0.name) == nil } == 1 && ($0.count ?? 1) == 1
    }
  let selection = try JobLogSelection(job, id: job.id, namespace: job.namespace ?? "default", invocation)
  let follower: JobLogFollower = JobLogFollower(selection, invocation.replacing(["no-prefix": "\(isOneTask)"]))
  let thread: JoinableThread = try JoinableThread(stackBytes: 1 << 20) {
    do { try follower.follow(first, ignoring: earlier) } catch {
      invocation.terminal.printError("The job's output is not shown: \(error)")
    }
  }
  return {
    follower.refresh()
    thread.join()
    if follower.missed.isEmpty { return }
    invocation.terminal.printError(
      "Output of \(counted(follower.missed.count, "allocation")) may be missing: the logs are disabled, "
        + "or were deleted before they were read (see the client's gc_max_allocs)")
  }
}
