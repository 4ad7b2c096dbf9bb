import Codec
import Glibc
import HTTP
import Linux
import Testing

/// `ephemeral_disk` with `sticky` and `migrate`: what an allocation left is there for the one in its place.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct EphemeralDiskTests {
  /// Counts its starts in a file, in the shared directory and in the task's own.
  private func job(_ disk: String, version: String, count: Int = 1) -> String {
    shellJob(
      "keeps",
      script: """
        for place in /alloc/data /local; do
          echo "$NOMAD_ALLOC_ID" >> $place/starts
        done
        test -e /alloc/data/deep/er || { mkdir -p /alloc/data/deep/er; ln -s ../starts /alloc/data/deep/link; }
        exec sleep 86400
        """,
      group: """
        count = \(count)
        ephemeral_disk {
          \(disk)
        }
        restart { attempts = 0 }
        update {
          min_healthy_time = "100ms"
        }
        migrate {
          min_healthy_time = "100ms"
        }
        """, task: "env { VERSION = \"\(version)\" }\nkill_timeout = \"2s\"")
  }

  @Test(arguments: ["sticky = true", "migrate = true"])
  func theNewVersionFindsTheDataOfTheOldOneOnTheSameNode(disk: String) async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      try await agent.submit("keeps", job(disk, version: "1"))
      let first = try await agent.allocation(of: "keeps", being: "running")
      try await until("the first has written") { try haveWritten([first.id], agent, first) }
      try await agent.submit("keeps", job(disk, version: "2"))
      let second = try await agent.allocation(of: "keeps", "the second version runs") {
        $0.id != first.id && $0.status == "running"
      }
      try await until("both have written") { try haveWritten([first.id, second.id], agent, second) }
      for (next, warns) in [(disk, false), ("sticky = false", true)] {
        let plan = try await agent.serai("job", "plan", scratch.write("next.hcl", job(next, version: "3")))
        #expect("\(plan)".contains("its disks are deleted") == warns)
      }
      // Without sticky everyone begins with nothing.
      try await agent.submit("keeps", job("sticky = false", version: "3"))
      let third = try await agent.allocation(of: "keeps", "the third version runs") {
        ![first.id, second.id].contains($0.id) && $0.status == "running"
      }
      try await until("the third has written") { try starts(agent, third, "alloc/data") == [third.id] }
      try await agent.stop("keeps")
    }
  }

  @Test func aDiskOutlastsGarbageCollectionAndARestartWhileItsInstanceWaits() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      try await agent.submit("keeps", job("sticky = true", version: "1"))
      let old = try await agent.allocation(of: "keeps", being: "running")
      try await until("it has written") { try haveWritten([old.id], agent, old) }

      try await agent.succeeds("node", "drain", "-self", "-enable", "-yes")
      try await agent.succeeds("system", "gc")
      _ = try await agent.request(.get, "/v1/client/gc")
      #expect(try await agent.get("/v1/job/keeps/health")["WaitReason"] == "disk")
      try await agent.restart()

      try await agent.succeeds("node", "eligibility", "-self", "-enable")
      let new = try await agent.allocation(of: "keeps", "runs again") { $0.id != old.id && $0.status == "running" }
      try await until("both have written") { try haveWritten([old.id, new.id], agent, new) }
      try await until("the old directory is collected") {
        _ = try await agent.request(.get, "/v1/client/gc")
        return !Files.exists("\(agent.dataFolder)/alloc/\(old.id)")
      }
      try await agent.stop("keeps")
    }
  }

  @Test func aFullNodeCollectsEndedWorkButNoWaitingDisk() async throws {
    try await Scratch.with { scratch in
      let disk = scratch.folder + "/disk"
      try Files.makeDirectories(disk)
      try #require(mount("tmpfs", disk, "tmpfs", 0, "size=250m") == 0, "errno \(errno)")
      scratch.atEnd { _ = umount2(disk, Int32(MNT_DETACH)) }

      let agent = try Agent(scratch, .both, clientSettings: "gc_interval = \"1s\"", dataFolder: disk + "/data")
      try await agent.start()
      try await agent.submit(
        "ends", shellJob("ends", type: "batch", script: "true", group: "ephemeral_disk { size = 110 }"))
      let ended = try await agent.allocation(of: "ends", being: "complete")
      try await agent.submit("keeps", job("sticky = true\n size = 110", version: "1"))
      let old = try await agent.allocation(of: "keeps", being: "running")
      try await until("it has written") { try haveWritten([old.id], agent, old) }

      try await agent.succeeds("node", "drain", "-self", "-enable", "-yes")
      _ = try await agent.allocation(of: "keeps", being: "complete")
      let free = try FileDescriptor.open(disk, .directory).fileSystem().availableBytes
      try await scratch.shell("fallocate -l \(free - (1 << 20)) \(disk)/filler")
      try await until("the ended work is collected") { !Files.exists("\(agent.dataFolder)/alloc/\(ended.id)") }

      // A collection that removes nothing leaves no sign, so the disk stays full for two of its intervals.
      try await scratch.shell("sleep 2; rm \(disk)/filler")
      #expect(try haveWritten([old.id], agent, old))
      try await agent.stop("keeps")
    }
  }

  @Test func aStoppedJobKeepsItsDiskUntilThatIsGivenUp() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let file = try scratch.write("keeps.hcl", job("sticky = true", version: "1"))
      for command in ["validate", "plan"] {
        #expect("\(try await agent.serai("job", command, file))".contains("required = false"))
      }
      try await agent.succeeds("job", "run", file)
      let first = try await agent.allocation(of: "keeps", being: "running")
      try await until("it has written") { try haveWritten([first.id], agent, first) }

      try await agent.stop("keeps")
      try await agent.succeeds("system", "gc")
      _ = try await agent.request(.get, "/v1/client/gc")
      try await agent.succeeds("job", "start", "keeps")
      let second = try await agent.allocation(of: "keeps", "runs again") { $0.id != first.id && $0.status == "running" }
      try await until("both have written") { try haveWritten([first.id, second.id], agent, second) }

      let early = try await agent.serai("job", "recover-disk", "-empty", "keeps", second.id)
      #expect(early.code == 1 && early.errors.contains("in use"), "\(early)")

      try await agent.stop("keeps")
      try await agent.succeeds("job", "recover-disk", "-empty", "keeps", second.id)
      try await agent.succeeds("job", "start", "keeps")
      let third = try await agent.allocation(of: "keeps", "runs a third time") {
        ![first.id, second.id].contains($0.id) && $0.status == "running"
      }
      try await until("it has begun anew") { try haveWritten([third.id], agent, third) }
      try await agent.stop("keeps")
    }
  }

  @Test func aRestoreSetsARequiredDiskAsideAndAPurgeDoesNot() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      let snapshot = scratch.folder + "/empty.snap"
      try await until("the node is ready") { try await agent.get("/v1/nodes").arrayValue?.first?["Status"] == "ready" }
      try await agent.succeeds("operator", "snapshot", "save", snapshot)

      func start() async throws -> Allocation {
        try await agent.submit("keeps", job("sticky = true\n required = true", version: "1"))
        let allocation = try await agent.allocation(of: "keeps", being: "running")
        try await until("it has written") { try haveWritten([allocation.id], agent, allocation) }
        return allocation
      }
      func waitUntilDeleted(_ allocation: Allocation) async throws {
        try await until("the allocation is deleted") {
          _ = try await agent.request(.get, "/v1/client/gc")
          return !Files.exists("\(agent.dataFolder)/alloc/\(allocation.id)")
        }
      }

      let purged = try await start()
      try await agent.succeeds("job", "stop", "-detach", "-purge", "keeps")
      try await waitUntilDeleted(purged)
      #expect(!Files.exists("\(agent.dataFolder)/alloc/rescued"))

      let later = try await start()
      try await agent.succeeds("operator", "snapshot", "restore", snapshot)
      try await waitUntilDeleted(later)
      for place in ["alloc/data", "keeps/local"] {
        #expect(HostProcess.text("\(agent.dataFolder)/alloc/rescued/\(later.id)/\(place)/starts") == later.id + "\n")
      }
    }
  }

  @Test(arguments: [false, true]) func aDiskThatWasHandedOnSinceTheSnapshotIsAdopted(isEnforced: Bool) async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both, clientSettings: "enforce_ephemeral_disk = \(isEnforced)")
      try await agent.start()
      let snapshot = scratch.folder + "/first.snap"
      var holders: [String] = []
      func expectNextHolder() async throws {
        let next = try await agent.allocation(of: "keeps", "a new one runs") { [holders] in
          !holders.contains($0.id) && $0.status == "running"
        }
        holders.append(next.id)
        try await until("all have written") { [holders] in try haveWritten(holders, agent, next) }
      }

      try await agent.succeeds("job", "run", try scratch.write("first.hcl", job("sticky = true", version: "1")))
      try await expectNextHolder()
      try await agent.succeeds("operator", "snapshot", "save", snapshot)
      try await agent.submit("keeps", job("sticky = true", version: "2"))
      try await expectNextHolder()

      // The second restore follows the disk through the copy that the first has rescued.
      for _ in 0..<2 {
        try await agent.succeeds("operator", "snapshot", "restore", snapshot)
        try await expectNextHolder()

        // An enforced disk changes hands, so its node needs no space for a copy.
        let forgotten = holders[holders.count - 2]
        #expect(Files.exists("\(agent.dataFolder)/alloc/rescued/\(forgotten)") != isEnforced)
      }
      try await agent.stop("keeps")
    }
  }

  @Test func anAllocationThatARestoreBringsBackDoesNotStartWithoutItsRequiredDisk() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .both)
      try await agent.start()
      try await agent.submit("keeps", job("sticky = true\n required = true", version: "1"))
      let first = try await agent.allocation(of: "keeps", being: "running")
      let snapshot = scratch.folder + "/running.snap"
      try await agent.succeeds("operator", "snapshot", "save", snapshot)

      try await agent.succeeds("job", "stop", "-detach", "-purge", "keeps")
      try await until("the allocation is deleted") {
        _ = try await agent.request(.get, "/v1/client/gc")
        return !Files.exists("\(agent.dataFolder)/alloc/\(first.id)")
      }

      try await agent.succeeds("operator", "snapshot", "restore", snapshot)
      try await until("the job waits for its disk") {
        try await agent.get("/v1/job/keeps/health")["Reason"]?.stringValue?.contains("recover-disk -empty") == true
      }
      #expect(try await agent.get("/v1/job/keeps/health")["WaitReason"] == "disk")
      #expect(try await agent.serai("job", "why", "keeps").output.contains("recover-disk -empty"))

      for isRequired in [true, false] {
        let next = job("sticky = true\n required = \(isRequired)", version: "1")
        let plan = try await agent.serai("job", "plan", scratch.write("next.hcl", next))
        #expect(plan.output.contains("not all have their disks") == isRequired, "\(plan)")
      }
      try await agent.stop("keeps")
    }
  }

  @Test func aDrainedNodesDataComesToTheOtherNode() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server, label: "server")
      try await server.start()
      let clients = try ["first", "second"].map {
        try Agent(scratch, .client(server: server.rpcPort), label: $0, ownCgroup: true)
      }
      try await clients[0].start()
      try await server.submit("keeps", job("migrate = true", version: "1"))
      let old = try await server.allocation(of: "keeps", being: "running")
      let oldData = "\(clients[0].dataFolder)/alloc/\(old.id)"
      try await until("it has written") { Files.exists(oldData + "/alloc/data/deep/link") }
      // More than one piece, and attributes that are worth keeping.
      let large = (0..<1_000_000).map { UInt8(truncatingIfNeeded: $0 &* 7) }
      try Files.replace(oldData + "/alloc/data/deep/er/large", with: large, permissions: 0o640)
      let before = try FileStatus.of(oldData + "/alloc/data/deep/er/large")

      try await clients[1].start()
      try await until("two nodes are ready") {
        (try await server.get("/v1/nodes").arrayValue ?? []).filter { $0["Status"] == "ready" }.count == 2
      }
      let node = try #require(old.json["NodeID"]?.stringValue)
      let drain = try await server.serai("node", "drain", "-enable", "-yes", "-deadline", "1m", node)
      try #require(drain.code == 0, "\(drain)")
      #expect(try await server.get("/v1/job/keeps/disks").arrayValue?.first?["NodeName"] == "second")
      let new = try await server.allocation(of: "keeps", "runs on the other node") {
        $0.id != old.id && $0.status == "running"
      }
      try #require(new.json["NodeName"] == "second")
      try await until("the new one has written", orSay: { clients[1].logText }) {
        try haveWritten([old.id, new.id], clients[1], new)
      }
      let newData = "\(clients[1].dataFolder)/alloc/\(new.id)/alloc/data/deep"
      try #require(try Files.read(newData + "/er/large", limit: 2 << 20) == large)
      let after = try FileStatus.of(newData + "/er/large")
      try #require(after.permissions == before.permissions && after.uid == before.uid)
      try #require(after.modifiedNanoseconds == before.modifiedNanoseconds)
      let link = try FileDescriptor.open(newData, [.directory]).readSymbolicLink("link")
      try #require(link == "../starts")
      try await server.stop("keeps")
    }
  }

  /// A task that writes until ENOSPC stores up to 128 KiB more than the size.
  @Test(arguments: [(128, "running"), (2560, "failed")])
  func aFullEnforcedDiskMigratesButALargerOneDoesNot(extraKiB: Int, status: String) async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server, label: "server")
      try await server.start()
      let clients = try ["first", "second"].map {
        try Agent(
          scratch, .client(server: server.rpcPort), label: $0, clientSettings: "enforce_ephemeral_disk = true",
          ownCgroup: true)
      }
      try await clients[0].start()
      try await server.submit(
        "keeps",
        shellJob(
          "keeps", script: "exec sleep 86400", group: "ephemeral_disk {\nmigrate = true\nsize = 20\n}",
          task: "logs {\nmax_files = 1\nmax_file_size = 1\n}"))
      let old = try await server.allocation(of: "keeps", being: "running")
      let data = [UInt8](repeating: 1, count: 20 << 20 + extraKiB << 10)
      try Files.replace("\(clients[0].dataFolder)/alloc/\(old.id)/alloc/data/full", with: data)

      try await clients[1].start()
      try await until("two nodes are ready") {
        (try await server.get("/v1/nodes").arrayValue ?? []).filter { $0["Status"] == "ready" }.count == 2
      }
      let node = try #require(old.json["NodeID"]?.stringValue)
      try await server.succeeds("node", "drain", "-enable", "-yes", "-detach", "-deadline", "1m", node)
      let new = try await server.allocation(of: "keeps", "the copy has ended") {
        $0.id != old.id && ["running", "failed"].contains($0.status)
      }

      try #require(new.status == status, "\(new.task.messages)")
      if status == "running" {
        #expect(
          try FileStatus.of("\(clients[1].dataFolder)/alloc/\(new.id)/alloc/data/full").size == UInt64(data.count))
      }
      try await server.stop("keeps")
    }
  }

  @Test func aLostNodesDataStaysAwayAndTheTaskSaysSo() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(
        scratch, .server, label: "server", serverSettings: "heartbeat_grace = \"5s\"\nmin_heartbeat_ttl = \"1s\"")
      try await server.start()
      let clients = try ["first", "second"].map {
        try Agent(scratch, .client(server: server.rpcPort), label: $0, ownCgroup: true)
      }
      try await clients[0].start()
      try await server.submit("keeps", job("migrate = true\n required = false", version: "1"))
      let old = try await server.allocation(of: "keeps", being: "running")
      try await clients[1].start()
      try await clients[0].kill()
      let new = try await server.allocation(of: "keeps", "is replaced") { $0.id != old.id && $0.status == "running" }
      try await until("it begins anew") { try starts(clients[1], new, "alloc/data") == [new.id] }
      let told = try await server.allocation(of: "keeps", "has told why") {
        $0.id == new.id && !$0.task.messages("Driver").isEmpty
      }
      try #require(told.task.messages("Driver").contains { $0.contains(old.id) && $0.contains("could not be brought") })
      #expect(try await server.serai("job", "status", "keeps").output.contains("started empty"))
      try await server.stop("keeps")
    }
  }

  @Test func aMigrationWaitsForASourceThatGoesDownAndReturns() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(
        scratch, .server, label: "server", serverSettings: "heartbeat_grace = \"8s\"\nmin_heartbeat_ttl = \"1s\"")
      try await server.start()
      let clients = try ["first", "second"].map {
        try Agent(scratch, .client(server: server.rpcPort), label: $0, ownCgroup: true)
      }
      try await clients[0].start()

      // The task ends only when the test lets it.
      let script = """
        trap 'until [ -e /alloc/data/go ]; do sleep 0.1; done; exit' INT TERM
        echo $NOMAD_ALLOC_ID >>/alloc/data/starts; sleep 600 & wait
        """
      let group = "ephemeral_disk {\nmigrate = true\nrequired = false\n}\nupdate { max_parallel = 0 }"
      try await server.submit("keeps", shellJob("keeps", script: script, group: group, task: "kill_timeout = \"30s\""))
      let old = try await server.allocation(of: "keeps", being: "running")
      try await until("it has written") { try starts(clients[0], old, "alloc/data") == [old.id] }

      try await clients[1].start()
      try await until("two nodes are known") { try await server.get("/v1/nodes").arrayValue?.count == 2 }
      try await server.succeeds(
        "node", "drain", "-enable", "-yes", "-detach", #require(old.json["NodeID"]?.stringValue))
      _ = try await server.allocation(of: "keeps", "waits for its predecessor") {
        $0.task.messages("Driver").joined().contains("Waiting for the previous allocation")
      }

      try await clients[0].kill()
      let new = try await server.allocation(of: "keeps", "waits for the node") {
        $0.task.messages("Driver").joined().contains("s for the disk")
      }
      try Files.replace("\(clients[0].dataFolder)/alloc/\(old.id)/alloc/data/go", with: [])
      try await clients[0].start()
      try await until("the data has arrived") { try starts(clients[1], new, "alloc/data") == [old.id, new.id] }
      try await server.stop("keeps")
    }
  }

  @Test func aPlanWarnsOfGivingUpALostNodesDisk() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(
        scratch, .server, label: "server", serverSettings: "min_heartbeat_ttl = \"2s\"\nheartbeat_grace = \"2s\"")
      try await server.start()
      let client = try Agent(scratch, .client(server: server.rpcPort), label: "client")
      try await client.start()

      try await server.submit("keeps", job("migrate = true", version: "1"))
      _ = try await server.allocation(of: "keeps", being: "running")
      let next = try scratch.write("next.hcl", job("migrate = true\n required = false", version: "1"))
      try await until("the plan has no warning") {
        try await !server.serai("job", "plan", next).output.contains("are given up")
      }

      try await client.kill()
      try await server.shows("are given up", in: "job", "plan", next)
    }
  }

  /// Whether the allocations have counted their starts in both places, in this order.
  private func haveWritten(_ ids: [String], _ agent: Agent, _ allocation: Allocation) throws -> Bool {
    try ["alloc/data", "keeps/local"].allSatisfy { try starts(agent, allocation, $0) == ids }
  }

  private func starts(_ agent: Agent, _ allocation: Allocation, _ place: String) throws -> [String] {
    HostProcess.text("\(agent.dataFolder)/alloc/\(allocation.id)/\(place)/starts").split(separator: "\n").map(
      String.init)
  }
}
