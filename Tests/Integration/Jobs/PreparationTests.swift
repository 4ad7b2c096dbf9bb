import Codec
import HTTP
import Linux
import Testing

/// What is done for a task before it starts: artifacts and templates.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40)), .sharesAgent) struct PreparationTests {
  private static let once =
    "restart {\n attempts = 0\n mode = \"fail\"\n}\nreschedule {\n attempts = 0\n unlimited = false\n}"

  @Test func artifactsAreThereBeforeTheTaskStarts() async throws {
    try await Agent.withShared { scratch, agent in
      let server = try FileServer(
        scratch, ["/tool": Array("#!/bin/sh\necho tool $1\n".utf8), "/data.txt": Array("data\n".utf8)])
      try await agent.submit(
        "fetch",
        shellJob(
          "fetch", type: "batch", script: "local/bin/tool one; cat /alloc/data/data.txt; cat local/renamed",
          group: Self.once,
          task: """
            artifact {
              source      = "\(server.address)/tool"
              destination = "${NOMAD_TASK_DIR}/bin"
            }
            artifact {
              source      = "\(server.address)/data.txt"
              destination = "/alloc/data"
              options {
                checksum = "sha256:6667b2d1aab6a00caa5aee5af8ad9f1465e567abf1c209d15727d57b3e8f6e5f"
              }
            }
            artifact {
              source      = "\(server.address)/data.txt"
              mode        = "file"
              destination = "local/renamed"
            }
            """))
      let done = try await agent.allocation(of: "fetch", being: "complete")
      try #require(try await agent.log(done, "fetch") == "tool one\ndata\ndata\n")
      try #require(done.task.messages("Downloading Artifacts") == ["Client is downloading artifacts"])
    }
  }

  @Test func anArtifactMayBeLargerThanTheAllocationsDisk() async throws {
    try await Agent.withShared { scratch, agent in
      let server = try FileServer(scratch, ["/large": [UInt8](repeating: 1, count: 12 << 20)])
      let task = "logs {\n max_files = 1\n max_file_size = 1\n}\nartifact {\n source = \"\(server.address)/large\"\n}"
      try await agent.submit(
        "large",
        shellJob(
          "large", type: "batch", script: "test -s /local/large", group: "ephemeral_disk {\n size = 10\n}", task: task))
      _ = try await agent.allocation(of: "large", being: "complete")
    }
  }

  /// Before a task runs nobody looks at what its allocation takes.
  @Test func artifactsTakeNoMoreThanTheAllocationsDisk() async throws {
    try await Scratch.with { scratch in
      let source = scratch.folder + "/zeros"
      try FileDescriptor.open(source, [.writeOnly, .create]).truncate(to: 40 << 20)
      _ = try await scratch.run("/bin/gzip", ["-1", source])
      let server = try FileServer(
        scratch, ["/zeros.gz": try Files.read(source + ".gz"), "/part": [UInt8](repeating: 1, count: 8 << 20)])
      let agent = try await Agent.development(scratch, clientSettings: "enforce_ephemeral_disk = true")
      let small = "ephemeral_disk {\n size = 15\n}\nrestart {\n attempts = 0\n mode = \"fail\"\n}"
      let logs = "logs {\n max_files = 1\n max_file_size = 1\n}\n"
      func refusal(_ name: String, _ files: [String]) async throws -> String {
        let artifacts = files.enumerated().map {
          "artifact {\n source = \"\(server.address)/\($1)\"\n destination = \"local/\($0)\"\n}\n"
        }
        let task = logs + artifacts.joined()
        try await agent.submit(name, shellJob(name, type: "batch", script: "true", group: small, task: task))
        return try await agent.allocation(of: name, being: "failed").task.messages.joined(separator: "\n")
      }
      let bomb = try await refusal("bomb", ["zeros.gz"])
      #expect(bomb.contains("larger than the 15728640 bytes that it may have"), "\(bomb)")
      let sum = try await refusal("sum", ["part", "part"])
      #expect(sum.contains("ephemeral_disk allows 15"), "\(sum)")
    }
  }

  @Test func failedDownloadsFollowTheRestartPolicyAndAreNamed() async throws {
    try await Agent.withShared { scratch, agent in
      let server = try FileServer(scratch, ["/tool": Array("tool\n".utf8)])
      func run(_ name: String, _ artifact: String, restarts: Int) async throws -> Allocation {
        try await agent.submit(
          name,
          shellJob(
            name, type: "batch", script: "true",
            group: """
              restart {
                attempts = \(restarts)
                delay    = "100ms"
                interval = "10m"
                mode     = "fail"
              }
              reschedule {
                attempts  = 0
                unlimited = false
              }
              """, task: "artifact {\n \(artifact)\n}"))
        return try await agent.allocation(of: name, being: "failed")
      }
      let missing = try await run("missing", "source = \"\(server.address)/nothing\"", restarts: 2)
      let failures = missing.task.messages("Failed Artifact Download")
      try #require(failures.count == 3 && failures[0].contains("404"), "\(missing.task.messages)")
      let wrong = try await run(
        "wrong", "source = \"\(server.address)/tool?checksum=md5:00000000000000000000000000000000\"", restarts: 0)
      try #require(wrong.task.messages("Failed Artifact Download").first?.contains("checksum does not match") == true)
      // What no repetition can mend fails at once.
      let host = try await run("host", "source = \"file:///etc/shadow\"", restarts: 5)
      try #require(host.task.messages("Failed Artifact Download").count == 1, "\(host.task.messages)")
      let hg = try await run("hg", "source = \"hg::http://127.0.0.1/x\"", restarts: 5)
      try #require(hg.task.messages("Failed Artifact Download").first?.contains("is not supported") == true)
    }
  }

  @Test func aDownloadThatIsNotWantedAnyMoreIsGivenUp() async throws {
    try await Agent.withShared { scratch, agent in
      let server = try FileServer(scratch, [:])
      try await agent.submit(
        "slow", shellJob("slow", script: "true", task: "artifact {\n source = \"\(server.address)/slow\"\n}"))
      let begun = try await agent.allocation(of: "slow", "the download has begun") {
        !$0.task.messages("Downloading Artifacts").isEmpty
      }
      try await until("some of it is there") {
        Files.exists("\(agent.dataFolder)/alloc/\(begun.id)/slow/local/.slow.part")
      }
      try await agent.stop("slow")
      let ended = try await agent.allocation(of: "slow", being: "complete")
      try #require(ended.task.messages("Started").isEmpty && !ended.task.failed, "\(ended.task.messages)")
      try await until("nothing of it is left") {
        !Files.exists("\(agent.dataFolder)/alloc/\(begun.id)/slow/local/.slow.part")
      }
    }
  }

  @Test func templatesAreRenderedWithTheTasksEnvironment() async throws {
    try await Agent.withShared { _, agent in
      try await agent.submit(
        "render",
        shellJob(
          "render", type: "batch",
          script: """
            cat local/plain secrets/own; stat -c %a secrets/own; echo $FROM_TEMPLATE $COLOR "$QUOTED"
            """,
          group: Self.once,
          task: """
            env {
              COLOR = "blue"
            }
            template {
              destination = "local/plain"
              data        = "job {{ env \\"NOMAD_JOB_NAME\\" }} {{ env \\"COLOR\\" | toUpper }}\\n"
            }
            template {
              destination     = "secrets/own"
              perms           = "640"
              left_delimiter  = "<<"
              right_delimiter = ">>"
              data            = "<< sprig_repeat 2 \\"ab\\" >> {{ }}\\n"
              uid             = 65534
            }
            template {
              destination = "secrets/file.env"
              env         = true
              data        = <<-EOT
                # a comment
                FROM_TEMPLATE={{ env "NOMAD_ALLOC_INDEX" }}
                export COLOR=red
                QUOTED="a \\"b\\" # c"
              EOT
            }
            """))
      let done = try await agent.allocation(of: "render", being: "complete")
      try #require(
        try await agent.log(done, "render") == "job render BLUE\nabab {{ }}\n640\n0 red a \"b\" # c\n",
        "\(done.task.messages)")
    }
  }

  /// A template waits for a variable, and is rendered again when the variable changes.
  @Test func templatesFollowTheVariables() async throws {
    try await Agent.withShared { _, agent in
      try await agent.submit(
        "reader",
        shellJob(
          "reader", script: "trap 'cat secrets/own' HUP; cat secrets/own; while :; do sleep 0.1; done",
          task: """
            template {
              destination   = "secrets/own"
              change_mode   = "signal"
              change_signal = "SIGHUP"
              splay         = "0s"
              data          = "{{ with nomadVar \\"nomad/jobs/reader\\" }}{{ .user }} {{ .password }}{{ end }}\\n"
            }
            """))
      let waiting = try await agent.allocation(of: "reader", "its template waits") {
        !$0.task.messages("Template").isEmpty
      }
      let reason = waiting.task.messages("Template")[0]
      try #require(reason.contains("nomadVar(\"nomad/jobs/reader\")") && waiting.task.messages("Started").isEmpty)
      try await agent.succeeds("var", "put", "nomad/jobs/reader", "user=me", "password=first")
      let running = try await agent.allocation(of: "reader", being: "running")
      try await until("the task has the variable") { try await agent.log(running, "reader") == "me first\n" }
      try await agent.succeeds("var", "put", "-force", "nomad/jobs/reader", "user=me", "password=swordfish")
      try await until("the task has the change") {
        try await agent.log(running, "reader") == "me first\nme swordfish\n"
      }

      // An error names the place and not the secret.
      try await agent.submit(
        "wrong",
        shellJob(
          "wrong", type: "batch", script: "true", group: Self.once,
          task: """
            template {
              destination = "local/port"
              data        = "{{ with nomadVar \\"nomad/jobs/reader\\" }}{{ parseInt .password.Value }}{{ end }}"
            }
            """))
      let failed = try await agent.allocation(of: "wrong", being: "failed")
      let messages = failed.task.messages.joined(separator: "\n")
      try #require(messages.contains("parseInt") && messages.contains("[redacted]"), "\(messages)")
      try #require(!messages.contains("swordfish"), "\(messages)")
    }
  }

  /// A task starts with what is true then; neither a variable that has gone nor a wrong one nor another agent ends what
  /// follows.
  @Test func templatesFollowTheVariablesThroughRestarts() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      func put(_ path: String, _ value: String) async throws {
        try await agent.succeeds("var", "put", "-force", path, "n=\(value)")
      }
      try await put("first", "1")
      try await agent.submit(
        "late",
        shellJob(
          "late", script: "echo $N $(cat local/second); while :; do sleep 0.1; done",
          task: """
            template {
              destination = "local/seen"
              change_mode = "noop"
              data        = "{{ with nomadVar \\"first\\" }}{{ .n }}{{ end }}"
            }
            template {
              destination = "secrets/env"
              env         = true
              data        = "N={{ parseInt (nomadVar \\"first\\").n.Value }}"
            }
            template {
              destination = "local/second"
              data        = "{{ (nomadVar \\"second\\").n }}"
            }
            """))
      _ = try await agent.allocation(of: "late", "its last template waits") { !$0.task.messages("Template").isEmpty }
      try await put("first", "2")
      try await put("second", "x")
      let allocation = try await agent.allocation(of: "late", being: "running")
      func says(_ lines: String...) async throws {
        let expected = lines.map { $0 + "\n" }.joined()
        try await until("the task has said \(lines)", orSay: { (try? await agent.log(allocation, "late")) ?? "" }) {
          try await agent.log(allocation, "late") == expected
        }
      }
      try await says("2 x")
      try await agent.succeeds("var", "purge", "second")
      try await agent.succeeds("alloc", "restart", allocation.short)
      try await says("2 x", "2 x")
      try await put("first", "wrong")
      _ = try await agent.allocation(of: "late", "its template with a number can't be rendered") {
        $0.task.messages("Template").contains { $0.contains("parseInt") }
      }
      try await agent.kill()
      try await agent.start()
      try await put("first", "3")
      try await says("2 x", "2 x", "3 x")
      try await put("first", "4")
      // Templates are renewed in their order: what comes next is the splay of the one that restarts the task.
      try await until("the agent has seen the change") {
        try await agent.succeeds("alloc", "fs", allocation.short, "late/local/seen") == "4"
      }
      try await agent.kill()
      try await agent.start()
      try await says("2 x", "2 x", "3 x", "4 x")
    }
  }

  /// Heartbeats and reports go over the same connection, which allows 4,096 calls at a time.
  @Test func aTemplateWithManyQuestionsLeavesTheNodeItsServer() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      try await agent.submit(
        "curious",
        shellJob(
          "curious", script: "sleep 86400",
          task: """
            template {
              destination = "local/x"
              data        = "{{ range loop 4200 }}{{ nomadVarExists (print \\"x\\" .) }}{{ end }}"
            }
            """))
      _ = try await agent.allocation(of: "curious", being: "running")
      #expect(!agent.logText.contains("calls are already in progress"))
    }
  }

  /// The usual way to bring a script along: a template without `perms`, which the task runs.
  @Test func aRenderedScriptRunsAndKnowsTheNode() async throws {
    try await Agent.withShared { _, agent in
      for (name, driver, command) in [
        ("isolated", "exec", "${NOMAD_TASK_DIR}/run.sh"), ("short", "exec", "run.sh"),
        ("raw", "raw_exec", "${NOMAD_TASK_DIR}/run.sh"), ("relative", "raw_exec", "local/run.sh"),
      ] {
        try await agent.submit(
          name,
          """
          job "\(name)" {
            type = "batch"
            group "g" {
              \(Self.once)
              task "t" {
                driver = "\(driver)"
                config {
                  command = "\(command)"
                }
                template {
                  destination = "local/run.sh"
                  data        = <<-END
                    #!/bin/sh
                    echo {{ env "attr.kernel.name" }}{{ env "node.class" }}
                    cat $NOMAD_ALLOC_DIR/shared
                  END
                }
                template {
                  destination = "../alloc/shared"
                  data        = "{{ env `node.datacenter` }}"
                }
              }
            }
          }
          """)
        let done = try await agent.allocation(of: name, "it has ended") { ["complete", "failed"].contains($0.status) }
        try #require(done.status == "complete", "\(name): \(done.task.messages)")
        try #require(try await agent.log(done, "t") == "linux\ndc1")
      }
    }
  }

  @Test func whatATemplateCannotHaveFailsTheTaskByName() async throws {
    try await Agent.withShared { _, agent in
      let large = String(repeating: "x", count: 2000)
      for (name, template, place, words) in [
        ("syntax", "data = \"{{ if }}\"", "local", "failed: template \"local/x\", line 1, column 7: expected a value"),
        ("absolute", "source = \"/no/such/file\"", "local", "template source path escapes alloc directory"),
        ("outside", "source = \"../../../../etc/passwd\"", "local", "template source path escapes alloc directory"),
        ("missing", "source = \"local/nothing\"", "local", "ENOENT"),
        ("large", "data = \"{{ range loop 1000 }}\(large){{ end }}\"", "secrets", "raise secrets"),
      ] {
        try await agent.submit(
          name,
          shellJob(
            name, type: "batch", script: "true", group: Self.once,
            task: "template {\n \(template)\n destination = \"\(place)/x\"\n}"))
        let failed = try await agent.allocation(of: name, being: "failed")
        let type = name == "syntax" ? "Killing" : "Task hook failed"
        try #require(failed.task.messages(type).first?.contains(words) == true, "\(failed.task.messages)")
        // A full disk may have room at the next attempt, so the restart policy decides.
        let verdicts = ["syntax": [], "large": ["Policy allows no restarts"]][name] ?? ["Error was unrecoverable"]
        try #require(failed.task.messages("Not Restarting") == verdicts, "\(failed.task.messages)")
      }
    }
  }

  @Test func aChangedSourceIsRenderedAgainAndToldToTheTask() async throws {
    try await Agent.withShared { _, agent in
      func job(_ name: String, _ change: String) -> String {
        shellJob(
          name,
          script: """
            [ -e /alloc/data/in ] || echo one > /alloc/data/in
            trap 'echo got; cat local/out' HUP
            echo start; cat local/out; while true; do sleep 0.1; done
            """,
          task: """
            template {
              destination = "local/out"
              data        = "{{ if eq (env \\"NOMAD_ALLOC_INDEX\\") \\"0\\" }}{{ file \\"/alloc/data/in\\" }}{{ end }}"
              splay       = "10ms"
              \(change)
            }
            """
        ).replacing(
          "task \"\(name)\" {",
          with: """
            task "first" {
              lifecycle {
                hook = "prestart"
              }
              driver = "exec"
              config {
                command = "/bin/sh"
                args    = ["-c", "echo one > /alloc/data/in"]
              }
            }
            task "\(name)" {
            """)
      }
      try await agent.submit("signal", job("signal", "change_mode = \"signal\"\nchange_signal = \"SIGHUP\""))
      try await agent.submit("restart", job("restart", "change_mode = \"restart\""))
      for name in ["signal", "restart"] {
        let allocation = try await agent.allocation(of: name, being: "running")
        try await until("\(name) has begun") { try await agent.log(allocation, name) == "start\none\n" }
        // In one step: a file that is empty for a moment would be a change, too.
        try await agent.succeeds(
          "exec", "-i=false", "-task", name, allocation.short, "sh", "-c",
          "echo two > /alloc/data/new; mv /alloc/data/new /alloc/data/in")
        let expected = name == "signal" ? "start\none\ngot\ntwo\n" : "start\none\nstart\ntwo\n"
        try await until("\(name) has the new text") { try await agent.log(allocation, name) == expected }
      }
    }
  }
}
