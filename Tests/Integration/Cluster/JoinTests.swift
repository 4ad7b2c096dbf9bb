import ClusterTrust
import Codec
import Linux
import TestKit
import Testing

/// Machines in network namespaces of their own, which are strangers to each other until they are given a token.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(20))) struct JoinTests {
  private func withMachines(_ count: Int, _ body: (Scratch, [JoiningMachine]) async throws -> Void) async throws {
    try await Scratch.with { scratch in
      let network = try await TunnelNetwork(scratch, count)
      try await body(scratch, try (1...count).map { try JoiningMachine(scratch, network, $0) })
    }
  }

  private func server(expect: Int, joining other: JoiningMachine, _ more: String = "") -> String {
    """
    server {
      enabled          = true
      bootstrap_expect = \(expect)
      \(more)
      server_join {
        retry_join     = ["\(other.address)"]
        retry_interval = "200ms"
      }
    }
    """
  }

  private func client(of server: JoiningMachine) -> String {
    "client {\n enabled = true\n servers = [\"\(server.address)\"]\n}"
  }

  @Test func threeServersAndAClientTakeOneCommandEach() async throws {
    try await withMachines(4) { _, machines in
      let first = machines[0]
      let worker = machines[3]
      let tokens = try await first.setup("found").joinTokens
      try #require(tokens.count == 3)
      try await first.start()
      for (machine, token) in zip(machines[1...2], tokens) { try await machine.join(token) }

      let reused = try await worker.setup("join", tokens[0])
      #expect(reused.code == 1 && reused.errors.contains("used before"), "\(reused)")
      try await worker.join(tokens[2])
      try await first.waitForVoters(3)
      try await first.waitForNodes(machines)
      #expect(!machines.contains { $0.log.contains("SECURITY") || $0.log.contains("not encrypted") })

      // Another machine needs the exported CA and a token.
      let secret = try await first.succeeds("acl", "token", "create", "-type", "management", "-t", "{{.SecretID}}")
        .filter { !$0.isWhitespace }
      let remote = ["node", "status", "-address", "https://\(machines[1].address):4646"]
      let trust = ["-ca-cert", first.dataFolder + "/server/ca.pem"]
      try await until("the second server takes the token") {
        try await worker.serai(remote + trust + ["-token", secret]).output.contains(worker.name)
      }
      #expect(try await worker.serai(remote + trust).errors.contains("Permission denied"))
      #expect(try await worker.serai(remote + ["-token", secret]).errors.contains("NOMAD_CACERT"))
      try await first.succeeds("node", "status", "-token", secret)
      #expect(try await !first.serai(["doctor", "-config", first.configurationFolder]).output.contains("anyone who"))

      // The worker's token named only the first server, and its pass names all.
      try await worker.start()
      try await worker.waitForLog(" registered")
      let later = try #require(try await first.setup("token", "-client").joinTokens.first)
      try await first.stop()
      try await worker.start()
      try await worker.waitForLog(" registered")

      // So does a token that was made once they had met.
      try await worker.join(later)
      try await worker.waitForLog(" registered")
    }
  }

  @Test func aMovedClientStaysAlthoughItsFileNamesTheOldServer() async throws {
    try await withMachines(3) { _, machines in
      let old = machines[0]
      let new = machines[1]
      let worker = machines[2]
      try worker.configure(client(of: old))
      for server in [old, new] {
        let token = try #require(try await server.setup("found", "-servers", "1").joinTokens.first)
        try await server.start()
        try await worker.join(token)
        try await worker.waitForLog(" registered: server=\(server.address):")
      }

      try await worker.start()
      try await worker.waitForLog(" registered: server=\(new.address):")
    }
  }

  /// The cluster may be an empty one, into which the machine's own is about to be restored.
  @Test func aJoiningServersNodeRemembersItsCluster() async throws {
    try await withMachines(2) { _, machines in
      let first = machines[0]
      let second = machines[1]
      let memory = second.dataFolder + "/client/cluster-id"
      _ = try await second.setup("found", "-servers", "1")
      try await second.start()
      try await until("the node has stored its cluster's id") { Files.exists(memory) }
      try await second.stop()
      try Files.removeTree(second.dataFolder + "/server")
      try Files.removeTree(second.configurationFolder)

      let token = try #require(try await first.setup("found").joinTokens.first)
      try await first.start()
      let joined = try await second.setup("join", token)
      #expect(joined.code == 0 && joined.output.contains("delete \(memory)"), "\(joined)")
      #expect(Files.exists(memory))
    }
  }

  @Test func agentsWithPlainFilesWaitUntilTheyAreGivenTokens() async throws {
    try await withMachines(3) { _, machines in
      let first = machines[0]
      let second = machines[1]
      let worker = machines[2]
      try first.configure(server(expect: 1, joining: first))
      try second.configure(server(expect: 0, joining: first))
      try worker.configure(client(of: first))
      for machine in machines { try await machine.start() }
      try await second.waitForLog("serai setup token -server")
      try await worker.waitForLog("serai setup token -client")
      try await first.waitForLog("does not answer")
      #expect(try await !first.succeeds("operator", "raft", "list-peers").contains(second.name))
      #expect(!Files.exists(second.dataFolder + "/server/variables.key"))

      try await second.join(try #require(try await first.setup("token", "-server").joinTokens.first))
      try await worker.join(try #require(try await first.setup("token", "-client").joinTokens.first))
      try await first.waitForNodes([worker])
      try await until("the second server is a member") {
        try await first.serai(["operator", "raft", "list-peers"]).output.contains(second.name)
      }
      try await until("gossip has a key") { Files.exists(first.dataFolder + "/server/serf.keyring") }
    }
  }

  @Test func aPurgedNodeAndARevokedTokenStayOut() async throws {
    try await withMachines(2) { _, machines in
      let first = machines[0]
      let worker = machines[1]
      let token = try #require(try await first.setup("found", "-servers", "1").joinTokens.first)
      try await first.start()
      try await worker.join(token)
      try await first.waitForNodes(machines)

      // The node is ready a moment before its client has stored the pass.
      let pass: JoinToken = try await eventually("the pass replaces the token") {
        try worker.storedToken().flatMap { $0.role == .pass ? $0 : nil }
      }
      try await first.succeeds("operator", "api", "-X", "POST", "/v1/node/\(pass.fields.id)/purge")
      try await worker.waitForLog("it was purged")

      let id = try #require(JoinToken(token)).fields.id
      let mistyped = try await first.serai(["setup", "revoke", "\(Identifier(high: id.high, low: id.low ^ 1))"])
      #expect(mistyped.code == 1 && mistyped.errors.contains("nothing was revoked"), "\(mistyped)")
      #expect(try await first.succeeds("setup", "revoke", token).contains("\(id)"))
      try await first.succeeds("setup", "revoke", "\(id)")
      let refused = try await worker.setup("join", token)
      #expect(refused.code == 1 && refused.errors.contains("was revoked"), "\(refused)")

      try await worker.join(try #require(try await first.setup("token", "-client").joinTokens.first))
      try await first.waitForNodes(machines)
    }
  }

  @Test func aCollectedNodeReturnsUntilItIsPurged() async throws {
    try await withMachines(2) { _, machines in
      let first = machines[0]
      let worker = machines[1]
      let token = try #require(try await first.setup("found", "-servers", "1").joinTokens.first)
      try await first.start()
      try await worker.join(token)

      func collect() async throws -> Identifier {
        try await worker.waitForLog(" registered")
        let id = try #require(try worker.storedToken()).fields.id
        try await worker.stop()
        try await until("the node is collected") {
          try await first.succeeds("system", "gc")
          return try await first.succeeds("operator", "api", "/v1/nodes/collected").contains("\(id)")
        }
        return id
      }
      _ = try await collect()
      try await worker.start()
      try await first.waitForNodes(machines)

      try await first.succeeds("operator", "api", "-X", "POST", "/v1/node/\(try await collect())/purge")
      #expect(try await !first.succeeds("operator", "api", "/v1/nodes/collected").contains(worker.name))
      try await worker.start()
      try await worker.waitForLog("it was purged")
    }
  }

  @Test func aGrownClusterIsKnownToItsClientsAndCanBeFoundedAgain() async throws {
    try await withMachines(4) { _, machines in
      let servers = Array(machines[..<3])
      let worker = machines[3]
      func join(by issuer: JoiningMachine) async throws {
        for server in servers where server !== issuer {
          try await server.join(try #require(try await issuer.setup("token", "-server").joinTokens.first))
        }
        try await issuer.waitForVoters(3)
      }
      let token = try #require(try await servers[0].setup("found", "-servers", "1").joinTokens.first)
      try await servers[0].start()
      try await worker.join(token)
      try await worker.waitForLog(" registered")
      try await join(by: servers[0])
      try await until("the pass names all servers") { try worker.storedToken()?.fields.servers.count == 3 }

      for server in servers { try await server.stop() }
      for server in servers { try Files.removeTree(server.dataFolder + "/server") }
      try Files.removeTree(servers[0].configurationFolder)
      #expect(try await servers[1].setup("found").code == 0)
      try await servers[1].start()
      try await join(by: servers[1])
    }
  }

  @Test(arguments: [true, false]) func aRestoreBringsBackTheCA(isSealed: Bool) async throws {
    try await withMachines(2) { scratch, machines in
      let first = machines[0]
      let worker = machines[1]
      let token = try #require(try await first.setup("found", "-servers", "1").joinTokens.first)
      try await first.start()
      try await worker.join(token)
      try await first.waitForNodes(machines)
      let passphrase = try scratch.write("passphrase", "long enough")
      let flag = isSealed ? "-passphrase-file=\(passphrase)" : "--"
      try await first.succeeds("operator", "snapshot", "save", flag, "backup.snap")

      try await first.stop()
      try Files.removeTree(first.dataFolder + "/server")
      try await first.start()
      try await worker.start()
      try await worker.waitForLog("lack the CA")

      try await first.succeeds("operator", "snapshot", "restore", flag, "backup.snap")
      try await worker.waitForLog(" registered")
    }
  }

  @Test func aFurtherRegionJoinsByAToken() async throws {
    try await withMachines(2) { _, machines in
      let east = machines[0]
      let west = machines[1]
      _ = try await east.setup("found", "-servers", "1")
      try await east.start()
      let printed = try await east.setup("token", "-server", "-region", "west", "-servers", "1")
      try await west.join(try #require(printed.joinTokens.first))
      try await until("east reaches west", orSay: { east.log + west.log }) {
        try await east.serai(["node", "status", "-region", "west"]).output.contains(west.name)
      }

      let token = try #require(try await west.setup("token", "-client").joinTokens.first)
      let elsewhere = try await east.serai(["setup", "revoke", token])
      #expect(elsewhere.code == 1 && elsewhere.errors.contains("-region"), "\(elsewhere)")
      try await east.succeeds("setup", "revoke", "-region", "west", token)
    }
  }

  /// Two regions of one server each, and a client. They begin as the previous release if that is at hand.
  @Test func anOpenClusterClosesWithItsLastServer() async throws {
    try await withMachines(4) { _, machines in
      let first = machines[0]
      let far = machines[1]
      let worker = machines[2]
      let stranger = machines[3]
      func configure(_ more: String) throws {
        try first.configure(server(expect: 1, joining: first, more))
        try far.configure("region = \"west\"\nleave_on_terminate = true\n" + server(expect: 1, joining: first, more))
      }
      let released = releasedPrograms.map { $0 + "/serai" }
      try configure(released == nil ? #"client_introduction { enforcement = "none" }"# : "")
      try worker.configure(client(of: first))
      for machine in [first, far, worker] { try await machine.start(program: released) }
      try await first.waitForLog("server joined")
      try await worker.waitForLog(" registered")

      try configure("")
      try await first.start()
      try await first.waitForLog("\(far.name).west")

      // The last server leaves for its upgrade, and must be let in again.
      try await far.stop()
      try await first.waitForLog("until every server has the cluster's CA")
      #expect(!first.log.contains("RPC uses TLS"))
      try await far.start()
      for machine in [first, far] { try await machine.waitForLog("RPC uses TLS") }
      try await until("the regions reach each other") {
        try await first.serai(["job", "status", "-region", "west"]).code == 0
      }

      // The worker is served as it is, and gets the CA when it is upgraded.
      try await first.waitForNodes([worker])
      try await worker.start()
      try await worker.waitForLog(" registered")
      #expect(Files.exists(worker.dataFolder + "/client/join-token"))

      try stranger.configure(client(of: first))
      try await stranger.start()
      try await stranger.waitForLog("serai setup token -client")
    }
  }

  /// The `tls` blocks lack `verify_server_hostname`.
  @Test func aClientsCertificateIsNoServersOnceNoServerNeedsThat() async throws {
    try await withMachines(3) { scratch, machines in
      let first = machines[0]
      let second = machines[1]
      let impostor = machines[2]
      try await first.succeeds("tls", "ca", "create")
      for kind in ["server", "client"] { try await first.succeeds("tls", "cert", "create", "-\(kind)") }
      func start(_ machine: JoiningMachine, withCertificateOf kind: String, expect: Int = 2) async throws {
        try machine.configure(
          """
          \(server(expect: expect, joining: first))
          tls {
            rpc       = true
            ca_file   = "\(scratch.folder)/nomad-agent-ca.pem"
            cert_file = "\(scratch.folder)/global-\(kind)-nomad.pem"
            key_file  = "\(scratch.folder)/global-\(kind)-nomad-key.pem"
          }
          """)
        try await machine.start()
      }
      let checksNames = "no other certificate can act as one"

      try await start(first, withCertificateOf: "server")
      try await start(second, withCertificateOf: "client")
      try await first.waitForVoters(2)
      try await first.start()
      try await first.waitForVoters(2)
      #expect(!first.log.contains(checksNames))

      try await start(second, withCertificateOf: "server")
      for machine in [first, second] { try await machine.waitForLog(checksNames) }

      // The check outlasts a restart, although the pool now has a server without the name.
      try await start(impostor, withCertificateOf: "client", expect: 0)
      try await first.start()
      try await until("the leader refuses it") { (first.log + second.log).contains("claims to be a server") }
      try await first.waitForVoters(2)
      #expect(try await !first.succeeds("operator", "raft", "list-peers").contains(impostor.name))
    }
  }

  @Test func mistakesChangeNothing() async throws {
    try await withMachines(2) { _, machines in
      let first = machines[0]
      let other = machines[1]
      func expectRefusal(_ outcome: Outcome, _ reason: String) {
        #expect(outcome.code == 1 && outcome.errors.contains(reason), "\(reason): \(outcome)")
      }
      expectRefusal(try await first.setup("token", "-client"), "serai setup found")
      expectRefusal(try await first.setup("found", "-servers", "0"), "-servers")
      let tokens = try await first.setup("found").joinTokens
      try #require(tokens.count == 3)
      expectRefusal(try await first.setup("token", "-server", "-ttl", "0"), "must expire")
      expectRefusal(try await first.setup("join", tokens[0]), "belongs to a cluster already")

      try other.configure(server(expect: 0, joining: first))
      expectRefusal(try await other.setup("found"), "bootstrap_expect = 0")

      expectRefusal(try await other.setup("join", String(tokens[2].dropLast(5))), "not a whole join token")
      try other.configure("client {\n enabled = true\n node_pool = \"gpu\"\n}")
      expectRefusal(try await other.setup("join", tokens[2]), #"node_pool = "default""#)
      #expect(!Files.exists(other.dataFolder))
    }
  }
}
