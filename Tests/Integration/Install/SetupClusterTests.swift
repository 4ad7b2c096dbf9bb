import Codec
import Glibc
import Linux
import Testing

@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct SetupClusterTests {
  /// The agents use the standard ports, on loopback addresses that are this test's own.
  @Test func theWrittenClusterFormsAndAdmitsOnlyCertificatesWithTokens() async throws {
    try await Scratch.with { scratch in
      let serai = try Programs.path("serai")
      let net = "127.\(Int.random(in: 1...250)).\(Int.random(in: 1...250))"
      let arguments = [
        "setup", "cluster", "-in-place", "-output", "it's", "-region", "eu", "-client", "w=\(net).4", "-server",
        "a=\(net).1,b=\(net).2,c=\(net).3",
      ]
      try #require(try await scratch.run(serai, arguments).code == 0)
      let again = try await scratch.run(serai, arguments)
      #expect(again.code == 1 && again.errors.contains("is there already"), "\(again)")
      let folder = scratch.folder + "/it's"
      for secret in ["ca/nomad-agent-ca-key.pem", "a/serai.hcl", "w/tls/eu-client-nomad-key.pem"] {
        #expect(try FileStatus.of("\(folder)/\(secret)").permissions == 0o600)
      }
      try scratch.write("it's/w/cgroup.hcl", "client { cgroup_parent = \"\(scratch.name)\" }")
      for name in ["a", "b", "c", "w"] { try scratch.launch(serai, ["agent", "-config", "\(folder)/\(name)"]) }
      func run(_ command: String) async throws -> Outcome {
        try await scratch.run("/bin/sh", ["-c", ". \"$1/cli/env.sh\" && serai=$0 && \(command)", serai, folder])
      }
      let token = try await eventually("ACLs are bootstrapped", every: .milliseconds(200)) {
        let outcome = try await run("$serai acl bootstrap -t '{{.SecretID}}'")
        return outcome.code == 0 ? String(outcome.output.prefix(36)) : nil
      }
      try await until("the node is ready", every: .milliseconds(200)) {
        try await run("$serai node status -token \(token)").output.contains("ready")
      }
      #expect(try await run("$serai node status").errors.contains("403"))
      #expect(try await run("NOMAD_CLIENT_CERT= NOMAD_CLIENT_KEY= $serai node status -token \(token)").code == 1)
    }
  }

  @Test(FakeClock.isThere) func aClusterWhoseCertificatesHaveExpiredSaysSoAndIsRenewed() async throws {
    try await Scratch.with { scratch in
      let serai = try Programs.path("serai")
      let net = "127.\(Int.random(in: 1...250)).\(Int.random(in: 1...250))"
      func run(_ command: String) async throws -> Outcome {
        let prelude = "serai=$0; [ ! -e serai-cluster ] || . serai-cluster/cli/env.sh; "
        return try await scratch.run("/bin/sh", ["-c", prelude + command, serai])
      }
      let setUp = "$serai setup cluster -in-place -region eu -server s=\(net).1 -client w=\(net).2"
      try #require(try await run("LD_PRELOAD=\(FakeClock.preloaded) FAKETIME=-400d \(setUp)").code == 0)
      try scratch.write("serai-cluster/w/cgroup.hcl", "client { cgroup_parent = \"\(scratch.name)\" }")
      let agents = try ["s", "w"].map {
        try scratch.launch(serai, ["agent", "-config", "\(scratch.folder)/serai-cluster/\($0)"])
      }
      func waitFor(_ text: String, inLogOf agent: Int) async throws {
        try await until("\(text) is logged") { try Files.readText(agents[agent].log).contains(text) }
      }
      try await waitFor("the server's certificate failed: the certificate expired 35 days ago; renew it", inLogOf: 1)
      let refused = try await run("$serai node status").errors
      #expect(
        refused.contains("the agent's certificate expired 35 days ago") && refused.contains("tls renew"), "\(refused)")

      try #require(try await run("$serai tls renew s cli").code == 0)
      kill(agents[0].pid, SIGHUP)
      try await waitFor("the client's certificate failed: the certificate expired", inLogOf: 0)
      try await waitFor("the peer refused our certificate, which expired", inLogOf: 1)
      try await waitFor("agent is ready", inLogOf: 1)
      let relayed = try await run("$serai job status -tls-skip-verify -address https://\(net).2:4646").errors
      #expect(relayed.contains("serai tls renew") && !relayed.contains("try again"), "\(relayed)")

      try #require(try await run("$serai tls renew w").code == 0)
      kill(agents[1].pid, SIGHUP)
      let token = String(try await run("$serai acl bootstrap -t '{{.SecretID}}'").output.prefix(36))
      try await until("the node is ready", every: .milliseconds(200)) {
        try await run("$serai node status -token \(token)").output.contains("ready")
      }
      let forBrowsers = "openssl pkcs12 -in eu-cli-nomad.p12 -passin file:p12-password -nodes"
      let check =
        "\(forBrowsers) >both.pem && $serai tls status -client-cert both.pem -client-key both.pem -token \(token)"
      let status = try await run("cd serai-cluster/cli && " + check)
      #expect(status.code == 0 && status.output.contains("cli.eu.nomad"), "\(status)")
      let byHand = try await run("cd serai-cluster/ca && $serai tls cert create -server")
      #expect(byHand.output.contains("server.eu.nomad"), "\(byHand)")
      #expect(try await run("cd serai-cluster/ca && $serai tls cert create -cli -region us").errors.contains("Warning"))
    }
  }

  @Test func aServerThatIsAdvertisedByNameGossipsUnderItsAddress() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .server, settings: "advertise { serf = \"localhost\" }")
      try await agent.start()
      #expect(try await agent.get("/v1/agent/self")["member"]?["Addr"] == "127.0.0.1")
    }
  }

  @Test(FakeClock.isThere) func aCertificateNearItsEndWarnsInTheLogInMetricsAndInDoctor() async throws {
    try await Scratch.with { scratch in
      let serai = try Programs.path("serai")
      let make = "$0 tls ca create && LD_PRELOAD=\(FakeClock.preloaded) FAKETIME=-355d $0 tls cert create -server"
      let made = try await scratch.run("/bin/sh", ["-c", make, serai])
      try #require(made.code == 0, "\(made)")
      let settings = """
        tls {
          rpc       = true
          ca_file   = "\(scratch.folder)/nomad-agent-ca.pem"
          cert_file = "\(scratch.folder)/global-server-nomad.pem"
          key_file  = "\(scratch.folder)/global-server-nomad-key.pem"
        }
        """
      let agent = try Agent(scratch, .server, settings: settings)
      try await agent.start()
      func daysLeft() async throws -> Int? {
        let gauges = try await agent.get("/v1/metrics")["Gauges"]?.arrayValue
        return gauges?.first { $0["Name"] == "nomad.agent.tls.cert.expiration_seconds" }?["Value"]?.doubleValue.map {
          Int($0 / 86400 + 0.5)
        }
      }
      #expect(agent.logText.contains("tls.cert_file expires in") && !agent.logText.contains("tls.ca_file"))
      #expect(try await daysLeft() == 10)
      #expect(try await agent.succeeds("doctor").contains("warning  certificates"))
      let renew = "rm global-server-nomad*.pem && $0 tls cert create -server"
      try #require(try await scratch.run("/bin/sh", ["-c", renew, serai]).code == 0)
      try agent.signal(SIGHUP)
      try await until("the new certificate is in use") { try await daysLeft() == 365 }
    }
  }
}
