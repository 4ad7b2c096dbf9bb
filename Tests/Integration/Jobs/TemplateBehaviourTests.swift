import Codec
import HTTP
import Linux
import Testing

/// When templates are rendered again, and what `${…}` stands for.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10)), .sharesAgent) struct TemplateBehaviourTests {
  private func template(_ file: String, _ data: String, _ more: String = "") -> String {
    "template {\n destination = \"local/\(file)\"\n data = <<EOT\n\(data)\nEOT\n\(more)\n}\n"
  }

  private func file(_ agent: Agent, _ allocation: Allocation, _ path: String) async throws -> String {
    try await agent.request(.get, "/v1/client/fs/cat/\(allocation.id)?path=\(path)").text
  }

  @Test func oneChangeWritesAllFilesBeforeOneSignalAndOneScript() async throws {
    try await Agent.withShared { _, agent in
      try await agent.succeeds("var", "put", "pair", "v=1")
      let value = "{{ with nomadVar `pair` }}{{ .v }}{{ with .absent }}x{{ end }}{{ end }}"
      let signal = "change_mode = \"signal\"\n splay = \"500ms\""
      let script = """
        change_mode = "script"
        splay = "1ms"
        change_script {
          command = "/bin/sh"
          args = ["-c", "echo $(cat $NOMAD_TASK_DIR/key) >> $NOMAD_TASK_DIR/scripts"]
          run_on_first_render = true
        }
        """
      let job = shellJob(
        "pair",
        script:
          "trap 'echo $(cat local/cert local/key local/both local/once)' HUP; echo up; while :; do sleep 0.05; done",
        driver: "raw_exec",
        task: template("a", value, script) + template("b", value, script) + template("cert", value, signal)
          + template("key", value, signal) + template("both", "{{ file `local/key` }}", signal)
          + template("once", value, "once = true"))
      try await agent.submit("pair", job)
      let allocation = try await agent.allocation(of: "pair", being: "running")
      try await until("the first script ran") { try await file(agent, allocation, "pair/local/scripts") == "1\n" }
      try await until("the task is up") { try await agent.log(allocation, "pair") == "up\n" }
      for (value, log, scripts) in [(2, "up\n2 2 2 1\n", "1\n2\n"), (3, "up\n2 2 2 1\n3 3 3 1\n", "1\n2\n3\n")] {
        try await agent.succeeds("var", "put", "-force", "pair", "v=\(value)")
        try await until("one signal") { try await agent.log(allocation, "pair") == log }
        try await until("one script") { try await file(agent, allocation, "pair/local/scripts") == scripts }
      }
    }
  }

  @Test func aRestartRendersAnewOnlyWithRenderTemplates() async throws {
    try await Agent.withShared { _, agent in
      for renders in [false, true] {
        let job = shellJob(
          "again-\(renders)", type: "batch",
          script: "[ -e local/began ] || { touch local/began; echo mine > local/conf; exit 1; }; cat local/conf",
          driver: "raw_exec", group: "restart {\n attempts = 1\n delay = \"10ms\"\n render_templates = \(renders)\n}",
          task: template("conf", "{{ if timestamp }}rendered{{ end }}"))
        try await agent.submit("again", job)
        let allocation = try await agent.allocation(of: "again-\(renders)", being: "complete")
        #expect(try await agent.log(allocation, "again-\(renders)") == (renders ? "rendered\n" : "mine\n"))
      }
    }
  }

  @Test func aGeneratedSecretSurvivesRestartsOfTheAgentAndOfTheTask() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      let job = shellJob(
        "secret", script: "echo $PW; exec sleep 600",
        task: "template {\n destination = \"secrets/env\"\n env = true\n data = \"PW={{ sprig_randAlphaNum 16 }}\"\n}")
      try await agent.submit("secret", job)
      let allocation = try await agent.allocation(of: "secret", being: "running")
      try await agent.restart()
      try await until("the task is paused") { try await agent.serai("alloc", "pause", allocation.id).code == 0 }
      _ = try await agent.allocation(of: "secret", "it has stopped") { $0.task.state == "pending" }
      try await agent.succeeds("alloc", "pause", "-state", "run", allocation.id)
      let lines: [Substring] = try await eventually("the task has started again") {
        let lines = try await agent.log(allocation, "secret").split(separator: "\n")
        return lines.count == 2 ? lines : nil
      }
      #expect(lines[0] == lines[1] && lines[0].count == 16)
      try await agent.stop("secret")
    }
  }

  @Test func servicesSeeTemplateVariablesAndAreSelectedByTag() async throws {
    try await Agent.withShared { _, agent in
      let services = [("1", "${COLOUR}"), ("2", "green")].map { port, tag in
        "service {\n provider = \"nomad\"\n name = \"${NAME}\"\n port = \"\(port)\"\n tags = [\"z\", \"\(tag)\"]\n}\n"
      }
      try await agent.submit(
        "web",
        shellJob(
          "web", script: "sleep 600", driver: "raw_exec",
          task: services.joined() + template("env", "COLOUR=blue\nNAME=web", "env = true")))
      try await until("both are registered") { try await agent.get("/v1/service/web").arrayValue?.count == 2 }
      let text = """
        {{ range nomadService `blue.web@global` }}{{ .Port }}{{ .Tags }}{{ end }} {{ len (nomadService 1 `key` `z.web`) }}
        {{ sockaddr `GetAllInterfaces | include "flags" "loopback" | attr "address"` }}
        """
      try await agent.submit(
        "reader",
        shellJob("reader", type: "batch", script: "cat local/out", driver: "raw_exec", task: template("out", text)))
      let reader = try await agent.allocation(of: "reader", being: "complete")
      #expect(try await agent.log(reader, "reader") == "1[blue z] 1\n127.0.0.1\n")
    }
  }

  @Test func optionalMetaIsEmptyAndUnknownVariablesAreWarnedOf() async throws {
    try await Agent.withShared { scratch, agent in
      let job = shellJob(
        "names", type: "batch", script: "echo \"$A\"'${NOMAD_PORT_htpp}' $${NOMAD_X:-d}", driver: "raw_exec",
        group: "network {\n port \"my-http\" {}\n}",
        task: "env {\n A = \"[${NOMAD_META_extra}]\"\n B = \"${NOMAD_PORT_my-http}\"\n}"
      ).replacing("type = \"batch\"", with: "type = \"batch\"\nparameterized {\n meta_optional = [\"extra\"]\n}")
      let outcome = try await agent.serai("job", "run", try scratch.write("names.nomad.hcl", job))
      let said = outcome.output + outcome.errors
      #expect(said.contains("${NOMAD_PORT_htpp} is not a variable") && said.ranges(of: "is not a variable").count == 1)
      let child = try await agent.request(.post, "/v1/job/names/dispatch", body: "{}").json["DispatchedJobID"]
      let allocation = try await agent.allocation(of: child?.stringValue ?? "", being: "complete")
      #expect(try await agent.log(allocation, "names") == "[]${NOMAD_PORT_htpp} d\n")
    }
  }
}
