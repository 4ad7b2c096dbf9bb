import Codec
import Glibc
import HTTP
import Linux
import SeededRandom
import TestKit
import Testing

/// After a power cut, what an agent wrote is whole or is made again.
/// `make test-long NAME=chaos` cuts more often, and after every hook.
@Suite(.timeLimit(.minutes(60)), .enabled(if: isRoot, needsRoot)) struct PowerCutTests {
  private static let seconds = getenv("SERAI_CHAOS_SECONDS").flatMap { Int64(String(cString: $0)) } ?? 0
  private static let volumes = "plugin \"docker\" {\n config {\n volumes { enabled = true }\n}\n}"

  /// Jobs whose script is a template, and tells the witness what it finds in all the other files.
  private struct Workload {
    let witness: Witness
    let files: FileServer
    let image: BusyboxImage

    init(_ scratch: Scratch) async throws {
      (witness, image) = (try Witness(scratch), try await BusyboxImage(scratch))
      files = try FileServer(scratch, ["/file": Array("fetched".utf8), "/image.tar": try Files.read(image.archive)])
    }

    func dispatch(_ name: String, driver: String, on agent: Agent) async throws -> String {
      let tell = "busybox wget -q -O /dev/null \(witness.address)"
      let isContainer = driver == "docker"
      let found =
        (isContainer ? "$(cat /data/seed)" : "seed")
        + "-$(cat /local/input)-$(cat /local/file)-$GREETING-$(cat /alloc/data/made)"
      try await agent.submit(
        name,
        """
        job "\(name)" {
          type = "batch"
          parameterized { payload = "required" }
          group "work" {
            restart {
              attempts = 1000
              interval = "24h"
              delay    = "100ms"
            }
            task "prepare" {
              driver = "exec"
              lifecycle { hook = "prestart" }
              config {
                command = "/bin/sh"
                args    = ["-c", "echo made >/alloc/data/made"]
              }
              resources { cpu = 20 }
            }
            task "work" {
              driver = "\(driver)"
              config {
                \(isContainer ? "load = \"image.tar\"\n image = \"test:v1\"\n volume_driver = \"local\"\n volumes = [\"\(name):/data\"]\n network_mode = \"host\"" : "")
                command = "/bin/sh"
                args    = ["/local/run.sh"]
              }
              dispatch_payload { file = "input" }
              artifact { source = "\(files.address)/file" }
              \(isContainer ? "artifact { source = \"\(files.address)/image.tar?archive=false\" }" : "")
              template {
                destination = "local/run.sh"
                data        = "\(tell)/begin/\(name); \(tell)/found/\(name)-\(found)"
              }
              template {
                destination = "local/env"
                data        = "GREETING=hello"
                env         = true
              }
              resources { cpu = 20 }
            }
          }
        }
        """)
      let answer = try await agent.request(.post, "/v1/job/\(name)/dispatch", body: #"{"Payload": "aW5wdXQ="}"#)
      return try #require(try answer.json["DispatchedJobID"]?.stringValue, "\(answer)")
    }

    func check(_ name: String) {
      let said = witness.heard.withLock { $0.keys.filter { $0.hasPrefix("/found/\(name)-") } }
      #expect(said == ["/found/\(name)-seed-input-fetched-hello-made"])
    }
  }

  /// The server is on the disk too: what it has acknowledged must be there afterwards.
  @Test(arguments: ["ext4", "xfs"]) func workIsDoneWheneverThePowerFails(type: String) async throws {
    try await Scratch.with { scratch in
      let (disk, workload) = (try await LoopDisk(scratch, type: type), try await Workload(scratch))
      let agent = try Agent(
        scratch, .both, settings: Self.volumes, clientSettings: "disk_free_mb = 100000",
        dataFolder: disk.folder + "/data",
        launcher: disk.launcher)
      try await agent.start()
      var random = SeededGenerator(seed: 15)
      let deadline = Clock.monotonicNanoseconds + Self.seconds * 1_000_000_000
      var round = 0
      repeat {
        round += 1
        workload.witness.isHolding.withLock { $0 = true }
        var children: [String: String] = [:]
        for driver in ["docker", "exec"] {
          children["\(driver)\(round)"] = try await workload.dispatch("\(driver)\(round)", driver: driver, on: agent)
        }
        if round % 2 == 1 {
          try await until("the tasks run") { children.keys.allSatisfy { workload.witness.count("begin", of: $0) > 0 } }
        }
        // Not a wait for something: the moment of the cut is what varies.
        try await Task.sleep(for: .milliseconds(round == 1 ? 50 : .random(in: 0...700, using: &random)))
        try await disk.cutPower(of: agent)
        workload.witness.isHolding.withLock { $0 = false }
        try await agent.start()
        for (name, child) in children {
          _ = try await agent.allocation(of: child, being: "complete")
          workload.check(name)
        }
        _ = try await agent.request(.get, "/v1/client/gc")
      } while round < 2 || Clock.monotonicNanoseconds < deadline
    }
  }

  @Test func whatAPrestartTaskWritesToAVolumeOnAnotherDiskIsSynced() async throws {
    try await Scratch.with { scratch in
      let disk = try await LoopDisk(scratch, type: "ext4")
      try await scratch.shell("chmod 777 \(disk.folder)")
      let agent = try Agent(scratch, .both, clientSettings: "host_volume \"data\" { path = \"\(disk.folder)\" }")
      try await agent.start()
      let group = """
        volume "data" {
          type   = "host"
          source = "data"
        }
        task "prepare" {
          driver = "exec"
          lifecycle { hook = "prestart" }
          config {
            command = "/bin/sh"
            args    = ["-c", "echo the-schema >/data/made"]
          }
          volume_mount {
            volume      = "data"
            destination = "/data"
          }
          resources { cpu = 20 }
        }
        """
      try await agent.submit("keeps", shellJob("keeps", script: "exec sleep 86400", group: group))
      try await until("the file is written") { Files.exists(disk.folder + "/made") }
      // The kernel would write it by itself after 30 s.
      try await until("it is on the disk", within: 25) { try await disk.holds("the-schema") }
      try await agent.stop("keeps")
    }
  }

  @Test(arguments: ["ext4", "xfs"]) func workIsDoneWhateverHookThePowerFailsAfter(type: String) async throws {
    try await Scratch.with { scratch in
      let (disk, workload) = (try await LoopDisk(scratch, type: type), try await Workload(scratch))
      workload.witness.isHolding.withLock { $0 = false }
      let server = try Agent(scratch, .server, label: "server", serverSettings: "heartbeat_grace = \"10m\"")
      try await server.start()
      let marks = "\(scratch.folder)/killed-after"
      try Files.makeDirectories(marks, permissions: 0o700)
      let killer = try await scratch.library("killer", HookCrashTests.killer)
      let only = Self.seconds > 0 ? "" : "KILL_ONLY='prerun.template postrun.namespace'"
      let client = try Agent(
        scratch, .client(server: server.rpcPort), label: "client", settings: Self.volumes,
        clientSettings: "disk_free_mb = 100000",
        dataFolder: disk.folder + "/data", environment: ["KILLED_AFTER": marks],
        launcher: disk.launcher + ["/bin/sh", "-c", "LD_PRELOAD=\(killer) \(only) exec \"$@\" -log-level=trace", "sh"])
      try await client.start()
      let child = try await workload.dispatch("hooked", driver: "docker", on: server)
      try await until("the last hook is undone", within: 1200, orSay: { String(client.logText.suffix(3000)) }) {
        try #require(!client.logText.contains("failed to start the agent"))
        if try client.runningPID() != nil { return false }
        try await disk.cutPower(of: client)
        try client.launch()
        return Files.exists(marks + "/postrun.namespace")
      }
      _ = try await server.allocation(of: child, being: "complete")
      #expect(Files.exists(marks + "/prerun.template"))
      workload.check("hooked")
    }
  }
}
