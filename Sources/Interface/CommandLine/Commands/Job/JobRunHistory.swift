internal import Codec
internal import Model

/// `job history -runs`: a table of the recorded runs, then the logs of the latest failure, or of every run with `-full`.
func printRunHistory(_ invocation: Invocation) throws -> Int32 {
  for flag in ["p", "diff-version", "diff-tag"] where invocation.has(flag) || invocation.parsed.value(flag) != nil {
    throw UsageError("-\(flag) compares versions and cannot be combined with -runs")
  }
  let (id, all) = try recordedRuns(of: try invocation.onlyArgument(), invocation)
  let version: UInt64? = try invocation.parsed.unsigned("version")
  let runs: [TaskRun] = all.filter { version == nil || $0.jobVersion == version }
  if try invocation.printedRaw(JSON.encode(runs)) { return 0 }
  let terminal = invocation.terminal
  guard !runs.isEmpty else {
    terminal.print("No run of job \"\(id)\" is recorded. A run is recorded when a task ends.")
    return 0
  }
  terminal.print(
    Table.columns(
      ["Finished", "Job", "Version", "Alloc ID", "Task", "Outcome", "Exit", "Duration", "CPU Time", "Peak Memory"],
      runs.map { row(of: $0, invocation) }))
  for run in invocation.has("full") ? runs : Array(runs.filter(\.isFailure).prefix(1)) {
    printDetails(of: run, invocation)
  }
  return 0
}

/// The exact ID is tried first, because a job that was garbage collected is in no list.
private func recordedRuns(of prefix: String, _ invocation: Invocation) throws -> (id: String, runs: [TaskRun]) {
  let client = invocation.client
  if !prefix.isEmpty, let runs: [TaskRun] = try client.optional("/v1/job/\(prefix.pathEncoded)/runs") {
    return (prefix, runs)
  }
  let job = try invocation.job(prefix, .reading)
  return (job.id, try client.get("/v1/job/\(job.id.pathEncoded)/runs", namespace: job.namespace))
}

private func row(of run: TaskRun, _ invocation: Invocation) -> [String] {
  func rounded(_ time: Nanoseconds) -> String { "\(Nanoseconds(time.count / 1_000_000 * 1_000_000))" }
  let known: [String] = [
    TimeText.absolute(nanoseconds: run.finishedAt.nanoseconds), run.jobID, "\(run.jobVersion)",
    invocation.shown(run.allocationID), run.task, run.outcome,
  ]
  if run.startedAt.isZero { return known + ["-", "-", "-", "-"] }
  let limit: String = run.memoryLimitBytes > 0 ? " of " + bytesText(Int(clamping: run.memoryLimitBytes)) : ""
  return known + [
    run.signal > 0 ? "signal \(run.signal)" : "\(run.exitCode)", rounded(max(run.finishedAt - run.startedAt, .zero)),
    rounded(run.cpuTime), run.peakMemoryBytes > 0 ? bytesText(Int(clamping: run.peakMemoryBytes)) + limit : "-",
  ]
}

private func printDetails(of run: TaskRun, _ invocation: Invocation) {
  let terminal = invocation.terminal
  terminal.print(
    "\n"
      + terminal.bold(
        "Task \"\(run.task)\" of \(invocation.shown(run.allocationID)) on \(run.nodeName), attempt \(run.attempt): \(run.outcome)"
      ))
  if !run.message.isEmpty { terminal.print(run.message) }
  for (name, log) in [("stdout", run.stdout), ("stderr", run.stderr)] where !log.bytes.isEmpty {
    let lines = log.bytes.last == UInt8(ascii: "\n") ? log.bytes.dropLast() : log.bytes[...]
    terminal.print(
      terminal.bold("--- end of \(name) ---") + "\n" + Printed(lines: String(decoding: lines, as: UTF8.self)))
  }
}
