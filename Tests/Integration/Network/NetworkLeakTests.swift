import Codec
import Glibc
import Linux
import Testing

/// Bridge allocations while the agent is killed at random, the firewall is flushed and the host reboots.
@Suite(.enabled(if: NetworkHost.isAvailable, NetworkHost.requirement), .timeLimit(.minutes(40)))
struct NetworkLeakTests {
  /// `make test-long NAME=network-leaks` runs 300.
  private let count: Int = getenv("SERAI_NETWORK_ALLOCATIONS").flatMap { Int(String(cString: $0)) } ?? 8

  /// Each allocation answers with its id.
  private func job(_ name: String, count: Int) -> String {
    shellJob(
      name, script: "echo $NOMAD_ALLOC_ID > local/index.html; exec /bin/busybox httpd -f -p 80 -h local",
      group: networkBlock("bridge", "port \"http\" { to = 80 }") + """
        count = \(count)
        update { max_parallel = 0 }
        ephemeral_disk { size = 10 }
        restart { delay = "100ms" }
        """, task: "kill_signal = \"SIGKILL\"\nlogs {\n max_files = 1\n max_file_size = 1\n}", memory: 16)
  }

  @Test func nothingLeaksAndNoAddressIsGivenTwice() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try host.agent(
        clientSettings: "cpu_total_compute = 100000\nmemory_total_mb = 100000\ngc_max_allocs = 10000",
        // A slow restart must not get the allocations replaced.
        serverSettings: "heartbeat_grace = \"10m\"")
      try await agent.start()
      // Not the agent's: it must stay.
      try await host.output(
        "iptables -t nat -N OTHER; iptables -t nat -A OTHER -j RETURN; ip link add vethother type veth")

      try await agent.submit("web", job("web", count: count))
      try await killAtRandom(agent) { try await agent.allocations(of: "web").count { $0.status == "running" } == count }
      var ports = try await expectDistinctAddresses(agent, host)
      try await expectAnswers(ports, host)

      try await agent.kill()
      try await expectAnswers(ports, host)
      try await host.output(
        "for chain in $(iptables-save -t nat | grep -o '^:CNI[^ ]*'); do iptables -t nat -F ${chain#:}; done")
      #expect(try await host.fetch("http://\(NetworkHost.address):\(ports.values.first ?? 0)/", from: .remote) == nil)
      try await agent.start()
      try await expectAnswers(ports, host)
      #expect(try await agent.allocations(of: "web").allSatisfy { $0.task.restarts == 0 && $0.status == "running" })
      try await host.output("iptables -t nat -C OTHER -j RETURN && ip link show vethother")

      try await host.reboot(agent, allocations: Array(ports.keys))
      try await expectAnswers(ports, host)
      // The flush of a firewall that reloads while the agent runs.
      try await host.output("iptables -t nat -F")
      try await expectAnswers(ports, host)
      ports = try await expectDistinctAddresses(agent, host)

      try await agent.succeeds("job", "stop", "-detach", "web")
      try await killAtRandom(agent) { try await agent.allocations(of: "web").allSatisfy { $0.status == "complete" } }
      try await host.expectNothingLeft(of: agent)
      try await host.output("ip link show vethother")
    }
  }

  /// As under `ip netns exec`: the next agent sees none of the mounts of the first, and the supervisor none of the next's.
  @Test func anAgentThatRestartsInAnotherMountNamespaceKeepsAndMakesNetworks() async throws {
    try await Scratch.with { scratch in
      let host = try await NetworkHost(scratch)
      let agent = try host.agent(launcher: ["/usr/bin/unshare", "--mount"])
      var ports: [String: Int64] = [:]
      for name in ["before", "after"] {
        try await agent.start()
        try await agent.submit(name, job(name, count: 1))
        let allocation = try await agent.allocation(of: name, being: "running")
        ports[allocation.id] = try await agent.hostPort("http", of: allocation)
        try await expectAnswers(ports, host)
        if name == "before" { try await agent.kill() }
      }
      try await agent.succeeds("alloc", "restart", try await agent.allocation(of: "before", being: "running").id)
      _ = try await agent.allocation(of: "before", "it has restarted") {
        $0.task.restarts > 0 && $0.task.state == "running"
      }
      try await expectAnswers(ports, host)
      for name in ["before", "after"] { try await agent.stop(name) }
      try await host.expectNothingLeft(of: agent)
    }
  }

  /// Kills and restarts the agent at least twice, after random times, until the work is done.
  private func killAtRandom(_ agent: Agent, until isDone: () async throws -> Bool) async throws {
    var kills = 0
    repeat {
      // The moment is the point of the test. It gets later, so that a slow machine gets through too.
      try await Task.sleep(for: .milliseconds(Int.random(in: 0...150) + kills * kills * 50))
      try await agent.kill()
      try await agent.start()
      kills += 1
      try #require(kills < 40, "the work does not end")
    } while try await !isDone() || kills < 2
  }

  /// Compares the addresses that the servers know with those in the namespaces.
  /// - Returns: the host ports by allocation.
  private func expectDistinctAddresses(_ agent: Agent, _ host: NetworkHost) async throws -> [String: Int64] {
    var ports: [String: Int64] = [:]
    var addresses: Set<String> = []
    for allocation in try await agent.allocations(of: "web") {
      ports[allocation.id] = try await agent.hostPort("http", of: allocation)
      let shown = try await host.output("nsenter --net=/run/netns/\(allocation.id) ip -4 -o address show eth0")
      try await until("the servers know the address in \(shown)") {
        shown.contains(" \(try await agent.address(of: allocation))/")
      }
      addresses.insert(try await agent.address(of: allocation))
    }
    #expect(ports.count == count && addresses.count == count)
    try await until("the bridge has a port for each allocation and no more", every: .milliseconds(200)) {
      try await host.output("ip -o link show master nomad | wc -l") == "\(count)\n"
    }
    return ports
  }

  /// Waits until every port is answered by its own allocation.
  private func expectAnswers(_ ports: [String: Int64], _ host: NetworkHost) async throws {
    let urls = ports.values.map { "http://\(NetworkHost.address):\($0)/" }.joined(separator: " ")
    let expected = ports.keys.map { $0 + "\n" }.joined()
    try await until("every allocation answers", within: 60 + count, every: .milliseconds(300)) {
      try await host.shell("curl -s -m 2 --fail-early \(urls)", on: .remote).output == expected
    }
  }
}

extension NetworkHost {
  /// Ends every process, and takes away what the kernel has in memory only.
  func reboot(_ agent: Agent, allocations: [String]) async throws {
    try await agent.kill()
    if let supervisor = agent.supervisor { kill(supervisor.pid, SIGKILL) }
    try await AgentCgroups(name: agent.cgroup).remove()
    try await output(
      """
      set -e
      for id in \(allocations.joined(separator: " ")); do umount /run/netns/$id; rm /run/netns/$id; done
      ip link delete nomad
      for table in nat filter; do iptables -t $table -F; iptables -t $table -X; done
      sysctl -q net.ipv4.ip_forward=0
      """)
    try await agent.start()
  }
}
