import Codec
import HTTP
import Linux
import TestKit
import Testing

/// `volume backup`, `volume backups` and `volume restore`.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(15))) struct VolumeBackupTests {
  private static let open: String = "parameters { mode = \"0777\" }\n"

  /// At any one moment `z` is as long as `a`, or one byte shorter.
  private static let writer: String = shellJob(
    "writer", script: "cd /data; while :; do echo >>a; echo >>z; sleep 0.01; done", group: volumeBlocks().group,
    task: volumeBlocks().task)

  private func backups(_ agent: Agent) async throws -> [JSONValue] {
    try await agent.get("/v1/volumes/backups?volume=data").arrayValue ?? []
  }

  private func size(_ path: String) -> Int { (try? Int(FileStatus.of(path).size)) ?? 0 }

  @Test func everyListedBackupHasItsMomentWhoeverIsKilled() async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch, volume: Self.open + "backup { keep = 9 }")
      let path = cluster.path(on: 0)
      try await scratch.shell("head -c 40M /dev/urandom >\(path)/table")
      try await cluster.server.submit("writer", Self.writer)
      try await until("the job writes") { size(path + "/z") > 0 }

      var written: [String: Int] = [:]
      for victim in [nil, cluster.server] + cluster.clients {
        let before = size(path + "/z")
        let begun = try await cluster.server.request(.put, "/v1/volume/host/\(cluster.id)/backup").json
        written[try #require(begun["Volume"]?["Transfer"]?["ID"]?.stringValue)] = before
        try await victim?.kill()
        try await victim?.start()

        try await until("the backup ends, and the nodes are back") {
          let volume = try? await cluster.volume()
          let copies = try? await cluster.server.get("/v1/volume/host/\(cluster.id)/copies")["Copies"]?.arrayValue
          return volume?["State"] == "ready" && volume?["Transfer"] == nil && copies?.first?["Condition"] == "complete"
        }
        try await until("the job is not frozen") { size(path + "/z") > before }
      }

      // The nodes may still be connecting, so one more backup shows that both are there.
      try await until("a backup succeeds") { try await cluster.server.serai("volume", "backup", "data").code == 0 }
      let listed = try await backups(cluster.server).compactMap { $0["ID"]?.stringValue }
      written = written.filter { listed.contains($0.key) }
      try #require(!written.isEmpty && listed.count >= 2)

      let shelf = "\(cluster.clients[1].dataFolder)/host_volumes/private/.backups/\(cluster.id)"
      #expect(try Set(listed.map { try FileStatus.of("\(shelf)/\($0)/table").inode }).count == 1)

      try await cluster.server.succeeds("job", "stop", "writer")
      for (id, before) in written {
        try await cluster.server.succeeds("volume", "restore", "-at", id, "data")
        #expect(size(path + "/z") >= before && (0...1).contains(size(path + "/a") - size(path + "/z")))
        #expect(size(path + "/table") == 40 << 20)
      }
    }
  }

  @Test func aRestoreKeepsWhatItReplacesAndOutlivesTheNode() async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch, volume: Self.open + "backup { keep = 1 }")
      let user = Operator(agent: cluster.server)
      let old = cluster.path(on: 0)
      let new = cluster.path(on: 1)

      try await user.expect("serai volume restore data", code: 1, says: "has a backup")
      for text in ["first", "second"] { try await user.expect("echo \(text) >\(old)/rows; serai volume backup data") }
      #expect(try await backups(cluster.server).count == 1)

      try await user.expect(
        "echo third >\(old)/rows; serai volume restore data >&2; cat \(old)/rows", prints: "second\n")
      let replaced = try #require(try await backups(cluster.server).last?["ID"]?.stringValue)
      try await user.expect("serai volume restore -at \(replaced) data >&2; cat \(old)/rows", prints: "third\n")

      try await cluster.clients[0].kill()
      try await user.expect("serai volume restore data >&2; cat \(new)/rows", prints: "second\n")

      // The old node keeps its copy, which no job gets. It takes the next backup.
      try await cluster.clients[0].start()
      try await cluster.server.submit("writer", Self.writer)
      try await until("the job writes") { size(new + "/z") > 0 }
      try await until("the backup has left the volume's node", within: 120) {
        let last = try await backups(cluster.server).last
        return last?["NodeID"]?.stringValue == cluster.nodes[0] && last?["ReplacedData"] == false
      }
      try await user.expect("ls \(old); cat \(old)/rows", prints: "rows\nthird\n")
    }
  }

  @Test func aMoveToTheBackupsNodeWaitsForABackupOnAThird() async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch)
      try await cluster.server.succeeds("volume", "backup", "data")

      let third = try Agent(scratch, .client(server: cluster.server.rpcPort), label: "three", ownCgroup: true)
      try await third.start()
      try await until("three nodes are ready") {
        try await cluster.server.get("/v1/nodes").arrayValue?.count { $0["Status"] == "ready" } == 3
      }

      // Without a backup block, nothing makes a backup after the move.
      try await cluster.server.succeeds("volume", "move", "-node", cluster.nodes[1], "data")
      let holder = try #require(try await backups(cluster.server).last?["NodeID"]?.stringValue)
      #expect(!cluster.nodes.contains(holder))
    }
  }

  @Test func aBackupLeavesItsNodeSpareSpaceAndKeepsTheEarlierOne() async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch, canLosePower: true)
      let user = Operator(agent: cluster.server)
      try await user.expect("serai volume backup data")

      // Both copies would fit, but not beside a tenth of the disk.
      let disk = cluster.disks[1].folder
      let free = try FileDescriptor.open(disk, .directory).fileSystem().availableBytes
      try await scratch.shell("fallocate -l \(free - (120 << 20)) \(disk)/filler")
      try await scratch.shell("head -c 8M /dev/urandom >\(cluster.path(on: 0))/table")
      try await user.expect("serai volume backup data", code: 1, says: "too little free space")
      #expect(try await backups(cluster.server).count == 1)

      try await user.expect("rm \(disk)/filler; sync -f \(disk); serai volume backup data")
    }
  }

  @Test func aNewClusterRestoresFromS3AndDoesNotStartEmpty() async throws {
    try await Scratch.with { scratch in
      let port = try FreePorts.next()
      let bucket = try scratch.launch(
        "/usr/bin/python3", [Programs.packageFolder + "/Tests/Support/S3/bucket.py", "\(port)"])
      try await until("the bucket listens") { try Files.readText(bucket.log).contains("listening") }

      func cluster(_ label: String) async throws -> Agent {
        let environment = [
          "AWS_ENDPOINT_URL": "http://127.0.0.1:\(port)", "AWS_REGION": "test-1", "AWS_EC2_METADATA_DISABLED": "true",
          "AWS_ACCESS_KEY_ID": "tester", "AWS_SECRET_ACCESS_KEY": "secret",
        ]
        let agent = try Agent(scratch, .both, label: label, ownCgroup: true, environment: environment)
        try await agent.start()
        try await until("its node is ready") {
          try await agent.get("/v1/nodes").arrayValue?.first?["Status"] == "ready"
        }
        return agent
      }
      let rows = "\"$(serai volume status -t '{{.HostPath}}' data)/rows\""

      try Files.makeDirectories(scratch.folder + "/site")
      try scratch.write(
        "site/data.volume.hcl",
        "type = \"host\"\nname = \"data\"\nplugin_id = \"mkdir\"\nbackup {\n every = \"2s\"\n to = \"s3://vault/a\"\n}\n"
      )

      let first = try await cluster("first")
      try await Operator(agent: first).expect("serai apply site; head -c 20M /dev/urandom | tee rows >\(rows)")
      try await until("the schedule has made backups") { try await backups(first).count >= 2 }
      try await Operator(agent: first).expect("serai volume backup data")
      try await first.kill()

      let user = Operator(agent: try await cluster("second"))
      try await user.expect("serai apply site", code: 1, says: "volume restore -from s3://vault/a")
      try await user.expect("serai volume restore -from s3://vault/a data && cmp rows \(rows) && serai apply site")
    }
  }
}
