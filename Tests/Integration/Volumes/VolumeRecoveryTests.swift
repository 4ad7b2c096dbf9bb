import Codec
import HTTP
import Linux
import TestKit
import Testing

/// Volumes and disks whose data is not where the servers have recorded it.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct VolumeRecoveryTests {
  @Test func aVolumeWithoutItsDataIsUnavailableUntilThatIsBackOrGivenUp() async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch)
      let user = Operator(agent: cluster.server)
      let path = cluster.path(on: 0)
      func restart(after script: String, expecting state: String) async throws {
        try await cluster.clients[0].kill()
        try await scratch.shell(script)
        try await cluster.clients[0].start()
        try await until("the volume is \(state)") { try await cluster.volume()["State"]?.stringValue == state }
      }

      try await restart(after: "head -c 3M /dev/zero >\(path)/rows; mv \(path) away", expecting: "unavailable")
      try await cluster.server.shows("volume recover -empty", in: "volume", "status", "data")
      try await user.expect("serai volume create -id \(cluster.id) volume.hcl", code: 1, says: "is missing")
      try await user.expect(
        "serai node drain -enable -force -yes one >&2", code: 1, says: "volume \"data\" has not left")
      #expect(!Files.exists(path))

      try await restart(after: "mv away \(path)", expecting: "ready")
      try await cluster.server.shows("3 MiB", in: "volume", "status", "data")
      try await user.expect("serai node status one >&2", says: "only copy, moves in a drain")
      try await user.expect("serai volume recover -empty data", code: 1, says: "has files")

      try await restart(after: "mv \(path) away", expecting: "unavailable")
      try await user.expect("serai volume recover -empty data")
      #expect(try await cluster.volume()["State"] == "ready")

      for remedy in ["serai volume recover -empty data", "tar -C away -c . | serai volume import data -"] {
        try await user.expect("seq 999 | serai volume import data -", code: 1)
        try await until("the import has failed") { try await cluster.volume()["State"] == "unavailable" }
        try await user.expect("serai volume export data backup.tar", code: 1, says: "is unavailable")
        let export = "/v1/client/volume/\(cluster.id)/export?node_id=\(cluster.nodes[0])"
        try await user.expect("serai operator api '\(export)' | grep -aq 'lacks its data'")
        try await user.expect(remedy)
        try await until("the volume is ready") { try await cluster.volume()["State"] == "ready" }
      }

      // The failure of an earlier drain does not end the next one.
      let drain = "serai node drain -enable -force -yes one >&2"
      try await user.expect("serai node eligibility -disable two; \(drain)", code: 1, says: "has not left")
      try await user.expect("serai node eligibility -enable two; \(drain)")

      let purge = "serai operator api -X PUT /v1/node/\(cluster.nodes[1])/purge </dev/null >&2"
      try await user.expect(purge, says: "had the only copy of volume")
    }
  }

  @Test func aVolumeStaysWhileAnotherOneHasItsDirectory() async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch)
      let user = Operator(agent: cluster.server)
      let path = cluster.path(on: 0)

      let text = "type = \"host\"\nname = \"renamed\"\nnode_id = \"\(cluster.nodes[0])\"\nhost_path = \"\(path)\"\n"
      try await cluster.server.succeeds("volume", "register", try scratch.write("renamed.hcl", text))
      try await user.expect("touch \(path)/rows")

      for command in ["delete -type host", "delete -type host -force", "move"] {
        try await user.expect("serai volume \(command) data", code: 1, says: "the path of another volume")
      }
      try await user.expect("serai volume delete -type host renamed")
      #expect(Files.exists(path + "/rows"))

      try await user.expect("serai volume delete -type host data")
      #expect(!Files.exists(path))
    }
  }

  @Test func aVolumeThatWasCreatedAgainAfterTheSnapshotKeepsItsPlace() async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch)
      let server = cluster.server
      let user = Operator(agent: server)
      let deleteOld = "serai volume delete -type host \(cluster.id)"

      try await user.expect("serai operator snapshot save night.snap; \(deleteOld); serai volume create volume.hcl")
      let newID = try #require(try await server.get("/v1/volumes?type=host").arrayValue?.first?["ID"]?.stringValue)
      try await user.expect("serai operator snapshot restore night.snap")

      try await server.shows(newID, in: "volume", "status", "data")
      try await user.expect("serai volume recover -empty data", code: 1, says: "has another volume")
      try await user.expect("serai volume recover -node one \(newID)")

      let blocks = volumeBlocks()
      try await server.submit("db", shellJob("db", script: "exec sleep 600", group: blocks.group, task: blocks.task))
      _ = try await server.allocation(of: "db", being: "running")
      try await user.expect(deleteOld)

      // A volume in use can gain a capability, but not lose one.
      func update(adding mode: String) -> String {
        "echo 'capability { access_mode = \"\(mode)\" }' >>volume.hcl; serai volume create -id \(newID) volume.hcl"
      }
      try await user.expect(update(adding: "single-node-single-writer"), code: 1, says: "in use")
      try await user.expect(update(adding: "single-node-writer"))
    }
  }

  /// Each restore is made on new servers, which know nothing of the one before. The disk moves between the two.
  @Test func aSecondRestoreOfOneSnapshotDoesNotResumeFromTheOlderCopy() async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch)
      let server = cluster.server
      let user = Operator(agent: server)
      func restoreOnNewServer() async throws {
        for agent in cluster.clients + [server] { try await agent.kill() }
        try Files.removeTree("\(server.dataFolder)/server")
        try await server.start()
        try await user.expect("serai operator snapshot restore night.snap")
      }

      let group = """
        ephemeral_disk {
          migrate  = true
          required = true
        }
        update { min_healthy_time = "100ms" }
        migrate { min_healthy_time = "100ms" }
        """
      try scratch.write("db.hcl", shellJob("db", script: "exec sleep 600", group: group))
      try await user.expect("serai volume delete -type host \(cluster.id)")
      try await user.expect("serai node eligibility -disable two; serai job run db.hcl")
      try await user.expect("serai node eligibility -enable two; serai operator snapshot save night.snap")
      let first = try await server.allocation(of: "db", being: "running")

      try await restoreOnNewServer()
      for client in cluster.clients { try await client.start() }
      try await user.expect("serai node drain -enable -yes one")
      _ = try await server.allocation(of: "db", "runs on the other node") {
        $0.id != first.id && $0.status == "running"
      }

      try await restoreOnNewServer()
      try await user.expect("serai operator api -X PUT /v1/node/\(cluster.nodes[1])/purge </dev/null")
      try await cluster.clients[0].start()

      let heir = try await server.allocation(of: "db", "has decided about its disk") {
        $0.id != first.id && ($0.status == "running" || $0.task.messages("Driver").joined().contains("cannot send it"))
      }
      #expect(heir.status == "pending")
    }
  }

  /// The job counts its starts on the volume and on a required disk. Both move after the snapshot.
  @Test(arguments: [false, true]) func dataThatHasMovedIsFoundAfterARestore(isHolderGone: Bool) async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch)
      let server = cluster.server
      let user = Operator(agent: server)
      func expectStarts(_ count: Int, on node: Int) async throws {
        let expected = (1...count).map { "\($0)\n" }.joined()
        try await until("start \(count) has both", orSay: { String(cluster.clients[node].logText.suffix(3000)) }) {
          HostProcess.text(cluster.path(on: node) + "/starts") == expected
        }
      }

      let blocks = volumeBlocks()
      let group = """
        ephemeral_disk {
          migrate  = true
          required = true
        }
        update { min_healthy_time = "100ms" }
        migrate { min_healthy_time = "100ms" }
        """
      let script = "echo >>/alloc/data/starts; wc -l </alloc/data/starts >>/data/starts; exec sleep 600"
      try scratch.write("db.hcl", shellJob("db", script: script, group: blocks.group + group, task: blocks.task))
      try await user.expect("serai job run db.hcl; serai operator snapshot save night.snap")
      try await expectStarts(1, on: 0)

      try await user.expect("serai node drain -enable -yes one")
      try await expectStarts(2, on: 1)
      let moved = try await server.allocation(of: "db", being: "running")
      try await user.expect("sed '/node_id/d; s/\"data\"/\"new\"/' volume.hcl >new.hcl; serai volume create new.hcl")
      let newID = try #require(
        try await server.get("/v1/volumes?type=host&prefix=new").arrayValue?.first?["ID"]?.stringValue)

      if isHolderGone { try await cluster.clients[0].kill() }
      try await user.expect("serai operator snapshot restore night.snap")

      if isHolderGone {
        try await user.expect("serai volume create new.hcl", code: 1, says: "node \"one\" does not answer")
        try await user.expect("serai operator api -X PUT /v1/node/\(cluster.nodes[0])/purge </dev/null")
        try await server.shows("volume recover -node \(cluster.nodes[1])", in: "volume", "status", "data")
        try await server.shows("job recover-disk", in: "job", "status", "db")
        try await until("the lost allocation has let go") {
          try await user.shell("serai volume recover -node two data").code == 0
        }
        try await user.expect("serai job recover-disk db \(moved.short)")
      }
      try await expectStarts(3, on: 1)
      #expect(Files.exists("\(cluster.clients[1].dataFolder)/alloc/rescued/\(moved.id)/alloc/data/starts"))

      // A volume that is newer than the snapshot is not made again, empty.
      try await user.expect("serai volume create new.hcl", code: 1, says: "volume recover -node")
      try await user.expect("serai volume recover -node two \(newID); serai volume status new >&2", says: "ready")

      // The deletion waits for the task that is still stopping.
      try await user.expect("serai job stop -detach -purge db; serai volume delete -type host \(cluster.id)")
      #expect(!Files.exists(cluster.path(on: 1)))

      let purge = "serai operator api -X PUT /v1/node/\(cluster.nodes[1])/purge </dev/null >&2"
      try await user.expect(purge, says: "may have had the only copy of disk")
    }
  }
}
