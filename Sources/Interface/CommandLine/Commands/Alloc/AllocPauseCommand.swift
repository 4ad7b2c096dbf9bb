internal import Codec
internal import Model

let allocPause = Command(
  path: ["alloc", "pause"], arguments: "<allocation> [task]",
  summary: "Pause or resume a task, overriding its schedule",
  flags: [
    .value("state", "state", "pause (the default), run, or scheduled to follow the task's schedule again."),
    .bool("status", "Print the task's schedule state instead of changing it."),
    .value("task", "name", "The task. Required if the allocation has several."), verboseFlag,
  ], completes: .allocations
) { invocation in
  try invocation.expectArguments(1...2)
  let state = invocation.parsed.value("state") ?? "pause"
  guard ["pause", "run", "scheduled"].contains(state) else {
    throw UsageError("-state is \"\(state)\": it must be pause, run or scheduled")
  }
  let allocation = try invocation.allocation(invocation.arguments[0], .changing)
  let task = try chosenTask(allocation, invocation.parsed.value("task") ?? invocation.arguments.dropFirst().first)
  let path = "/v1/client/allocation/\(allocation.id)/pause"
  if invocation.has("status") {
    let answer: JSONObject = try invocation.client.get(path, ["task": task], namespace: allocation.namespace)
    let current = answer["ScheduleState"]?.stringValue ?? ""
    invocation.terminal.print("Pause state: \"\(current)\"")
    return 0
  }
  var body = JSONObject()
  body["Task"] = .string(task)
  body["ScheduleState"] = .string(state)
  try invocation.client.send(path, body: body, namespace: allocation.namespace)
  return 0
}
