import ACL
import Codec
import Glibc
import HTTP
import Linux
import Log
import Model
import TestKit
import Testing

@testable import API
@testable import Server

/// An agent with ACLs and a running job, and what the tables say can be sent to it.
struct NumericTarget: Sendable {
  /// The ends of 32 and 64 bits; -1 is also the largest unsigned number.
  static let extremes: [Int64] = Sample.last(
    3, of: [-1, -0x8000_0000, 0x7FFF_FFFF, 0xFFFF_FFFF, 0x1_0000_0000, 0, .min, .max])

  let agent: Agent
  let token: String
  let consulPort: UInt16
  /// The job `target` as it was registered.
  private(set) var job: JSONValue = .null
  /// What a path parameter stands for, by a segment before it.
  private(set) var ids: [String: String] = [:]

  /// - Parameter settings: more of the agent's configuration; `serverSettings`: more of its `server` block.
  static func with(
    environment: [String: String] = [:], settings: String = "", serverSettings: String = "",
    _ body: (NumericTarget) async throws -> Void
  ) async throws {
    try await Scratch.with { scratch in
      let target = try await NumericTarget(
        scratch, environment: environment, settings: settings, serverSettings: serverSettings)
      try await body(target)
      // What was stored is read, scheduled, collected and saved.
      try await target.readEverything()
      try await target.ask(.put, "/v1/system/gc")
      try await target.ask(.get, "/v1/operator/snapshot")
    }
  }

  private init(_ scratch: Scratch, environment: [String: String], settings: String, serverSettings: String) async throws
  {
    consulPort = try FreePorts.next()
    agent = try Agent(
      scratch, .development, settings: "acl { enabled = true }\nports { consul_api = \(consulPort) }\n" + settings,
      clientSettings: "network_interface = \"lo\"", serverSettings: "job_max_count = 8\n" + serverSettings,
      environment: environment)
    try await agent.start()
    token = try #require(try await agent.request(.post, "/v1/acl/bootstrap").json["SecretID"]?.stringValue)
    try await ask(.put, "/v1/operator/scheduler/configuration", ["MemoryOversubscriptionEnabled": true])
    let text: String = NumericFieldTests.jobspec("target", type: "service", fails: false, isChecked: false)
    job = try await ask(.put, "/v1/jobs/parse", ["JobHCL": .string(text), "Canonicalize": true]).json
    let registered = try await ask(.put, "/v1/jobs", ["Job": job])
    try #require(registered.status == .ok, "\(registered)")
    let allocation: JSONValue = try await eventually("the job runs") { [self] in
      try await ask(.get, "/v1/job/target/allocations").json.arrayValue?.first { $0["ClientStatus"] == "running" }
    }
    for (segment, field) in [
      ("allocation", "ID"), ("fs", "ID"), ("node", "NodeID"), ("evaluation", "EvalID"),
    ] { ids[segment] = allocation[field]?.stringValue }
    ids["deployment"] = try await ask(.get, "/v1/job/target/deployment").json["ID"]?.stringValue
    try await ask(.put, "/v1/var/target", ["Items": ["a": "b"]])
  }

  /// Any answer will do; none means that the agent has died or hangs.
  @discardableResult
  func ask(_ method: HTTPMethod, _ path: String, _ body: JSONValue) async throws -> Agent.Answer {
    try await ask(method, path, bytes: JSON.encode(body))
  }

  /// The same. A body without a length, which may have no end, is not waited for.
  @discardableResult
  func ask(
    _ method: HTTPMethod, _ path: String, bytes: [UInt8]? = nil, headers: HTTPHeaders = [:],
    at listener: (address: String, client: HTTPClient)? = nil
  ) async throws -> Agent.Answer {
    var headers: HTTPHeaders = headers
    headers["X-Nomad-Token"] = token
    return try await explained("\(method) \(path) \(String(decoding: bytes ?? [], as: UTF8.self))") {
      let response = try await (listener?.client ?? agent.scratch.http).request(
        HTTPClientRequest(
          method: method, url: (listener?.address ?? agent.address) + path, headers: headers, body: bytes,
          timeout: .seconds(60)))
      let bytes: [UInt8] = response.headers["Content-Length"] == nil ? [] : try await response.bytes()
      return Agent.Answer(status: response.status, headers: response.headers, bytes: bytes)
    }
  }

  func explained<Value>(_ what: @autoclosure () -> String, _ work: () async throws -> Value) async throws -> Value {
    do { return try await work() } catch {
      let log: String = agent.logText
      let trap: Substring? = log.firstRange(of: "Fatal error").map { log[$0.lowerBound...].prefix(3000) }
      let line: Substring = log.split(separator: "\n").first { $0.contains("Fatal error") } ?? ""
      throw Failure("\(what().prefix(600)): \(error)\n\(line)\n\(trap ?? log.suffix(3000))")
    }
  }

  func readEverything() async throws {
    for route in API.routes where route.methods == [.get] { try await ask(.get, path(of: route) + "?" + Self.query) }
    try await ask(.put, "/v1/job/target/plan", ["Job": job, "Diff": true])
  }

  // MARK: - The tables

  /// What routes need to get as far as their numbers.
  static let query: String = "task=main&path=alloc/logs/main.stdout.0&follow=false"

  func path(of route: Route) -> String {
    let id: String = route.pattern.contains("pool") ? "target" : route.pattern.compactMap { ids[$0] }.first ?? "target"
    return route.pattern.map { "/" + ($0.hasPrefix(":") ? id : $0) }.joined()
  }

  /// Every route with its first method, those that change or remove things last.
  static let routes: [(method: HTTPMethod, route: Route)] = [HTTPMethod.get, .put, .post, .delete].flatMap { method in
    API.routes.filter { $0.methods.first == method }.map { (method, $0) }
  }

  /// The first group of each match in the API's sources.
  static func names(matching pattern: Regex<(Substring, Substring)>, inLinesWith part: String) throws -> Set<String> {
    func names(in folder: String) throws -> [String] {
      try FileDescriptor.open(folder, [.readOnly, .directory]).entries().map(\.name).flatMap { name -> [String] in
        guard name.hasSuffix(".swift") else { return try names(in: folder + "/" + name) }
        return try Files.readText(folder + "/" + name).utf8.split(separator: 10).map { String(Substring($0)) }
          .filter { strstr($0, part) != nil }.flatMap { $0.matches(of: pattern).map { String($0.1) } }
      }
    }
    return Set(try names(in: Programs.packageFolder + "/Sources/Interface/API"))
  }

  /// What each route reads its body as: its handler is run on a server of this process, with a body that cannot be read.
  func bodies() async throws -> [(method: HTTPMethod, route: Route, type: any Record.Type)] {
    var configuration = ServerConfiguration()
    configuration.acl.isOpen = true
    configuration.logPath = agent.scratch.folder + "/probe.db"
    configuration.snapshotsPath = agent.scratch.folder + "/probe"
    try Files.makeDirectories(configuration.snapshotsPath, permissions: 0o700)
    let server = try await Server.open(
      configuration, logger: .silent, clock: { Timestamp(nanoseconds: Clock.realtimeNanoseconds) })
    let context = APIContext(server: server, client: nil, agent: Nobody(), logger: .silent)
    var bodies: [(method: HTTPMethod, route: Route, type: any Record.Type)] = []
    for (first, route) in Self.routes where route.methods != [.get] {
      let method: HTTPMethod = first == .get ? route.methods[1] : first
      let target = try HTTPTarget(parsing: path(of: route))
      var request = APIRequest(
        http: HTTPRequest(method: method, target: target, body: Array("[".utf8)),
        parameters: route.parameters(in: target.segments))
      let read = Locked<(any Record.Type)?>(nil)
      (request.caller, request.onBody) = (.unrestricted, { type in read.withLock { $0 = type } })
      _ = try? await route.handle(request, context)
      if let type = read.withLock({ $0 }) { bodies.append((method, route, type)) }
    }
    await server.stop()
    return bodies
  }

  /// A value that passes validation, or comes near it.
  /// - Parameter common: fields for the types that have them.
  func sample<Value: Record>(of type: Value.Type, common: JSONObject = [:], own: [String: JSONObject]) throws -> Value {
    var sample: JSONObject = ["Namespace": "default", "JobID": "target", "Name": "target"]
    for (key, value) in common.members + (own["\(type)"]?.members ?? []) { sample[key] = value }
    return try JSON.decode(type, from: JSON.encode(sample))
  }
}

private struct Nobody: AgentInformation {
  let name: String = ""
  let region: String = "global"
  let datacenter: String = ""
  let version: String = ""
  let leader: String = ""
  let configuration: JSONValue = .null
  let members: [AgentMember] = []
  let peers: [String] = []
  let isDebugging: Bool = false
  let certificateSecondsLeft: [String: Int] = [:]
}
