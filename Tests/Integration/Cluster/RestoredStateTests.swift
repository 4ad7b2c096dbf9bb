import Codec
import HTTP
import Testing

/// What becomes of tasks when a saved state is restored under a client that goes on: in the end that runs which the state wants.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct RestoredStateTests {
  @Test func whatTheStateKnowsRunsAndNothingElse() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      for (job, seconds) in [("stays", 1001), ("purged", 1002)] {
        try await agent.submit(job, shellJob(job, script: "exec sleep \(seconds)"))
        _ = try await agent.allocation(of: job, being: "running")
      }
      let staying = try await eventually("it sleeps") { sleepers(agent)["1001"] }
      let saved = try await save(agent, as: "two")
      try await agent.stop("purged")
      try await agent.succeeds("job", "stop", "-detach", "-purge", "purged")
      try await agent.submit("later", shellJob("later", script: "exec sleep 1003"))
      try await runs(["1001", "1003"], agent)

      try await agent.succeeds("operator", "snapshot", "restore", saved)
      try await runs(["1001", "1002"], agent)
      try #require(sleepers(agent)["1001"] == staying, "what ran all the while was left alone")
    }
  }

  @Test(arguments: ["batch", "service", "system"]) func whatWasStoppedSinceRunsAgain(type: String) async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let never = type == "system" ? "" : "reschedule {\nattempts = 0\nunlimited = false\n}"
      try await agent.submit("work", shellJob("work", type: type, script: "exec sleep 1001", group: never))
      let first = try await agent.allocation(of: "work", being: "running")
      let saved = try await save(agent, as: "working")
      try await agent.stop("work")

      try await agent.succeeds("operator", "snapshot", "restore", saved)
      _ = try await agent.allocation(of: "work", "is done anew") { $0.id != first.id && $0.status == "running" }
      try await runs(["1001"], agent)
    }
  }

  @Test func whatTheClientHasForgottenSinceIsLostAndReplaced() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      try await agent.submit("web", shellJob("web", script: "exec sleep 1001"))
      let first = try await agent.allocation(of: "web", being: "running")
      let saved = try await save(agent, as: "serving")
      try await agent.stop("web")
      try await until("the client has forgotten it") {
        try await agent.request(.get, "/v1/client/allocation/\(first.id)/gc").status == .notFound
      }

      try await agent.succeeds("operator", "snapshot", "restore", saved)
      _ = try await agent.allocation(of: "web", "is lost") { $0.id == first.id && $0.status == "lost" }
      _ = try await agent.allocation(of: "web", "is replaced") { $0.id != first.id && $0.status == "running" }
      try await runs(["1001"], agent)
    }
  }

  @Test func aServiceThatWasUpdatedSinceGoesBackAlsoUnderAnotherAgent() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      var saved: [String] = []
      for seconds in ["1001", "1002"] {
        let never = "reschedule {\nattempts = 0\nunlimited = false\n}\nupdate { max_parallel = 0 }"
        try await agent.submit("web", shellJob("web", script: "exec sleep \(seconds)", group: never))
        try await runs([seconds], agent)
        saved.append(try await save(agent, as: seconds))
      }
      try await agent.kill()
      try await agent.start()
      try await agent.succeeds("operator", "snapshot", "restore", saved[0])
      try await runs(["1001"], agent)
    }
  }

  /// The wrong state first, then the right one.
  @Test func whatAnOlderStateHasBegunAgainEndsUnderTheNewerOne() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let script = "trap 'exit 0' USR1; sleep 1001 & wait"
      try await agent.submit("work", shellJob("work", type: "batch", script: script))
      let work = try await agent.allocation(of: "work", being: "running")
      try await runs(["1001"], agent)
      let older = try await save(agent, as: "older")
      try await agent.succeeds("alloc", "signal", "-s", "USR1", work.id)
      _ = try await agent.allocation(of: "work", being: "complete")
      let newer = try await save(agent, as: "newer")
      try await until("the client has forgotten it") {
        try await agent.request(.get, "/v1/client/allocation/\(work.id)/gc").status == .notFound
      }
      try await agent.succeeds("operator", "snapshot", "restore", older)
      try await runs(["1001"], agent)

      try await agent.succeeds("operator", "snapshot", "restore", newer)
      try await agent.submit("next", shellJob("next", script: "exec sleep 1002"))
      try await runs(["1002"], agent)
      try #require(try await agent.allocations(of: "work").map(\.status) == ["complete"])
    }
  }

  /// The record that comes back has an older index than the one that they know.
  @Test func whoWaitsForAChangeOfARecordHearsOfTheRestoredOne() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let template = """
        template {
          data        = "{{ with nomadVar \\"nap\\" }}SECONDS_OF_NAP={{ .seconds }}{{ end }}"
          destination = "local/nap.env"
          env         = true
          splay       = "0s"
        }
        """
      try await agent.succeeds("var", "put", "nap", "seconds=1001")
      try await agent.submit("nap", shellJob("nap", script: "exec sleep $SECONDS_OF_NAP", task: template))
      try await runs(["1001"], agent)
      let saved = try await save(agent, as: "short")
      try await agent.succeeds("var", "put", "-force", "nap", "seconds=1002")
      try await runs(["1002"], agent)
      let known = try #require(try await agent.request(.get, "/v1/var/nap").index)
      async let waited = agent.request(.get, "/v1/var/nap?index=\(known)&wait=5m")

      try await agent.succeeds("operator", "snapshot", "restore", saved)
      let answer = try await waited
      try #require(try answer.json["Items"]?["seconds"] == "1001" && answer.index ?? 0 > known, "\(answer)")
      try await runs(["1001"], agent)
    }
  }

  private func save(_ agent: Agent, as name: String) async throws -> String {
    let file = "\(agent.scratch.folder)/\(name).snap"
    try await agent.succeeds("operator", "snapshot", "save", file)
    return file
  }

  /// The processes of the tasks, by the seconds that they sleep.
  private func sleepers(_ agent: Agent) -> [String: Int32] {
    let all = HostProcess.tasks(cgroup: agent.cgroup).filter { $0.arguments.first == "sleep" }
    return Dictionary(all.map { ($0.arguments.last ?? "", $0.pid) }) { first, _ in first }
  }

  private func runs(_ wanted: Set<String>, _ agent: Agent) async throws {
    try await until("\(wanted.sorted()) sleep, and no others", orSay: { "\(sleepers(agent))" }) {
      Set(sleepers(agent).keys) == wanted
    }
  }
}
