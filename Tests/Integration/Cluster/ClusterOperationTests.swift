import Codec
import Glibc
import HTTP
import Linux
import Synchronization
import Testing

/// What operators do to servers of a cluster, and what becomes of it whoever leads.
@Suite(.timeLimit(.minutes(20))) struct ClusterOperationTests {
  private static let quick = "autopilot {\n server_stabilization_time = \"500ms\"\n}"

  private static func joining(_ scratch: Scratch, _ label: String, _ others: [Agent]) throws -> Agent {
    let addresses = others.map { "\"\($0.serfAddress)\"" }.joined(separator: ", ")
    return try Agent(
      scratch, .server, label: label,
      serverSettings: "server_join {\n retry_join = [\(addresses)]\n retry_interval = \"200ms\"\n}", expect: 3)
  }

  @Test(arguments: [false, true])
  func aServerThatWasTakenOutStaysOutWhoeverLeadsUntilItIsStartedAnew(leads: Bool) async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 3, settings: Self.quick)
      try await group.start()
      let leader = try await group.leader()
      let out = leads ? leader : group.others(than: leader)[0]
      let rest = group.others(than: out)
      // It runs on, and gossip knows it.
      try await rest[0].succeeds("operator", "raft", "remove-peer", "-peer-address", out.rpcAddress)
      let left = try await rest[0].get("/v1/operator/raft/configuration")["Servers"]?.arrayValue
      try #require(left?.count == 2, "it is out when the command says so, whoever is asked")
      try await until("it knows that it was taken out", orSay: { out.logText }) {
        let refused = try await out.serai("job", "status")
        return refused.code == 1 && refused.errors.contains("removed from the cluster")
      }
      let stays = try await group.leader(among: rest) === rest[0] ? rest[1] : rest[0]
      try await rest[0].succeeds("operator", "raft", "transfer-leadership", "-peer-address", stays.rpcAddress)
      try #require(try await group.leader(among: rest) === stays, "it leads when the command says so")
      // The new leader takes in whom gossip knows, and did so with the next one.
      let fourth = try Self.joining(scratch, "s4", group.servers)
      try await fourth.start()
      func members() async throws -> Set<String> {
        Set(try await stays.peers().compactMap { $0["Address"]?.stringValue })
      }
      try await until("the fourth is a member", orSay: { stays.logText }) {
        try await members().contains(fourth.rpcAddress)
      }
      try #require(try await !members().contains(out.rpcAddress), "\(stays.logText)")
      try await out.kill()
      try await out.start()
      try await until("it is a member again in its next life", orSay: { stays.logText }) {
        try await members().contains(out.rpcAddress)
      }
    }
  }

  @Test func aFollowerThatStallsForAMomentStillTakesOver() async throws {
    try await ServerGroup.ofThree { _, group, leader, heir in
      try heir.signal(SIGSTOP)
      async let answer = leader.request(.put, "/v1/operator/raft/transfer-leadership?address=\(heir.rpcAddress)")
      // This is the fault: a stall that outlasts the first offer, which stands for 250 ms.
      try await Task.sleep(for: .milliseconds(400))
      try heir.signal(SIGCONT)

      let status = try await answer.status
      #expect(status == .ok, "\(group.logs)")
    }
  }

  @Test func aTransferToTheLeaderSucceeds() async throws {
    try await ServerGroup.ofThree { _, _, leader, other in
      try await other.succeeds("operator", "raft", "transfer-leadership", "-peer-address", leader.rpcAddress)
    }
  }

  @Test func aTransferSucceedsOnlyForTheServerThatItNames() async throws {
    try await ServerGroup.ofThree { _, group, leader, gone in
      let heir = try #require(group.others(than: leader).first { $0 !== gone })
      let path = "/v1/operator/raft/transfer-leadership?address="
      try await gone.kill()

      async let impossible = leader.request(.put, path + gone.rpcAddress)
      try await until("the other server leads", orSay: { group.logs }) {
        try await leader.request(.put, path + heir.rpcAddress).status == .ok
      }

      let answer = try await impossible
      #expect(answer.status != .ok, "\(answer)")
    }
  }

  /// An agent that is stopped in order leaves nobody waiting for an election: every write through another server is made.
  @Test func aLeaderThatIsStoppedHandsItsOfficeOn() async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 3)
      try await group.start()
      for round in 0..<3 {
        try await until("all are healthy, as before an operator stops a server", orSay: { group.logs }) {
          try await group.leader().request(.get, "/v1/operator/autopilot/health").status == .ok
        }
        let leader = try await group.leader()
        let asked = try #require(group.others(than: leader).first)
        let isOver = Mutex(false)
        let writer = Task {
          var refused: [String] = []
          var number = 0
          while !isOver.withLock({ $0 }) {
            number += 1
            let answer = await asked.makeNamespace("w-\(round)-\(number)", timeout: .seconds(60))
            if answer?.status != .ok { refused.append(answer?.description ?? "no answer") }
          }
          return refused
        }
        try await leader.terminate()
        _ = try await group.leader(among: group.others(than: leader))
        isOver.withLock { $0 = true }
        let refused = await writer.value
        try #require(refused.isEmpty, "\(refused)\n\(group.logs)")
        try #require(leader.logText.contains("transferred leadership to another server"), "\(leader.logText)")
        try await leader.start()
      }
    }
  }

  /// With one of three failed, the other two are all that there is: taking one of these out would leave nobody to agree to it.
  @Test func nobodyIsTakenOutWhoIsNeededForAMajority() async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 3)
      try await group.start()
      let leader = try await group.leader()
      let others = group.others(than: leader)
      try await others[0].kill()
      try await until("the leader misses it", orSay: { group.logs }) {
        try await leader.request(.get, "/v1/operator/autopilot/health").status != .ok
      }
      let refused = try await leader.serai("operator", "raft", "remove-peer", "-peer-address", others[1].rpcAddress)
      try #require(refused.code == 1 && refused.errors.contains("not a majority"), "\(refused)")
      let itself = try await leader.serai("operator", "raft", "remove-peer", "-peer-address", leader.rpcAddress)
      try #require(itself.code == 1 && itself.errors.contains("not a majority"), "\(itself)")
      try #require(
        try await leader.get("/v1/status/leader").stringValue == leader.rpcAddress, "it has to stay, and to lead on")
      try await leader.make(namespace: "still")
      try await leader.succeeds("operator", "raft", "remove-peer", "-peer-address", others[0].rpcAddress)
      try await leader.make(namespace: "by-two")
      let alone = try await leader.serai("operator", "raft", "remove-peer", "-peer-address", others[0].rpcAddress)
      try #require(alone.code == 1 && alone.errors.contains("was not found"), "\(alone)")
    }
  }

  /// What a virtual machine does whose disk is set back to a snapshot: the copy was made while the server ran, so that its
  /// next start looks like any other. Voting, it could elect a leader without what it has forgotten.
  @Test func aServerWhoseDiskWasSetBackTakesNoPart() async throws {
    try await ServerGroup.ofThree { scratch, group, leader, back in
      let copy = scratch.folder + "/copy"
      try back.signal(SIGSTOP)
      let copied = try await scratch.run("/bin/cp", ["-a", back.dataFolder, copy])
      try back.signal(SIGCONT)
      try #require(copied.code == 0, "\(copied)")
      for number in 0..<5 { try await leader.make(namespace: "later-\(number)") }
      try await until("it has them") { try await back.namespaces().contains("later-4") }
      try await back.kill()
      try #require(try await scratch.run("/bin/rm", ["-r", back.dataFolder]).code == 0)
      try #require(try await scratch.run("/bin/mv", [copy, back.dataFolder]).code == 0)
      try back.launch()
      try await until("it knows what it has forgotten", orSay: { group.logs }) {
        back.logText.contains("its disk is older than what it acknowledged")
      }
      let refused = try await eventually("its API is up") {
        let outcome = try await back.serai("job", "status")
        return outcome.errors.contains("the agent is starting") ? nil : outcome
      }
      try #require(refused.code == 1 && refused.errors.contains("delete <data_dir>/server"), "\(refused)")
      try await leader.make(namespace: "and-on")
    }
  }

  @Test func aServerThatWaitsForOthersSaysSo() async throws {
    try await Scratch.with { scratch in
      let first = try ServerGroup(scratch, 3).servers[0]
      try first.launch()
      try await until("it says what it waits for") {
        let asked = try await first.serai("job", "status")
        return asked.code == 1 && asked.errors.contains("bootstrap_expect")
      }
      try #require(first.logText.contains("no cluster yet") && first.logText.contains("bootstrap_expect=3"))
    }
  }

  /// Gossip gets through where RPC does not.
  @Test func aServerWhoseRPCCannotBeReachedIsNamed() async throws {
    try await Scratch.with { scratch in
      let one = try Agent(scratch, .server, label: "one")
      try await one.start()
      let port = try FreePorts.next()
      let join = "server_join {\n retry_join = [\"\(one.serfAddress)\"]\n}"
      let other = try Agent(
        scratch, .server, label: "other", settings: "advertise {\n rpc = \"127.0.0.1:\(port)\"\n}",
        serverSettings: join, expect: 3)
      try other.launch()
      try await until("the leader says so", orSay: { one.logText }) { one.logText.contains("does not answer") }
    }
  }

  @Test func serversThatWaitForDifferentNumbersSaySo() async throws {
    try await Scratch.with { scratch in
      let three = try Agent(scratch, .server, label: "three", expect: 3)
      let join = "server_join {\n retry_join = [\"\(three.serfAddress)\"]\n retry_interval = \"200ms\"\n}"
      let five = try Agent(scratch, .server, label: "five", serverSettings: join, expect: 5)
      for server in [three, five] { try server.launch() }
      try await until("both say so", orSay: { three.logText + five.logText }) {
        [three, five].allSatisfy { $0.logText.contains("has another bootstrap_expect") }
      }
    }
  }

  /// Two of three are thought to be lost, and come back after a cluster was made of the third.
  @Test func serversThatWereGivenUpDoNotGoOnBesideTheNewCluster() async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 3, settings: Self.quick)
      try await group.start()
      let (one, others) = (group.servers[0], Array(group.servers[1...]))
      try await one.make(namespace: "before")
      // Acknowledged is what the other two may have on their disks alone.
      try #require(try await one.namespaces().contains("before"))
      try await one.kill()
      try await until("the others go on") { await others[0].makeNamespace("without-it")?.status == .ok }
      for server in others { try await server.kill() }
      let id = try Files.readText("\(one.dataFolder)/server/node-id").filter { !$0.isWhitespace }
      try await one.succeeds(
        "operator", "raft", "recover", "-data-dir", one.dataFolder, "-survivor", id, "-accept-data-loss")
      try await one.start()
      try await one.make(namespace: "anew")
      for server in others { try server.launch() }
      // Whoever answers at all answers with what the new cluster has, or says that its own data is of no use any more.
      try await until("the others are of the new cluster, or know that they can't be", orSay: { group.logs }) {
        for server in others {
          let names = (try? await server.namespaces()) ?? []
          guard names.contains("anew") || server.logText.contains("delete <data_dir>/server") else { return false }
        }
        return true
      }
      try #require(try await one.namespaces().isSuperset(of: ["before", "anew"]))
      try #require(try await !one.namespaces().contains("without-it"))
      try await one.make(namespace: "and-on")
    }
  }

  /// A server is known by the identity in its data directory.
  @Test(.enabled(if: isRoot, "makes network namespaces: needs root"))
  func aServerThatComesBackAtAnotherAddressIsTheSameServer() async throws {
    try await Scratch.with { scratch in
      let network = try await TunnelNetwork(scratch, 4)
      let group = try ServerGroup(scratch, 3, settings: Self.quick, network: network)
      try await group.start()
      let one = group.servers[0]
      let ids = Set(try await one.peers().compactMap { $0["ID"]?.stringValue })
      for number in 0..<10 { try await one.make(namespace: "before-\(number)") }
      let old = group.servers[2]
      try await old.kill()
      try await one.make(namespace: "meanwhile")
      let addresses = group.servers.prefix(2).map { "\"\($0.serfAddress)\"" }.joined(separator: ", ")
      let moved = try Agent(
        scratch, .server, label: "s3",
        serverSettings: "server_join {\n retry_join = [\(addresses)]\n retry_interval = \"200ms\"\n}",
        dataFolder: old.dataFolder, expect: 3, on: .init(network, 4))
      try await moved.start()
      try await until("the others know where it is", orSay: { one.logText }) {
        try await one.peers().contains { $0["Address"]?.stringValue == moved.rpcAddress }
      }
      let peers = try await one.peers()
      try #require(peers.count == 3 && Set(peers.compactMap { $0["ID"]?.stringValue }) == ids, "\(peers)")
      try #require(!peers.contains { $0["Address"]?.stringValue == old.rpcAddress })
      try await until("it knows what it missed") { try await moved.namespaces().contains("meanwhile") }
      // It counts where it is now: without another one of the three the two still are a majority.
      try await group.servers[1].kill()
      try await until("a write goes through", orSay: { moved.logText }) {
        await moved.makeNamespace("with-the-moved-one")?.status == .ok
      }
    }
  }

  @Test(arguments: [false, true]) func peersJSONOfBothFormsMakesAClusterOfWhatIsLeft(hasIdentities: Bool) async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 3)
      try await group.start()
      let one = group.servers[0]
      try await one.make(namespace: "kept")
      try await until("the server that is left has it") { try await one.namespaces().contains("kept") }
      for server in group.servers { try await server.kill() }
      let id = try Files.readText("\(one.dataFolder)/server/node-id").filter { !$0.isWhitespace }
      let path = "\(one.dataFolder)/server/raft/peers.json"
      try Files.makeDirectories(Files.parent(of: path), permissions: 0o755)
      func write(_ text: String) throws { try Files.replace(path, with: Array(text.utf8), permissions: 0o644) }
      try write("[\"10.1.2.3:4647\"]")
      try one.launch()
      let refusal = try await one.waitForEnd()
      try #require(refusal.exitCode != 0 && one.logText.contains("10.1.2.3:4647"), "\(one.logText)")
      try write(
        hasIdentities
          ? "[{\"id\": \"\(id)\", \"address\": \"\(one.rpcAddress)\", \"non_voter\": false}]"
          : "[\"\(one.rpcAddress)\"]")
      try await one.start()
      try #require(try await one.namespaces().contains("kept"))
      try #require(await one.makeNamespace("alone")?.status == .ok)
      try #require(try await one.peers().count == 1)
      try #require(!Files.exists(path), "it counts once")
    }
  }

  /// One of the two had led, and has more entries than the other, which a later leader has overruled.
  @Test func survivorsWhoseLogsEndOtherwiseMakeOneCluster() async throws {
    try await ServerGroup.ofThree { _, group, deposed, other in
      let rest = group.others(than: deposed)
      try await deposed.make(namespace: "before")
      for server in rest { try server.signal(SIGSTOP) }
      await withTaskGroup { tasks in
        for number in 0..<20 {
          tasks.addTask { _ = await deposed.makeNamespace("lost-\(number)", timeout: .seconds(1)) }
        }
      }
      for server in group.servers { try await server.kill() }
      for server in rest { try server.launch() }
      try await other.make(namespace: "later")
      for server in rest { try await server.kill() }
      let survivors = [deposed, other]
      let peers = "[\"\(deposed.rpcAddress)\", \"\(other.rpcAddress)\"]"
      for server in survivors {
        try Files.makeDirectories("\(server.dataFolder)/server/raft", permissions: 0o755)
        try Files.replace("\(server.dataFolder)/server/raft/peers.json", with: Array(peers.utf8))
        try server.launch()
      }
      try await deposed.make(namespace: "anew")
      let expected = try await other.namespaces()
      try #require(expected.isSuperset(of: ["before", "later", "anew"]) && !expected.contains("lost-19"))
      try #require(try await deposed.namespaces() == expected)
      // What it has given up is still among its snapshots.
      try await deposed.kill()
      try await deposed.start()
      try await other.make(namespace: "again")
      try #require(try await deposed.namespaces() == expected.union(["again"]))
    }
  }

  @Test func snapshotsAreSavedAgainAndAgainAndTheOldestGo() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .server)
      try await agent.start()
      try #require(await agent.makeNamespace("in-it")?.status == .ok)
      let folder = "\(scratch.folder)/snapshots"
      try Files.makeDirectories(folder, permissions: 0o755)
      // Files of somebody else neither go nor push out those that are saved.
      let own = ["periodic-before", "state-20200101-000000"].map { "\(folder)/nomad-\($0).snap" }
      for path in own { try Files.replace(path, with: []) }
      try scratch.launch(
        "/usr/bin/env",
        [
          "NOMAD_ADDR=\(agent.address)", try Programs.path("serai"), "operator", "snapshot", "agent", "-interval", "1s",
          "-retain", "2", "-local-path", folder,
        ])
      func files() throws -> [String] {
        try FileDescriptor.open(folder, [.directory]).entries().map(\.name)
          .filter { $0.hasSuffix(".snap") && !own.contains("\(folder)/\($0)") }.sorted()
      }
      let first = try await eventually("the first is saved") { try files().first }
      try await until("it has gone, and two are kept") { try files().count == 2 && !files().contains(first) }
      // A file may have gone by the time that it is looked into: then the next one is.
      let inspection = try await eventually("one of them can be inspected") { () -> String? in
        guard let newest = try files().last else { return nil }
        let outcome = try await agent.serai("operator", "snapshot", "inspect", "\(folder)/\(newest)")
        return outcome.code == 0 ? outcome.output : nil
      }
      try #require(inspection.contains("Namespaces"), "\(inspection)")
      try #require(own.allSatisfy { Files.exists($0) })
    }
  }

  @Test func aNewKeyOfVariablesIsEverybodysAndTheOldOneGoes() async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 3)
      try await group.start()
      let leader = try await group.leader()
      let others = group.others(than: leader)
      try await others[0].succeeds("var", "put", "-out=none", "app/db", "user=me")
      func keys(_ server: Agent) async throws -> [String] {
        try await server.get("/v1/operator/keyring/keys").arrayValue?.compactMap { $0["KeyID"]?.stringValue } ?? []
      }
      let old = try await keys(leader)
      try #require(!old.isEmpty)
      let saved = "\(scratch.folder)/saved.snap"
      try await leader.succeeds("operator", "snapshot", "save", saved)
      try await others[0].succeeds("operator", "root", "keyring", "rotate", "-full")
      for key in old { try await others[1].succeeds("operator", "root", "keyring", "remove", key) }
      let new = try await keys(leader)
      try #require(new.count == 1 && !old.contains(new[0]), "\(old) \(new)")
      // An earlier state brings the key of its time.
      let restored = try await leader.serai("operator", "snapshot", "restore", saved)
      try #require(restored.code == 0 && restored.errors.isEmpty, "\(restored)")
      for server in group.servers {
        try #require(try await server.succeeds("var", "get", "-item=user", "app/db") == "me")
      }
      try await leader.kill()
      try await until("another server leads") { await others[0].makeNamespace("after")?.status == .ok }
      try #require(try await keys(others[1]).first == new[0])
      for server in others { try #require(try await server.succeeds("var", "get", "-item=user", "app/db") == "me") }
      // Who is away would not have it.
      let refused = try await others[0].request(.put, "/v1/operator/keyring/rotate")
      try #require(refused.status == .serviceUnavailable && refused.text.contains("does not answer"), "\(refused)")
    }
  }

  /// Advisories: Nomad 2.0.3.
  @Test func whatACommandGathersForOthersHasNoSecrets() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .server, settings: "acl {\n replication_token = \"hunter2\"\n}")
      try await agent.start()
      try await agent.succeeds("var", "put", "-out=none", "app/db", "password=hunter2")
      let printed = try await agent.succeeds(
        "operator", "debug", "-duration", "1s", "-interval", "1s", "-output", scratch.folder)
      let folder = try #require(printed.split(separator: " ").last.map { String($0.filter { !$0.isWhitespace }) })
      for file in ["cluster/agent-self.json", "state/0000/nodes.json", "server/agent.global/monitor.log"] {
        try #require(Files.exists("\(folder)/\(file)"), "\(file)")
      }
      let found = try await scratch.run("/usr/bin/grep", ["-r", "hunter2", folder])
      try #require(found.code == 1, "\(found)")
      let archived = try await agent.succeeds("operator", "debug", "-duration", "0s", in: scratch.folder)
      let archive = try #require(archived.split(separator: " ").last.map { String($0.filter { !$0.isWhitespace }) })
      let list = try await scratch.run("/usr/bin/tar", ["-tzf", "\(scratch.folder)/\(archive)"])
      try #require(list.code == 0 && list.output.contains("cluster/members.json"), "\(list)")
    }
  }

  @Test func aStoppedServersLogIsReadByCommands() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .server)
      try await agent.start()
      try #require(await agent.makeNamespace("in-it")?.status == .ok)
      let running = try await agent.serai("operator", "raft", "info", agent.dataFolder)
      try #require(running.code == 1 && running.errors.contains("stop that agent"), "\(running)")
      try await agent.terminate()
      try #require(try await agent.succeeds("operator", "raft", "info", agent.dataFolder).contains("first index: 1\n"))
      for command in ["logs", "state"] {
        let text = try await agent.succeeds("operator", "raft", command, agent.dataFolder)
        try #require(text.contains("\"in-it\""), "\(text)")
        _ = try JSON.decode(JSONValue.self, from: text)
      }
    }
  }

  /// A process that is stopped by a signal answers nothing, but its connections stay.
  @Test(.enabled(if: isRoot, needsRoot)) func clientsLeaveAServerThatStandsStill() async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 3)
      try await group.start()
      let client = try Agent(scratch, .clientOf(group.servers), label: "client")
      try await client.start()
      func reached() -> [String] {
        client.logText.split(separator: "\n").filter { $0.contains("registered: ") || $0.contains(" registered") }
          .compactMap { line in group.servers.first { line.contains($0.rpcAddress) }?.rpcAddress }
      }
      let before = try await eventually("the client says to which server it went", orSay: { client.logText }) {
        reached().last
      }
      let stopped = try #require(group.servers.first { $0.rpcAddress == before })
      let began = Clock.monotonicNanoseconds
      try stopped.signal(SIGSTOP)
      try await until("the client is at another server", every: .milliseconds(5), orSay: { client.logText }) {
        reached().last != before
      }
      let took = (Clock.monotonicNanoseconds - began) / 1_000_000
      print("a client left a server that stands still after \(took) ms")
      try stopped.signal(SIGCONT)
      // The goal is one second; a loaded machine is late.
      try #require(took < 5_000)
      // One that was taken out of the cluster hears of no work any more.
      let now = try #require(group.servers.first { $0.rpcAddress == reached().last })
      let other = try #require(group.others(than: now).first)
      try await stopped.waitUntilHealthy()
      try await other.succeeds("operator", "raft", "remove-peer", "-peer-address", now.rpcAddress)
      try await until("the client left it", orSay: { client.logText }) { reached().last != now.rpcAddress }
    }
  }
}
