import Codec
import Glibc
import HTTP
import Linux
import TestKit
import Testing

/// `volume backup`, `volume backups` and `volume restore`.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(30))) struct VolumeBackupTests {
  private static let open: String = "parameters { mode = \"0777\" }\n"

  /// At any one moment `z` is as long as `a`, or one byte shorter.
  private static let writer: String = shellJob(
    "writer", script: "cd /data; while :; do echo >>a; echo >>z; sleep 0.01; done", group: volumeBlocks().group,
    task: volumeBlocks().task)

  private func backups(_ agent: Agent) async throws -> [JSONValue] {
    try await agent.get("/v1/volumes/backups?volume=data").arrayValue ?? []
  }

  private func size(_ path: String) -> Int { (try? Int(FileStatus.of(path).size)) ?? 0 }

  private enum Party: CaseIterable { case leader, volumeNode, backupNode }

  /// Each moment is what an agent logs then. The empty one is the answer to the command.
  private typealias Kill = (moment: String, victim: Party)

  private static let isLong: Bool = getenv("SERAI_VOLUMES_LONG") != nil
  private static let killsInBackups: [Kill] =
    isLong
    ? allKills(at: ["", "final=false", "freezing a volume's writers", "final=true", "stored a backup"])
    : [("freezing a volume's writers", .volumeNode), ("final=true", .backupNode), ("stored a backup", .leader)]
  private static let killsInRestores: [Kill] =
    isLong
    ? allKills(at: ["", "kept the replaced data", "final=true", "restored a host volume"])
    : [("kept the replaced data", .volumeNode)]

  private static func allKills(at moments: [String]) -> [Kill] {
    moments.flatMap { moment in Party.allCases.map { (moment, $0) } }
  }

  /// Returns when the transfer has ended and both nodes answer again.
  private func run(_ command: String, with kill: Kill, in cluster: MovingCluster) async throws {
    let victim = kill.victim == .leader ? cluster.server : cluster.clients[kill.victim == .volumeNode ? 0 : 1]
    try await cluster.run(command, until: kill.moment)
    try await victim.kill()
    try await victim.start()

    try await until("the transfer ends after \(kill)", within: 120) {
      guard let volume = try? await cluster.volume(), volume["Transfer"] == nil else { return false }
      if volume["TransferProblem"]?.stringValue?.hasPrefix("the restore has failed") == true {
        _ = try await Operator(agent: cluster.server).shell(command)
        return false
      }

      let copies = try? await cluster.server.get("/v1/volume/host/\(cluster.id)/copies")["Copies"]?.arrayValue
      let isListed = (try? await backups(cluster.server))?.contains { $0["NodeID"]?.stringValue == cluster.nodes[1] }
      return volume["State"] == "ready" && copies?.first?["Condition"] == "complete" && isListed == true
    }
  }

  /// `make test-long NAME=volume-moves` kills each party at each step.
  @Test func everyListedBackupHasItsMomentWhoeverIsKilled() async throws {
    try await Scratch.with { scratch in
      let keep = Self.killsInBackups.count
      let cluster = try await MovingCluster(scratch, volume: Self.open + "backup { keep = \(keep) }")
      let user = Operator(agent: cluster.server)
      let path = cluster.path(on: 0)
      let shelves = cluster.clients.map { "\($0.dataFolder)/host_volumes/private/.backups/\(cluster.id)" }
      try await scratch.shell("head -c 40M /dev/urandom >\(path)/table")
      try await cluster.server.submit("writer", Self.writer)
      try await until("the job writes") { size(path + "/z") > 0 }

      var written: [String: Int] = [:]
      func noteNewBackups(after before: Int) async throws {
        for id in try await backups(cluster.server).compactMap({ $0["ID"]?.stringValue }) where written[id] == nil {
          written[id] = before
        }
      }

      // The last kills then meet the deletion of these.
      for _ in 0..<(Self.isLong ? Party.allCases.count : 1) { try await user.expect("serai volume backup data") }
      try await noteNewBackups(after: 1)

      for kill in Self.killsInBackups {
        let before = size(path + "/z")
        try await run("serai volume backup -detach data", with: kill, in: cluster)
        try await noteNewBackups(after: before)

        let afterwards = size(path + "/z")
        try await until("the job is not frozen") { size(path + "/z") > afterwards }
      }

      let listed = try await backups(cluster.server).compactMap { $0["ID"]?.stringValue }
      try #require(listed.count >= 2)
      #expect(try Set(listed.map { try FileStatus.of("\(shelves[1])/\($0)/table").inode }).count == 1)

      try await cluster.server.succeeds("job", "stop", "writer")
      for round in 0..<max(listed.count, Self.killsInRestores.count) {
        let id = listed[round % listed.count]
        try await scratch.shell(": >\(path)/z; echo \(round) >\(path)/note")
        if round < Self.killsInRestores.count {
          try await run("serai volume restore -detach -at \(id) data", with: Self.killsInRestores[round], in: cluster)
        } else {
          try await user.expect("serai volume restore -at \(id) data")
        }

        #expect(size(path + "/z") >= written[id] ?? .max && (0...1).contains(size(path + "/a") - size(path + "/z")))
        #expect(size(path + "/table") == 40 << 20 && !Files.exists(path + "/note"))
        try await user.expect("grep -qx \(round) \(shelves[0])/*/note")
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

      // The restore patches the old data, which has a file too many.
      try await user.expect("echo third >\(old)/rows; touch \(old)/later; serai volume restore data")
      try await user.expect("ls \(old); cat \(old)/rows", prints: "rows\nsecond\n")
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
      try await user.expect("ls \(old); cat \(old)/rows", prints: "later\nrows\nthird\n")

      // The node still has a record of the deleted copy when the job's standby arrives.
      try await until("the backup has ended") { try await cluster.volume()["Transfer"] == nil }
      try await user.expect("rm -r \(old); serai volume move -node one data >&2; cat \(old)/rows", prints: "second\n")
    }
  }

  /// - Parameter isBackFirst: whether the old node returns before the snapshot is restored. Otherwise it returns last.
  @Test(arguments: [false, true]) func anOlderSnapshotDoesNotUndoARestore(isBackFirst: Bool) async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch, volume: Self.open)
      let server = cluster.server
      let user = Operator(agent: server)
      let (old, new) = (cluster.path(on: 0), cluster.path(on: 1))
      try await server.submit("writer", Self.writer)
      let first = try await server.allocation(of: "writer", being: "running").id
      try await user.expect("serai volume backup data; serai operator snapshot save night.snap")

      try await server.stop("writer")
      try await cluster.clients[0].kill()
      try await user.expect("serai volume restore data")
      if isBackFirst { try await cluster.clients[0].start() }
      try await user.expect("serai operator snapshot restore night.snap")
      let (oldSize, newSize) = (size(old + "/z"), size(new + "/z"))

      try await server.shows("node \"two\" has a newer copy", in: "volume", "status", "data")
      try await until("the snapshot's allocation is stopped, or known to have ended") {
        let allocation = try await server.get("/v1/allocation/\(first)")
        return allocation["DesiredStatus"] == "stop" || allocation["ClientStatus"] != "running"
      }
      if !isBackFirst { try await cluster.clients[0].start() }
      try await server.shows("is unavailable", in: "job", "status", "writer")
      try await user.expect("serai volume export data data.tar", code: 1, says: "is unavailable")

      try await until("the old node has ended it") {
        try await user.shell("serai volume recover -node two data").code == 0
      }
      try await until("the job writes") { size(new + "/z") > newSize }
      #expect(size(old + "/z") == oldSize)
    }
  }

  @Test func aRestorePrefersTheVolumesOwnBackupToADeletedTwins() async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch, volume: Self.open)
      let user = Operator(agent: cluster.server)
      try await user.expect("echo own >\(cluster.path(on: 0))/rows; serai volume backup data")

      try await user.expect("sed s/\(cluster.nodes[0])/\(cluster.nodes[1])/ volume.hcl >twin.hcl")
      try await user.expect("serai volume create twin.hcl")
      let ids = try await cluster.server.get("/v1/volumes?type=host").arrayValue?.compactMap { $0["ID"]?.stringValue }
      let twin = try #require(ids?.first { $0 != cluster.id })
      try await user.expect("serai volume backup \(twin); serai volume delete -type host \(twin)")

      try await user.expect("serai volume restore data >&2; cat \(cluster.path(on: 0))/rows", prints: "own\n")
    }
  }

  @Test func aVolumeThatJoinsItsBackupIsBackedUpAtOnce() async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch)
      try await cluster.server.succeeds("volume", "backup", "data")
      try await cluster.server.succeeds("volume", "move", "data")

      try await until("the other node has a backup too") {
        try await backups(cluster.server).map { $0["NodeID"]?.stringValue } == [cluster.nodes[1], cluster.nodes[0]]
      }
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
