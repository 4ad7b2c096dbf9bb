import Codec
import Glibc
import HTTP
import Linux
import Testing

/// `/v1/jobs/parse` with jobspecs that cost more than a request may.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct ParseBudgetTests {
  private static let slow: String = "locals { a = [for i in range(1000) : bcrypt(\"a\", 14)] }\njob \"x\" {}\n"

  private func parse(_ text: String, on agent: Agent) async throws -> Agent.Answer {
    try await agent.request(.post, "/v1/jobs/parse", body: JSON.text(["JobHCL": .string(text)] as JSONValue))
  }

  private func chain(_ link: (String) -> String) -> String {
    "locals {\nl0 = 1\n" + (0..<5000).map { "l\($0 + 1) = \(link("local.l\($0)"))\n" }.joined()
      + "}\njob \"x\" { priority = local.l5000 }\n"
  }

  private func parsers(of agent: Agent) throws -> [HostProcess] {
    let parent = "PPid:\t\(try agent.pid)\n"
    return HostProcess.mentioning("--parse-jobspec").filter {
      HostProcess.text("/proc/\($0.pid)/status").contains(parent)
    }
  }

  /// Advisories: CVE-2022-24685.
  @Test func costlyJobspecsAreRefusedAndOthersAreParsed() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .server)
      try await agent.start()
      let time = try await parse(Self.slow, on: agent)
      #expect(time.status == .badRequest && time.text.contains("2 s of processor time"), "\(time)")
      let large = """
        job "x" {
          dynamic "group" {
            for_each = range(1000)
            labels = ["g${group.value}"]
            content {
              meta { a = join(format("%10000s", ""), range(1000)) }
            }
          }
        }
        """
      let pattern = "locals { a = regex_replace(format(\"%900000s\", \"\"), \"( ?){1000}b\", \"x\") }\njob \"x\" {}\n"
      for text in [large, pattern] {
        let answer = try await parse(text, on: agent)
        #expect(answer.status == .badRequest && answer.text.contains("too costly"), "\(answer)")
      }
      #expect(try await parse(chain { $0 }, on: agent).json["Priority"] == 1)
      #expect(try await parse(chain { "[\($0)]" }, on: agent).text.contains("nested too deeply"))
      #expect(try await parse("job \"x\" { nonsense = 1 }", on: agent).text.contains("input.hcl:1"))
    }
  }

  @Test func aParserThatWaitsEndsByItselfAndIsReplacedIfItIsKilled() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .server)
      try await agent.start()
      let parser = try await eventually("a parser is kept") {
        try #require(try await parse("job \"a\" {}", on: agent).json["ID"] == "a")
        return try parsers(of: agent).first
      }
      kill(parser.pid, SIGKILL)
      try await until("it is a zombie") { HostProcess.text("/proc/\(parser.pid)/status").contains("zombie") }

      #expect(try await parse("job \"b\" {}", on: agent).json["ID"] == "b")
      try await until("no parser is left", within: 60) { try parsers(of: agent).isEmpty }
    }
  }

  @Test func theParserIsKilledWhenTheCallerLeaves() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .server)
      try await agent.start()
      let request = Task { try await parse(Self.slow, on: agent) }
      let parser = try await eventually("the parser runs") { try parsers(of: agent).first }
      // Stopped, it uses no processor time, so only the agent can end it.
      kill(parser.pid, SIGSTOP)
      #expect(try await agent.request(.get, "/v1/agent/health").status == .ok)
      request.cancel()
      try await until("the parser is reaped", within: 15) { !Files.exists("/proc/\(parser.pid)") }
    }
  }
}
