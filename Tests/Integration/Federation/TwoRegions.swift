import Codec
import HTTP
import Linux
import Testing

/// The regions east, which is authoritative, and west. Every server has a network namespace of its own and each region has a
/// client. RPC is under mTLS with verified names, gossip is encrypted and ACLs are on.
struct TwoRegions: Sendable {
  struct Region: Sendable {
    let name: String
    let hosts: [Int]
    let group: ServerGroup
    let client: Agent

    /// The management token at a server of the region, and at its client.
    var admin: Operator { Operator(agent: group.servers[group.servers.count - 1], token: TwoRegions.secret) }
    var atClient: Operator { Operator(agent: client, token: TwoRegions.secret) }
  }

  static let secret = "00000000-0000-4000-8000-000000000001"

  let scratch: Scratch
  let network: TunnelNetwork
  let east: Region
  let west: Region

  /// Returns when both regions have a leader and a node, and west has copied the bootstrap token.
  init(_ scratch: Scratch, servers count: Int) async throws {
    self.scratch = scratch
    let network = try await TunnelNetwork(scratch, 2 * count)
    self.network = network
    let certificates = ["east", "west"].flatMap { region in
      ["-server", "-client"].map { ["tls", "cert", "create", $0, "-region", region] }
    }
    for arguments in [["tls", "ca", "create"]] + certificates {
      let outcome = try await scratch.run(try Programs.path("serai"), arguments)
      try #require(outcome.code == 0, "\(outcome)")
    }
    var joined: [Agent] = []
    func region(_ name: String, hosts: [Int]) throws -> Region {
      func settings(_ kind: String) -> String {
        """
        region = "\(name)"
        acl {
          enabled           = true
          replication_token = "\(Self.secret)"
        }
        tls {
          rpc       = true
          ca_file   = "\(scratch.folder)/nomad-agent-ca.pem"
          cert_file = "\(scratch.folder)/\(name)-\(kind)-nomad.pem"
          key_file  = "\(scratch.folder)/\(name)-\(kind)-nomad-key.pem"
          verify_server_hostname = true
        }
        """
      }
      for host in hosts {
        let server = """
          authoritative_region = "east"
          encrypt              = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="
          server_join {
            retry_join     = [\(joined.map { "\"\($0.serfAddress)\"" }.joined(separator: ", "))]
            retry_interval = "200ms"
          }
          """
        joined.append(
          try Agent(
            scratch, .server, label: "s\(host)", settings: settings("server"), serverSettings: server, expect: count,
            on: .init(network, host)))
      }
      let servers = Array(joined.suffix(count))
      let client = try Agent(
        scratch, .clientOf(servers), label: "\(name)-client", settings: settings("client"), ownCgroup: true,
        on: .init(network, hosts[0]))
      return Region(name: name, hosts: hosts, group: ServerGroup(servers), client: client)
    }
    east = try region("east", hosts: Array(1...count))
    west = try region("west", hosts: Array(count + 1...2 * count))

    for server in joined {
      try server.launch()
      try await until("\(server.label) listens") { (try? await server.request(.get, "/v1/regions").status) == .ok }
    }
    for region in [east, west] {
      _ = try await region.group.leader()
      try region.client.launch()
    }
    try await until("west passes the bootstrap on to east", orSay: { west.group.logs }) {
      let body = #"{"BootstrapSecret": "\#(Self.secret)"}"#
      _ = try await west.admin.agent.request(.post, "/v1/acl/bootstrap", body: body)
      return try await west.admin.request(.get, "/v1/acl/tokens").status == .ok
    }
    for region in [east, west] {
      try await until("\(region.name) has a node", orSay: { region.client.logText }) {
        (try? await region.atClient.get("/v1/nodes"))?.arrayValue?.first?["Status"] == "ready"
      }
    }
    try await waitUntilAllAre("alive")
  }

  /// Waits until every server sees those of its own region alive, and the others in this status.
  func waitUntilAllAre(_ status: String) async throws {
    for region in [east, west] {
      for server in region.group.servers {
        try await until("\(server.label) sees the other region \(status)", within: 120, orSay: { region.group.logs }) {
          let members =
            try await Operator(agent: server, token: Self.secret).get("/v1/agent/members")["Members"]?.arrayValue ?? []
          return members.count == 2 * region.hosts.count
            && members.allSatisfy {
              $0["Status"]?.stringValue == ($0["Tags"]?["region"]?.stringValue == region.name ? "alive" : status)
            }
        }
      }
    }
  }

  func cut() { network.part(east.hosts, from: west.hosts) }
}

extension Operator {
  /// The JSON at a path; throws unless there is some.
  func get(_ path: String) async throws -> JSONValue {
    let answer = try await request(.get, path)
    guard answer.status == .ok else { throw Failure("GET \(path): \(answer)") }
    return try answer.json
  }
}
