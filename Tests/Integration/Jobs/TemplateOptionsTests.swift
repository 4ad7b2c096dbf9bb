import Codec
import Linux
import Testing

/// What a node lets templates call, read and write.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct TemplateOptionsTests {
  private static let once = "restart { attempts = 0 }\nreschedule {\n attempts = 0\n unlimited = false\n}"

  /// Runs a task with the blocks, and returns what it prints or else its events.
  private func run(_ agent: Agent, _ name: String, blocks: String, script: String) async throws -> String {
    try await agent.submit(
      name, shellJob(name, type: "batch", script: script, driver: "raw_exec", group: Self.once, task: blocks))
    let allocation = try await agent.allocation(of: name, "it has ended") {
      ["complete", "failed"].contains($0.status)
    }
    return allocation.status == "complete"
      ? try await agent.log(allocation, name) : allocation.task.messages.joined(separator: "\n")
  }

  private func render(_ agent: Agent, _ name: String, _ text: String, script: String = "cat local/out") async throws
    -> String
  {
    try await run(
      agent, name, blocks: "template {\n destination = \"local/out\"\n data = <<EOT\n\(text)\nEOT\n}", script: script)
  }

  @Test func byDefaultTemplatesNeitherWriteFilesNorReadTheHosts() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let write = #"{{ writeToFile "local/x" "" "" "0644" "x" }}"#
      #expect(try await render(agent, "write", write).contains("function is disabled"))
      #expect(try await render(agent, "unused", "{{ if false }}\(write){{ plugin `x` }}{{ end }}fine") == "fine\n")
      let file = try scratch.write("host.txt", "of-the-host")
      #expect(try await render(agent, "read", "{{ file `\(file)` }}").contains("Template failed"))
    }
  }

  @Test func theNodeChoosesFunctionsAndWritesStayInTheTask() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(
        scratch,
        clientSettings:
          "template {\n function_denylist = [\"sprig_up*\", \"plugin\", \"toUper\"]\n disable_file_sandbox = true\n}")
      #expect(try await render(agent, "denied", "{{ sprig_upper `a` }}").contains("function_denylist has sprig_upper"))
      let warnings = agent.logText.split(separator: "\n").filter { $0.contains("names no template function") }
      #expect(warnings.count == 1 && warnings.first?.contains("toUper") == true, "\(warnings)")
      let file = try scratch.write("host.txt", "of-the-host {{ toUpper `a` }}")
      #expect(try await render(agent, "read", "{{ file `\(file)` | len }}") == "29\n")
      let source = "template {\n destination = \"local/out\"\n source = \"\(file)\"\n}"
      #expect(try await run(agent, "source", blocks: source, script: "cat local/out") == "of-the-host A")

      let lines =
        #"{{ range loop 2 }}{{ writeToFile "local/a/b" "12" "root" "4640" "append,newline" (print .) }}{{ end }}"#
      #expect(
        try await render(agent, "write", lines, script: "cat local/a/b; stat -c '%a %u:%g' local/a/b")
          == "0\n1\n640 12:0\n")
      for (index, path) in [file, "../../x", "local/../../other/x"].enumerated() {
        let events = try await render(agent, "out-\(index)", "{{ writeToFile `\(path)` `` `` `0644` `x` }}")
        #expect(events.contains("is no file in the task's directories"))
      }
      let literal = try await render(agent, "literal", "{{ writeToFile `$${NOMAD_SECRETS_DIR}/k` `` `` `0400` `x` }}")
      #expect(literal.contains("is not replaced in a template's text"))
      #expect(HostProcess.text(file).hasPrefix("of-the-host"))
    }
  }

  @Test func aKeyThatASecretLacksFailsTheTask() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      try await agent.succeeds("var", "put", "db", "password=hunter2")
      func blocks(_ key: String) -> String {
        "secret \"s\" {\n provider = \"nomad\"\n path = \"db\"\n}\nenv { P = \"${secret.s.\(key)}\" }"
      }
      #expect(try await run(agent, "right", blocks: blocks("password"), script: "echo $P") == "hunter2\n")
      let events = try await run(agent, "typo", blocks: blocks("typo"), script: "echo $P")
      #expect(events.contains(#"${secret.s.typo} names no key of secret "s", which has password"#))
    }
  }
}
