import Codec
import HTTP
import TestKit
import Testing

@testable import API

/// A state whose records share most of their bytes: it is small in memory, and hundreds of megabytes as text.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct ServerMemoryTests {
  private static let instances: Int = 500
  private static let launches: Int = 200
  private static let callers: Int = 16
  /// What may come on top of the memory of an empty server. One whole answer about the node, or one copy of each launch, is more.
  private static let capMB: Int = 96
  /// The body of the reads that take one. It matches every launch.
  private static let search: String = #"{"Prefix": "sweep", "Text": "sweep", "Context": "all"}"#

  @Test func everyReadAndARestartStayUnderTheCap() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(
        scratch, .server, settings: "limits { http_max_conns_per_client = 0 }",
        serverSettings: "min_heartbeat_ttl = \"10m\"\nraft_snapshot_threshold = \(Self.launches)")
      try await server.start()
      let cap: Int = try peakMB(of: server) + Self.capMB
      let ids: [String: String] = try await fill(server)

      var answered: Int = 0
      for route in API.routes where route.methods.contains(.get) || route.onlyReads {
        let id: String = route.pattern.compactMap { ids[$0] }.last ?? "fit"
        let path: String = route.pattern.map { "/" + ($0.hasPrefix(":") ? id : $0) }.joined()
        let body: String? = route.methods.contains(.get) ? nil : Self.search
        if try await callAtOnce(path + "?diffs=true", body: body, on: server) { answered += 1 }
        try #require(try peakMB(of: server) < cap, "\(route.path)")
      }
      #expect(answered > 40, "refused callers prove nothing")

      let node: String = try #require(ids["node"])
      var bytes: Int = 0
      for try await piece in try await open("/v1/node/\(node)/allocations", on: server) { bytes += piece.count }
      #expect(bytes > Self.capMB << 20)
      #expect(try await server.succeeds("node", "status", node).split(separator: "\n").count > Self.instances)
      #expect(try peakMB(of: server) < cap)

      try await until("a snapshot is taken") { server.logText.contains("snapshot taken") }
      try await server.restart()
      #expect(try await server.get("/v1/jobs?prefix=sweep/").arrayValue?.count == Self.launches)
      #expect(try peakMB(of: server) < cap)
    }
  }

  @Test func snapshotsOfALargeJobTakeTurns() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server)
      try await server.start()
      try await register("large", count: 0, programKB: 9000, #""Type": "batch", "ParameterizedJob": {}"#, on: server)
      let cap: Int = try peakMB(of: server) + Self.capMB

      #expect(try await callAtOnce("/v1/operator/snapshot", on: server))
      #expect(try peakMB(of: server) < cap)
    }
  }

  /// Its answer is a copy, where the others refer to the state.
  @Test(arguments: ["", "?format=prometheus"]) func readersOfManyMetricsShareALimit(query: String) async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server, settings: "telemetry { prometheus_metrics = true }")
      try await server.start()
      let task = #"{"Name": "t", "Driver": "exec", "Config": {"command": "/bin/true"}}"#
      let groups = (0..<500).map { #"{"Name": "g\#($0)", "Count": 0, "Tasks": [\#(task)]}"# }.joined(separator: ",")
      for number in 0..<30 {
        let body = #"{"Job": {"ID": "j\#(number)", "TaskGroups": [\#(groups)]}}"#
        try #require(try await server.request(.put, "/v1/jobs", body: body).status == .ok)
      }

      let path = "/v1/metrics" + query
      var stalled: [HTTPClientResponse] = []
      for _ in 0..<5 { stalled.append(try await open(path, on: server)) }
      #expect(stalled.prefix(2).allSatisfy { $0.status == .ok } && stalled.last?.status == .tooManyRequests)

      for response in stalled { for try await _ in response {} }
      try await until("the readers have made room") { try await open(path, on: server).status == .ok }
    }
  }

  /// Returns what a path's parameter stands for, by a segment before it.
  private func fill(_ server: Agent) async throws -> [String: String] {
    let worker = try Agent(
      server.scratch, .clientOf([server]), label: "worker",
      clientSettings: "cpu_total_compute = 100000\nmemory_total_mb = 100000\ndisk_free_mb = 1000000")
    try await worker.start()
    try await until("the node is ready") { try await server.get("/v1/nodes").arrayValue?.first?["Status"] == "ready" }
    // The allocations are placed, and never run.
    try await worker.kill()

    try await register("fit", count: Self.instances, programKB: 240, #""Type": "service""#, on: server)
    try await register("sweep", count: 0, programKB: 600, #""Type": "batch", "ParameterizedJob": {}"#, on: server)
    for _ in 0..<Self.launches {
      try #require(try await server.request(.put, "/v1/job/sweep/dispatch", body: "{}").status == .ok)
    }

    let allocation: JSONValue = try await eventually("all instances are placed") {
      let all: [JSONValue] = try await server.get("/v1/job/fit/allocations").arrayValue ?? []
      return all.count == Self.instances ? all.first : nil
    }
    var ids: [String: String] = ["pool": "default", "namespace": "default"]
    for (segment, field) in [("allocation", "ID"), ("fs", "ID"), ("node", "NodeID"), ("evaluation", "EvalID")] {
      ids[segment] = allocation[field]?.stringValue
    }
    ids["deployment"] = try await server.get("/v1/job/fit/deployment")["ID"]?.stringValue
    return ids
  }

  private func register(_ id: String, count: Int, programKB: Int, _ more: String, on server: Agent) async throws {
    let program = String(repeating: "x", count: programKB << 10)
    let body: String = """
      {"Job": {"ID": "\(id)", \(more), "TaskGroups": [{"Name": "g", "Count": \(count), "EphemeralDisk": {"SizeMB": 10}, "Tasks": [
        {"Name": "t", "Driver": "exec", "Config": {"command": "/bin/true"}, "Resources": {"CPU": 1, "MemoryMB": 16},
         "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1}, "Templates": [{"DestPath": "local/p", "EmbeddedTmpl": "\(program)"}]}]}]}}
      """
    let answer = try await server.request(.put, "/v1/jobs", body: body)
    try #require(answer.status == .ok, "\(answer)")
  }

  /// No caller reads its body, or leaves before all have their heads: the server has all answers under way together.
  /// - Returns: whether all succeeded.
  private func callAtOnce(_ path: String, body: String? = nil, on server: Agent) async throws -> Bool {
    let responses = try await withThrowingTaskGroup(of: HTTPClientResponse.self) { group in
      for _ in 0..<Self.callers { group.addTask { try await open(path, body: body, on: server) } }

      var all: [HTTPClientResponse] = []
      for try await response in group { all.append(response) }
      return all
    }
    return responses.allSatisfy { $0.status == .ok }
  }

  private func open(_ path: String, body: String? = nil, on server: Agent) async throws -> HTTPClientResponse {
    try await server.scratch.http.request(
      HTTPClientRequest(
        method: body == nil ? .get : .post, url: server.address + path, body: body.map { Array($0.utf8) },
        timeout: .seconds(120)))
  }

  /// The most that the process has had resident.
  private func peakMB(of server: Agent) throws -> Int {
    let lines = HostProcess.text("/proc/\(try server.pid)/status").split(separator: "\n")
    let line = try #require(lines.first { $0.hasPrefix("VmHWM:") })
    return try #require(Int(line.filter(\.isNumber))) >> 10
  }
}
