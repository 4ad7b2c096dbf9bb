import Codec
import Glibc
import HTTP
import Linux
import Testing

/// Host volumes that are made through the API, by the built-in plugin and by a program.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct DynamicHostVolumeTests {
  private static let plugin = """
    #!/bin/sh
    path=$DHV_VOLUMES_DIR/$DHV_VOLUME_NAME
    case $1-$DHV_VOLUME_NAME in
      fingerprint-) echo '{"version": "1.2.3"}' ;;
      create-full) echo '{"error": "no room"}'; exit 3 ;;
      create-half) echo "{\\"path\\": \\"$DHV_VOLUMES_DIR\\", \\"bytes\\": 1.5}" ;;
      create-*) mkdir -p "$path"; echo "$DHV_PARAMETERS" > "$path/parameters"
        echo "{\\"path\\": \\"$path\\", \\"bytes\\": $DHV_CAPACITY_MIN_BYTES}" ;;
      delete-*) rm -r "$DHV_CREATED_PATH" ;;
    esac
    """

  private func submit(_ verb: String, _ text: String, to agent: Agent) async throws -> Outcome {
    try await agent.serai("volume", verb, try agent.scratch.write("volume.hcl", "type = \"host\"\n\(text)\n"))
  }

  private func volume(_ name: String, _ agent: Agent) async throws -> (id: String, path: String, json: JSONValue) {
    let found = try #require(
      try await agent.get("/v1/volumes?type=host").arrayValue?.first { $0["Name"]?.stringValue == name })
    return (found["ID"]?.stringValue ?? "", found["HostPath"]?.stringValue ?? "", found)
  }

  private func job(_ name: String, type: String = "service", _ script: String, sticky: Bool = false) -> String {
    shellJob(
      name, type: type, script: script,
      group: "volume \"v\" {\n type = \"host\"\n source = \"data\"\n sticky = \(sticky)\n}",
      task: "volume_mount {\n volume = \"v\"\n destination = \"/data\"\n}")
  }

  /// Advisories: CVE-2026-7474.
  @Test func aVolumeIsCreatedUsedAndDeleted() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      // The job waits for its volume.
      try await agent.succeeds(
        "job", "run", "-detach",
        try scratch.write("job.hcl", job("user", "echo kept > /data/file; sleep 600", sticky: true)))
      let specification = "name = \"data\"\nplugin_id = \"mkdir\"\nparameters {\n mode = \"0750\"\n uid = 65534\n}"
      let created = try await submit("create", specification, to: agent)
      try #require(created.code == 0, "\(created)")
      let (id, path, _) = try await volume("data", agent)
      try await until("the task has written") { HostProcess.text("\(path)/file") == "kept\n" }
      #expect(try FileStatus.of(path).permissions == 0o750)
      let allocation = try await agent.allocation(of: "user", being: "running")
      #expect(try await agent.succeeds("volume", "status", "-type", "host", "data").contains(allocation.short))
      #expect(try await agent.succeeds("volume", "claim", "list").contains("user"))

      for (text, problem) in [
        ("name = \"data\"\nplugin_id = \"mkdir\"", "exists with other settings"),
        ("name = \"b\"", "plugin_id is missing"),
        ("name = \"b\"\nplugin_id = \"lvm\"", "without the plugin"),
        ("name = \"b\"\nplugin_id = \"../../../../../bin/true\"", "without the plugin"),
        ("name = \"b\"\nplugin_id = \"mkdir\"\nparameters {\n mode = \"rwx\"\n}", "parameter mode"),
        (
          "name = \"b\"\nplugin_id = \"mkdir\"\nconstraint {\n attribute = \"${attr.kernel.name}\"\n value = \"plan9\"\n}",
          "plan9"
        ),
      ] {
        let refused = try await submit("create", text, to: agent)
        #expect(refused.code == 1 && refused.errors.contains(problem), "\(refused)")
      }
      #expect(try await agent.get("/v1/volumes?type=host").arrayValue?.count == 1)

      let early = try await agent.serai("volume", "delete", "-type", "host", "-force", id)
      #expect(early.code == 1 && early.errors.contains("in use by allocations \(allocation.id)"), "\(early)")
      try await agent.stop("user")
      try await until("the volume is free") { try await agent.serai("volume", "delete", "-type", "host", id).code == 0 }
      #expect(!Files.exists(path))
      #expect(try await agent.get("/v1/volumes/claims") == .array([]))
    }
  }

  @Test func anUpdateSetsOnlyTheParametersThatItChanges() async throws {
    try await Scratch.with { scratch in
      let agent = try await Agent.development(scratch)
      let head = "name = \"data\"\nplugin_id = \"mkdir\"\n"
      try await until("the volume is created") {
        try await submit("create", head + "parameters {\n mode = \"0750\"\n}", to: agent).code == 0
      }
      let (id, path, _) = try await volume("data", agent)

      func update(mode: String) async throws -> FileStatus {
        let parameters = "parameters {\n mode = \"\(mode)\"\n uid = 65534\n}"
        let updated = try await submit("create", head + "id = \"\(id)\"\n" + parameters, to: agent)
        try #require(updated.code == 0, "\(updated)")
        return try FileStatus.of(path)
      }

      // A database closes its directory like this.
      try #require(chmod(path, 0o700) == 0)
      let owned = try await update(mode: "0750")
      #expect(owned.uid == 65534 && owned.permissions == 0o700)

      let opened = try await update(mode: "0770")
      #expect(opened.uid == 65534 && opened.permissions == 0o770)
    }
  }

  @Test func aTwinNeedsItsNodeAndIsNotTakenForTheVolumeThatAJobHasUsed() async throws {
    try await Scratch.with { scratch in
      let cluster = try await GrowingCluster(scratch)
      try await cluster.grow()
      let server = cluster.server
      let specification = "name = \"data\"\nplugin_id = \"mkdir\""
      let warning = "several nodes have a host volume \"data\""
      func plan(sticky: Bool) async throws -> String {
        let file = try scratch.write("plan.hcl", job("db", "exec sleep 600", sticky: sticky))
        let outcome = try await server.serai("job", "plan", file)
        return outcome.output + outcome.errors
      }

      let first = try await submit("create", specification, to: server)
      #expect(first.code == 0 && first.errors.isEmpty, "\(first)")
      #expect(try await !plan(sticky: false).contains("have a host volume"))

      let (id, _, original) = try await volume("data", server)
      let repeated = try await submit("create", specification, to: server)
      #expect(repeated.output.contains("Found existing host volume data with ID \(id)"), "\(repeated)")
      #expect(try await server.get("/v1/volumes?type=host").arrayValue?.count == 1)

      let nodes = try await server.get("/v1/nodes").arrayValue ?? []
      let other = try #require(nodes.first { $0["ID"] != original["NodeID"] }?["ID"]?.stringValue)
      let second = try await submit("create", specification + "\nnode_id = \"\(other)\"", to: server)
      #expect(second.code == 0 && second.output.contains("Created host volume"), "\(second)")
      #expect(try await plan(sticky: false).contains(warning))
      #expect(try await !plan(sticky: true).contains(warning))

      try await server.submit("db", job("db", "exec sleep 600"))
      let node = try #require(try await server.allocation(of: "db", being: "running").json["NodeID"]?.stringValue)
      let drain = try await server.serai("node", "drain", "-enable", "-yes", "-detach", node)
      #expect(drain.code == 0, "\(drain)")
      try await server.shows("serai volume claim delete", in: "job", "status", "db")

      let claim = try #require(try await server.get("/v1/volumes/claims").arrayValue?.first?["ID"]?.stringValue)
      try await server.succeeds("volume", "claim", "delete", "-y", claim)
      _ = try await server.allocation(of: "db", "runs on the twin") {
        $0.status == "running" && $0.json["NodeID"]?.stringValue != node
      }
    }
  }

  @Test func aPluginThatHangsIsKilledWithItsChildren() async throws {
    try await Scratch.with { scratch in
      try Files.makeDirectories("\(scratch.folder)/plugins")
      let script = "#!/bin/sh\nsleep 600 &\necho $! >\(scratch.folder)/child\nwait\n"
      try #require(chmod(try scratch.write("plugins/slow", script), 0o755) == 0)
      let server = try Agent(scratch, .server, label: "server")
      try await server.start()
      let client = try Agent(
        scratch, .client(server: server.rpcPort), label: "client",
        clientSettings: "host_volume_plugin_dir = \"\(scratch.folder)/plugins\"")
      try await client.start()
      try await until("the other plugins work") {
        try await submit("create", "plugin_id = \"mkdir\"\nname = \"a\"", to: server).code == 0
      }
      #expect(HostProcess.text("\(scratch.folder)/client.log").contains("it was killed after 5 s"))
      let refused = try await submit("create", "plugin_id = \"slow\"\nname = \"b\"", to: server)
      #expect(refused.errors.contains("without the plugin"), "\(refused)")
      let child = try #require(Int32(HostProcess.text("\(scratch.folder)/child").dropLast()))
      try await until("its child has ended") { HostProcess.text("/proc/\(child)/cmdline").isEmpty }
    }
  }

  @Test func aPluginsVolumeGrowsAndIsRestored() async throws {
    try await Scratch.with { scratch in
      try Files.makeDirectories("\(scratch.folder)/plugins")
      try #require(chmod(try scratch.write("plugins/folder", Self.plugin), 0o755) == 0)
      let server = try Agent(scratch, .server, label: "server")
      try await server.start()
      let client = try Agent(
        scratch, .client(server: server.rpcPort), label: "client",
        clientSettings: "host_volume_plugin_dir = \"\(scratch.folder)/plugins\"")
      try await client.start()
      let head = "plugin_id = \"folder\"\nname = \"data\"\n"
      try await until("the node is ready") {
        try await submit("create", head + "capacity_min = \"1MiB\"\nparameters {\n a = \"b\"\n}", to: server).code == 0
      }
      let (id, path, json) = try await volume("data", server)
      #expect(json["CapacityBytes"]?.intValue == 1 << 20)
      #expect(try await submit("create", head + "id = \"\(id)\"\ncapacity_min = \"2MiB\"", to: server).code == 0)
      #expect(try await volume("data", server).json["CapacityBytes"]?.intValue == 2 << 20)
      let failed = try await submit("create", "plugin_id = \"folder\"\nname = \"full\"", to: server)
      #expect(failed.code == 1 && failed.errors.contains("exit status 3: no room"), "\(failed)")
      let half = try await submit("create", "plugin_id = \"folder\"\nname = \"half\"", to: server)
      #expect(half.code == 1 && half.errors.contains("printed 1.5 for"), "\(half)")

      // A reboot takes away what a plugin has mounted.
      try await client.kill()
      try Files.removeTree(path)
      try await client.start()
      try await server.submit("reader", job("reader", type: "batch", "cat /data/parameters"))
      let reader = try await server.allocation(of: "reader", being: "complete")
      #expect(try await server.log(reader, "reader") == "{\"a\":\"b\"}\n")

      let node = "node_id = \"\(json["NodeID"]?.stringValue ?? "")\"\nname = \"own\"\n"
      #expect(
        try await submit("register", node + "host_path = \"/no/such\"", to: server).errors.contains(
          "there is no /no/such"))
      #expect(try await submit("register", node + "host_path = \"\(scratch.folder)/plugins\"", to: server).code == 0)
      try await server.succeeds("volume", "delete", "-type", "host", try await volume("own", server).id)
      #expect(Files.exists("\(scratch.folder)/plugins/folder"), "a registered path is not Serai's to delete")

      try await client.kill()
      let away = try await server.serai("volume", "delete", "-type", "host", id)
      #expect(away.code == 1 && away.errors.contains("-force"), "\(away)")
      try await server.succeeds("volume", "delete", "-type", "host", "-force", id)
      #expect(try await server.get("/v1/volumes?type=host") == .array([]) && Files.exists(path))
    }
  }
}
