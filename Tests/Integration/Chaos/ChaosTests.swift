import Codec
import Glibc
import HTTP
import Linux
import Testing

/// Servers as real processes, each with a network namespace of its own, on a network and under an operator that do them
/// every kind of harm. `make test-long NAME=chaos` asks for a longer run.
@Suite(.timeLimit(.minutes(60)), .enabled(if: isRoot, "makes network namespaces: needs root"))
struct ChaosTests {
  private static let seconds = getenv("SERAI_CHAOS_SECONDS").flatMap { Int64(String(cString: $0)) } ?? 12

  /// What is done to the servers, each for a second or two.
  private enum Fault: CaseIterable {
    case killLeader, stopLeader, isolateLeader, deafLeader, muteLeader, isolateFollower, badNetwork, killAll
  }

  @Test(arguments: [3, 5]) func nothingAcknowledgedIsLostWhateverHappens(count: Int) async throws {
    try await Scratch.with { scratch in
      let network = try await TunnelNetwork(scratch, count + 1)
      let group = try ServerGroup(
        scratch, count, serverSettings: "variables_key_file = \"\(try Self.key(scratch))\"", network: network)
      try await group.start()
      let client = try Agent(
        scratch, .clientOf(group.servers), label: "client", on: .init(network, count + 1))
      try await client.start()
      try await group.servers[0].submit("sleeper", shellJob("sleeper", script: "sleep 86400"))
      let allocation = try await client.allocation(of: "sleeper", being: "running")
      let task = try await eventually("the task's process is found") { Self.tasks(scratch).first?.pid }

      let clients = RegisterClients(group.servers)
      let deadline = Clock.monotonicNanoseconds + Self.seconds * 1_000_000_000
      var faults: [String: Int] = [:]
      try await clients.requireLinearizable {
        let order = Fault.allCases.shuffled()
        var turn = 0
        while Clock.monotonicNanoseconds < deadline {
          try await clients.waitForWrites(6)
          let fault = order[turn % order.count]
          turn += 1
          faults["\(fault)", default: 0] += 1
          try await Self.harm(fault, group, network)
        }
        try await clients.waitForWrites(20)
      }
      print(
        "chaos: \(count) servers, \(Self.seconds) s, \(clients.acknowledged) acknowledged writes; longest "
          + "time without one \(clients.longestGap / 1_000_000) ms; "
          + faults.sorted { $0.key < $1.key }.map { "\($0.value) \($0.key)" }.joined(separator: ", "))
      let file = try scratch.write("history.jsonl", clients.lines)
      if let oracles = getenv("SERAI_ORACLES").map({ String(cString: $0) }) {
        let second = try await scratch.run("/usr/bin/python3", ["\(oracles)/linear/wgl.py", file])
        try #require(second.code == 0, "another checker: \(second)")
      }
      for server in group.servers {
        _ = try await server.allocation(of: "sleeper", being: "running")
      }
      try #require(Self.tasks(scratch).contains { $0.pid == task }, "the task of \(allocation.id) was left alone")
      try await group.servers[0].stop("sleeper")
    }
  }

  /// Does something and undoes it again.
  private static func harm(_ fault: Fault, _ group: ServerGroup, _ network: TunnelNetwork) async throws {
    let leader = try await group.leader()
    let all = group.servers.indices.map { $0 + 1 }
    let place = (group.servers.firstIndex { $0 === leader } ?? 0) + 1
    let others = all.filter { $0 != place }
    switch fault {
    case .killLeader:
      try await leader.kill()
      try await Task.sleep(for: .milliseconds(.random(in: 200...1_500)))
      try await leader.start()
    case .stopLeader:
      try leader.signal(SIGSTOP)
      try await Task.sleep(for: .milliseconds(.random(in: 300...2_000)))
      try leader.signal(SIGCONT)
    case .isolateLeader, .isolateFollower:
      let alone = fault == .isolateLeader ? place : others[Int.random(in: others.indices)]
      network.part([alone], from: all.filter { $0 != alone })
      try await Task.sleep(for: .milliseconds(.random(in: 500...2_000)))
      network.heal()
    case .deafLeader:
      network.change(from: others, to: [place]) { $0.isCut = true }
      try await Task.sleep(for: .milliseconds(.random(in: 500...2_000)))
      network.heal()
    case .muteLeader:
      network.change(from: [place], to: others) { $0.isCut = true }
      try await Task.sleep(for: .milliseconds(.random(in: 500...2_000)))
      network.heal()
    case .badNetwork:
      let loss = Double.random(in: 0.01...0.05)
      network.change(from: all, to: all) { ($0.loss, $0.delay, $0.jitter) = (loss, 5_000_000, 3_000_000) }
      try await Task.sleep(for: .milliseconds(2_000))
      network.heal()
    case .killAll:
      for server in group.servers { try await server.kill() }
      // None is healthy alone.
      for server in group.servers { try server.launch() }
      for server in group.servers { try await server.waitUntilHealthy() }
    }
  }

  static func key(_ scratch: Scratch) throws -> String {
    let path = try scratch.write("variables.key", "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n")
    chmod(path, 0o600)
    return path
  }

  private static func tasks(_ scratch: Scratch) -> [HostProcess] {
    HostProcess.tasks(cgroup: scratch.name).filter {
      $0.arguments.first == "/bin/sh" && $0.arguments.last?.contains("86400") == true
    }
  }
}
