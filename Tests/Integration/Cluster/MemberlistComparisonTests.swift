import Codec
import Glibc
import Linux
import Testing

private let serf = Programs.packageFolder + "/.build/peers/usr/bin/serf"

/// The same faults at the same moment for three servers and for three members of a pool of memberlist, which is what Serf gossips
/// with. Its profile for a LAN has the times that are our defaults.
@Suite(.enabled(if: Files.exists(serf), "compares with Serf: `make peers` unpacks it"), .timeLimit(.minutes(20)))
struct MemberlistComparisonTests {
  /// `SERAI_GOSSIP_ROUNDS` asks for more members that are killed.
  private static let rounds = getenv("SERAI_GOSSIP_ROUNDS").flatMap { Int(String(cString: $0)) } ?? 1

  private struct Peer {
    let pid: Int32
    let log: String

    init(_ scratch: Scratch, _ name: String, port: UInt16, joining first: UInt16) throws {
      let arguments = [
        "agent", "-node", name, "-bind", "127.0.0.1:\(port)", "-rpc-addr", "127.0.0.1:\(try FreePorts.next())",
        "-retry-join", "127.0.0.1:\(first)", "-retry-interval", "1s",
      ]
      (pid, log) = try scratch.launch(serf, arguments)
    }

    /// How often it has logged an event: `Join` or `Failed`.
    func count(_ event: String) -> Int { HostProcess.text(log).ranges(of: "EventMember\(event):").count }
  }

  @Test func aKilledMemberIsMissedAsSoonAsByMemberlistAndAPausedOneByNeither() async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 3)
      let (ours, victim) = (group.servers.prefix(2), group.servers[2])
      let (port, thirdPort) = (try FreePorts.next(), try FreePorts.next())
      let theirs = try [port, FreePorts.next()].map { try Peer(scratch, "p\($0)", port: $0, joining: port) }
      try await group.start()
      var times: (theirs: [Int64], ours: [Int64]) = ([], [])
      for round in 1...Self.rounds {
        if round > 1 { try await victim.start() }
        // The same one again: with every member that it has ever known, memberlist waits for more accusers.
        let third = try Peer(scratch, "third", port: thirdPort, joining: port)
        try await until("both pools have three") {
          try await statuses(of: victim, ours) == ["alive"] && theirs.allSatisfy { $0.count("Join") == 2 + round }
        }
        if round == 1 {
          // Half of what a suspicion lasts. Who was taken for failed by it shows in the count of failures below.
          for pid in [theirs[1].pid, try ours[1].pid] { kill(pid, SIGSTOP) }
          try await Task.sleep(for: .seconds(2))
          for pid in [theirs[1].pid, try ours[1].pid] { kill(pid, SIGCONT) }
        }
        let killed = Clock.monotonicNanoseconds
        kill(third.pid, SIGKILL)
        try await victim.kill()
        try await until("both pools miss the third") {
          let elapsed = (Clock.monotonicNanoseconds - killed) / 1_000_000
          if times.theirs.count < round, theirs.allSatisfy({ $0.count("Failed") >= round }) {
            times.theirs.append(elapsed)
          }
          if times.ours.count < round, try await statuses(of: victim, ours) == ["failed"] { times.ours.append(elapsed) }
          return times.theirs.count == round && times.ours.count == round
        }
      }
      let theirMistakes = theirs.reduce(0) { $0 + $1.count("Failed") - Self.rounds }
      let ourMistakes = ours.flatMap { $0.logText.split(separator: "\n") }.count {
        $0.contains(Self.failure) && !$0.contains("\(victim.label).global")
      }
      try #require(ours.allSatisfy { $0.logText.contains(Self.failure) }, "failures are logged in other words")
      let theirMedian = report("memberlist", times.theirs, theirMistakes)
      // Both take some probe intervals, the suspicion of four, and a round of gossip; how many probes is luck.
      try #require(report("ours", times.ours, ourMistakes) <= theirMedian + 6_000)
      try #require(ourMistakes <= theirMistakes, "\(group.logs)")
    }
  }

  private static let failure = "server failed"

  /// What some servers say of another.
  private func statuses(of server: Agent, _ others: ArraySlice<Agent>) async throws -> Set<String> {
    var all: Set<String> = []
    for other in others { all.insert(try await other.members()["\(server.label).global"] ?? "unknown") }
    return all
  }

  /// - Returns: the median, in milliseconds like `times`.
  private func report(_ name: String, _ times: [Int64], _ mistakes: Int) -> Int64 {
    let sorted = times.sorted()
    print(
      "gossip: \(name): \(times.count) killed members of three missed by everybody after p50 \(sorted[sorted.count / 2]) ms, "
        + "at most \(sorted[sorted.count - 1]); \(mistakes) living ones taken for failed")
    return sorted[sorted.count / 2]
  }
}
