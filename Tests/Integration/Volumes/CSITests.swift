import Codec
import HTTP
import Linux
import Testing

/// CSI volumes through the command line, with a plugin that mounts loop devices.
@Suite(.enabled(if: hasLoopDevices, needsLoopDevices), .timeLimit(.minutes(40))) struct CSITests {
  private static let mounting = ["ControllerPublishVolume", "NodeStageVolume", "NodePublishVolume"]
  private static let unmounting = ["NodeUnpublishVolume", "NodeUnstageVolume", "ControllerUnpublishVolume"]

  @Test func aVolumeFromCreationToDeletion() async throws {
    try await Scratch.with { scratch in
      let cluster = try await CSICluster(scratch, clients: ["a"])
      let server = cluster.server
      try await server.submit("app", cluster.job())
      try await until("job why names the volume") {
        try await server.serai("job", "why", "app").output.contains("CSI volume \"data\" is not registered")
      }
      try await cluster.startPlugin()
      let options = "mount_options { mount_flags = [\"nodiratime\"] }"
      try await server.succeeds("volume", "create", try cluster.specification("data", more: options))
      #expect(try await cluster.output(on: "a") == "a")
      #expect(try cluster.takeCalls() == Self.mounting.map { "a \($0)" })
      #expect(
        HostProcess.text("/proc/self/mountinfo").split(separator: "\n").contains {
          $0.contains(scratch.folder) && $0.contains("nodiratime")
        })

      // A second writer waits, and a volume in use stays.
      try await server.submit("other", cluster.job("other"))
      try await until("job why names the holder") {
        try await server.serai("job", "why", "other").output.contains("app.app[0] has it")
      }
      for command in ["delete", "deregister"] {
        #expect(try await server.serai("volume", command, "data").errors.contains("is in use by allocation"))
      }
      #expect(try await server.serai("volume", "detach", "data", "a").errors.contains("stop it first"))

      // The secrets survive a change of keys, and are nowhere to be read.
      try await server.succeeds("operator", "root", "keyring", "rotate", "-full", "-now")
      try await server.succeeds("volume", "create", try cluster.specification("data", size: "32MiB", more: options))
      #expect(try cluster.takeCalls().suffix(2) == ["a ControllerExpandVolume", "a NodeExpandVolume"])
      let status = try await server.succeeds("volume", "status", "da")
      #expect(status.contains("32 MiB") && status.contains("[REDACTED]") && status.contains("attached"), "\(status)")
      let shown = try await server.succeeds("volume", "status", "-json", "data")
      #expect(!shown.contains(CSICluster.secret) && !shown.contains("nodiratime"))
      let found = try await scratch.run(
        "/bin/grep", ["-rlaD", "skip", "--exclude-dir=csi", CSICluster.secret, "server", "a", "server.log", "a.log"])
      #expect(found.output == "")

      try await server.stop("app")
      #expect(try await cluster.output(of: "other", on: "a") == "a a")
      try await server.stop("other")
      try await cluster.expectReleased()
      #expect(try cluster.takeCalls().suffix(3) == Self.unmounting.map { "a \($0)" })

      #expect(try await server.succeeds("volume", "snapshot", "create", "data", "one").contains("snap-one"))
      #expect(try await server.succeeds("volume", "snapshot", "list", "-plugin", "loop").contains("ext-data"))
      try await server.succeeds(
        "volume", "create", try cluster.specification("copy", more: "snapshot_id = \"snap-one\""))
      try await server.succeeds("volume", "snapshot", "delete", "loop", "snap-one")
      try await server.succeeds("volume", "deregister", "copy")
      let wrong = try await server.serai(
        "volume", "register", try cluster.specification("copy", more: "external_id = \"x\""))
      #expect(wrong.errors.contains("no volume x"), "\(wrong)")
      try await server.succeeds(
        "volume", "register", try cluster.specification("copy", more: "external_id = \"ext-copy\""))
      try await server.submit("app", cluster.job(source: "copy"))
      #expect(try await cluster.output(on: "a") == "a a a")
      try await server.stop("app")
      try await cluster.expectReleased("copy")

      // Both have the name "data", for which the provider has one volume.
      try await server.succeeds("volume", "create", try cluster.specification("da-ta"))
      #expect(try await server.serai("volume", "delete", "da-ta").errors.contains("also belongs to volume \"data\""))
      #expect(Files.exists("\(cluster.store)/ext-data.volume"))
      try await server.succeeds("volume", "deregister", "da-ta")

      #expect(try await server.serai("volume", "delete", "-secret", "password=wrong", "data").code == 1)
      #expect(try await server.get("/v1/volume/csi/data")["Schedulable"] == true)
      try await server.succeeds("volume", "delete", "data")
      #expect(!Files.exists("\(cluster.store)/ext-data.volume"))
      #expect(try await server.request(.get, "/v1/volume/csi/data").status == .notFound)
    }
  }

  @Test func failuresOfThePlugin() async throws {
    try await Scratch.with { scratch in
      let cluster = try await CSICluster(scratch, clients: ["a"])
      let server = cluster.server
      try await cluster.startPlugin()
      try await server.succeeds("volume", "create", try cluster.specification("data"))
      let once = "reschedule {\n attempts = 0\n unlimited = false\n}"
      for method in ["ControllerPublishVolume", "NodePublishVolume"] {
        try cluster.set("fail-\(method)", "INVALID_ARGUMENT")
        try await server.submit(method, cluster.job(method, group: once))
        let failed = try await server.allocation(of: method, being: "failed")
        #expect(failed.task.messages("Setup Failure").first?.contains(method) == true, "\(failed.task.messages)")
        try await cluster.expectReleased()
        #expect(try cluster.takeCalls().count { $0 == "a \(method)" } == 1)
        try cluster.clear("fail-\(method)")
      }

      try cluster.set("fail-NodeStageVolume", "ABORTED")
      try await server.submit("app", cluster.job())
      _ = try await server.allocation(of: "app", "it says why it waits") {
        $0.task.messages.contains { $0.contains("Waiting for CSI volume \"data\": NodeStageVolume") }
      }
      try cluster.clear("fail-NodeStageVolume")
      #expect(try await cluster.output(on: "a") == "a")

      // While the volume cannot be unmounted its claim stays, and garbage collection does not reach into it.
      try cluster.set("fail-NodeUnpublishVolume", "INTERNAL")
      let allocation = try await server.allocation(of: "app", being: "running")
      try await server.stop("app")
      try await server.succeeds("system", "gc")
      try await until("the allocation's directory is deleted") {
        !Files.exists("\(cluster.clients[0].dataFolder)/alloc/\(allocation.id)")
      }
      #expect(try await cluster.claims("data").map { $0["State"] } == ["attached"])
      #expect(cluster.mounts.map { HostProcess.text("\($0)/nodes") } == ["a\n", "a\n"])
      try cluster.clear("fail-NodeUnpublishVolume")
      try await cluster.expectReleased()
    }
  }

  @Test func aDrainStopsThePluginLastAndALostNodeIsDetached() async throws {
    try await Scratch.with { scratch in
      let cluster = try await CSICluster(
        scratch, clients: ["a", "b"], serverSettings: "min_heartbeat_ttl = \"2s\"\n heartbeat_grace = \"3s\"")
      let server = cluster.server
      try await cluster.startPlugin()
      try await server.succeeds("volume", "create", try cluster.specification("data"))
      let preference = "affinity {\n attribute = \"${node.unique.name}\"\n value = \"a\"\n weight = 100\n}"
      try await server.submit("app", cluster.job(group: preference))
      try await cluster.output(on: "a")
      _ = try cluster.takeCalls()

      try await server.succeeds("node", "drain", "-enable", "-force", "-yes", "a")
      #expect(try await cluster.output(on: "b") == "a b")
      #expect(try cluster.takeCalls() == Self.unmounting.map { "a \($0)" } + Self.mounting.map { "b \($0)" })
      try await server.succeeds("node", "eligibility", "-enable", "a")

      // The machine fails: its tasks end with the agent, and nothing is unmounted.
      try await cluster.clients[1].kill()
      try await AgentCgroups(name: cluster.clients[1].cgroup).remove()
      #expect(try await cluster.output(on: "a") == "a b a")
      #expect(
        try cluster.takeCalls() == ["b ControllerUnpublishVolume", "b ForcedDetach"] + Self.mounting.map { "a \($0)" })
      try await cluster.clients[1].start()
      try await until("the node that is back has unmounted", orSay: { "\(cluster.mounts)" }) {
        !cluster.mounts.contains { $0.hasPrefix(cluster.clients[1].dataFolder) }
      }
      try await server.stop("app")
      try await cluster.expectReleased()
    }
  }

  @Test(.enabled(if: Registry.isAvailable, needsRegistry))
  func aPluginInAContainerSharesItsMountsAndDevices() async throws {
    try await Scratch.with { scratch in
      let image = try await BusyboxImage(scratch)
      let cluster = try await CSICluster(scratch, clients: ["a"])
      let server = cluster.server
      let shown = ["/usr", "/lib", "/lib64", "/etc/mke2fs.conf", cluster.store].filter(Files.exists)
      try await cluster.startPlugin(
        driver: "docker",
        config: """
          image        = "oci-archive:\(image.archive)"
          privileged   = true
          network_mode = "host"
          volumes      = \(shown.map { "\($0):\($0)" })
          """)
      let shared = cluster.mounts
      try await server.succeeds("volume", "create", try cluster.specification("data", mode: "multi-node-multi-writer"))
      for (name, expected) in [("one", "a"), ("two", "a a")] {
        try await server.submit(name, cluster.job(name, mode: "multi-node-multi-writer"))
        #expect(try await cluster.output(of: name, on: "a") == expected)
      }
      // The node keeps the volume for the other allocation, also under a new agent.
      try await cluster.clients[0].restart()
      _ = try cluster.takeCalls()
      try await server.stop("one")
      try await until("one claim is left") { try await cluster.claims("data").count == 1 }
      #expect(try cluster.takeCalls() == ["a NodeUnpublishVolume"])
      try await server.stop("two")
      try await cluster.expectReleased(mountsLeft: shared)

      try await server.succeeds("volume", "create", try cluster.specification("raw", attachment: "block-device"))
      let reader = image.job(
        "raw", "wc -c </disk", task: "volume_mount {\n volume = \"raw\"\n destination = \"/disk\"\n}",
        group: """
          volume "raw" {
            type            = "csi"
            source          = "raw"
            access_mode     = "single-node-writer"
            attachment_mode = "block-device"
          }
          """)
      try await server.submit("raw", reader)
      #expect(try await server.log(try await server.allocation(of: "raw", being: "complete"), "raw") == "\(16 << 20)\n")
      try await cluster.expectReleased("raw", mountsLeft: shared)
      try await server.stop("plugin")
      try await until("the shared mount is gone", orSay: { "\(cluster.mounts)" }) { cluster.mounts.isEmpty }
    }
  }

  @Test(.enabled(if: Files.exists("/usr/lib/postgresql"), "needs the package postgresql"))
  func postgreSQLKeepsItsRowsWhenItMoves() async throws {
    try await Scratch.with { scratch in
      let cluster = try await CSICluster(scratch, clients: ["a", "b"])
      try await cluster.startPlugin()
      try await cluster.server.succeeds("volume", "create", try cluster.specification("data", size: "128MiB"))
      let port = try FreePorts.next()
      let script = """
        bin=$(ls -dv /usr/lib/postgresql/*/bin | tail -n 1)
        [ -e /data/main/PG_VERSION ] || "$bin/initdb" -D /data/main -U postgres -A trust --no-sync
        exec "$bin/postgres" -D /data/main -h 127.0.0.1 -p \(port) -k /tmp
        """
      for (node, statement, rows) in [
        ("a", "create table t as select 'a' as node", "a\n"), ("b", "insert into t values ('b')", "a\nb\n"),
      ] {
        let group = """
          constraint {
            attribute = "${node.unique.name}"
            value     = "\(node)"
          }
          update { max_parallel = 0 }
          volume "data" {
            type            = "csi"
            source          = "data"
            access_mode     = "single-node-writer"
            attachment_mode = "file-system"
          }
          """
        let task = "kill_signal = \"SIGINT\"\n volume_mount {\n volume = \"data\"\n destination = \"/data\"\n}"
        try await cluster.server.submit("db", shellJob("db", script: script, group: group, task: task, memory: 256))
        _ = try await cluster.server.allocation(of: "db", "it runs on \(node)") {
          $0.status == "running" && $0.json["NodeName"]?.stringValue == node
        }
        func query(_ text: String) async throws -> Outcome {
          try await scratch.run("/usr/bin/psql", ["-h", "127.0.0.1", "-p", "\(port)", "-U", "postgres", "-Atqc", text])
        }
        try await until("PostgreSQL answers", every: .milliseconds(200)) { try await query("select 1").code == 0 }
        #expect(try await query("\(statement); select node from t order by 1").output == rows)
      }
      try await cluster.server.stop("db")
      try await cluster.expectReleased()
    }
  }
}
