internal import Codec
internal import Model

let nodeDrain = Command(
  path: ["node", "drain"], aliases: [["node-drain"]], arguments: "<node>", summary: "Start or cancel draining a node",
  details: """
    A draining node accepts no new allocations. Services migrate as their migrate
    blocks allow, batch jobs may run until the deadline, and system jobs stop
    last. Only disks and host volumes with migrate = true take their data along.

    -enable first names the allocations that no other node would take, and why,
    on standard error.

    The command shows the moves of data. It exits with 1 if the drain is cancelled,
    or if a volume or a required disk with migrate = true misses the deadline.

    Exit status with -dry-run: 0 if every allocation has a place, 2 if not.
    """,
  flags: [
    .bool("enable", "Start a drain, or update the one in progress."), .bool("disable", "Cancel the drain in progress."),
    .value("deadline", "time", "The time after which all remaining allocations are stopped, such as 30m. Default: 1h."),
    .bool("force", "Stop all allocations immediately."), .bool("no-deadline", "Drain without a deadline."),
    .bool("ignore-system", "Leave system jobs running."),
    .bool("dry-run", "With -enable: only say which allocations have nowhere to go."),
    .bool("keep-ineligible", "With -disable: keep the node ineligible for scheduling."),
    .repeated("meta", "key=value", "Metadata to record with the drain. May be repeated."),
    .value("m", "message", "Short for -meta message=<message>. With -disable it sets cancel_message."),
    .bool("self", "Use the node of the addressed agent."), .bool("yes", "Do not ask for confirmation."),
    .bool("detach", "Return immediately instead of following the drain."),
    .bool("monitor", "Follow a drain in progress without changing it."), verboseFlag,
  ], completes: .nodes
) { invocation in
  try invocation.expectArguments(0...1)
  let client = invocation.client
  let actions = ["enable", "disable", "monitor"].filter(invocation.has)
  guard actions.count == 1 || actions == ["enable", "monitor"] else {
    throw UsageError("give one of -enable, -disable and -monitor")
  }
  let node = try invocation.node(try nodeArgument(invocation), actions == ["monitor"] ? .reading : .changing)
  if actions == ["monitor"] {
    if invocation.has("dry-run") { throw UsageError("-dry-run goes with -enable") }
    // Nothing to follow is what was hoped for: scripts wait with this until a node is empty.
    guard node.drainStrategy != nil else {
      invocation.terminal.print("No drain strategy set")

      // Unless the last drain has left migrating data behind, or has given up on a disconnected node.
      guard node.lastDrain?.status == .canceled, node.schedulingEligibility == .ineligible else { return 0 }
      let left = client.data(onNode: node.id).filter(\.migrates)
      for line in DrainDataReport.remains(left) { invocation.terminal.print("\(line)") }
      guard node.status == .disconnected else { return left.isEmpty ? 0 : 1 }

      invocation.terminal.print("\(cutOffWarning(about: node))")
      return 1
    }
    return try DrainMonitor(invocation, node).follow(from: [])
  }
  var request = NodeUpdateDrainRequest()
  request.nodeID = node.id
  request.meta = try keyValues(invocation.parsed.all("meta"), flag: "meta")
  if let message = invocation.parsed.value("m") {
    request.meta[invocation.has("enable") ? "message" : "cancel_message"] = message
  }
  if invocation.has("enable") {
    let spec: DrainSpec = try drainSpec(invocation)
    request.drainSpec = spec
    if invocation.has("dry-run") { return try DrainForecast(invocation, node, spec).printAlone() }
    DrainForecast(invocation, node, spec).warn()
  } else {
    try refuseDrainFlags(invocation)
  }
  request.markEligible = invocation.has("disable") && !invocation.has("keep-ineligible")
  if invocation.has("enable"), invocation.arguments.first.map({ $0 != node.id.description }) ?? false,
    !invocation.has("yes"), invocation.terminal.isInteractive
  {
    let question = "Are you sure you want to enable drain mode for node \"\(node.id)\"? [y/N] "
    guard confirm(question, invocation.terminal) else {
      invocation.terminal.print("Canceling drain toggle")
      return 0
    }
  }
  let follows = invocation.has("enable") && !invocation.has("detach")
  let before: [Allocation] = follows ? try client.allocations(onNode: node.id, namespace: "*") : []
  let response: NodeUpdateResponse = try client.put("/v1/node/\(node.id)/drain", body: request)
  guard follows else {
    let done = invocation.has("enable") ? "drain strategy set" : "drain strategy unset"
    invocation.terminal.print("Node \"\(node.id)\" \(done)")
    return 0
  }
  let monitor = DrainMonitor(invocation, node)
  monitor.say("Ctrl-C to stop monitoring: will not cancel the node drain")
  monitor.say("Node \"\(node.id)\" drain strategy set")
  return try monitor.follow(from: before, after: response.nodeModifyIndex)
}

/// The node that was named, or that of the agent with -self.
func nodeArgument(_ invocation: Invocation) throws -> String {
  if invocation.has("self") {
    guard invocation.arguments.isEmpty else { throw UsageError("give a node or -self, not both") }
    let agent: AgentSelf = try invocation.client.get("/v1/agent/self")
    guard let id = agent.stats["client"]?["node_id"] else {
      throw CommandFailure("The agent that is asked runs no client")
    }
    return id
  }
  guard let name = invocation.arguments.first else { throw UsageError("a node or -self is needed") }
  return name
}

private func drainSpec(_ invocation: Invocation) throws(UsageError) -> DrainSpec {
  let kinds = ["force", "no-deadline"].filter(invocation.has)
  let text = invocation.parsed.value("deadline")
  guard kinds.count + (text == nil ? 0 : 1) <= 1 else {
    throw UsageError("give one of -deadline, -force and -no-deadline")
  }
  if invocation.has("keep-ineligible") { throw UsageError("-keep-ineligible goes with -disable") }
  var spec = DrainSpec()
  spec.ignoreSystemJobs = invocation.has("ignore-system")
  if kinds == ["force"] {
    spec.deadline = .seconds(-1)
  } else if kinds.isEmpty {
    guard let deadline = text.map({ Nanoseconds(parsing: $0) }) ?? .hours(1), deadline > .zero else {
      throw UsageError("-deadline takes a positive time such as 30m, not \"\(text ?? "")\"")
    }
    spec.deadline = deadline
  }
  return spec
}

private func refuseDrainFlags(_ invocation: Invocation) throws(UsageError) {
  for flag in ["force", "no-deadline", "ignore-system", "dry-run"] where invocation.has(flag) {
    throw UsageError("-\(flag) goes with -enable")
  }
  if invocation.parsed.value("deadline") != nil { throw UsageError("-deadline goes with -enable") }
}

/// Prints what happens to a node that is being drained until the drain is over.
private struct DrainMonitor {
  let invocation: Invocation
  let client: APIClient
  let node: Node

  init(_ invocation: Invocation, _ node: Node) {
    self.invocation = invocation
    client = invocation.client
    self.node = node
  }

  func say(_ text: String) {
    invocation.terminal.print("\(TimeText.absolute(nanoseconds: invocation.clock())): \(text)")
  }

  /// What was known of an allocation.
  private struct Known {
    var isMarked: Bool
    var isStopping: Bool
    var status: AllocationClientStatus

    init(_ allocation: Allocation) {
      isMarked = allocation.desiredTransition.migrate == true
      isStopping = allocation.desiredStatus != .run
      status = allocation.clientStatus
    }
  }

  /// - Parameter allocations: the node's as they were before the drain; none when that was begun by somebody else.
  /// - Returns: 0 when the drain is complete, 1 when it was cancelled or has left a migrating volume or required disk behind.
  func follow(from allocations: [Allocation], after start: UInt64 = 0) throws -> Int32 {
    var known: [Identifier: Known] = [:]
    for allocation in allocations { known[allocation.id] = Known(allocation) }
    var isFirst = allocations.isEmpty
    var saidAllMarked = false
    var (told, nextLook): (Set<String>, ContinuousClock.Instant) = ([], .now + Self.explanationInterval)
    var nodeIndex: UInt64 = 0
    var data = DrainDataReport()
    while true {
      // Waits on the node, whose record changes last; a short wait lets what allocations do be seen meanwhile.
      let (current, seen): (Node, UInt64) = try client.blockingShortly("/v1/node/\(node.id)", after: nodeIndex)
      nodeIndex = seen
      let allocations: [Allocation] = try client.allocations(onNode: node.id, namespace: "*")
      report(allocations, &known, isFirst: isFirst)
      isFirst = false
      let ignoresSystem = current.drainStrategy?.ignoreSystemJobs ?? false
      let left = allocations.filter { allocation in
        !allocation.clientStatus.isTerminal
          && !(ignoresSystem && allocation.job?.type == .system)
      }
      if current.drainStrategy != nil, .now >= nextLook {
        nextLook = .now + Self.explanationInterval
        for line in troubles(of: left) where told.insert(line).inserted { say(line) }
      }
      if current.drainStrategy != nil, current.status == .disconnected, told.insert(disconnection).inserted {
        say(disconnection)
      }
      if current.drainStrategy != nil { data.news(on: node.id, client).forEach(say) }
      if current.drainStrategy != nil, !saidAllMarked, !known.isEmpty,
        left.allSatisfy({ $0.desiredTransition.migrate == true || $0.desiredStatus != .run })
      {
        say("Node \"\(node.id)\" has marked all allocations for migration")
        saidAllMarked = true
      }
      guard current.drainStrategy == nil, current.modifyIndex >= start else { continue }
      if current.lastDrain?.status == .complete {
        // It may have gone so fast that nobody saw the moment.
        if !saidAllMarked, !known.isEmpty { say("Node \"\(node.id)\" has marked all allocations for migration") }
        say("Node \"\(node.id)\" drain complete")
        say(conclusion(on: current, allocations))
        DrainDataReport.remains(client.data(onNode: node.id)).forEach(say)
        return 0
      }
      say("Node \"\(node.id)\" drain was cancelled")
      // A forced drain may have ended before the first look.
      if current.status == .disconnected { say(cutOffWarning(about: current)) }
      if left.isEmpty { DrainDataReport.remains(client.data(onNode: node.id)).forEach(say) }
      return 1
    }
  }

  private static let explanationInterval: Duration = .seconds(10)

  private var disconnection: String {
    "Node \"\(node.id)\" is disconnected, and cannot report that its allocations have stopped. "
      + "Unless it returns, the drain is cancelled at its deadline. If it is gone for good, run `serai operator api -X PUT /v1/node/\(node.id)/purge`"
  }

  /// What a complete drain has left running. Allocations also end by being lost, which stops no process.
  private func conclusion(on current: Node, _ allocations: [Allocation]) -> String {
    if current.status == .down || current.status == .disconnected { return cutOffWarning(about: current) }

    let hasSystemJobs = allocations.contains { !$0.clientStatus.isTerminal && $0.job?.type == .system }
    return "All allocations on node \"\(node.id)\" have stopped" + (hasSystemJobs ? ", except for system jobs." : ".")
  }

  /// What is wrong with the services that still run here, such as a replacement that cannot be prepared or a halted rollout.
  private func troubles(of left: [Allocation]) -> [String] {
    let jobs: Set<[String]> = Set(
      left.filter { $0.desiredStatus == .run && $0.job?.type == .service }.map { [$0.namespace, $0.jobID] })
    return jobs.compactMap { key in
      // An extra: the token may not read the job.
      let health: JobHealth? = try? client.get("/v1/job/\(key[1].pathEncoded)/health", namespace: key[0])
      return health.flatMap { $0.status == .degraded ? "Job \"\(key[1])\": \($0.reason)" : nil }
    }.sorted()
  }

  private func report(_ allocations: [Allocation], _ known: inout [Identifier: Known], isFirst: Bool) {
    // What happened between two looks is told in the order in which it came to an end.
    for allocation in allocations.sorted(by: { ($0.modifyIndex, $0.id) < ($1.modifyIndex, $1.id) }) {
      let now = Known(allocation)
      defer { known[allocation.id] = now }
      guard let before = known[allocation.id] else {
        guard isFirst, now.isMarked, !now.status.isTerminal else { continue }
        say("Alloc \"\(allocation.id)\" marked for migration")
        if now.isStopping { say("Alloc \"\(allocation.id)\" draining") }
        continue
      }
      if now.isMarked, !before.isMarked { say("Alloc \"\(allocation.id)\" marked for migration") }
      if now.isStopping, !before.isStopping { say("Alloc \"\(allocation.id)\" draining") }
      if now.status != before.status {
        say("Alloc \"\(allocation.id)\" status \(before.status.rawValue) -> \(now.status.rawValue)")
      }
    }
  }
}

/// For a node that is down or disconnected, which the servers cannot tell from one that is switched off.
private func cutOffWarning(about node: Node) -> String {
  "Warning: node \"\(node.id)\" is \(node.status.rawValue). "
    + "If it is only cut off, its tasks may run until it reaches a server again."
}
