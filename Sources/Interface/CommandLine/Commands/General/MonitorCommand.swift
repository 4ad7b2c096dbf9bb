internal import Codec
internal import Model

let monitor = Command(
  path: ["monitor"], summary: "Stream an agent's log",
  details:
    "Prints new log lines until it is interrupted. For earlier ones there is\n`serai monitor export -service-name serai`.",
  flags: [
    .value(
      "log-level", "level", "The lowest log level to show. Default: info.",
      completion: .oneOf(["trace", "debug", "info", "warn", "error"])),
    .bool("json", "Print each line as JSON."),
    logLocationFlag,
  ] + agentChoiceFlags
) { invocation in
  var query = ["plain": "true", "log_json": "\(invocation.has("json"))"]
  if let level = invocation.parsed.value("log-level") { query["log_level"] = level }
  return try printLog("/v1/agent/monitor", query, invocation)
}

let monitorExport: Command = Command(
  path: ["monitor", "export"], summary: "Print what an agent has logged, from journald or its log file",
  flags: [
    .value("service-name", "unit", "Read this systemd service's journal. Its name must contain serai or nomad."),
    .value("logs-since", "time", "How far back to read the journal. Default: 72h."),
    .bool("follow", "Go on with new lines of the journal until interrupted."),
    .bool("on-disk", "Read the agent's current log_file instead."),
  ] + agentChoiceFlags
) { invocation in
  let isOnDisk: Bool = invocation.has("on-disk")
  guard isOnDisk == (invocation.parsed.value("service-name") == nil) else {
    throw UsageError("give either -service-name or -on-disk")
  }
  var query: [String: String] = ["plain": "true", "on_disk": "\(isOnDisk)"]
  query["service_name"] = invocation.parsed.value("service-name")
  query["logs_since"] = try invocation.parsed.duration("logs-since")?.description
  if invocation.has("follow"), !isOnDisk { query["follow"] = "true" }
  return try printLog("/v1/agent/monitor/export", query, invocation)
}

private let agentChoiceFlags: [Flag] = [
  .value("node-id", "node", "Read the log of this client instead of the addressed agent."),
  .value("server-id", "server", "Read the log of this server: a name, an ID or \"leader\"."),
]

private func printLog(_ path: String, _ given: [String: String], _ invocation: Invocation) throws -> Int32 {
  var query: [String: String] = given.merging(try nodeQuery(invocation, .reading)) { $1 }
  query["server_id"] = invocation.parsed.value("server-id")
  try invocation.client.stream(path, query) { invocation.terminal.write(bytes: $0) }
  return 0
}
