import Codec
import HTTP
import Testing

/// What Nomad's clients rely on, checked on a running agent. The expected values are those of Nomad 1.11.3.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct NomadClientTests {
  @Test func answersAboutAJobFromItsStartToItsPurge() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let group = """
        meta { word = var.word }
        constraint {
          attribute = "${attr.nomad.service_discovery}"
          value     = "true"
        }
        service {
          name     = "web"
          provider = "nomad"
          tags     = ["blue"]
        }
        """
      let script = "head -c 3000000 /dev/zero >local/large; echo hello; exec sleep 86400"
      let text = "variable \"word\" {}\n" + shellJob("web", script: script, driver: "raw_exec", group: group)
      let run = try await scratch.run(
        try Programs.path("serai"), ["job", "run", "-detach", try scratch.write("web.nomad.hcl", text)],
        environment: ["NOMAD_ADDR": agent.address, "NOMAD_VAR_word": "hi"])
      try #require(run.code == 0, "\(run)")
      let allocation = try await agent.allocation(of: "web", being: "running")
      #expect(allocation.task.json["FinishedAt"] == .null && allocation.task.json["LastRestart"] == .null)
      #expect(try await agent.get("/v1/allocation/\(allocation.id)")["NetworkStatus"]?["Address"] == "")
      try await until("the task has written") { (try? await agent.log(allocation, "web")) == "hello\n" }
      try await checkReads(agent, allocation)

      try await until("the service is listed by its tag") {
        try await agent.get("/v1/services?filter=blue+in+Tags").arrayValue?.count == 1
      }
      #expect(try await agent.get("/v1/services?filter=green+in+Tags").arrayValue?.isEmpty != false)
      let status = try await agent.get("/v1/jobs/statuses").arrayValue?.first
      #expect(status?["Allocs"]?.arrayValue?.first?["ID"]?.stringValue == allocation.id)
      #expect(try await agent.request(.get, "/v1/metrics?format=prometheus").text.contains(",host=\""))
      #expect(try await agent.request(.delete, "/v1/var/none").status == .noContent)
      let evaluated = try await agent.succeeds("job", "eval", "-detach", "web")
      #expect(evaluated.split(separator: "\"").dropFirst().first?.count == 36)

      try await agent.succeeds("job", "stop", "-detach", "web")
      let source = try await agent.get("/v1/job/web/submission?version=1")
      #expect(source["Source"]?.stringValue == text && source["VariableFlags"] == ["word": "hi"])
      try await agent.succeeds("job", "stop", "-detach", "-purge", "web")
      try await until("nothing of the purged job is listed") {
        let left = [try await agent.get("/v1/allocations"), try await agent.get("/v1/deployments")]
        return left.allSatisfy { $0.arrayValue?.isEmpty == true }
      }
    }
  }

  private func checkReads(_ agent: Agent, _ allocation: Allocation) async throws {
    func read(_ query: String) async throws -> String {
      try await agent.request(.get, "/v1/client/fs/readat/\(allocation.id)?\(query)").text
    }
    #expect(try await read("path=alloc/logs/web.stdout.0&offset=-100&limit=4") == "hell")
    #expect(try await read("path=alloc/logs/web.stdout.0&offset=1") == "ello\n")
    #expect(try await read("path=web/local/large&offset=0&limit=2500000").utf8.count == 2_500_000)
  }

  @Test func aBatchJobThatADrainStopsDoesNotRunAgain() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      for type in ["batch", "service"] {
        try await agent.submit(type, shellJob(type, type: type, script: "exec sleep 86400", driver: "raw_exec"))
        _ = try await agent.allocation(of: type, being: "running")
      }
      try await agent.succeeds("node", "drain", "-enable", "-yes", "-self", "-force")
      try await agent.succeeds("node", "eligibility", "-enable", "-self")
      try await until("the service is placed again") { try await agent.allocations(of: "service").count == 2 }
      try await agent.succeeds("job", "eval", "batch")
      #expect(try await agent.get("/v1/job/batch")["Status"] == "dead")
      #expect(try await agent.allocations(of: "batch").count == 1)
    }
  }

  @Test func tasksThatShareAPortLabelEachGetTheirOwnPort() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let fixed = try FreePorts.next()
      let tasks = [("a", ""), ("b", "static = \(fixed)"), ("c", "")].map { name, port in
        """
        task "\(name)" {
          driver = "raw_exec"
          config {
            command = "/bin/echo"
            args    = ["${NOMAD_PORT_web}"]
          }
          resources {
            network {
              port "web" { \(port) }
            }
          }
        }

        """
      }
      try await agent.submit("ports", "job \"ports\" {\n type = \"batch\"\n group \"g\" {\n\(tasks.joined())}\n}\n")
      let allocation = try await agent.allocation(of: "ports", being: "complete")
      var ports: [String] = []
      for task in ["a", "b", "c"] { ports.append(try await agent.log(allocation, task)) }
      #expect(Set(ports).count == 3 && ports[1] == "\(fixed)\n", "\(ports)")
    }
  }
}
