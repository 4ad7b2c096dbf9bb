import Codec
import Glibc
import Linux
import TestKit
import Testing

/// `volume move`, and drains that move volumes.
/// `make test-long NAME=volume-moves` has every fault in every phase, and a database of 2 GB.
@Suite(.enabled(if: hasLoopDevices, needsLoopDevices), .timeLimit(.minutes(40))) struct VolumeMoveTests {
  private enum Fault: CaseIterable { case killServer, killSource, killTarget, cutSource, cutTarget }

  private static let isLong: Bool = getenv("SERAI_VOLUMES_LONG") != nil
  /// Of `pgbench`. With its log, 100 gives about 2 GB.
  private static let largeScale: Int = getenv("SERAI_VOLUMES_SCALE").flatMap { Int(String(cString: $0)) } ?? 100
  private static let hasPostgreSQL: Bool = Files.exists("/usr/lib/postgresql")

  /// Each moment is what an agent logs then.
  private static var faults: [(moment: String, fault: Fault)] {
    let moments = [
      "phase=copying", "phase=switching", "withdrew a host volume", "final=true", "phase=finishing", "deleted the copy",
    ]
    if isLong { return moments.flatMap { moment in Fault.allCases.map { (moment, $0) } } }
    return [("phase=switching", .killServer), ("withdrew a host volume", .killSource), ("phase=finishing", .cutTarget)]
  }

  @Test(.enabled(if: hasPostgreSQL, "needs the package postgresql")) func noFaultLosesAnAcknowledgedRow() async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch, canLosePower: true)
      let database = try await LoadedDatabase(in: cluster, scale: 1)

      // A drain is complete only when the node can be turned off.
      try await cluster.server.succeeds("node", "drain", "-enable", "-yes", cluster.nodes[0])
      #expect(!Files.exists(cluster.path(on: 0)))
      try await database.expectNoLoss("after the drain")
      try await cluster.server.succeeds("node", "eligibility", "-enable", cluster.nodes[0])

      for (moment, fault) in Self.faults {
        let source = try await cluster.settle()
        try await cluster.run("serai volume move -detach data", until: moment)

        let node = [.killSource, .cutSource].contains(fault) ? source : 1 - source
        let victim = fault == .killServer ? cluster.server : cluster.clients[node]
        if [.cutSource, .cutTarget].contains(fault) {
          try await cluster.disks[node].cutPower(of: victim)
        } else {
          try await victim.kill()
        }
        try await victim.start()

        let hasMoved = try await cluster.settle() != source
        try await database.expectNoLoss("after \(fault) at \(moment)")
        if Self.isLong { print("\(fault) at \(moment): \(hasMoved ? "moved" : "undone")") }
      }
    }
  }

  /// What the first pass is compared with. It runs under the same load.
  private static let tarThroughSocket: String = """
    import socket, subprocess, sys, time
    near, far = socket.socketpair()
    start = time.monotonic()
    packer = subprocess.Popen(["tar", "-cf-", "-C", sys.argv[1], "."], stdout=near, stderr=subprocess.DEVNULL)
    near.close()
    subprocess.run(["tar", "-xf-", "-C", sys.argv[2]], stdin=far, check=True)
    packer.wait()
    copied = time.monotonic()
    subprocess.run(["sync", "-f", sys.argv[2]], check=True)
    print(f"tar through a socket: {(copied - start) * 1000:.0f} ms, with sync {(time.monotonic() - start) * 1000:.0f} ms")
    """

  @Test(.enabled(if: isLong && hasPostgreSQL, "make test-long NAME=volume-moves runs it")) func aLargeDatabaseMoves()
    async throws
  {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch)
      let database = try await LoadedDatabase(in: cluster, scale: Self.largeScale)

      try await cluster.server.succeeds("volume", "move", "-detach", "data")
      try #require(try await cluster.settle() == 1)
      try await database.expectNoLoss("after the move")

      let statuses = try ([cluster.server] + cluster.clients).map { "/proc/\(try $0.pid)/status" }.joined(
        separator: " ")
      let figures = try await scratch.shell(
        """
        grep 'copied a host volume' two.log; grep VmHWM \(statuses)
        echo "from shutdown to start: $(cat \(cluster.path(on: 1))/gap) ms"
        mkdir unpacked; python3 -c '\(Self.tarThroughSocket)' \(cluster.path(on: 1)) unpacked
        """)
      print(figures)
    }
  }

  /// The reader takes 4 MiB at most ten times a second, so the download lasts about a minute.
  @Test(.enabled(if: isLong && hasPostgreSQL, "make test-long NAME=volume-moves runs it"))
  func aLargeDatabaseIsExported() async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch)
      let database = try await LoadedDatabase(in: cluster, scale: Self.largeScale)

      let script = """
        stat -f -c 'file system: %T' .; date +'began at %T'
        \(try Programs.path("serai")) volume export -address=\(cluster.server.address) data - |
          while [ "$(head -c 4M | wc -c)" -gt 0 ]; do sleep 0.1; done
        date +'ended at %T'
        """
      let log = try scratch.launch("/bin/sh", ["-c", script]).log
      try await until("the download has ended", within: 900) { try Files.readText(log).contains("ended at") }

      let figures = try Files.readText(log)
      #expect(figures.contains("its tasks were frozen for") && !figures.contains("stay frozen"), "\(figures)")
      try await database.expectNoLoss("after the export")
      print(figures)
    }
  }

  @Test func aMoveSaysWhyItCannotDeleteTheOldCopy() async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch, canLosePower: true)
      let file = cluster.path(on: 0) + "/rows"

      try await scratch.shell("touch \(file); chattr +i \(file)")
      try await cluster.server.succeeds("volume", "move", "-detach", "data")
      try await until("the move names its obstacle", within: 120) {
        try await cluster.volume()["MoveProblem"]?.stringValue?.contains("rows") == true
      }
      try await cluster.server.shows("Move Is Held Up", in: "volume", "status", "data")

      try await scratch.shell("chattr -i \(file)")
      #expect(try await cluster.settle() == 1)
      #expect(try await cluster.volume()["MoveProblem"] == nil)
    }
  }

  @Test func aMoveThatCannotFinishLeavesTheVolumeInUse() async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch)
      let user = Operator(agent: cluster.server)
      let (group, task) = volumeBlocks()
      func expectStarts(_ nodes: String, on node: Int) async throws {
        try #require(try await cluster.settle() == node)
        try await until("it has run on \(nodes)") { HostProcess.text(cluster.path(on: node) + "/starts") == nodes }
      }
      func submit(_ name: String, type: String = "service", _ script: String, _ more: String = "") async throws {
        try await cluster.server.submit(
          name, shellJob(name, type: type, script: script, group: group + more, task: task + "kill_timeout = \"30s\""))
        _ = try await cluster.server.allocation(of: name, being: "running")
      }

      try await user.expect(
        "serai node eligibility -disable two; serai node drain -enable -dry-run one; serai node eligibility -enable two",
        says: "volume \"data\" holds up the drain")

      try await submit(
        "app",
        """
        trap 'while [ -e /data/hold ]; do sleep 0.05; done; exit' INT TERM
        printf '%s,' ${node.unique.name} >>/data/starts; sleep 600 & wait
        """, "ephemeral_disk {\n sticky = true\n required = false\n}")

      try await submit(
        "tied", "exec sleep 600", "constraint {\n attribute = \"${node.unique.name}\"\n value = \"one\"\n}")
      try await user.expect("serai volume move data", code: 1, says: "job \"tied\" could not run")
      try await user.expect("serai node drain -enable -dry-run \(cluster.nodes[0])", code: 2)
      try await cluster.server.stop("tied")
      try await user.expect("serai node drain -enable -dry-run \(cluster.nodes[0])")

      try await user.expect("mkdir -p \(cluster.path(on: 1)); serai volume move data", code: 1, says: "already")
      try await user.expect("rmdir \(cluster.path(on: 1))")
      try await expectStarts("one,", on: 0)

      // Batch work is waited for. Then the move is cancelled while the service stops.
      try await user.expect("touch \(cluster.path(on: 0))/hold")
      try await submit("report", type: "batch", "exec sleep 600")
      try await user.expect("serai volume move -detach data")
      try await cluster.waitForPhase("waiting")
      try await user.expect("serai volume create -id \(cluster.id) volume.hcl", code: 1, says: "is moving")
      try await cluster.server.stop("report")
      try await cluster.waitForPhase("switching")
      try await user.expect("serai volume move -cancel data; rm \(cluster.path(on: 0))/hold")
      try await expectStarts("one,one,", on: 0)

      try await user.expect("serai volume move -node two data", says: "starts with an empty one")
      try await expectStarts("one,one,two,", on: 1)
      #expect(cluster.clients[1].logText.contains("incremental=true"))

      // The file still names the first node, and must not make an empty twin there.
      try await user.expect("mkdir site; cp volume.hcl site; serai apply -dry-run site")
    }
  }
}
