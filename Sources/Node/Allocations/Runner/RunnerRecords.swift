internal import Codec
internal import Lifecycle
internal import Model
internal import ServerConnection
internal import Workload

/// Makes the run records of an allocation's tasks.
extension AllocationRunner {
  /// Reports the runs that `input` ends. Call it before the machine handles the input.
  func recordRuns(endedBy input: AllocationMachine.Input) {
    for run in machine.runs(endedBy: input, now: Moment.now.wall) { record(run) }
    if let run = machine.failedPreparation(endedBy: input, now: .now) { record(run) }
  }

  private func record(_ run: TaskRun) {
    let name: String = run.task
    let files = AllocationFiles(directory: directory.path, tasks: [name])
    Task.detached { [id, reporter = context.runs] in
      var run = run
      run.allocationID = id
      if !run.startedAt.isZero {
        run.stdout = await Self.endOfLog(.stdout, of: name, in: files)
        run.stderr = await Self.endOfLog(.stderr, of: name, in: files)
      }
      await reporter.report(run.truncated)
    }
  }

  /// As much as can be read: the task may have removed its logs, and the record is worth keeping without them.
  private static func endOfLog(_ kind: LogKind, of task: String, in files: AllocationFiles) async -> Blob {
    var tail = Blob()
    var reader: LogReader? = try? await LogReader.open(
      files, task: task, kind: kind, offset: Int64(TaskRun.logBytes), fromEnd: true, follows: false,
      mayGrow: { false })
    while let frame = try? await reader?.next() { tail.bytes += frame.data.bytes }
    return tail
  }
}
