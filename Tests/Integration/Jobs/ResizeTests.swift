import Codec
import Testing

@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(15)), .sharesAgent) struct ResizeTests {
  @Test func aTaskKeepsItsProcessUnlessItUsesMoreThanTheNewLimit() async throws {
    try await Agent.withShared { _, agent in
      func run(memory: Int) async throws -> Allocation {
        let text = shellJob(
          "web", script: "exec sleep 86400", group: "update {\n min_healthy_time = \"1ms\"\n}",
          resources: "resize = \"in_place\"", memory: memory)
        try await agent.submit("web", text)
        return try await agent.allocation(of: "web", being: "running")
      }

      let first = try await run(memory: 32)
      _ = try await run(memory: 128)
      let grown = try await agent.allocation(of: "web", "is resized") { !$0.task.messages("Resized").isEmpty }
      #expect(grown.id == first.id && grown.task.messages("Started").count == 1)

      // The pages of a file in memory stay charged to the task, and would not have fitted before.
      try await agent.succeeds(
        "exec", "-i=false", first.short, "sh", "-c", "head -c 50000000 /dev/zero > /dev/shm/ballast")
      _ = try await run(memory: 32)
      let refused = try await agent.allocation(of: "web", "refuses") { !$0.task.messages("Resize Failed").isEmpty }
      #expect(refused.id == first.id && refused.task.messages("Resize Failed")[0].contains("the task uses"))
      _ = try await agent.allocation(of: "web", "is replaced") { $0.id != first.id && $0.status == "running" }
    }
  }

  @Test func theNextStartFindsTheNewSizeInItsTemplates() async throws {
    try await Agent.withShared { _, agent in
      func submit(memory: Int) async throws {
        let template = "template {\n destination = \"local/size\"\n data = \"{{ env `NOMAD_MEMORY_LIMIT` }} \"\n}"
        let text = shellJob(
          "web", script: "cat local/size >> local/starts; exec sleep 86400",
          group: "update {\n min_healthy_time = \"1ms\"\n}", task: template, resources: "resize = \"in_place\"",
          memory: memory)
        try await agent.submit("web", text)
      }

      try await submit(memory: 64)
      let web = try await agent.allocation(of: "web", being: "running")
      try await until("it has read the first size") { try await agent.file("web/local/starts", of: web) == "64 " }
      try await submit(memory: 96)
      _ = try await agent.allocation(of: "web", "is resized") { !$0.task.messages("Resized").isEmpty }

      try await agent.succeeds("alloc", "restart", web.short)
      try await until("it has started with both sizes") {
        try await agent.file("web/local/starts", of: web) == "64 96 "
      }
    }
  }
}
