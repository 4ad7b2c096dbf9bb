import Codec
import Glibc
import HTTP
import Linux
import Testing

/// The folder with the programs of the previous release.
let releasedPrograms: String? = getenv("SERAI_RELEASED").map { String(cString: $0) }

/// Three servers and two clients of the previous release, with TLS, ACLs, a Vault and a CSI plugin. The servers, Vault and the
/// client `near` are on one host, the client `far` on another.
struct ReleasedCluster: Sendable {
  let scratch: Scratch
  let host: NetworkHost
  let group: ServerGroup
  let near: Agent
  let far: Agent
  let csi: CSICluster
  private let vaultAddress: String

  /// The server that takes the test's commands. It is upgraded last.
  var server: Agent { group.servers[2] }
  var clients: [Agent] { [near, far] }

  /// - Parameter disk: for `far`, which can then be booted again.
  init(_ scratch: Scratch, disk: LoopDisk? = nil) async throws {
    let released = "\(try #require(releasedPrograms))/serai"
    let host = try await NetworkHost(scratch)
    (self.scratch, self.host) = (scratch, host)
    try await host.output("ip route add default via \(NetworkHost.address)", on: .remote)
    var (here, there) = (Agent.Host(), Agent.Host())
    (here.ip, here.namespace) = (host.managementAddress, host.namespace)
    (there.ip, there.namespace) = (NetworkHost.remoteAddress, host.remoteNamespace)
    let vault = "\(here.ip):\(try FreePorts.next())"
    vaultAddress = "http://" + vault
    try host.launch([
      RealVault.folder + "/vault", "server", "-dev", "-dev-root-token-id=root", "-dev-no-store-token",
      "-dev-listen-address=\(vault)",
    ])

    try await scratch.shell(
      """
      \(released) tls ca create
      for kind in server client; do \(released) tls cert create -$kind -additional-ipaddress \(here.ip) -additional-ipaddress \(there.ip); done
      """)
    let access = Agent.Access(
      caFile: "\(scratch.folder)/nomad-agent-ca.pem", token: "5e7a1000-0000-4000-8000-000000000001")
    func settings(_ kind: String) -> String {
      """
      tls {
        rpc                    = true
        http                   = true
        ca_file                = "\(access.caFile)"
        cert_file              = "\(scratch.folder)/global-\(kind)-nomad.pem"
        key_file               = "\(scratch.folder)/global-\(kind)-nomad-key.pem"
        verify_server_hostname = true
      }
      acl {
        enabled   = true
        token_ttl = "2s"
      }
      vault {
        enabled = true
        address = "http://\(vault)"
      }
      plugin "docker" {
        config {
          volumes { enabled = true }
        }
      }
      plugin "raw_exec" {
        config { enabled = true }
      }
      """
    }
    var servers: [Agent] = []
    for number in 1...3 {
      let more = """
        server_join {
          retry_join     = \(servers.map(\.serfAddress))
          retry_interval = "200ms"
        }
        mesh { default_intention = "deny" }
        """
      servers.append(
        try Agent(
          scratch, .server, label: "s\(number)", settings: settings("server"), serverSettings: more, expect: 3,
          on: here, access: access))
    }
    group = ServerGroup(servers)
    func client(_ label: String, on place: Agent.Host, disk: LoopDisk? = nil) throws -> Agent {
      try Agent(
        scratch, .clientOf(servers), label: label, settings: settings("client"),
        dataFolder: disk.map { "\($0.folder)/\(label)" }, ownCgroup: true, on: place, launcher: disk?.launcher ?? [],
        access: access)
    }
    (near, far) = (try client("near", on: here), try client("far", on: there, disk: disk))
    csi = try await CSICluster(scratch, server: servers[2], clients: [near, far])
    // Only an agent removes its tasks' secrets, and after a failure there is none.
    let secrets = ["/run", "/dev", "/dev/shm"].map { $0 + "/serai-*-0/${path##*/}*" }.joined(separator: " ")
    scratch.atEnd {
      _ = try await scratch.shell("for path in */alloc/*-*; do [ ! -d $path ] || rm -rf \(secrets); done")
    }

    for agent in servers + clients {
      agent.use(program: released)
      try agent.launch()
    }
    try await until("ACLs are bootstrapped", orSay: { group.logs }) {
      let answer = try? await server.request(
        .post, "/v1/acl/bootstrap", body: #"{"BootstrapSecret": "\#(access.token)"}"#, headers: ["X-Nomad-Token": ""])
      return answer?.status == .ok
    }
    try await waitUntilSettled()
    try await until("Vault is set up", every: .seconds(1)) {
      let keys = ["-jwks-url", server.address + "/.well-known/jwks.json", "-jwks-ca-file", access.caFile]
      return try await scratch.run(
        released, ["setup", "vault", "-y"] + keys, environment: ["VAULT_ADDR": vaultAddress, "VAULT_TOKEN": "root"]
      ).code == 0
    }
    try await writeToVault("sys/mounts/kv", ["type": "kv"])
    try await writeToVault("sys/policies/acl/read", ["policy": #"path "kv/*" { capabilities = ["read"] }"#])
    try await writeToVault(
      "auth/jwt-nomad/role/read",
      [
        "role_type": "jwt", "bound_audiences": "vault.io", "user_claim": "sub", "token_policies": "read",
        "token_period": "1h",
      ])
    try await csi.startPlugin()
  }

  func writeToVault(_ path: String, _ body: JSONValue) async throws {
    let response = try await scratch.http.request(
      HTTPClientRequest(
        method: .put, url: "\(vaultAddress)/v1/\(path)", headers: ["X-Vault-Token": "root"], body: JSON.encode(body)))
    let text = String(decoding: try await response.bytes(), as: UTF8.self)
    guard response.status.rawValue < 300 else { throw Failure("PUT \(path): \(text)") }
  }

  /// Restarts an agent with the programs that were built with the tests.
  func upgrade(_ agent: Agent, meanwhile: () async throws -> Void = {}) async throws {
    #expect(try await agent.terminate().exitCode == 0)
    try await meanwhile()
    agent.use(program: nil)
    try agent.launch()
    // The test has no route to `far`.
    if agent !== far { try await agent.waitUntilHealthy() }
    try await waitUntilSettled()
    guard clients.contains(where: { $0 === agent }) else { return }
    let program = try Programs.path("serai-supervisor")
    try await until("the supervisor of \(agent.label) is this version's") {
      guard let supervisor = agent.supervisor else { return false }
      return (try? FileStatus.of("/proc/\(supervisor.pid)/exe").inode) == (try FileStatus.of(program).inode)
    }
  }

  /// Waits until the cluster can lose a server, and both clients answer through it.
  func waitUntilSettled() async throws {
    try await until("all agents are healthy", every: .milliseconds(200), orSay: { group.logs }) {
      guard let health = try? await server.get("/v1/operator/autopilot/health"), health["FailureTolerance"] == 1,
        let nodes = try? await server.get("/v1/nodes").arrayValue, nodes.count == clients.count
      else { return false }
      for node in nodes {
        let stats = try? await server.get("/v1/client/stats?node_id=\(node["ID"]?.stringValue ?? "")")
        guard node["Status"] == "ready", stats != nil else { return false }
      }
      return true
    }
  }

  /// The status with which a client answers a token's request about the client itself.
  func status(of token: String, at client: Agent) async throws -> String {
    try await host.output(
      "curl -s --cacert nomad-agent-ca.pem -H 'X-Nomad-Token: \(token)' -o /dev/null -w '%{http_code}' "
        + client.address + "/v1/client/stats")
  }

  /// The address of a client's published ports.
  func address(of client: Agent) -> String { client === near ? NetworkHost.address : NetworkHost.remoteAddress }

  func place(of client: Agent) -> NetworkHost.Place { client === near ? .host : .remote }

  /// The host on which a client does not run.
  func place(across client: Agent) -> NetworkHost.Place { client === near ? .remote : .host }
}
