import Codec
import Testing

/// Allocations take turns to restart with changed templates.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(15)), .sharesAgent) struct TemplateRolloutTests {
  /// Each start adds a line with the variable and the number of `peer` services. A value with "bad" makes it exit.
  private func begin(_ agent: Agent, count: Int, update: String) async throws {
    try await set("one", agent)
    try await agent.submit(
      "web",
      shellJob(
        "web", script: "cat local/conf >> local/starts; ! grep -q bad local/conf && exec sleep 86400",
        group: """
          count = \(count)
          update {
            min_healthy_time = "2s"
            \(update)
          }
          restart {
            attempts = 0
          }
          reschedule {
            delay = "1h"
          }
          """,
        task: """
          template {
            destination = "local/conf"
            splay       = "0s"
            data        = "{{ with nomadVar `nomad/jobs/web` }}{{ .v }}{{ end }}{{ len (nomadService `peer`) }} "
          }
          """))
    try await expect(Array(repeating: "one0 ", count: count), agent)
  }

  private func set(_ value: String, _ agent: Agent) async throws {
    try await agent.succeeds("var", "put", "-force", "nomad/jobs/web", "v=\(value)")
  }

  private func starts(_ agent: Agent) async throws -> [String] {
    var all: [String] = []
    for allocation in try await agent.serving("web") {
      all.append(try await agent.file("web/local/starts", of: allocation) ?? "")
    }
    return all.sorted()
  }

  private func expect(_ wanted: [String], _ agent: Agent) async throws {
    try await until("the starts are \(wanted)", orSay: { "\((try? await starts(agent)) ?? [])" }) {
      try await starts(agent) == wanted
    }
  }

  @Test func aHaltOutlastsTheAgentAndHoldsNoAddressBack() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      try await begin(agent, count: 2, update: "auto_revert = true")
      try await set("bad!", agent)
      let status = try await agent.shows("is halted", in: "job", "status", "web")
      try #require(
        status.contains("variable \"nomad/jobs/web\" in template \"local/conf\"") && !status.contains("bad!"),
        "\(status)")
      try await expect(["one0 ", "one0 bad!0 one0 "], agent)
      try await agent.kill()
      try await agent.start()
      try await agent.submit(
        "peer",
        shellJob("peer", script: "exec sleep 86400", group: "service {\n name = \"peer\"\n provider = \"nomad\"\n}"))
      try await expect(["one0 bad!0 one0 one1 ", "one0 one1 "], agent)
      try await set("two", agent)
      try await expect(["one0 bad!0 one0 one1 two1 ", "one0 one1 two1 "], agent)
      let times = try await agent.serving("web").compactMap {
        $0.json["TaskStates"]?["web"]?["Events"]?.arrayValue?.last { $0["Type"] == "Restart Signaled" }?["Time"]?
          .integer(in: 0...Int64.max)
      }
      #expect(times.count == 2 && abs(times[0] - times[1]) >= 2_000_000_000)
    }
  }

  @Test func aReplacementGetsTheLastValueThatWorkedAlsoAfterTheKeyWasRotated() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      try await begin(agent, count: 1, update: "auto_revert = true")
      let keys = try await agent.get("/v1/operator/keyring/keys").arrayValue ?? []
      try await set("bad1", agent)
      try await expect(["one0 bad10 one0 "], agent)
      try await agent.shows("is halted", in: "job", "status", "web")

      // Encrypting anew gives the variable a new index, so its value is tried once more.
      try await agent.succeeds("operator", "root", "keyring", "rotate", "-full")
      try await agent.succeeds("operator", "root", "keyring", "remove", keys.first?["KeyID"]?.stringValue ?? "")
      try await expect(["one0 bad10 one0 bad10 one0 "], agent)
      try await set("bad2", agent)
      try await expect(["one0 bad10 one0 bad10 one0 bad20 one0 "], agent)
      try await agent.shows("is halted", in: "job", "status", "web")

      try await agent.succeeds("alloc", "stop", "-detach", try #require(try await agent.serving("web").first).id)
      try await expect(["one0 "], agent)

      // More bad values than versions are kept, some of which nobody tries.
      for number in 3...7 { try await set("bad\(number)", agent) }
      try await until("the last one has failed") { try await starts(agent).first?.hasSuffix("bad70 one0 ") == true }
      try await agent.shows("is halted", in: "job", "status", "web")
      try await agent.succeeds("alloc", "stop", "-detach", try #require(try await agent.serving("web").first).id)
      try await expect(["one0 "], agent)

      try await set("two", agent)
      try await expect(["one0 two0 "], agent)
    }
  }

  @Test func withoutAutoRevertANewValueBringsTheFailedOneBackAndACommandLetsABadOneThrough() async throws {
    try await Agent.withShared { _, agent in
      try await begin(agent, count: 2, update: "")
      try await agent.shows("successful", in: "job", "status", "web")
      try #require(try await agent.serai("job", "promote", "-templates", "web").code == 1)
      try await set("bad", agent)
      try await agent.shows("is halted", in: "job", "status", "web")
      try await expect(["one0 "], agent)
      try await set("two", agent)
      try await until("both have the new value") { try await starts(agent).count { $0.hasSuffix("two0 ") } == 2 }
      try await until("the rollout is over") {
        try await !agent.succeeds("job", "status", "web").contains("rolling out")
      }
      try await set("bad", agent)
      try await agent.shows("is halted", in: "job", "status", "web")
      try #require(try await starts(agent).count == 1)
      try await agent.succeeds("job", "promote", "-templates", "web")
      try await expect([], agent)
    }
  }

  @Test func aSingleInstanceRecoversFromAFileThatCannotBeParsed() async throws {
    try await Agent.withShared { _, agent in
      try await set("one", agent)
      let template =
        "template {\n destination = \"local/e\"\n env = true\n splay = \"0s\"\n data = \"V={{ with nomadVar `nomad/jobs/web` }}{{ .v }}{{ end }}\"\n}"
      try await agent.submit(
        "web",
        shellJob(
          "web", script: "echo -n $V >> local/starts; exec sleep 86400", group: "update {\n auto_revert = true\n}",
          task: template))
      try await expect(["one"], agent)
      try await set("\"open", agent)
      try await expect(["oneone"], agent)
    }
  }

  @Test(arguments: [("", "max_parallel = 0"), ("template_rollouts = false", "auto_revert = true")])
  func switchedOffAllTakeAValueAtOnce(server: String, update: String) async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both, serverSettings: server)
      try await agent.start()
      try await begin(agent, count: 2, update: update)
      try await set("bad", agent)
      try await expect([], agent)
    }
  }
}
