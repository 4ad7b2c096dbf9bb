import Codec
import Glibc
import HTTP
import Linux
import Testing

/// Servers that do not come back as they were, or stand still.
@Suite(.timeLimit(.minutes(10))) struct GoneServerTests {
  private static let quick = "autopilot {\n server_stabilization_time = \"500ms\"\n}"

  @Test func aServerWithAnEmptyDiskTakesThePlaceOfTheOneThatItWas() async throws {
    try await ServerGroup.ofThree(settings: Self.quick) { scratch, group, leader, lost in
      let before = try await leader.peers().compactMap { $0["ID"]?.stringValue }
      try await lost.kill()
      try Files.removeTree(lost.dataFolder)
      try lost.launch()
      try await until("three have a vote, and the old one is forgotten", orSay: { group.logs }) {
        let peers = try await leader.peers()
        return peers.count == 3 && peers.allSatisfy { $0["Voter"]?.boolValue == true }
          && peers.count { before.contains($0["ID"]?.stringValue ?? "") } == 2
      }
    }
  }

  /// Gossip knows it by its name, and has the old one fail; the cluster knows it by its identity.
  @Test func aServerThatHasAnotherNameNowHasNotFailed() async throws {
    try await ServerGroup.ofThree(settings: Self.quick) { scratch, group, leader, old in
      try await old.terminate()
      let renamed = try Agent(
        scratch, .server, label: "renamed",
        serverSettings: "server_join {\n retry_join = [\"\(leader.serfAddress)\"]\n}",
        dataFolder: old.dataFolder, expect: 3)
      try await renamed.start()
      try await until("the old name has failed") {
        try await leader.succeeds("server", "members").split(separator: "\n").contains {
          $0.contains("\(old.label).global") && $0.contains("failed")
        }
      }
      try await until("all are healthy", orSay: { group.logs }) {
        let health = try await leader.request(.get, "/v1/operator/autopilot/health")
        return health.status == .ok && health.text.contains("renamed.global")
      }
      try #require(try await leader.peers().count == 3)
    }
  }

  @Test func aServerThatIsGoneIsNotShownAsTheLeaderAtItsOldAddress() async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 3)
      try await group.start()
      let old = group.servers[2]
      let other = group.servers[0]
      try await old.terminate()
      let renamed = try Agent(
        scratch, .server, label: "renamed",
        serverSettings: "server_join {\n retry_join = [\"\(other.serfAddress)\"]\n}",
        dataFolder: old.dataFolder, ports: (old.httpPort, old.rpcPort), expect: 3)
      try await renamed.start()

      try await until("only the new name is marked as the leader", orSay: { group.logs }) {
        _ = try await other.serai("operator", "raft", "transfer-leadership", "-peer-address", renamed.rpcAddress)
        let rows = try await other.succeeds("server", "members").split(separator: "\n")
        let leaders = rows.filter { $0.contains(" true ") }
        return rows.contains { $0.hasPrefix("\(old.label).global") } && leaders.count == 1
          && leaders[0].hasPrefix("renamed.global")
      }
    }
  }

  /// The image of a machine that was a server, started beside it under another name.
  @Test func aCopyOfARunningServerStaysOutWhileTheOriginalIsDown() async throws {
    try await ServerGroup.ofThree(settings: Self.quick) { scratch, group, leader, original in
      try await original.terminate()
      let folder = scratch.folder + "/image"
      try #require(try await scratch.run("/bin/cp", ["-a", original.dataFolder, folder]).code == 0)
      try await original.start()
      let copy = try Agent(
        scratch, .server, label: "copy",
        serverSettings: "server_join {\n retry_join = [\"\(leader.serfAddress)\"]\n}", dataFolder: folder, expect: 3)

      try copy.launch()
      _ = try await copy.waitForEnd()
      let refusal = "a copy of the data directory of the server at \(original.rpcAddress)"
      try #require(copy.logText.contains(refusal), "\(copy.logText)")
      try #require(!leader.logText.contains("updating the address of server"), "\(group.logs)")

      // A service manager tries again, also while the original restarts.
      try await original.kill()
      try copy.launch()
      _ = try await copy.waitForEnd()
      try #require(copy.logText.contains(refusal) && !copy.logText.contains("agent is ready"), "\(copy.logText)")

      // Without the stored refusal, it is a server that has moved.
      try #require(try await scratch.run("/bin/rm", [folder + "/server/copy-of"]).code == 0)
      try copy.launch()
      try await until("the copy starts", orSay: { copy.logText }) { copy.logText.contains("agent is ready") }
      try await copy.kill()
    }
  }

  @Test func aServerThatIsPrunedIsNoMemberAndOneThatRunsStays() async throws {
    try await ServerGroup.ofThree { scratch, group, leader, gone in
      let refused = try await leader.serai("server", "force-leave", "\(gone.label).global")
      try #require(refused.code == 1 && refused.errors.contains("stop its agent first"), "\(refused)")
      try #require(try await leader.peers().count == 3)
      try await gone.kill()
      try await leader.succeeds("server", "force-leave", "-prune", "\(gone.label).global")
      try await until("it is no member", orSay: { group.logs }) { try await leader.peers().count == 2 }
    }
  }

  /// Its connections are open, and nothing comes over them: whoever has asked it would wait for half a minute.
  @Test func whoAsksALeaderThatStandsStillHearsOfItSoon() async throws {
    try await ServerGroup.ofThree { scratch, group, leader, asked in
      try await asked.make(namespace: "before")
      try leader.signal(SIGSTOP)
      let answer = await asked.makeNamespace("meanwhile")
      try leader.signal(SIGCONT)
      // It was made by the next leader, or nobody can say.
      let text = try #require(answer, "no answer within ten seconds\n\(group.logs)").text
      try #require(answer?.status == .ok || text.contains("may or may not have been made"), "\(text)")
    }
  }
}
