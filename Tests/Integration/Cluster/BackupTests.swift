import Codec
import Linux
import Testing

/// Saving, restoring and recovering do what their commands report.
@Suite(.timeLimit(.minutes(10))) struct BackupTests {
  @Test(.enabled(if: isRoot, needsRoot)) func aSavedSnapshotSurvivesAPowerCut() async throws {
    try await Scratch.with { scratch in
      let disk = try await LoopDisk(scratch, type: "ext4", size: "32M")
      let server = try Agent(scratch, .server)
      try await server.start()
      let file = disk.folder + "/backup.snap"

      try await server.succeeds("operator", "snapshot", "save", file)
      try await disk.cutPower(of: server)

      try await server.succeeds("operator", "snapshot", "inspect", file)
    }
  }

  @Test func aServerThatHasNotLoadedTheStateSavesNothing() async throws {
    try await Scratch.with { scratch in
      let oneEarlySnapshot = "raft_snapshot_threshold = 1\nraft_snapshot_interval = \"1h\""
      let group = try ServerGroup(scratch, 2, serverSettings: oneEarlySnapshot)
      let survivor = group.servers[0]
      let file = scratch.folder + "/backup.snap"

      func expectRefusal() async throws {
        try survivor.launch()
        try await until("the server answers") { (try? await survivor.get("/v1/regions")) != nil }

        let save = try await survivor.serai("operator", "snapshot", "save", "-stale", file)
        #expect(save.code == 1 && save.errors.contains("has not loaded the cluster's state"), "\(save)")
        #expect(!Files.exists(file))
        try await survivor.kill()
      }

      // It has never been in a cluster.
      try await expectRefusal()

      // It restarts without a quorum, and its log goes beyond its snapshot.
      try await group.start()
      try await until("it has a snapshot", orSay: { group.logs }) { survivor.logText.contains("snapshot taken") }
      try await survivor.make(namespace: "in-the-log")
      for server in group.servers { try await server.kill() }
      try await expectRefusal()
    }
  }

  @Test(.enabled(if: isRoot, needsRoot)) func aRestoreThroughAClientIsAnswered() async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 3)
      try await group.start()
      let client = try Agent(scratch, .clientOf(group.servers), label: "client")
      try await client.start()
      try await until("the client is registered") { try await client.get("/v1/nodes").arrayValue?.count == 1 }

      // With a variable, the leader has more to do after the restore before it answers.
      let file = scratch.folder + "/backup.snap"
      try await client.succeeds("var", "put", "shop/db", "word=one")
      try await client.succeeds("operator", "snapshot", "save", file)

      for _ in 0..<3 { try await client.succeeds("operator", "snapshot", "restore", file) }
    }
  }

  @Test(.enabled(if: isRoot, needsRoot)) func aRecoveryByRootLeavesAllFilesToTheServersUser() async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 2)
      try await group.start()
      let survivor = group.servers[0]
      try await survivor.make(namespace: "kept")
      for server in group.servers { try await server.kill() }
      let folder = survivor.dataFolder
      let id = try Files.readText("\(folder)/server/node-id").filter { !$0.isWhitespace }
      try await scratch.shell("chown -R 65534:65534 \(folder)")

      try await survivor.succeeds(
        "operator", "raft", "recover", "-data-dir", folder, "-survivor", id, "-accept-data-loss")

      let foreign = try await scratch.run("/usr/bin/find", [folder, "!", "-uid", "65534"])
      #expect(foreign.code == 0 && foreign.output.isEmpty, "\(foreign)")
      #expect(Files.exists("\(folder)/server/raft/peers.json"))
    }
  }

  @Test func snapshotsFromAClockThatWasAheadDoNotPushOutNewOnes() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server)
      try await server.start()
      let folder = scratch.folder + "/snapshots"
      let old = folder + "/nomad-periodic-20200101-000000.snap"
      let future = folder + "/nomad-periodic-22000101-000000.snap"
      try Files.makeDirectories(folder)
      for path in [old, future] { try Files.replace(path, with: []) }

      let flags = ["-address", server.address, "-retain", "1", "-local-path", folder]
      let log = try scratch.launch(try Programs.path("serai"), ["operator", "snapshot", "agent"] + flags).log
      try await until("the old snapshot is deleted", orSay: { HostProcess.text(log) }) { !Files.exists(old) }

      let names = try FileDescriptor.open(folder, [.directory]).entries().map(\.name)
      #expect(names.count == 2 && Files.exists(future), "\(names)")
    }
  }
}
