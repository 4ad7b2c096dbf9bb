internal import Codec
internal import Glibc
internal import Model

let allocExec = Command(
  path: ["alloc", "exec"], aliases: [["exec"]], arguments: "<allocation> <command> [args...]",
  summary: "Run a command inside a running task",
  details: """
    The command runs with the task's permissions and limits, and its exit status
    is returned: 127 if it is not found in the task's root, 126 if it cannot be
    executed. On a terminal, "~." at the start of a line ends the session (see
    -e).
    """,
  flags: sessionFlags + [.value("task", "name", "The task. Required if the allocation has several."), verboseFlag]
    + someAllocationFlags, completes: .allocations, flagsEndAtArgument: 1
) { invocation in
  guard let target = invocation.arguments.first else {
    throw UsageError("alloc exec takes an allocation and a command: \(invocation.command.arguments)")
  }
  var command = Array(invocation.arguments.dropFirst())
  if command.first == "--" { command.removeFirst() }
  guard !command.isEmpty else { throw UsageError("alloc exec needs a command to run in the task, such as /bin/sh") }
  let settings = try SessionSettings(invocation)
  let allocation = try givenAllocation(target, task: invocation.parsed.value("task"), .changing, invocation)
  let task = try chosenTask(allocation, invocation.parsed.value("task"))
  let query = ["command": JSON.text(JSONValue.array(command.map { .string($0) })), "task": task]
  return try settings.run("/v1/client/allocation/\(allocation.id)/exec", query, allocation.namespace, invocation)
}

let jobAction = Command(
  path: ["job", "action"], aliases: [["action"]], arguments: "<action>",
  summary: "Run an action that a job's task defines",
  details: """
    The command runs inside the task, as with `alloc exec`, and its exit status is
    returned. Without -alloc, any running allocation of the group is used.
    """,
  flags: [
    .value("job", "job", "The job that defines the action. Required."),
    .value("alloc", "allocation", "The allocation to run the action in."),
    .value("group", "name", "Without -alloc: use an allocation of this group."),
    .value("task", "name", "The task that defines the action. Required if several tasks define one with this name."),
    verboseFlag,
  ] + sessionFlags
) { invocation in
  let name = try invocation.onlyArgument()
  let parsed = invocation.parsed
  guard let prefix = parsed.value("job") else { throw UsageError("name the job that has the action with -job") }
  let settings = try SessionSettings(invocation)
  let client = invocation.client
  let identity = try invocation.job(prefix, .changing)
  let path = "/v1/job/\(identity.id.pathEncoded)"
  let allocation: Allocation
  if let id = parsed.value("alloc") {
    allocation = try invocation.allocation(id, .changing)
  } else {
    let actions: [JobAction] = try client.get("\(path)/actions", namespace: identity.namespace)
    let groups = Set(
      actions.filter { $0.name == name && $0.taskName == parsed.value("task") ?? $0.taskName }.map(\.taskGroupName))
    guard let group = parsed.value("group") ?? (groups.count == 1 ? groups.first : nil) else {
      throw CommandFailure(
        groups.isEmpty
          ? "Job \"\(identity.id)\" has no action \"\(name)\"" + known(actions)
          : "Several groups have an action \"\(name)\", name one with -group: \(groups.sorted().joined(separator: ", "))"
      )
    }
    allocation = try someAllocation(ofJob: identity, group: group, task: parsed.value("task"), client)
  }
  var query = ["action": name, "allocID": allocation.id.description]
  if let task = parsed.value("task") { query["task"] = task }
  return try settings.run("\(path)/action", query, identity.namespace, invocation)
}

private func known(_ actions: [JobAction]) -> String {
  actions.isEmpty ? "" : ": it has " + actions.map(\.name).joined(separator: ", ")
}

/// How a command that runs in a task meets the user.
private let sessionFlags: [Flag] = [
  .bool("i", "Pass standard input to the command. Default: true."),
  .bool("t", "Allocate a pseudo-terminal. Default: true if standard input is a terminal."),
  .bool("it", "Same as -i -t."), .bool("ti", "Same as -i -t."),
  .value("e", "char", "The escape character, or \"none\" to disable it. Default: ~."),
]

/// What `sessionFlags` ask for.
private struct SessionSettings {
  let hasInput: Bool
  let hasTerminal: Bool
  /// Nil where the user has no terminal that it could be typed at.
  let escape: EscapeFilter?

  init(_ invocation: Invocation) throws {
    hasInput = invocation.parsed.value("i") != "false"
    let isTerminal = isatty(STDIN_FILENO) == 1
    hasTerminal =
      invocation.has("it") || invocation.has("ti")
      || invocation.parsed.value("t").map { $0 == "true" } ?? (isTerminal && hasInput)
    if hasTerminal && !hasInput { throw UsageError("-t needs -i: a terminal is read from") }
    let filter = try EscapeFilter(character: invocation.parsed.value("e") ?? "~")
    escape = hasTerminal && isTerminal ? filter : nil
  }

  /// Runs a session until its command has ended.
  /// - Returns: the command's exit status.
  func run(_ path: String, _ query: [String: String], _ namespace: String, _ invocation: Invocation) throws -> Int32 {
    let client = invocation.client
    let query = query.merging(["tty": "\(hasTerminal)"]) { $1 }
    return try RemoteSession(hasInput: hasInput, escape: escape, terminal: invocation.terminal)
      .run(hasTerminal: hasTerminal) { try await client.webSocket(path, query, namespace: namespace) }
  }
}
