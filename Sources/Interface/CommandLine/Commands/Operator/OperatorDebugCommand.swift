internal import Codec
internal import Glibc
internal import Linux
internal import Locks
internal import Log
internal import Model

let operatorDebug = Command(
  path: ["operator", "debug"], aliases: [["debug"]], summary: "Collect debugging information from a cluster",
  details: """
    Writes nomad-debug-<time>.tar.gz to the current directory. It contains lists
    of the cluster's state, metrics, node resource usage and the agents' logs
    during the capture. It omits tokens, keys, variables and job specifications.
    Logs are not redacted, nor are events, which do contain job specifications.
    The status of Consul and Vault is included if their addresses are given.
    """,
  flags: [
    .value("duration", "time", "How long to capture. Default: 5m."),
    .value("interval", "time", "The time between samples of the state. Default: 30s."),
    .value(
      "log-level", "level", "The lowest log level to capture. Default: trace.",
      completion: .oneOf(["trace", "debug", "info", "warn", "error"])),
    .value(
      "server-id", "names", "Servers whose logs to capture: comma-separated names, leader, or all (the default)."),
    .value("node-id", "ids", "Clients whose logs to capture: IDs, ID prefixes, or all (the default)."),
    .value("node-class", "class", "Capture only clients of this class."),
    .value("max-nodes", "count", "The maximum number of clients, or 0 for no limit. Default: 10."),
    .value("output", "folder", "Write a directory under this one instead of an archive.", completion: .files),
    .bool("stale", "Allow stale reads, which also work without a leader."),
    .bool("verbose", "Report what could not be captured."),
    .value(
      "event-topic", "topics", "Capture events: comma-separated topics such as Job:web, all, or none (the default)."),
    .value("event-index", "index", "Begin with the events that are still kept from this index on."),
    .value("log-lookback", "time", "Also capture this much of the journal of each agent's service, serai."),
    .bool("log-file-export", "Also capture each agent's log_file."),
    logLocationFlag,
    .withoutEffect("pprof-duration", "time", because: "Serai has no pprof profiles"),
    .withoutEffect("pprof-interval", "time", because: "Serai has no pprof profiles"),
  ] + DebugNeighbour.flags
) { invocation in
  let capture = try DebugCapture(invocation)
  try capture.run()
  return 0
}

/// One gathering, in a folder that has what each part of the cluster tells in folders of their own.
private struct DebugCapture {
  private let invocation: Invocation
  private let client: APIClient
  private let duration: Nanoseconds
  private let interval: Nanoseconds
  private let stale: [String: String]
  /// Of the archive, and of the folder in it.
  private let name: String
  private let folder: String
  private let servers: [String]
  private let nodes: [Identifier]
  private let counts: (servers: Int, nodes: Int)
  /// The query for the agents' earlier logs; nil for none.
  private let export: [String: String]?
  /// The query for events; nil for none.
  private let events: [(String, String)]?
  private let neighbours: [DebugNeighbour]

  init(_ invocation: Invocation) throws {
    self.invocation = invocation
    client = invocation.client
    let parsed = invocation.parsed
    duration = try parsed.duration("duration") ?? .seconds(300)
    interval = try parsed.duration("interval") ?? .seconds(30)
    guard interval >= .seconds(1) else { throw UsageError("-interval is at least 1s") }
    stale = invocation.has("stale") ? ["stale": ""] : [:]
    let lookback: Nanoseconds? = try parsed.duration("log-lookback")
    guard lookback == nil || !parsed.has("log-file-export") else {
      throw UsageError("-log-lookback and -log-file-export exclude each other")
    }
    export =
      lookback.map { ["service_name": "serai", "logs_since": "\($0)"] }
      ?? (parsed.has("log-file-export") ? ["on_disk": "true"] : nil)
    let index: Int = try parsed.integer("event-index") ?? 0
    guard index >= 0 else { throw UsageError("-event-index must not be negative") }
    let topics: String = parsed.value("event-topic") ?? "none"
    events = topics == "none" ? nil : (Self.list(topics) ?? ["*"]).map { ("topic", $0) } + [("index", "\(index)")]
    neighbours = try DebugNeighbour.named(by: invocation)
    let members: AgentMembers = try client.get("/v1/agent/members")
    let names = members.members.map(\.name).sorted()
    let wantedServers = Self.list(parsed.value("server-id"))
    servers = wantedServers ?? names
    if let unknown = servers.first(where: { $0 != "leader" && !names.contains($0) }) {
      throw CommandFailure("No server is called \"\(unknown)\": `serai server members` lists their names")
    }
    let all: [NodeListStub] = try client.get("/v1/nodes", stale)
    let wantedNodes = try Self.list(parsed.value("node-id"))?.map {
      try invocation.resolve($0, .reading, kind: "node", among: all, naming: \.naming).id
    }
    let chosen = all.filter { node in
      (parsed.value("node-class") ?? node.nodeClass) == node.nodeClass
        && wantedNodes?.contains(node.id) != false
    }
    let limit = try parsed.integer("max-nodes") ?? 10
    nodes = chosen.prefix(limit > 0 ? limit : .max).map(\.id)
    counts = (names.count, all.count)
    let digits = Timestamp(nanoseconds: invocation.clock()).description.prefix(19)
    name = "nomad-debug-\(digits.prefix(10))-\(digits.suffix(8).filter(\.isNumber))Z"
    folder = "\(parsed.value("output") ?? ".")/\(name)"
  }

  /// Nil for all.
  private static func list(_ text: String?) -> [String]? {
    guard let text, text != "all" else { return nil }
    return text.split(separator: ",").map(String.init)
  }

  func run() throws {
    let terminal = invocation.terminal
    terminal.print("Starting debugger...\n")
    terminal.print("          Servers: (\(servers.count)/\(counts.servers)) \(servers)".replacing("\"", with: ""))
    terminal.print(
      "          Clients: (\(nodes.count)/\(counts.nodes)) \(nodes.map(\.description))".replacing("\"", with: ""))
    terminal.print("         Interval: \(interval)\n         Duration: \(duration)\n\nCapturing cluster data...")
    let began = Clock.monotonicNanoseconds
    let agents: [(part: String, query: [String: String])] =
      servers.map { ("server/\($0)", ["server_id": $0, "plain": "true"]) }
      + nodes.map { ("client/\($0)", ["node_id": $0.description, "plain": "true"]) }
    let level: (String, String) = ("log_level", invocation.parsed.value("log-level") ?? "trace")
    var logs: [CapturedLog] = try agents.map { agent in
      try follow("/v1/agent/monitor", agent.query.map { ($0.key, $0.value) } + [level], in: agent.part, "monitor.log")
    }
    if let events {
      logs.append(try follow("/v1/event/stream", events, namespace: "*", in: "cluster", "eventstream.json"))
    }
    gatherOnce()
    if let export {
      for agent in agents {
        try open("monitor_export.log", in: agent.part).fill { write in
          do {
            try client.stream("/v1/agent/monitor/export", agent.query.merging(export) { $1 }, onChunk: write)
          } catch {
            terminal.printError("The log of \(agent.part) is not exported whole: \(error)")
            throw error
          }
        }
      }
    }
    var number = 0
    repeat {
      let digits = "\(number)"
      let name = String(repeating: "0", count: max(0, 4 - digits.count)) + digits
      terminal.print("    Capture interval \(name)")
      gatherState("state/\(name)")
      number += 1
      // One look each -interval, as the user has asked.
      let next = began + min(Int64(number) * interval.count, duration.count)
      Clock.sleep(nanoseconds: max(0, next - Clock.monotonicNanoseconds))
    } while Clock.monotonicNanoseconds - began < duration.count
    for log in logs { log.close() }
    if invocation.parsed.value("output") != nil {
      terminal.print("\nCreated debug directory: \(folder)")
    } else {
      try archive()
      terminal.print("\nCreated debug archive: \(name).tar.gz")
    }
  }

  private func gatherOnce() {
    save("/v1/agent/self", as: "cluster/agent-self.json")
    save("/v1/agent/members", as: "cluster/members.json")
    save("/v1/regions", as: "cluster/regions.json")
    save("/v1/namespaces", stale, as: "cluster/namespaces.json")
    save("/v1/node/pools", stale, as: "cluster/node-pools.json")
    save("/v1/operator/scheduler/configuration", stale, as: "cluster/scheduler-configuration.json")
    save("/v1/operator/autopilot/configuration", stale, as: "cluster/autopilot-configuration.json")
    for node in nodes { save("/v1/node/\(node)", stale, as: "client/\(node)/node.json") }
    for neighbour in neighbours {
      for (path, file) in neighbour.pages { save(as: "cluster/\(file)") { try neighbour.get(path) } }
    }
  }

  private func gatherState(_ part: String) {
    save("/v1/metrics", as: "\(part)/metrics.json")
    save("/v1/status/leader", as: "\(part)/leader.json")
    save("/v1/operator/raft/configuration", stale, as: "\(part)/raft-configuration.json")
    save("/v1/operator/autopilot/health", as: "\(part)/autopilot-health.json")
    save("/v1/nodes", stale, as: "\(part)/nodes.json")
    for list in ["jobs", "allocations", "evaluations", "deployments"] {
      save("/v1/\(list)", stale, namespace: "*", as: "\(part)/\(list).json")
    }
    for node in nodes { save("/v1/client/stats", ["node_id": node.description], as: "\(part)/client-\(node).json") }
  }

  private func save(_ path: String, _ query: [String: String] = [:], namespace: String? = nil, as file: String) {
    save(as: file) { try client.raw(path, query, namespace: namespace) }
  }

  /// Writes one answer. What can't be had is no reason to have nothing: its file says why.
  private func save(as file: String, _ fetch: () throws -> [UInt8]) {
    do {
      var bytes: [UInt8]
      do {
        let value = try JSON.decode(JSONValue.self, from: try fetch())
        bytes = JSON.encode(Self.redacted(value), pretty: true)
      } catch {
        if invocation.has("verbose") { invocation.terminal.printError("\(file): \(error)") }
        bytes = Array("\(error)\n".utf8)
      }
      let full = "\(folder)/\(file)"
      try Files.makeDirectories(String(full[..<(full.lastIndex(of: "/") ?? full.startIndex)]), permissions: 0o700)
      try Files.replace(full, with: bytes, permissions: 0o600)
    } catch {
      invocation.terminal.printError("\(file): \(error)")
    }
  }

  /// Configurations name what they keep secret; lists of the API hold none.
  private static func redacted(_ value: JSONValue) -> JSONValue {
    value.mappingStrings { key, text in
      let isSecret: Bool = ["token", "secret", "password", "encryptkey"].contains { key.lowercased().contains($0) }
      return isSecret && !text.isEmpty ? "<redacted>" : URLCredentials.redacted(in: text)
    }
  }

  private func open(_ file: String, in part: String) throws -> CapturedLog {
    try Files.makeDirectories("\(folder)/\(part)", permissions: 0o700)
    return CapturedLog(
      try FileDescriptor.open("\(folder)/\(part)/\(file)", [.writeOnly, .create, .append], permissions: 0o600))
  }

  /// Gathers a stream, on a thread of its own, until the log is closed.
  private func follow(
    _ path: String, _ query: [(String, String)], namespace: String? = nil, in part: String, _ file: String
  ) throws -> CapturedLog {
    let log: CapturedLog = try open(file, in: part)
    try DetachedThread.start(stackBytes: 1 << 20) { [client] in
      log.fill { try client.stream(path, namespace: namespace, repeating: query, onChunk: $0) }
    }
    return log
  }

  private func archive() throws {
    let path = "\(name).tar.gz"
    var request = SpawnRequest(
      path: "/usr/bin/env", arguments: ["env", "tar", "-czf", path, name],
      environment: invocation.environment.map { "\($0.key)=\($0.value)" }.sorted())
    request.streams = [nil, 1, 2]
    let child = try ProcessHandle.open(pid: try request.start())
    // For as long as it takes; a signal of the terminal ends both.
    while try poll(child.descriptor, .readable, timeoutMilliseconds: -1).isEmpty {}
    guard try child.reap()?.exitCode == 0 else {
      throw CommandFailure("tar could not make \(path): what was gathered is in \(folder)")
    }
    try Files.removeTree(folder)
  }
}

/// A log's file, until it is closed: the agent goes on to send.
private final class CapturedLog: Sendable {
  private struct State: ~Copyable { var file: FileDescriptor? }
  private let state: Mutex<State>

  init(_ file: consuming FileDescriptor) { state = Mutex(State(file: file)) }

  /// Writes what `read` hands over, and then why it failed, if it does.
  func fill(_ read: (([UInt8]) -> Void) throws -> Void) {
    do { try read(add) } catch { add(Array("\(error)\n".utf8)) }
  }

  private func add(_ bytes: [UInt8]) {
    // A disk that is full is told of by what else is written to it.
    state.withLock { state in try? state.file?.writeAll(bytes) }
  }

  func close() { state.withLock { $0.file = nil } }
}
