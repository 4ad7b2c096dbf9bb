import Codec
import HTTP
import Linux
import Model
import Testing

/// An ordinary, correct set-up gives no warning, so that a warning means something.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct QuietSetUpTests {
  /// Raft's are left out: they are about time, of which a loaded host may have too little.
  private func complaints(in log: String) -> [Substring] {
    log.split(separator: "\n").filter { ($0.contains("[WARN]") || $0.contains("[ERROR]")) && !$0.contains(".raft:") }
  }

  private func expectQuiet(_ outcome: Outcome, sourceLocation: SourceLocation = #_sourceLocation) {
    // Not in paths.
    let words = (outcome.output + outcome.errors).lowercased().split(whereSeparator: \.isWhitespace)
    let isQuiet: Bool = !words.contains { $0.hasPrefix("warning") }
    #expect(outcome.code == 0 && isQuiet, "\(outcome)", sourceLocation: sourceLocation)
  }

  @Test func aDevelopmentAgentWithTheExamples() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      try await agent.succeeds("job", "init", "first.hcl")
      try await agent.succeeds("job", "init", "-connect", "mesh.hcl")
      let folder = "\(Programs.packageFolder)/docs/examples"
      let examples = try await scratch.run("/bin/sh", ["-c", "ls \"$0\"/*.nomad.hcl", folder]).output.split(
        separator: "\n")
      try #require(examples.count >= 8)
      for file in ["first.hcl", "mesh.hcl"] + examples.map(String.init) {
        let outcome = try await scratch.run(
          try Programs.path("serai"), ["job", "validate", file],
          environment: ["NOMAD_ADDR": agent.address, "NOMAD_VAR_password": "example"])
        // That one prints a variable's key, and so meets a default that differs from Nomad's.
        if file.hasSuffix("/site.nomad.hcl") {
          #expect(outcome.code == 0 && outcome.output.contains("waits if it prints a key"), "\(outcome)")
        } else {
          expectQuiet(outcome)
        }
      }
      expectQuiet(try await agent.serai("job", "run", "-detach", "first.hcl"))
      _ = try await agent.allocation(of: "example", being: "running")

      let status = try await agent.succeeds("node", "status", "-self", "-short")
      #expect(status.filter { $0 != " " }.contains("\nVersion=\(SeraiVersion.text)\n"), "\(status)")
      let stub = try await agent.get("/v1/nodes").arrayValue?.first
      #expect(stub?["SeraiVersion"] == .string(SeraiVersion.text) && stub?["Version"] == "1.11.3")
      let dryRun = try await agent.serai("node", "drain", "-enable", "-dry-run", "-self")
      #expect(dryRun.code == 2 && dryRun.output.contains("no other node is ready and eligible"), "\(dryRun)")
      // As Nomad's client writes a tag with a slash.
      #expect(try await agent.request(.delete, "/v1/job/example/versions/a/b/tag").status == .notFound)

      try await agent.stop("example")
      #expect(complaints(in: agent.logText) == [])
    }
  }

  /// The agents use the standard ports, on loopback addresses that are this test's own.
  @Test func aClusterOfSetupWhoseClientStartsFirst() async throws {
    try await Scratch.with { scratch in
      let serai = try Programs.path("serai")
      let net = "127.\(Int.random(in: 1...250)).\(Int.random(in: 1...250))"
      expectQuiet(
        try await scratch.run(
          serai, ["setup", "cluster", "-in-place", "-output", "o", "-server", "s=\(net).1", "-client", "w=\(net).2"]))
      try scratch.write("o/w/cgroup.hcl", "client { cgroup_parent = \"\(scratch.name)\" }")
      let client = try scratch.launch(serai, ["agent", "-config", scratch.folder + "/o/w"]).log
      try await until("the client has missed its server") {
        HostProcess.text(client).contains("no server is reachable")
      }
      let server = try scratch.launch(serai, ["agent", "-config", scratch.folder + "/o/s"]).log
      func run(_ command: String) async throws -> Outcome {
        try await scratch.run("/bin/sh", ["-c", ". o/cli/env.sh && \"$0\" \(command)", serai])
      }
      let token = try await eventually("ACLs are bootstrapped", every: .milliseconds(200)) {
        let outcome = try await run("acl bootstrap -t '{{.SecretID}}'")
        return outcome.code == 0 ? String(outcome.output.prefix(36)) : nil
      }
      try await until("the node is ready", every: .milliseconds(200)) {
        try await run("node status -token \(token)").output.contains("ready")
      }
      #expect(complaints(in: HostProcess.text(server) + HostProcess.text(client)) == [])
    }
  }

  @Test func aServerThatStartsBeforeTheOthers() async throws {
    try await Scratch.with { scratch in
      let later = try Agent(scratch, .server, label: "later", expect: 3)
      let first = try Agent(
        scratch, .server, serverSettings: "server_join { retry_join = [\"\(later.serfAddress)\"] }", expect: 3)
      try first.launch()
      try await until("it has tried") { first.logText.contains("failed to reach a server, retrying") }
      #expect(complaints(in: first.logText) == [])
    }
  }
}
