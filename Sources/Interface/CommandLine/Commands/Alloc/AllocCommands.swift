internal import Codec
internal import Glibc
internal import Linux
internal import Locks
internal import Model

let allocStatus = Command(
  path: ["alloc", "status"], aliases: [["alloc-status"]], arguments: "<allocation>",
  summary: "Show the status of an allocation, its tasks and their events",
  flags: readFlags + [
    .bool("short", "Print one line per task."), .bool("stats", "Show detailed resource usage of the tasks."),
    verboseFlag, uiFlag,
  ], completes: .allocations
) { invocation in
  let client = invocation.client
  guard !invocation.arguments.isEmpty else {
    guard let answer = try invocation.fetch([AllocationListStub].self, "/v1/allocations") else { return 0 }
    invocation.terminal.print(allocationTable(answer, invocation))
    return 0
  }
  let allocation = try invocation.allocation(try invocation.onlyArgument(), .reading)
  if try invocation.printedRaw(JSON.encode(allocation)) { return 0 }
  let terminal = invocation.terminal
  terminal.print(
    Table.keyValues(
      allocationPairs(allocation, invocation) + reschedulingPairs(allocation, invocation)
        + (invocation.has("verbose") ? metricPairs(allocation) : [])))
  printAddresses(allocation, terminal)
  printChecks(allocation, invocation)
  printCSIVolumes(of: allocation, invocation)
  if invocation.has("short") {
    printShortTasks(allocation, terminal)
    return 0
  }
  // Usage comes from the node, which may be out of reach: the rest is shown all the same.
  let usage: AllocResourceUsage? =
    allocation.clientStatus == .running ? try? client.get("/v1/client/allocation/\(allocation.id)/stats") : nil
  for name in taskNames(allocation) { printTask(name, allocation, usage?.tasks[name], invocation) }
  if invocation.has("verbose"), let metrics = allocation.metrics { printMetrics(metrics, terminal) }
  return 0
}

private func allocationPairs(_ allocation: Allocation, _ invocation: Invocation) -> [(key: String, value: String)] {
  let now = invocation.clock()
  func time(_ nanoseconds: Int64) -> String {
    invocation.has("verbose")
      ? TimeText.absolute(nanoseconds: nanoseconds) : TimeText.relative(nanoseconds: nanoseconds, now: now)
  }
  var pairs: [(key: String, value: String)] = [
    ("ID", allocation.id.description), ("Eval ID", invocation.shown(allocation.evalID)), ("Name", allocation.name),
    ("Node ID", invocation.shown(allocation.nodeID)), ("Node Name", allocation.nodeName), ("Job ID", allocation.jobID),
    ("Job Version", "\(allocation.job?.version ?? allocation.jobVersion)"),
    ("Client Status", allocation.clientStatus.rawValue), ("Client Description", allocation.shownDescription),
    ("Desired Status", allocation.desiredStatus.rawValue), ("Desired Description", allocation.desiredDescription),
    ("Created", time(allocation.createTime)), ("Modified", time(allocation.modifyTime)),
  ]
  if let cause = allocation.endCause { pairs.append(("End Cause", cause.rawValue)) }
  if let network = allocation.networkStatus {
    let addresses = [network.address, network.addressIPv6].filter { !$0.isEmpty }.joined(separator: ", ")
    if !addresses.isEmpty { pairs.append(("Network Address", "\(addresses) (\(network.interfaceName))")) }
  }
  if !allocation.deploymentID.isNone {
    pairs.append(("Deployment ID", invocation.shown(allocation.deploymentID)))
    let health = allocation.deploymentStatus?.healthy.map { $0 ? "healthy" : "unhealthy" } ?? "unset"
    pairs.append(("Deployment Health", health))
    if allocation.deploymentStatus?.canary == true { pairs.append(("Canary", "true")) }
  }
  if allocation.isStandby { pairs.append(("Standby", "true")) }
  for (image, digest) in allocation.imageDigests.sorted(by: { $0.key < $1.key }) {
    pairs.append(("Image", "\(image)@\(digest)"))
  }
  if !allocation.previousAllocation.isNone {
    pairs.append(("Previous Alloc ID", invocation.shown(allocation.previousAllocation)))
  }
  if !allocation.nextAllocation.isNone {
    pairs.append(("Replacement Alloc ID", invocation.shown(allocation.nextAllocation)))
  }
  if !allocation.followupEvalID.isNone {
    pairs.append(("Follow-up Eval ID", invocation.shown(allocation.followupEvalID)))
  }
  if !allocation.preemptedByAllocation.isNone {
    pairs.append(("Preempted By", invocation.shown(allocation.preemptedByAllocation)))
  }
  if !allocation.preemptedAllocations.isEmpty {
    pairs.append(("Preempted", allocation.preemptedAllocations.map(invocation.shown).joined(separator: ", ")))
  }
  return pairs
}

/// How often the allocation's line was rescheduled, of how many times where there is a limit, and when the next time is.
private func reschedulingPairs(_ allocation: Allocation, _ invocation: Invocation) -> [(key: String, value: String)] {
  var pairs: [(key: String, value: String)] = []
  let attempts = allocation.rescheduleTracker?.events.count ?? 0
  let policy = allocation.job?.taskGroups.first { $0.name == allocation.taskGroup }?.reschedulePolicy
  if let limit = policy?.attempts, limit > 0, policy?.unlimited != true,
    attempts > 0 || allocation.clientStatus == .failed
  {
    pairs.append(("Reschedule Attempts", "\(attempts)/\(limit)"))
  } else if attempts > 0 {
    pairs.append(("Reschedule Attempts", "\(attempts)"))
  }
  // The evaluation may be collected already: then the time is past.
  if allocation.clientStatus == .failed, allocation.nextAllocation.isNone, !allocation.followupEvalID.isNone,
    let next: Evaluation = try? invocation.client.get("/v1/evaluation/\(allocation.followupEvalID)"),
    let wait = waitText(next, now: invocation.clock())
  {
    pairs.append(("Reschedule Eligibility", wait))
  }
  return pairs
}

/// How long an evaluation waits for its time, such as "25s from now"; nil for one that doesn't.
func waitText(_ evaluation: Evaluation, now: Int64) -> String? {
  guard evaluation.status == .pending, let until = evaluation.waitUntil, until.nanoseconds > now else { return nil }
  return "\(spanText(seconds: (until.nanoseconds - now) / 1_000_000_000)) from now"
}

/// What was looked at to place the allocation.
private func metricPairs(_ allocation: Allocation) -> [(key: String, value: String)] {
  guard let metrics = allocation.metrics else { return [] }
  return [
    ("Evaluated Nodes", "\(metrics.nodesEvaluated)"), ("Filtered Nodes", "\(metrics.nodesFiltered)"),
    ("Exhausted Nodes", "\(metrics.nodesExhausted)"), ("Allocation Time", "\(metrics.allocationTime)"),
    ("Failures", "\(metrics.coalescedFailures)"),
  ]
}

private func printAddresses(_ allocation: Allocation, _ terminal: Terminal) {
  guard let shared = allocation.allocatedResources?.shared, !shared.ports.isEmpty else { return }
  let dynamic = Set(shared.networks.flatMap { $0.dynamicPorts.map(\.label) })
  let mode = shared.networks.first.map { $0.mode.isEmpty || $0.mode == "host" ? "" : " (mode = \"\($0.mode)\")" } ?? ""
  terminal.print("\nAllocation Addresses\(mode):")
  let rows = shared.ports.map { port -> [String] in
    let to = port.to > 0 && port.to != port.value ? " -> \(port.to)" : ""
    return ["*\(port.label)", dynamic.contains(port.label) ? "yes" : "no", "\(hostPort(port.hostIP, port.value))\(to)"]
  }
  terminal.print(Table.columns(["Label", "Dynamic", "Address"], rows))
}

/// Tasks in the order of the jobspec, then any that only the states know.
private func taskNames(_ allocation: Allocation) -> [String] {
  let group = allocation.job?.taskGroups.first { $0.name == allocation.taskGroup }
  let known = group?.tasks.map(\.name) ?? []
  return known + allocation.taskStates.keys.filter { !known.contains($0) }.sorted()
}

private func printShortTasks(_ allocation: Allocation, _ terminal: Terminal) {
  let rows = taskNames(allocation).map { name -> [String] in
    let state = allocation.taskStates[name] ?? TaskState()
    let last = state.events.last
    return [
      name, allocation.shownState(of: state), last?.type.rawValue ?? "",
      TimeText.absolute(nanoseconds: last?.time ?? 0),
    ]
  }
  terminal.print("\n" + terminal.bold("Tasks"))
  terminal.print(Table.columns(["Name", "State", "Last Event", "Time"], rows))
}

private func printTask(
  _ name: String, _ allocation: Allocation, _ usage: TaskResourceUsage?, _ invocation: Invocation
) {
  let terminal = invocation.terminal
  let state = allocation.taskStates[name] ?? TaskState()
  var kind = ""
  let task = allocation.job?.taskGroups.first { $0.name == allocation.taskGroup }?.tasks.first { $0.name == name }
  if let lifecycle = task?.lifecycle { kind = " (\(lifecycle.hook)\(lifecycle.sidecar ? " sidecar" : ""))" }
  terminal.print(
    "\n"
      + terminal.bold(
        "Task \"\(name)\"\(kind) is \"\(allocation.shownState(of: state))\(state.failed ? " (failed)" : "")\""))
  if let resources = allocation.allocatedResources?.tasks[name] {
    terminal.print("Task Resources:")
    let cpu = usage?.resourceUsage?.cpuStats.map { "\(Int($0.totalTicks.rounded()))/" } ?? ""
    let memory =
      usage?.resourceUsage?.memoryStats.map { bytesText(Int(clamping: $0.rss > 0 ? $0.rss : $0.usage)) + "/" } ?? ""
    let ports = allocation.allocatedResources?.shared.ports ?? []
    let disk = allocation.allocatedResources.map { bytesText(Int($0.shared.diskMB) << 20) } ?? ""
    var row = [
      "\(cpu)\(resources.cpu.cpuShares) MHz", "\(memory)\(bytesText(Int(resources.memory.memoryMB) << 20))", disk,
      ports.isEmpty ? " " : "\(ports[0].label): \(hostPort(ports[0].hostIP, ports[0].value))",
    ]
    var header = ["CPU", "Memory", "Disk", "Addresses"]
    if !resources.cpu.reservedCores.isEmpty {
      header.insert("Cores", at: 1)
      row.insert(resources.cpu.reservedCores.map(String.init).joined(separator: ","), at: 1)
    }
    var rows = [row]
    if resources.memory.memoryMaxMB > 0 {
      rows.append([" ", "Max: \(bytesText(Int(resources.memory.memoryMaxMB) << 20))", " ", " "])
    }
    for port in ports.dropFirst() {
      rows.append([" ", " ", " ", "\(port.label): \(hostPort(port.hostIP, port.value))"])
    }
    terminal.print(Table.columns(header, rows))
  }
  if let used = usage?.resourceUsage, !used.pressure.isEmpty {
    terminal.print("\nTask Pressure:")
    terminal.print(Table.columns(PressureText.header, [PressureText.cells(used)]))
  }
  printDeviceStats(usage, detailed: invocation.has("stats"), terminal)
  if invocation.has("stats"), let usage { printUsage(usage, terminal) }
  terminal.print("\nTask Events:")
  terminal.print(
    Table.keyValues([
      ("Started At", TimeText.absolute(nanoseconds: state.startedAt.nanoseconds, inUTC: true)),
      ("Finished At", TimeText.absolute(nanoseconds: state.finishedAt.nanoseconds, inUTC: true)),
      ("Total Restarts", "\(state.restarts)"),
      ("Last Restart", TimeText.absolute(nanoseconds: state.lastRestart.nanoseconds, inUTC: true)),
    ]))
  terminal.print("\nRecent Events:")
  let rows = state.events.reversed().map { event in
    [TimeText.absolute(nanoseconds: event.time), event.type.rawValue, event.displayMessage]
  }
  terminal.print(Table.columns(["Time", "Type", "Description"], rows))
}

private func printUsage(_ usage: TaskResourceUsage, _ terminal: Terminal) {
  if let memory = usage.resourceUsage?.memoryStats {
    terminal.print("\nMemory Stats")
    terminal.print(
      Table.columns(
        ["Cache", "Max Usage", "RSS", "Swap", "Usage"],
        [[memory.cache, memory.maxUsage, memory.rss, memory.swap, memory.usage].map { bytesText(Int(clamping: $0)) }]))
  }
  if let cpu = usage.resourceUsage?.cpuStats {
    terminal.print("\nCPU Stats")
    func percent(_ value: Double) -> String { "\((value * 100).rounded() / 100)%" }
    terminal.print(
      Table.columns(
        ["Percent", "System Mode", "User Mode", "Throttled Periods", "Throttled Time"],
        [
          [
            percent(cpu.percent), percent(cpu.systemMode), percent(cpu.userMode), "\(cpu.throttledPeriods)",
            "\(cpu.throttledTime)",
          ]
        ]))
  }
}

private func printDeviceStats(_ usage: TaskResourceUsage?, detailed: Bool, _ terminal: Terminal) {
  guard let groups = usage?.resourceUsage?.deviceStats, !groups.isEmpty else { return }
  terminal.print("\nDevice Stats")
  if !detailed { return terminal.print(Table.keyValues(DeviceStatsText.summary(groups))) }
  for (device, rows) in DeviceStatsText.details(groups) { terminal.print(Table.keyValues([("Device", device)] + rows)) }
}

private func printMetrics(_ metrics: AllocMetric, _ terminal: Terminal) {
  let lines = placementFailureLines(metrics)
  if lines.isEmpty && metrics.scoreMetaData.isEmpty { return }
  terminal.print("\n" + terminal.bold("Placement Metrics"))
  for line in lines { terminal.print("  \(line)") }
  let names = Array(Set(metrics.scoreMetaData.flatMap(\.scores.keys))).sorted()
  let rows = metrics.scoreMetaData.map { meta in
    [meta.nodeID.description] + names.map { scoreText(meta.scores[$0] ?? 0) } + [scoreText(meta.normScore)]
  }
  if !rows.isEmpty { terminal.print(Table.columns(["Node"] + names + ["final score"], rows)) }
}

/// A score with at most three decimals.
private func scoreText(_ score: Double) -> String {
  let thousandths = Int((score * 1000).rounded())
  return "\(Double(thousandths) / 1000)"
}

let allocLogs = Command(
  path: ["alloc", "logs"], aliases: [["logs"]], arguments: "<allocation> [task]",
  summary: "Print a task's standard output or error",
  flags: [
    .bool("f", "Keep printing new output as it is written."),
    .bool("stderr", "Print standard error instead of standard output."),
    .bool("stdout", "Print standard output. This is the default, except that -f alone follows both streams."),
    .bool("tail", "Print only the last -n lines or -c bytes. Default: 10 lines."),
    .value("n", "lines", "With -tail: the number of lines."), .value("c", "bytes", "With -tail: the number of bytes."),
    .value("task", "name", "The task. Required if the allocation has several."),
    verboseFlag,
  ] + LogFilter.flags + someAllocationFlags, completes: .allocations
) { invocation in
  try invocation.expectArguments(1...2)
  let filter: LogFilter = try .init(invocation)
  if !filter.isEmpty, invocation.parsed.value("c") != nil {
    throw UsageError("-since, -until, -grep and -timestamps work on lines: give -n in place of -c")
  }
  let namedTask = invocation.parsed.value("task") ?? invocation.arguments.dropFirst().first
  let allocation = try givenAllocation(invocation.arguments[0], task: namedTask, .reading, invocation)
  let task = try chosenTask(allocation, namedTask)
  guard !invocation.has("stderr") || !invocation.has("stdout") else {
    throw UsageError("give one of -stdout and -stderr")
  }
  let path = "/v1/client/fs/logs/\(allocation.id)"
  @Sendable func show(_ stream: String, on descriptor: Int32) throws {
    guard !filter.isEmpty else {
      return try printFile(
        path, ["task": task, "type": stream], allocation, follow: invocation.has("f"), on: descriptor, invocation)
    }

    var query: [String: String] = filter.query
    query["follow"] = "\(invocation.has("f"))"
    if invocation.has("tail") { query["tail"] = "\(try invocation.parsed.integer("n") ?? 10)" }
    let log: TaskLog.Name = .init(allocation: allocation.id, namespace: allocation.namespace, task: task, kind: stream)
    try invocation.client.search(log, query) { lines in
      if lines.isGap { invocation.terminal.printError(log.gapWarning) }
      invocation.terminal.write(bytes: lines.data.bytes, to: descriptor)
    }
  }
  guard invocation.has("f"), !invocation.has("stderr"), !invocation.has("stdout") else {
    try show(invocation.has("stderr") ? "stderr" : "stdout", on: STDOUT_FILENO)
    return 0
  }
  // Both are followed: each request holds its thread.
  let failure = Mutex<String?>(nil)
  let errors = try JoinableThread(stackBytes: 1 << 20) {
    do {
      try show("stderr", on: STDERR_FILENO)
    } catch {
      failure.withLock { $0 = "\(error)" }
    }
  }
  try show("stdout", on: STDOUT_FILENO)
  // The task is over: what is left of its standard error comes at once.
  errors.join()
  if let failure = failure.withLock({ $0 }) { throw CommandFailure(failure) }
  return 0
}

/// Prints a log or a file of an allocation as -tail, -n, -c and -f of the command line ask.
/// - Parameter path: of an endpoint that takes origin, offset and follow.
private func printFile(
  _ path: String, _ query: [String: String], _ allocation: Allocation, follow: Bool,
  on descriptor: Int32 = STDOUT_FILENO,
  _ invocation: Invocation
) throws {
  let client = invocation.client
  var query = query
  query["plain"] = "true"
  query["follow"] = "false"
  if invocation.has("tail") {
    query["origin"] = "end"
    if let count = try invocation.parsed.integer("c") {
      query["offset"] = "\(count)"
    } else {
      let end = try lastLines(count: try invocation.parsed.integer("n") ?? 10) { offset in
        query["offset"] = "\(offset)"
        return try client.raw(path, query, namespace: allocation.namespace)
      }
      guard follow else { return invocation.terminal.write(bytes: end, to: descriptor) }
      // What is written between the two requests moves the beginning by as much.
      query["offset"] = "\(end.count)"
    }
  }
  query["follow"] = "\(follow)"
  try client.stream(path, query, namespace: allocation.namespace) {
    invocation.terminal.write(bytes: $0, to: descriptor)
  }
}

/// The last `count` lines of something that can be read from its end.
/// - Parameter read: the last so many bytes, fewer when there are fewer.
func lastLines(count: Int, read: (Int) throws -> [UInt8]) rethrows -> [UInt8] {
  guard count > 0 else { return [] }
  // Most lines are shorter than this; where they are not, more is read. A file may also be one line, or a hole of a terabyte.
  var offset = min(count, 1 << 20) * 160
  let most = max(offset * 8, 4 << 20)
  while true {
    let bytes = try read(offset)
    let lines = bytes.dropLast().count { $0 == 0x0A }
    if lines >= count || bytes.count < offset || offset >= most { return lastLines(of: bytes, count: count) }
    offset *= 8
  }
}

/// The last `count` lines of a text; an unfinished last line counts.
func lastLines(of bytes: [UInt8], count: Int) -> [UInt8] {
  var remaining = count
  var position = bytes.count
  if bytes.last == 0x0A { position -= 1 }
  while position > 0 {
    if bytes[position - 1] == 0x0A {
      remaining -= 1
      if remaining == 0 { break }
    }
    position -= 1
  }
  return Array(bytes[position...])
}

/// How commands are told that any allocation of a job will do.
let someAllocationFlags: [Flag] = [
  .bool("job", "Treat the first argument as a job and pick one of its allocations, preferring a running one."),
  .value("group", "name", "With -job: pick an allocation of this group."),
]

/// The allocation that a command's first argument means, by its own id or, with -job, by its job's.
/// - Parameter task: with -job, an allocation that has this task is picked.
func givenAllocation(_ argument: String, task: String?, _ intent: Intent, _ invocation: Invocation) throws -> Allocation
{
  let group = invocation.parsed.value("group")
  if invocation.has("job") {
    return try someAllocation(ofJob: try invocation.job(argument, intent), group: group, task: task, invocation.client)
  }
  if group != nil { throw UsageError("-group is for -job: an allocation is of one group") }
  return try invocation.allocation(argument, intent)
}

/// The newest running allocation of a job, or its newest when none runs.
/// - Parameter task: narrows the choice if some allocation has it. Otherwise the caller says what is missing.
func someAllocation(
  ofJob identity: (id: String, namespace: String), group: String?, task: String?, _ client: APIClient
) throws -> Allocation {
  let all: [AllocationListStub] = try client.get(
    "/v1/job/\(identity.id.pathEncoded)/allocations", namespace: identity.namespace)
  let ofGroup = all.filter { group == nil || $0.taskGroup == group }
  let withTask = ofGroup.filter { $0.taskStates.keys.contains { $0 == task } }
  let found = withTask.isEmpty ? ofGroup : withTask
  let running = found.filter { $0.clientStatus == .running }
  guard let chosen = (running.isEmpty ? found : running).max(by: { $0.createIndex < $1.createIndex }) else {
    throw CommandFailure("No allocations for job \"\(identity.id)\"" + (group.map { " and group \"\($0)\"" } ?? ""))
  }
  return try client.get("/v1/allocation/\(chosen.id)")
}

func chosenTask(_ allocation: Allocation, _ name: String?) throws(CommandFailure) -> String {
  let tasks = taskNames(allocation)
  if let name {
    guard tasks.contains(name) else {
      throw CommandFailure(
        "Allocation \"\(allocation.id.short)\" has no task \"\(name)\": it has \(tasks.joined(separator: ", "))")
    }
    return name
  }
  // A job with `uses` or a private service has not asked for the proxy's task.
  let own = tasks.filter { PrivateName(parsing: $0) == nil }
  guard own.count == 1 else {
    throw CommandFailure(
      "Allocation \"\(allocation.id.short)\" has several tasks, name one of them: \(tasks.joined(separator: ", "))")
  }
  return own[0]
}

let allocFS = Command(
  path: ["alloc", "fs"], aliases: [["fs"]], arguments: "<allocation> [path]",
  summary: "List or print files in an allocation's directory",
  flags: [
    .bool("H", "Print sizes in bytes (the default)."),
    .bool("stat", "Show the file's metadata instead of its content."),
    .bool("f", "Keep printing data as it is appended to the file."),
    .bool("tail", "Print only the end of the file."),
    .value("n", "lines", "With -tail: the number of lines."), .value("c", "bytes", "With -tail: the number of bytes."),
    verboseFlag,
  ] + someAllocationFlags, completes: .allocations
) { invocation in
  try invocation.expectArguments(1...2)
  let client = invocation.client
  let path = invocation.arguments.count > 1 ? invocation.arguments[1] : "/"
  let allocation = try givenAllocation(invocation.arguments[0], task: taskName(in: path), .reading, invocation)
  let base = "/v1/client/fs"
  let info: AllocFileInfo = try client.get(
    "\(base)/stat/\(allocation.id)", ["path": path], namespace: allocation.namespace)
  if invocation.has("stat") {
    invocation.terminal.print(fileTable([info], invocation))
    return 0
  }
  if info.isDir {
    let files: [AllocFileInfo] = try client.get(
      "\(base)/ls/\(allocation.id)", ["path": path], namespace: allocation.namespace)
    invocation.terminal.print(fileTable(files, invocation))
    return 0
  }
  if invocation.has("f") || invocation.has("tail") {
    try printFile(
      "\(base)/stream/\(allocation.id)", ["path": path], allocation, follow: invocation.has("f"), invocation)
    return 0
  }
  try client.stream("\(base)/cat/\(allocation.id)", ["path": path], namespace: allocation.namespace) { chunk in
    invocation.terminal.write(bytes: chunk)
  }
  return 0
}

/// The task that a path in an allocation's directory names: `web` for `web/local/a` and for `alloc/logs/web.stdout.0`.
private func taskName(in path: String) -> String? {
  let parts = path.split(separator: "/").filter { $0 != "." }
  guard parts.starts(with: ["alloc", "logs"]), parts.count == 3 else { return parts.first.map(String.init) }
  return parts[2].split(separator: ".").dropLast(2).joined(separator: ".")
}

private func fileTable(_ files: [AllocFileInfo], _ invocation: Invocation) -> Printed {
  let rows = files.map { file in
    [
      file.fileMode, "\(file.size)",
      TimeText.absolute(nanoseconds: file.modTime.nanoseconds), file.isDir ? file.name + "/" : file.name,
    ]
  }
  return Table.columns(["Mode", "Size", "Modified Time", "Name"], rows)
}

let allocStop = Command(
  path: ["alloc", "stop"], arguments: "<allocation>", summary: "Stop and reschedule an allocation",
  details: """
    The replacement starts without its files, except for volumes and a sticky disk.
    """,
  flags: [
    detachFlag,
    .bool("no-shutdown-delay", "Ignore shutdown_delay of the group and its tasks."), verboseFlag,
  ], completes: .allocations
) { invocation in
  let allocation = try invocation.allocation(try invocation.onlyArgument(), .changing)
  let query = invocation.has("no-shutdown-delay") ? ["no_shutdown_delay": "true"] : [:]
  let response: AllocStopResponse = try invocation.client.put(
    "/v1/allocation/\(allocation.id)/stop", query, body: JSONObject(), namespace: allocation.namespace)
  if invocation.has("detach") {
    invocation.terminal.print("\(response.evalID)")
    return 0
  }

  let status = try Monitor(invocation, isRepair: true).evaluation(response.evalID)
  guard status == JobExitStatus.succeeded, allocation.clientStatus == .unknown else { return status }

  // With `disconnect { replace = false }` the evaluation succeeds, and changes nothing.
  let now: Allocation = try invocation.client.get("/v1/allocation/\(allocation.id)", namespace: allocation.namespace)
  guard now.clientStatus == .unknown, now.desiredStatus == .run, now.nextAllocation.isNone else { return status }

  let reason = try invocation.client.whyNotReplaced(now)
  invocation.terminal.printError("Allocation \"\(invocation.shown(now.id))\": \(reason)")
  return JobExitStatus.blocked
}

let allocRestart = Command(
  path: ["alloc", "restart"], arguments: "<allocation> [task]", summary: "Restart the tasks of an allocation in place",
  flags: [
    .value("task", "name", "Act only on this task."),
    .bool("all-tasks", "Also restart finished tasks, in lifecycle order."),
    verboseFlag,
  ], completes: .allocations
) { invocation in
  try invocation.expectArguments(1...2)
  let allocation = try invocation.allocation(invocation.arguments[0], .changing)
  var body = JSONObject()
  if let task = invocation.parsed.value("task") ?? invocation.arguments.dropFirst().first {
    body["TaskName"] = .string(try chosenTask(allocation, task))
  }
  if invocation.has("all-tasks") { body["AllTasks"] = true }
  _ = try CommandFailure.wrapping("Failed to restart allocation") {
    try invocation.client.send(
      "/v1/client/allocation/\(allocation.id)/restart", body: body, namespace: allocation.namespace)
  }
  return 0
}

let allocSignal = Command(
  path: ["alloc", "signal"], arguments: "<allocation> [task]", summary: "Send a signal to the tasks of an allocation",
  flags: [
    .value("s", "signal", "The signal to send. Default: SIGKILL."), .value("task", "name", "Act only on this task."),
    verboseFlag,
  ], completes: .allocations
) { invocation in
  try invocation.expectArguments(1...2)
  let allocation = try invocation.allocation(invocation.arguments[0], .changing)
  var body = JSONObject()
  body["Signal"] = .string(invocation.parsed.value("s") ?? "SIGKILL")
  if let task = invocation.parsed.value("task") ?? invocation.arguments.dropFirst().first {
    body["Task"] = .string(try chosenTask(allocation, task))
  }
  try invocation.client.send(
    "/v1/client/allocation/\(allocation.id)/signal", body: body, namespace: allocation.namespace)
  return 0
}
