import Testing

@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct TemplateMemoryTests {
  @Test func aTemplateMayBeLargeButNotHoldWhatItLikes() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      for (name, pieces) in [("greedy", 9), ("large", 1)] {
        try await agent.submit(
          name,
          """
          job "\(name)" {
            type = "batch"
            group "g" {
              reschedule { attempts = 0 }
              task "t" {
                driver = "exec"
                config { command = "/bin/true" }
                template {
                  destination = "local/o"
                  data = <<-EOT
                    {{ $l := sprig_list }}{{ range loop \(pieces) }}
                    {{ $l = sprig_append $l (sprig_repeat 30000 (sprig_repeat 1000 "x")) }}{{ end }}
                  EOT
                }
              }
            }
          }
          """)
      }
      let failed = try await agent.allocation(of: "greedy", being: "failed")
      #expect(failed.task.messages.contains { $0.contains("memory limit") }, "\(failed.task.messages)")
      _ = try await agent.allocation(of: "large", being: "complete")
    }
  }
}
