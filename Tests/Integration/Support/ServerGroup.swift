import Codec
import Glibc
import HTTP
import Linux
import Testing

/// Several servers of one cluster as real processes.
struct ServerGroup: Sendable {
  let servers: [Agent]

  /// These servers.
  init(_ servers: [Agent]) { self.servers = servers }

  /// Servers that find each other by gossip and make a cluster together; none has begun.
  init(
    _ scratch: Scratch, _ count: Int, settings: String = "", serverSettings: String = "",
    environment: (_ label: String) throws -> [String: String] = { _ in [:] }, network: TunnelNetwork? = nil
  ) throws {
    var servers: [Agent] = []
    for number in 1...count {
      let addresses = servers.map { "\"\($0.serfAddress)\"" }.joined(separator: ", ")
      servers.append(
        try Agent(
          scratch, .server, label: "s\(number)", settings: settings,
          serverSettings: """
            server_join {
              retry_join     = [\(addresses)]
              retry_interval = "200ms"
            }
            \(serverSettings)
            """, expect: count, environment: try environment("s\(number)"),
          on: network.map { .init($0, number) } ?? .init()))
    }
    self.servers = servers
  }

  /// Three that run, the one that leads, and one that does not.
  static func ofThree(
    settings: String = "",
    _ body: (_ scratch: Scratch, _ group: ServerGroup, _ leader: Agent, _ other: Agent) async throws -> Void
  ) async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 3, settings: settings)
      try await group.start()
      let leader = try await group.leader()
      try await body(scratch, group, leader, group.others(than: leader)[0])
    }
  }

  /// Starts all and waits until one leads and all know it and each other.
  func start() async throws {
    for server in servers { try server.launch() }
    for server in servers { try await server.waitUntilHealthy() }
    try await until("all servers are members and know each other", orSay: { logs }) {
      for server in servers {
        let pool = try await server.get("/v1/agent/members")["Members"]?.arrayValue
        guard pool?.count == servers.count, try await server.peers().count == servers.count else { return false }
      }
      return true
    }
  }

  /// The server that leads, by the word of a majority.
  func leader(among some: [Agent]? = nil, within seconds: Int = 60) async throws -> Agent {
    let asked = some ?? servers
    return try await eventually("a server leads", within: seconds, orSay: { logs }) {
      var votes: [String: Int] = [:]
      for server in asked {
        guard let answer = try? await server.request(.get, "/v1/status/leader", timeout: .seconds(2)),
          let address = try? answer.json.stringValue
        else { continue }
        votes[address, default: 0] += 1
      }
      guard let (address, count) = votes.max(by: { $0.value < $1.value }), count > servers.count / 2 else { return nil }
      return asked.first { address == $0.rpcAddress }
    }
  }

  func others(than one: Agent) -> [Agent] { servers.filter { $0 !== one } }

  /// The end of what each server has logged.
  var logs: String {
    servers.map { "\($0.label): " + $0.logText.split(separator: "\n").suffix(8).joined(separator: "\n") }.joined(
      separator: "\n\n")
  }
}

extension Agent {
  /// The members of the cluster, as this server knows them.
  func peers() async throws -> [JSONValue] {
    try await get("/v1/operator/raft/configuration?stale")["Servers"]?.arrayValue ?? []
  }

  /// The status of each server of the gossip's pool by its name, as this one tells it.
  func members() async throws -> [String: String] {
    let list = try await get("/v1/agent/members")["Members"]?.arrayValue ?? []
    return Dictionary(list.map { ($0["Name"]?.stringValue ?? "", $0["Status"]?.stringValue ?? "") }) { $1 }
  }

  /// How far this agent's wall clock is ahead of the machine's.
  func secondsAhead() async throws -> Int64 {
    let date = try #require(try await get("/v1/metrics")["Timestamp"]?.stringValue.flatMap { Timestamp(parsing: $0) })
    return (date.nanoseconds - Clock.realtimeNanoseconds) / 1_000_000_000
  }

  /// The term that this server is in.
  func term() async throws -> Int {
    try #require(try await get("/v1/agent/self")["stats"]?["raft"]?["term"]?.stringValue.flatMap { Int($0) })
  }

  /// Makes a namespace. Nil when the answer does not say whether it was made, or says that it was not.
  func makeNamespace(_ name: String, timeout: Duration = .seconds(10)) async -> Answer? {
    try? await request(.put, "/v1/namespace", body: "{\"Name\": \"\(name)\"}", timeout: timeout)
  }

  /// Makes a namespace. On a busy machine the leader may be replaced meanwhile, and nobody can say whether it was made:
  /// then it asks again.
  func make(namespace name: String) async throws {
    try await until("namespace \(name) is made", orSay: { logText }) { await makeNamespace(name)?.status == .ok }
  }

  /// The names of the namespaces that this server has itself, and not what the leader answers through it.
  func ownNamespaces() async throws -> Set<String> {
    Set(try await get("/v1/namespaces?stale").arrayValue?.compactMap { $0["Name"]?.stringValue } ?? [])
  }

  /// The names of all namespaces, of a state that nobody can have overtaken.
  func namespaces() async throws -> Set<String> {
    Set(try await get("/v1/namespaces?consistent").arrayValue?.compactMap { $0["Name"]?.stringValue } ?? [])
  }
}
