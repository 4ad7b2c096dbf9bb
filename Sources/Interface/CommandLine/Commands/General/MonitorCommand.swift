internal import Codec
internal import Model

let monitor = Command(
  path: ["monitor"], summary: "Stream an agent's log",
  details: "Prints new log lines until it is interrupted.",
  flags: [
    .value(
      "log-level", "level", "The lowest log level to show. Default: info.",
      completion: .oneOf(["trace", "debug", "info", "warn", "error"])),
    .value("node-id", "node", "Stream the log of this client instead of the addressed agent."),
    .value("server-id", "server", "Stream the log of this server: a name, an ID or \"leader\"."),
    .bool("json", "Print each line as JSON."),
    .bool("log-include-location", "Accepted for compatibility: every line names the module that wrote it."),
  ]
) { invocation in
  var query = ["plain": "true", "log_json": "\(invocation.has("json"))"]
  if let level = invocation.parsed.value("log-level") { query["log_level"] = level }
  if let server = invocation.parsed.value("server-id") { query["server_id"] = server }
  if let node = invocation.parsed.value("node-id") {
    query["node_id"] = try invocation.client.node(prefixOrName: node).id.description
  }
  try invocation.client.stream("/v1/agent/monitor", query) { invocation.terminal.write(bytes: $0) }
  return 0
}
