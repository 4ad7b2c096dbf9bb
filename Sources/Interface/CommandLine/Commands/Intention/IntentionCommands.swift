internal import Codec
internal import Model

/// The commands of `serai intention`.
let intentionCommands: [Command] = [intentionCreate, intentionList, intentionCheck, intentionDelete]

private let intentionCreate: Command = Command(
  path: ["intention", "create"], arguments: "<source> <destination>",
  summary: "Allow or deny calls from one service to another",
  details: """
    Either service may be "*" for all. An exact destination goes before an exact
    source, and both before "*". Clients that use Consul follow Consul's
    intentions instead.
    """,
  flags: [
    .bool("allow", "Allow the calls. This is the default."),
    .bool("deny", "Deny the calls."),
    .bool("replace", "Replace an intention with the same source and destination."),
    .value("description", "text", "A note for people."),
    .repeated("meta", "key=value", "Metadata of the intention. May be repeated."),
  ]
) { invocation in
  let (source, destination) = try invocation.intentionEnds()
  if invocation.has("allow"), invocation.has("deny") { throw UsageError("-allow and -deny exclude each other") }
  var intention = Intention(from: source, to: destination, allows: !invocation.has("deny"))
  intention.description = invocation.parsed.value("description") ?? ""
  for pair in invocation.parsed.values["meta"] ?? [] {
    guard let (key, value) = pair.cut(atFirst: "=") else { throw UsageError("-meta \(pair) must be key=value") }
    intention.meta[key] = value
  }
  let stored: Intention = try invocation.client.put(
    "/v1/intentions", invocation.has("replace") ? ["replace": "true"] : [:], body: intention)
  invocation.terminal.print("\(stored.createIndex == stored.modifyIndex ? "Created" : "Replaced"): \(stored.summary)")
  return 0
}

private let intentionList: Command = Command(
  path: ["intention", "list"], summary: "List intentions in the order in which they are tried",
  flags: readFlags + [filterFlag]
) { invocation in
  let bytes = try invocation.client.raw(
    "/v1/intentions", invocation.parsed.value("filter").map { ["filter": $0] } ?? [:])
  if try invocation.printedRaw(bytes) { return 0 }
  let rows = try JSON.decode([Intention].self, from: bytes).map {
    [$0.source, $0.destination, $0.action, "\($0.precedence)", $0.description]
  }
  invocation.terminal.print(
    rows.isEmpty
      ? "No intentions found" : Table.columns(["Source", "Destination", "Action", "Precedence", "Description"], rows))
  return 0
}

private let intentionCheck: Command = Command(
  path: ["intention", "check"], arguments: "<source> <destination>",
  summary: "Say whether one service may call another",
  details: "Exits with 0 if the call is allowed, with 2 if it is denied, and with 1 on an error.", flags: readFlags
) { invocation in
  let (source, destination) = try invocation.intentionEnds()
  let bytes = try invocation.client.raw("/v1/intentions/check", ["source": source, "destination": destination])
  let decision = try JSON.decode(IntentionDecision.self, from: bytes)
  if try !invocation.printedRaw(bytes) {
    invocation.terminal.print("\(decision.isAllowed ? "Allowed" : "Denied"): \(decision.reason)")
  }
  return decision.isAllowed ? 0 : 2
}

private let intentionDelete: Command = Command(
  path: ["intention", "delete"], arguments: "<source> <destination>", summary: "Delete an intention"
) { invocation in
  let (source, destination) = try invocation.intentionEnds()
  try invocation.client.remove("/v1/intention/\(source.pathEncoded)/\(destination.pathEncoded)")
  invocation.terminal.print("Deleted: \(source) => \(destination)")
  return 0
}

extension Invocation {
  fileprivate func intentionEnds() throws -> (source: String, destination: String) {
    try expectArguments(2...2)
    for (end, name) in zip(["source", "destination"], arguments) {
      if let problem = Intention.problem(with: name, as: end) { throw UsageError(problem) }
    }
    return (arguments[0], arguments[1])
  }
}
