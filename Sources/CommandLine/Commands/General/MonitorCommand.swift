internal import Codec
internal import Model

let monitor = Command(
  path: ["monitor"], summary: "Show what an agent logs, as it happens",
  details: "Lines come from now on, until the command is interrupted.",
  flags: [
    .value(
      "log-level", "<level>", "The lowest level to show. Default: info.",
      completion: .oneOf(["trace", "debug", "info", "warn", "error"])),
    .value("node-id", "<node>", "The client to look at instead of the agent that is asked."),
    .value("server-id", "<server>", "The server to look at: its name or id, or \"leader\"."),
    .bool("json", "Lines as JSON."),
    .bool("log-include-location", "Accepted for compatibility: lines name the part of the agent that wrote them."),
  ]
) { invocation in
  try invocation.expectArguments(0...0)
  var query = ["plain": "true", "log_json": "\(invocation.has("json"))"]
  if let level = invocation.parsed.value("log-level") { query["log_level"] = level }
  if let server = invocation.parsed.value("server-id") { query["server_id"] = server }
  if let node = invocation.parsed.value("node-id") {
    query["node_id"] = try invocation.client.node(prefixOrName: node).id.description
  }
  try invocation.client.stream("/v1/agent/monitor", query) { invocation.terminal.write(bytes: $0) }
  return 0
}
