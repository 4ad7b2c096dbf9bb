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
}
