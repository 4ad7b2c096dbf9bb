import Codec
import HTTP
import Linux
import Testing

/// What this version does not run is refused by name, and mistakes are shown where they are.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40)), .sharesAgent) struct RefusalTests {
  struct Block: Sendable, CustomTestStringConvertible {
    var name: String
    var job = ""
    var group = ""
    var task = ""
    var testDescription: String { name }
  }

  private static let blocks: [Block] = [
    Block(name: "kind", group: "service {\n name = \"web\"\n kind = \"api-gateway\"\n}"),
    Block(name: "gateway > mesh", group: "service {\n name = \"web\"\n connect {\n gateway {\n mesh {}\n }\n }\n}"),
  ]

  @Test func blocksThatAreNotRunAreNamed() async throws {
    try await Agent.withShared { scratch, agent in
      for (number, block) in Self.blocks.enumerated() {
        let job = """
          job "refused" {
            \(block.job)
            group "g" {
              \(block.group)
              task "t" {
                driver = "exec"
                config {
                  command = "/bin/true"
                }
                \(block.task)
              }
            }
          }

          """
        let outcome = try await agent.serai("job", "run", try scratch.write("refused-\(number).nomad.hcl", job))
        #expect(outcome.code == 1 && outcome.errors.contains(block.name), "\(block.name): \(outcome)")
        #expect(outcome.errors.contains("this version does not"), "\(block.name): \(outcome)")
      }
      try #require(try await agent.get("/v1/jobs").arrayValue?.isEmpty == true, "nothing that is refused is registered")
    }
  }

  @Test func unknownDriverIsNotPlaced() async throws {
    try await Agent.withShared { scratch, agent in
      let job = shellJob("foreign", script: "true", driver: "lxc")
      let outcome = try await agent.serai("job", "run", try scratch.write("foreign.nomad.hcl", job))
      // Nomad's exit code for a job that can't be placed.
      try #require(outcome.code == 2, "\(outcome)")
      try #require(outcome.output.contains("missing drivers"), "\(outcome)")
      let plan = try await agent.serai("job", "plan", "\(scratch.folder)/foreign.nomad.hcl")
      try #require(plan.output.contains("WARNING: Failed to place all allocations."), "\(plan)")
    }
  }
}
