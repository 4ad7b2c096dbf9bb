import Codec
import Glibc
import Linux
import Testing

/// The domain `consul` in tasks that have a network of their own.
@Suite(.enabled(if: NetworkHost.isAvailable, NetworkHost.requirement), .timeLimit(.minutes(20))) struct TaskDNSTests {
  @Test func port53IsTheTasksAndTheAgentsHaveNames() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try host.agent(settings: "vault {\n enabled = true\n address = \"http://127.0.0.1:8200\"\n}")
      try await agent.start()
      let template = """
        template {
          destination = "local/found"
          data        = "{{ range service \\"rpc.nomad\\" }}{{ .Address }}{{ end }}"
        }
        """
      let script = webServerScript(text: "mine", ports: "53")
      try await agent.submit("own", shellJob("own", script: script, group: networkBlock(), task: template))
      let own = try await agent.allocation(of: "own", being: "running")
      try await until("the task has port 53") {
        try await agent.fetch("http://127.0.0.1:53/", inside: own, task: "own") == "mine\n"
      }
      let names = ["nomad", "http.nomad", "serf.nomad", "nomad-client", "consul", "active.vault", "standby.vault"]
      let lookUp =
        "for n in \(names.joined(separator: " ")); do getent ahostsv4 $n.service.consul. | sed 's/ .*//;q'; done"
      let expected = String(repeating: host.managementAddress + "\n", count: 5) + NetworkHost.address + "\n"
      for prefix in ["", "export RES_OPTIONS=use-vc; "] {
        #expect(try await agent.inside(own, task: "own", prefix + lookUp).output == expected)
      }
      #expect(try await agent.inside(own, task: "own", "cat /local/found").output == host.managementAddress)

      try await agent.stop("own")
      try await host.expectNothingLeft(of: agent)
    }
  }

  /// No query may fail, not even at the moment when the agent ends or comes back.
  @Test func namesResolveWhileTheAgentOrTheServersAreAway() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let server = try host.agent(.server, label: "server", serverSettings: "heartbeat_grace = \"10m\"")
      try await server.start()
      let client = try host.agent(.clientOf([server]), label: "client")
      try await client.start()
      try await server.succeeds("job", "run", try scratch.write("web.hcl", discoveredJob("web", mode: "bridge")))
      try await server.succeeds("job", "run", try scratch.write("named.hcl", discoveredJob("named")))
      let script = """
        until getent ahostsv4 web.service.consul. >/dev/null; do sleep 0.05; done
        while sleep 0.02; do
          failed=0
          for name in web.service $(cat /local/names 2>/dev/null); do
            getent ahostsv4 $name.consul. >/dev/null || failed=$name
          done
          echo $failed
        done
        """
      try await server.submit(
        "asks",
        shellJob(
          "asks", script: script, group: networkBlock(),
          task: "env {\n URL = \"http://named.service.${node.datacenter}.consul\"\n}"))
      let asks = try await server.allocation(of: "asks", being: "running")
      func answers() -> [Substring] {
        HostProcess.text("\(client.dataFolder)/alloc/\(asks.id)/alloc/logs/asks.stdout.0").split(separator: "\n")
      }
      func goesOn(_ when: String) async throws {
        let before = answers().count
        try await until("the task goes on asking \(when)") { answers().count > before + 10 }
        try #require(Set(answers()) == ["0"], "\(when)")
      }
      func standbys() -> [HostProcess] {
        HostProcess.inside(cgroup: client.cgroup).filter { $0.arguments.contains("-dns-standby") }
      }
      try await goesOn("at first")
      let first = try await eventually("a standby runs") { standbys().first }
      kill(first.pid, SIGKILL)
      try await until("another standby runs") { standbys().contains { $0 != first } }
      try await goesOn("with another standby")
      // A service manager kills by control group, and spares the supervisor's.
      let standby = try #require(standbys().first)
      let supervisor = try #require(
        HostProcess.inside(cgroup: client.cgroup).first { $0.arguments.contains("-runtime") })
      try await until("the standby is in the supervisor's groups") {
        HostProcess.text("/proc/\(standby.pid)/cgroup") == HostProcess.text("/proc/\(supervisor.pid)/cgroup")
      }
      try client.signal(SIGSTOP)
      try await goesOn("while the agent is frozen")
      try client.signal(SIGCONT)
      try await goesOn("after that")
      func launch(_ count: Int) async throws {
        try client.launch()
        try await until("the next agent runs") {
          client.logText.split(separator: "\n").count { $0.contains("agent is ready") } == count
        }
      }
      let name = try #require(try await client.node()["Name"]?.stringValue)
      try await until("the servers are on disk") {
        HostProcess.text(client.dataFolder + "/client/dns-catalog").contains("servers/")
      }
      try await server.kill()
      try await client.kill()
      try await goesOn("without an agent")
      try await launch(2)
      try await goesOn("without servers")
      try await client.terminate()
      try await goesOn("after an orderly end")

      // Only the disk is left, and nobody has asked for the nodes, the agents or the name in `env` before.
      for standby in standbys() { kill(standby.pid, SIGKILL) }
      try await until("the standby is dead") { standbys().isEmpty }
      try await launch(3)
      try Files.replace(
        "\(client.dataFolder)/alloc/\(asks.id)/asks/local/names",
        with: Array("\(name).node server.node nomad.service nomad-client.service named.service".utf8),
        permissions: 0o644)
      func resolves(_ when: String) async throws {
        let before = answers().count
        try await until("names resolve \(when)", orSay: { "\(answers().suffix(3))" }) {
          answers().count > before + 3 && answers().last == "0"
        }
      }
      try await resolves("from the disk")
      try await client.terminate()
      try await server.start()
      try await client.start()
      try await resolves("in the end")
      for job in ["asks", "web", "named"] { try await server.stop(job) }
      try await until("no standby is left") { standbys().isEmpty }
      try await host.expectNothingLeft(of: client)
    }
  }

  @Test(.enabled(if: Registry.isAvailable, needsRegistry)) func tasksFindServicesWithoutConfiguration() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try host.agent(settings: "plugin \"docker\" {\n config {\n volumes {\n enabled = true\n}\n}\n}")
      try await agent.start()
      try await agent.succeeds("job", "run", try scratch.write("web.hcl", discoveredJob("web", mode: "bridge")))
      let web = try await agent.allocation(of: "web", being: "running")
      let url = "http://web.service.consul:\(try await agent.hostPort("http", of: web))/"
      try await until("a task reaches the service by its name") {
        try await agent.fetch(url, inside: web, task: "web") == "web 0\n"
      }

      let image = try await BusyboxImage(scratch)
      let script = "wget -qO- \(url); grep nameserver /etc/resolv.conf"
      let config: String = "dns_options = [\"ndots:1\"]"
      for (name, config) in [("plain", ""), ("options", config)] {
        try await agent.submit(name, image.job(name, script, network: nil, config: config))
        let output = try await agent.log(try await agent.allocation(of: name, being: "complete"), name)
        let expected = "web 0\nnameserver 127.0.0.11\n"
        #expect(output == expected, "\(name): \(output)")
      }
      try await agent.stop("web")
      try await host.expectNothingLeft(of: agent)
    }
  }
}
