import Codec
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

      // A refusal sends resolvers on to their next server at once.
      try await agent.kill()
      let ask = """
        import socket
        for kind in socket.SOCK_DGRAM, socket.SOCK_STREAM:
            s = socket.socket(type=kind)
            s.settimeout(20)
            try: s.connect(("127.0.0.11", 53)); s.send(b"x"); s.recv(1)
            except ConnectionRefusedError: print("refused")
        """
      let refused = try await scratch.run(
        "/usr/bin/nsenter", ["--net=/run/netns/\(own.id)", "/usr/bin/python3", "-c", ask])
      #expect(refused.output == "refused\nrefused\n", "\(refused)")
      try await agent.start()
      try await agent.stop("own")
      try await host.expectNothingLeft(of: agent)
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
      let musl = "mkdir -p lib; touch lib/ld-musl-x86_64.so.1"
      let alpine = try await BusyboxImage(scratch, layer: musl)
      let script = "wget -qO- \(url); grep nameserver /etc/resolv.conf"
      for (name, image) in [("glibc", image), ("musl", alpine)] {
        try await agent.submit(name, image.job(name, script, network: nil))
        let output = try await agent.log(try await agent.allocation(of: name, being: "complete"), name)
        let expected = "web 0\nnameserver 127.0.0.11\n"
        #expect(name == "musl" ? output == expected : output.hasPrefix(expected), "\(name): \(output)")
      }
      try await agent.stop("web")
      try await host.expectNothingLeft(of: agent)
    }
  }
}
