import Codec
import Glibc
import HTTP
import Linux
import Testing

/// The plugins of Tests/Support/Plugins, which speak Nomad's protocol. `make test-long NAME=plugins` runs them on Nomad too.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct ExternalPluginTests {
  private func agent(_ scratch: Scratch, driver: String = "") async throws -> Agent {
    let made = try await scratch.run("\(Programs.packageFolder)/Tests/Support/Plugins/install.sh", [scratch.folder])
    try #require(made.code == 0, "\(made)")
    try Files.replace(
      "\(scratch.folder)/plugins/noise", with: Array("#!/bin/sh\necho '1|7|unix|/none|grpc'\n".utf8), permissions: 0o755
    )
    let settings = """
      plugin_dir = "\(scratch.folder)/plugins"
      plugin "script" {
        config {
          greeting = "good day"
          \(driver)
        }
      }
      """
    let agent = try Agent(scratch, .both, settings: settings)
    try await agent.start()
    return agent
  }

  private func job(
    _ name: String, _ script: String, type: String = "service", config: String = "", group: String = "",
    task: String = ""
  ) -> String {
    """
    job "\(name)" {
      type = "\(type)"
      group "g" {
        restart { attempts = 0 }
        \(group)
        task "t" {
          driver = "script"
          config {
            script = "\(script)"
            \(config)
          }
          \(task)
        }
      }
    }
    """
  }

  private func pid(of plugin: String, _ scratch: Scratch) throws -> Int32 {
    try #require(Int32(try Files.readText("\(scratch.folder)/\(plugin).pid")))
  }

  private func node(_ agent: Agent) async throws -> JSONValue {
    try await agent.get("/v1/node/\(try await agent.get("/v1/nodes").arrayValue?.first?["ID"]?.stringValue ?? "")")
  }

  @Test func tasksOutliveTheirPluginAndTheAgent() async throws {
    try await Scratch.with { scratch in
      let agent = try await agent(scratch)
      let (gate, done) = ("\(scratch.folder)/gate", "\(scratch.folder)/done")
      let loop = "trap 'echo hup' HUP; trap 'echo bye; exit 3' TERM; echo $WIDGETS; while :; do sleep 0.1; done"
      try await agent.submit("web", job("web", loop, task: "resources {\n device \"widget\" {}\n}"))
      // More than a pipe holds, while no agent runs.
      let burst = "until test -e \(gate); do sleep 0.1; done; seq 50000; touch \(done); exit 7"
      try await agent.submit("once", job("once", burst, type: "batch", group: "reschedule { attempts = 0 }"))
      let web = try await agent.allocation(of: "web", being: "running")
      _ = try await agent.allocation(of: "once", being: "running")
      _ = try await agent.allocation(of: "web", "has the plugin's event") { $0.task.messages("Driver") == ["good day"] }
      try await until("it has its device") { try await agent.log(web, "t") == "W0\n" }
      try await until("there are statistics") {
        let shown = try await agent.succeeds("alloc", "status", "-stats", web.short)
        return shown.contains("7 MiB/") && shown.contains("acme/widget/w1[W0]")
      }
      let executed = try await agent.serai(
        "alloc", "exec", "-i=false", web.short, "sh", "-c", "echo $NOMAD_JOB_NAME; exit 5")
      #expect(executed.code == 5 && executed.output == "web\n", "\(executed)")

      let first = try pid(of: "script", scratch)
      kill(first, SIGKILL)
      try await until("the plugin runs again") { (try? pid(of: "script", scratch)).map { $0 != first } == true }
      _ = try await agent.succeeds("alloc", "signal", "-s", "SIGHUP", web.short)
      try await until("the signal has arrived") { try await agent.log(web, "t") == "W0\nhup\n" }

      let second = try pid(of: "script", scratch)
      try await agent.kill()
      try Files.replace(gate, with: [])
      try await until("the task has written everything") { Files.exists(done) }
      try await agent.start()
      let once = try await agent.allocation(of: "once", being: "failed")
      #expect(once.task.messages("Terminated").contains { $0.contains("7") }, "\(once.task.messages)")
      #expect(try await agent.log(once, "t").split(separator: "\n").count == 50000)
      #expect(try pid(of: "script", scratch) == second)

      try await agent.stop("web")
      let ended = try await agent.allocation(of: "web", being: "complete")
      #expect(ended.id == web.id && ended.task.restarts == 0)
      #expect(try await agent.log(web, "t") == "W0\nhup\nbye\n")
      #expect(agent.logText.contains("version 7 of Nomad's plugin protocol"))
      _ = try await agent.terminate()
      #expect(!Files.exists("/proc/\(second)/fd/0"))
    }
  }

  @Test func mistakesAndFaultsStayWithTheirPlugin() async throws {
    try await Scratch.with { scratch in
      let agent = try await agent(scratch, driver: "sessions = false")
      try await agent.submit("typo", job("typo", "true", config: "tagz = []"))
      let typo = try await agent.allocation(of: "typo", being: "failed")
      #expect(typo.task.messages.contains { $0.contains("no option \"tagz\"") }, "\(typo.task.messages)")

      let script = "trap '' TERM; ls /proc/net/dev_snmp6 2>/dev/null; cat $NOMAD_SECRETS_DIR/s; exec sleep 600"
      let task = "kill_timeout = \"200ms\"\ntemplate {\n data = \"hidden\"\n destination = \"secrets/s\"\n}"
      try await agent.submit("deaf", job("deaf", script, group: "network { mode = \"none\" }", task: task))
      let deaf = try await agent.allocation(of: "deaf", being: "running")
      try await until("it has only loopback, and its secret") { try await agent.log(deaf, "t") == "lo\nhidden" }
      #expect(try await agent.succeeds("alloc", "exec", "-i=false", deaf.short, "echo", "plain") == "plain\n")

      @Sendable func isDeviceHealthy() async throws -> Bool? {
        try await node(agent)["NodeResources"]?["Devices"]?.arrayValue?.first?["Instances"]?.arrayValue?.first?[
          "Healthy"]?.boolValue
      }
      let hung = try pid(of: "script", scratch)
      kill(hung, SIGSTOP)
      try await agent.succeeds("job", "stop", "-detach", "deaf")
      try Files.replace("\(scratch.folder)/widget.garbage", with: [])
      try await until("the devices are unhealthy") { try await isDeviceHealthy() == false }
      try Files.remove("\(scratch.folder)/widget.garbage")
      try await until("they are well again") { try await isDeviceHealthy() == true }
      let killed = try await agent.allocation(of: "deaf", being: "complete")
      #expect(killed.task.messages("Terminated").contains { $0.contains("Signal: 9") }, "\(killed.task.messages)")
      #expect(try pid(of: "script", scratch) != hung)
      _ = try await agent.terminate()
    }
  }
}
