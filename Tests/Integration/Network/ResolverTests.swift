import Codec
import Linux
import Testing

/// Name resolution in tasks, on a host whose own name server is on loopback.
@Suite(.enabled(if: NetworkHost.isAvailable, NetworkHost.requirement), .timeLimit(.minutes(20)))
struct ResolverTests {
  private static let lookUp: String = "getent ahostsv4 db | head -1 | cut -d' ' -f1"

  @Test func tasksResolveNames() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let holder = try await host.serveNames()
      let agent = try host.agent(
        settings: "plugin \"raw_exec\" {\n config {\n enabled = true\n }\n}",
        launcher: ["/usr/bin/nsenter", "--mount=/proc/\(holder)/ns/mnt", "--"])
      try await agent.start()

      try await agent.submit("long", shellJob("long", script: "sleep 600", group: networkBlock()))
      let long = try await agent.allocation(of: "long", being: "running")
      for prefix in ["", "export RES_OPTIONS=use-vc; "] {
        let found = try await agent.inside(long, task: "long", prefix + Self.lookUp)
        #expect(found.output == "10.213.0.53\n", "\(found)")
      }
      let raw = try await agent.output(ofBatch: "raw", script: Self.lookUp, driver: "raw_exec", group: networkBlock())
      #expect(raw == "10.213.0.53\n")

      let dns = "dns {\n servers = [\"\(NetworkHost.remoteAddress)\"]\n options = [\"ndots:2\"]\n}"
      for (mode, driver) in [("host", "exec"), ("host", "raw_exec"), ("bridge", "exec")] {
        let output = try await agent.output(
          ofBatch: "\(mode)-\(driver)", script: "cat /etc/resolv.conf; " + Self.lookUp, driver: driver,
          group: networkBlock(mode, dns))
        #expect(output == "nameserver \(NetworkHost.remoteAddress)\nsearch jobs.test\noptions ndots:2\n10.213.0.54\n")
      }
      #expect(try Files.readText(scratch.folder + "/resolv.conf").contains("127.0.0.53"))

      try await agent.kill()
      try await agent.start()
      try await until("the next agent relays queries too") {
        try await agent.inside(long, task: "long", Self.lookUp).output == "10.213.0.53\n"
      }
      try await agent.stop("long")
      try await host.expectNothingLeft(of: agent)
    }
  }

  @Test(.enabled(if: Registry.isAvailable, needsRegistry)) func runningTasksFollowTheHostsFile() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let holder = try await host.serveNames()
      let agent = try host.agent(
        settings: "plugin \"docker\" {\n config {\n volumes {\n enabled = true\n}\n}\n}",
        launcher: ["/usr/bin/nsenter", "--mount=/proc/\(holder)/ns/mnt", "--"])
      try await agent.start()

      // In place, because the file is mounted.
      func changeHost(to text: String) throws {
        try FileDescriptor.open(scratch.folder + "/resolv.conf", [.writeOnly, .truncate]).writeAll(Array(text.utf8))
      }
      func file(of name: String) async throws -> String {
        let allocation = try await agent.allocation(of: name, being: "running")
        return try await agent.inside(allocation, task: name, "cat /etc/resolv.conf").output
      }
      func expectFollowed(server: String, search: String) async throws {
        for (name, server) in [("exec", "127.0.0.11"), ("container", "127.0.0.11"), ("on-host", server)] {
          try await until("\(name) has the domains \(search)") {
            try await file(of: name) == "nameserver \(server)\nsearch \(search)\n"
          }
        }
      }

      let remote: String = NetworkHost.remoteAddress
      try changeHost(to: "nameserver \(remote)\nsearch first.test\n")
      let image = try await BusyboxImage(scratch)
      let edit: String = "echo options ndots:3 >>/etc/resolv.conf; sleep 600"
      let block: String = networkBlock("bridge", "dns {\n servers = [\"\(remote)\"]\n}")
      // A container's first process ignores SIGTERM.
      let kill: String = "kill_signal = \"SIGKILL\""
      let jobs: [String: String] = [
        "exec": shellJob("exec", script: "sleep 600", group: networkBlock()),
        "container": image.job("container", "sleep 600", type: "service", network: nil, task: kill),
        "on-host": image.job("on-host", "sleep 600", type: "service", task: kill),
        "edits": image.job("edits", edit, type: "service", network: nil, task: kill),
        "own": shellJob("own", script: "sleep 600", group: block),
        "domains": shellJob(
          "domains", script: "sleep 600", group: networkBlock("host", "dns {\n searches = [\"own.test\"]\n}")),
      ]
      for (name, job) in jobs { try await agent.submit(name, job) }
      try await expectFollowed(server: remote, search: "first.test")
      let edited: String = "nameserver 127.0.0.11\nsearch first.test\noptions ndots:3\n"
      try await until("a container has edited its file") { try await file(of: "edits") == edited }
      _ = try await agent.allocation(of: "own", being: "running")
      _ = try await agent.allocation(of: "domains", being: "running")

      try changeHost(to: "nameserver 127.0.0.53\nsearch second.test longer.test\n")
      try await expectFollowed(server: "127.0.0.53", search: "second.test longer.test")
      try await until("a job with its own domains has the new server") {
        try await file(of: "domains") == "nameserver 127.0.0.53\nsearch own.test\n"
      }

      try await agent.kill()
      try changeHost(to: "nameserver \(remote)\nsearch third.test\n")
      try await agent.start()
      try await until("the next agent runs commands") { (try? await file(of: "exec"))?.isEmpty == false }
      try await expectFollowed(server: remote, search: "third.test")

      #expect(try await file(of: "edits") == edited)
      #expect(try await file(of: "own") == "nameserver \(remote)\nsearch first.test\n")
      for name in jobs.keys { try await agent.stop(name) }
      try await host.expectNothingLeft(of: agent)
    }
  }
}
