import Codec
import Linux
import Testing

/// Ports beside the agent's own, on IPv6, and after a flush.
@Suite(.enabled(if: NetworkHost.isAvailable, NetworkHost.requirement), .timeLimit(.minutes(20))) struct HostPortJobTests
{
  @Test func portsAvoidTheAgentAndAnswerWhereTheyAreAdvertised() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try host.agent(clientSettings: "preferred_address_family = \"ipv6\"")
      try await agent.start()
      let reserved = try await agent.node()["ReservedResources"]?["Networks"]?["ReservedHostPorts"]?.stringValue ?? ""
      let own = reserved.split(separator: ",")
      try #require(own.count >= 3, "HTTP, RPC and gossip: \(reserved)")
      let forced = networkBlock("bridge", "port \"p\" {\n static = \(own[0])\n ignore_collision = true\n}")
      #expect(try await agent.failure(of: "forced", group: forced).contains("one of the agent's own"))

      let network = networkBlock("bridge", "port \"http\" {\n static = 7080\n to = 80\n}")
      try await agent.submit(
        "web", shellJob("web", script: webServerScript(text: "web", ports: "0.0.0.0:80"), group: network))
      let web = try await agent.allocation(of: "web", being: "running")
      #expect(try await agent.inside(web, task: "web", "echo $NOMAD_IP_http").output == NetworkHost.addressIPv6 + "\n")
      let (four, six) = ("http://\(NetworkHost.address):7080/", "http://[\(NetworkHost.addressIPv6)]:7080/")
      for url in [four, six] { #expect(try await host.answer(url, from: .remote) == "web\n") }

      // Comparing every ten seconds would take at least twenty for three.
      let start = ContinuousClock.now
      for _ in 0..<3 {
        try await host.output("iptables -t nat -F")
        #expect(try await host.answer(four, from: .remote) == "web\n")
      }
      #expect(ContinuousClock.now - start < .seconds(19))

      try await agent.kill()
      #expect(try await host.fetch(six, from: .remote) == "web\n")
      try await agent.start()
      try await agent.stop("web")
      try await host.expectNothingLeft(of: agent)
      #expect(try await host.fetch(six, from: .remote) == nil)
    }
  }

  @Test func anInstanceIsFaultyWhileItsAddressIsGone() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let addAddress = "ip address add 10.214.0.1/32 dev floating"
      try await host.output("ip link add floating up type bridge && \(addAddress)")
      let agent = try host.agent(clientSettings: "host_network \"floating\" { cidr = \"10.214.0.0/24\" }")
      try await agent.start()
      for (job, port) in [("moving", "host_network = \"floating\""), ("steady", "")] {
        let group = """
          network {
            port "http" { \(port) }
          }
          service {
            name     = "web"
            port     = "http"
            provider = "nomad"
          }
          update { min_healthy_time = "1s" }
          """
        try await agent.submit(job, shellJob(job, script: "sleep 600", group: group))
      }
      func waitFor(listed: Set<String>, isHealthy: Bool) async throws {
        try await until("\(listed) are listed") {
          let jobs = try await agent.get("/v1/service/web").arrayValue?.compactMap { $0["JobID"]?.stringValue }
          let status = try await agent.get("/v1/job/moving/health")["Status"]?.stringValue
          return Set(jobs ?? []) == listed && (status == "healthy") == isHealthy
        }
      }
      try await waitFor(listed: ["moving", "steady"], isHealthy: true)
      let first = try await agent.allocation(of: "moving", being: "running")

      try await host.output("ip address flush dev floating")
      try await waitFor(listed: ["steady"], isHealthy: false)
      try await host.output(addAddress)
      try await waitFor(listed: ["moving", "steady"], isHealthy: true)
      #expect(try await agent.allocation(of: "moving", being: "running").id == first.id)
    }
  }
}
