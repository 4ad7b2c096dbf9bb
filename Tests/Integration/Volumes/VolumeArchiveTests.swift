import Glibc
import Linux
import TestKit
import Testing

/// The parts of a job that mount a host volume at /data.
func volumeBlocks(_ source: String = "data", _ more: String = "") -> (group: String, task: String) {
  (
    "volume \"v\" {\n type = \"host\"\n source = \"\(source)\"\n\(more)\n}\n",
    "volume_mount {\n volume = \"v\"\n destination = \"/data\"\n}\n"
  )
}

/// `volume export` and `import`.
@Suite(.enabled(if: hasLoopDevices, needsLoopDevices), .timeLimit(.minutes(10))) struct VolumeArchiveTests {
  /// At any one moment `z` is as long as `a`, or one byte shorter. Between them lies more than the sockets hold.
  private static let writer: String = shellJob(
    "writer",
    script:
      "trap 'echo >>saved; exit' INT TERM; cd /data; head -c 40M /dev/zero >m; while :; do echo >>a; echo >>z; sleep 0.01; done",
    group: volumeBlocks().group, task: volumeBlocks().task + check)

  private static let check: String = """
    kill_timeout = "30s"
    service {
      name = "writer"
      provider = "nomad"
      check {
        type = "script"
        command = "/bin/true"
        interval = "1s"
        timeout = "1s"
      }
    }
    """

  private static let functions: String = """
    grows() { local size=$(stat -c %s $1/z); until [ $(stat -c %s $1/z) -gt $((size + 2)) ]; do sleep 0.02; done; }
    lead() { echo $(($(tar -xOf $1 ./a | wc -c) - $(tar -xOf $1 ./z | wc -c))); }
    first() { dd bs=1M count=1 iflag=fullblock status=none; }
    save() { serai volume export -static -node agent "$@"; }

    """

  @Test(arguments: ["ext4", "xfs"]) func anExportShowsOneMoment(_ type: String) async throws {
    try await Scratch.with { scratch in
      let disk = try await LoopDisk(scratch, type: type)
      chmod(disk.folder, 0o777)
      let node = try await LoopDisk(scratch, type: "ext4", size: "1G", name: "node")
      let agent = try Agent(
        scratch, .both, settings: "audit { enabled = true }",
        clientSettings: "host_volume \"data\" { path = \"\(disk.folder)\" }", dataFolder: node.folder + "/data")
      try await agent.start()
      try await agent.submit("writer", Self.writer)
      try await until("the task writes") { Files.exists(disk.folder + "/z") }
      func expect(_ script: String, code: Int32 = 0, says text: String? = nil) async throws {
        try await Operator(agent: agent).expect(Self.functions + script, code: code, says: text)
      }

      // The task runs again while the archive is still being read.
      try await expect(
        "save data - | { first; grows disk; cat; } >one.tar; [[ $(lead one.tar) = [01] ]]; grows disk",
        says: "were frozen")
      try await expect("tar -xOf one.tar ./m | cmp - disk/m")
      let writer = try await agent.allocation(of: "writer", "shows the freeze") {
        $0.task.messages("Driver").map { $0.prefix(6) }.suffix(2) == ["Frozen", "Thawed"]
      }
      guard type == "ext4" else { return }

      try await expect("save -live data - | { first; grows disk; cat; } >live.tar; [ $(lead live.tar) -lt 0 ]")
      try await expect("grep -q static-volume/data/export node/data/audit/audit.log")
      try await expect("rmdir node/data/client/exports")

      // A copy must leave a tenth of the node's disk free. Without a copy, the freeze lasts for the whole download.
      try await expect("fallocate -l $(($(stat -f -c '%a * %S' node) - (120 << 20))) node/filler")
      let checkFails = "until serai alloc checks \(writer.id) | grep frozen >&2; do sleep 0.5; done"
      try await expect(
        "save data - | { first; \(checkFails); cat; } >two.tar; [[ $(lead two.tar) = [01] ]]",
        says: "too little free space")

      let restart = "serai alloc restart \(writer.id); until [ -e disk/saved ]; do sleep 0.02; done; grows disk"
      try await expect("save data - | { first; \(restart); cat; } >/dev/null", code: 1, says: "had to stop or restart")
      try await expect("save data - | { first; touch disk/host; cat; } >/dev/null", code: 1, says: "changed meanwhile")

      // Neither the end of the command nor that of the agent leaves the task frozen.
      try await expect("! save data - | first >/dev/null; grows disk")
      try await expect(
        "save data - | { first; kill -9 \(try agent.pid); grows disk; cat; } >/dev/null", code: 1,
        says: "Failed to export")
      _ = try await agent.waitForEnd()
      try await agent.start()

      let watchdog =
        "$(for p in $(cat /proc/\(try agent.pid)/task/*/children); do grep -qx sh /proc/$p/comm && echo $p; done)"
      try await expect("save data - | { first; kill -9 \(watchdog) \(try agent.pid); cat; } >/dev/null", code: 1)
      _ = try await agent.waitForEnd()
      try await agent.start()
      try await expect("grows disk")
    }
  }

  @Test func aDownloadDelaysNeitherAStartNorTheSwitchOfAMove() async throws {
    try await Scratch.with { scratch in
      let cluster = try await MovingCluster(scratch)
      let blocks = volumeBlocks()
      let script = "cd /data; touch started; until [ -e release ]; do sleep 0.1; done"
      try scratch.write(
        "job.hcl", shellJob("work", type: "batch", script: script, group: blocks.group, task: blocks.task))

      let source = cluster.path(on: 0)
      func whileDownloading(_ step: String, until condition: String) async throws {
        let reader = "first; { \(step); until \(condition); do sleep 0.1; done; } >&2 </dev/null; cat"
        try await Operator(agent: cluster.server).expect(
          Self.functions + "serai volume export data - | { \(reader); } | tar -xO ./rows | wc -c", prints: "40000000\n")
      }

      try await scratch.shell("head -c 40000000 /dev/zero >\(source)/rows")
      try await whileDownloading("serai job run -detach job.hcl", until: "[ -e \(source)/started ]")

      // The move waits for the batch job, which ends during the download.
      try await cluster.server.succeeds("volume", "move", "-detach", "data")
      try await cluster.waitForPhase("waiting")
      try await whileDownloading("touch \(source)/release", until: "[ -e \(cluster.path(on: 1))/release ]")
      #expect(try await cluster.settle() == 1)
    }
  }

  @Test func eachDirectionNeedsItsRightAndAnImportAnIdleVolume() async throws {
    try await Scratch.with { scratch in
      try await scratch.shell("mkdir fixed in; echo rows >in/file; tar -C in -czf in.tgz .")
      let agent = try Agent(
        scratch, .both, settings: "acl { enabled = true }",
        clientSettings: "host_volume \"fixed\" { path = \"\(scratch.folder)/fixed\" }")
      try await agent.start()
      let admin = try await Operator.bootstrapping(agent)
      try scratch.write("volume.hcl", "type = \"host\"\nname = \"data\"\nplugin_id = \"mkdir\"\n")
      try await until("the volume is created") { try await admin.shell("serai volume create volume.hcl").code == 0 }
      let saver = try await admin.granting("host-volume-export")
      let filler = try await admin.granting("host-volume-import")
      let other = try await admin.granting("host-volume-write", "read-fs")

      for user in [saver, other] { try await user.expect("serai volume import data in.tgz", code: 1, says: "denied") }
      try await filler.expect("head -c 50 in.tgz | serai volume import data -", code: 1, says: "Failed to import")
      try await filler.expect("serai volume import data in.tgz")
      try await filler.expect("serai volume import data in.tgz", code: 1, says: "not empty")

      try await saver.expect("serai volume export data out.tar")
      for user in [filler, other] { try await user.expect("serai volume export data out.tar", code: 1, says: "denied") }
      try await saver.expect("tar -xOf out.tar ./file; stat -c %a out.tar*", prints: "rows\n600\n")

      let node = try await admin.shell("serai node status -quiet -verbose").output.dropLast()
      let fill = "serai volume import -static -node \(node) fixed out.tar"
      try await filler.expect(fill, code: 1, says: "denied")
      try scratch.write("rules", "host_volume \"fixed\" { capabilities = [\"import\"] }")
      try await admin.expect("serai acl policy apply host-volume-import rules")
      try await filler.expect(fill + "; cat fixed/file", prints: "rows\n")
      try await filler.expect("serai volume export -static -node \(node) fixed -", code: 1, says: "denied")

      // A task refuses what a crash leaves of an import, and an import the volume of a task.
      let (group, task) = volumeBlocks("fixed")
      try scratch.write("job.hcl", shellJob("user", script: "exec sleep 600", group: group, task: task))
      func run(until text: String) async throws {
        try await admin.expect("serai job run -detach job.hcl")
        try await until(text) { try await admin.shell("serai job allocs -json user").output.contains(text) }
      }
      try await scratch.shell("rm fixed/file; mkdir fixed/.serai-import")
      try await run(until: "was interrupted")
      try await admin.expect("serai job stop -detach -purge user; rmdir fixed/.serai-import")
      try await run(until: "\"Started\"")
      try await filler.expect(fill, code: 1, says: "in use")
    }
  }
}
