internal import Codec
internal import Model

let evalStatus = Command(
  path: ["eval", "status"], aliases: [["eval-status"]], arguments: "<evaluation>",
  summary: "Show an evaluation and its placement failures",
  flags: readFlags + [.bool("monitor", "Follow the evaluation until it completes."), verboseFlag, uiFlag],
  completes: .evaluations
) { invocation in
  let client = invocation.client
  let evaluation = try invocation.evaluation(try invocation.onlyArgument(), .reading)
  if invocation.has("monitor") { return try Monitor(invocation).evaluation(evaluation.id) }
  if try invocation.printedRaw(JSON.encode(evaluation)) { return 0 }
  let terminal = invocation.terminal
  let now = invocation.clock()
  var pairs: [(key: String, value: String)] = [
    ("ID", invocation.shown(evaluation.id)),
    ("Create Time", TimeText.relative(nanoseconds: evaluation.createTime, now: now)),
    ("Modify Time", TimeText.relative(nanoseconds: evaluation.modifyTime, now: now)),
    ("Status", evaluation.status.rawValue),
    (
      "Status Description",
      evaluation.statusDescription.isEmpty ? evaluation.status.rawValue : evaluation.statusDescription
    ),
    ("Type", evaluation.type), ("TriggeredBy", evaluation.triggeredBy.rawValue), ("Job ID", evaluation.jobID),
    ("Namespace", evaluation.namespace), ("Priority", "\(evaluation.priority)"),
    (
      "Placement Failures",
      evaluation.status == .blocked ? "N/A - In Progress" : "\(!evaluation.failedTGAllocs.isEmpty)"
    ),
    ("Previous Eval", invocation.shown(evaluation.previousEval)), ("Next Eval", invocation.shown(evaluation.nextEval)),
    ("Blocked Eval", invocation.shown(evaluation.blockedEval)),
  ]
  if !evaluation.nodeID.isNone { pairs.append(("Node ID", invocation.shown(evaluation.nodeID))) }
  if let until = evaluation.waitUntil, until.nanoseconds > 0 {
    pairs.append(("Wait Until", TimeText.absolute(nanoseconds: until.nanoseconds)))
  }
  terminal.print(Table.keyValues(pairs))
  if !evaluation.failedTGAllocs.isEmpty {
    terminal.print("\n" + terminal.bold("Failed Placements"))
    for (group, metric) in evaluation.failedTGAllocs.sorted(by: { $0.key < $1.key }) {
      terminal.print("Task Group \"\(group)\" (failed to place \(metric.coalescedFailures + 1) allocation(s)):")
      for text in placementFailureLines(metric) { terminal.print("  \(text)") }
    }
    if !evaluation.blockedEval.isNone {
      terminal.print(
        "\nEvaluation \"\(invocation.shown(evaluation.blockedEval))\" waits for more capacity to place the remainder")
    }
  }
  let allocations: [AllocationListStub] = try client.get("/v1/evaluation/\(evaluation.id)/allocations")
  if !allocations.isEmpty {
    terminal.print("\n" + terminal.bold("Allocations") + "\n" + allocationTable(allocations, invocation))
  }
  return 0
}

let evalList = Command(
  path: ["eval", "list"], summary: "List evaluations",
  flags: readFlags + [
    .value("job", "id", "Show only those that belong to this job."),
    .value(
      "status", "status", "Show only evaluations with this status.",
      completion: .oneOf(["blocked", "pending", "complete", "failed", "canceled"])),
    filterFlag, verboseFlag, uiFlag,
  ] + pageFlags
) { invocation in
  var query = try invocation.page
  if let job = invocation.parsed.value("job") { query["job"] = job }
  if let status = invocation.parsed.value("status") { query["status"] = status }
  let (bytes, nextPage) = try invocation.client.page("/v1/evaluations", query)
  guard let evaluations = try invocation.decode([Evaluation].self, bytes) else { return 0 }
  if evaluations.isEmpty {
    invocation.terminal.print("No evals found")
    return 0
  }
  let rows = evaluations.map { evaluation in
    [
      invocation.shown(evaluation.id), "\(evaluation.priority)", evaluation.triggeredBy.rawValue, evaluation.jobID,
      evaluation.namespace, invocation.shown(evaluation.nodeID), evaluation.status.rawValue,
      evaluation.status == .blocked ? "N/A - In Progress" : "\(!evaluation.failedTGAllocs.isEmpty)",
    ]
  }
  invocation.terminal.print(
    Table.columns(
      ["ID", "Priority", "Triggered By", "Job ID", "Namespace", "Node ID", "Status", "Placement Failures"], rows))
  invocation.printNextPage(nextPage)
  return 0
}

let evalDelete = Command(
  path: ["eval", "delete"], arguments: "[evaluation]", summary: "Delete evaluations while the scheduler is paused",
  flags: [
    .value("filter", "expression", "Delete all evaluations that match this expression."),
    .bool("yes", "Do not ask for confirmation."), verboseFlag,
  ], completes: .evaluations
) { invocation in
  try invocation.expectArguments(0...1)
  let client = invocation.client
  var body = JSONObject()
  if let prefix = invocation.arguments.first {
    guard invocation.parsed.value("filter") == nil else { throw UsageError("give an evaluation or -filter, not both") }
    body["EvalIDs"] = .array([.string(try invocation.evaluation(prefix, .changing).id.description)])
  } else if let filter = invocation.parsed.value("filter") {
    body["Filter"] = .string(filter)
  } else {
    throw UsageError("an evaluation or -filter is needed")
  }
  if invocation.terminal.isInteractive, !invocation.has("yes") {
    guard confirm("Are you sure you want to delete these evaluations? [y/N] ", invocation.terminal) else {
      throw CommandFailure("No evaluation was deleted")
    }
  }
  let answer: JSONValue = try client.delete("/v1/evaluations", body: body)
  let count: Int = answer["Count"]?.integer(in: 0...Int.max) ?? 0
  if count == 0, invocation.arguments.isEmpty { throw CommandFailure("No evaluation matches the filter") }
  invocation.terminal.print("Successfully deleted \(count) evaluation(s)")
  return 0
}
