internal import Codec
internal import Model

let scalingStatus: Command = Command(
  path: ["scaling", "status"], arguments: "[policy]", summary: "Show what the autoscaler does",
  details: "Lists the policies that the autoscaler follows. With a policy's name or a prefix of it, shows its events.",
  flags: readFlags
) { invocation in
  try invocation.expectArguments(0...1)
  let all: [AutoscalerPolicyStatus] = try invocation.client.get("/v1/scaling/status")
  guard let name = invocation.arguments.first else {
    if try invocation.printedRaw(JSON.encode(all)) { return 0 }
    let rows: [[String]] = all.map {
      [$0.name, $0.count.map { "\($0)" } ?? "", "\($0.min)", "\($0.max)", $0.status, $0.statusDescription]
    }
    invocation.terminal.print(
      all.isEmpty
        ? "No policies found" : Table.columns(["Policy", "Count", "Min", "Max", "Status", "Description"], rows))
    return 0
  }
  let policy = try invocation.resolve(name, .reading, kind: "scaling policy", among: all) { Naming(name: $0.name) }
  if try invocation.printedRaw(JSON.encode(policy)) { return 0 }
  invocation.terminal.print(
    Table.keyValues([
      ("Policy", policy.name), ("Target", targetText(policy.target)), ("Count", policy.count.map { "\($0)" } ?? ""),
      ("Min", "\(policy.min)"), ("Max", "\(policy.max)"), ("Dry Run", "\(policy.dryRun)"), ("Status", policy.status),
      ("Description", policy.statusDescription),
    ]))
  let events: [[String]] = policy.events.map {
    [
      TimeText.absolute(nanoseconds: Int64(clamping: $0.time)), $0.count.map { "\($0)" } ?? "", "\($0.previousCount)",
      "\($0.error)", $0.message,
    ]
  }
  if !events.isEmpty {
    invocation.terminal.print("\nEvents\n" + Table.columns(["Date", "Count", "PrevCount", "Error", "Message"], events))
  }
  return 0
}
