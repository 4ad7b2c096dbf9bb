import Codec
import Glibc
import Linux
import Testing

/// A node whose data directory is on XFS with project quotas. `make test-long NAME=v2` selects the suite by its name.
@Suite(
  .enabled(if: getenv("SERAI_PROJECT_QUOTAS") != nil, "needs a kernel with project quotas: make test-long NAME=v2"),
  .timeLimit(.minutes(20)))
struct ProjectQuotaIsolationTests {
  private static let logs = "logs {\nmax_files = 1\nmax_file_size = 4\n}\n"

  /// Tries to take each directory out of its project, and prints how many MiB it can then write there.
  private static func filling(_ places: String) -> String {
    """
    for place in \(places); do
      chattr +A $place; chattr -P -p 0 $place
      dd if=/dev/zero of=$place/x bs=64k count=480 || echo $(( ($(stat -c %s $place/x) + 500000) / 1048576 ))
      : > $place/x
    done
    """
  }

  private func start(_ scratch: Scratch, settings: String) async throws -> Agent {
    let node = scratch.folder + "/xfs"
    try await scratch.shell(
      "truncate -s 400M \(node).img; mkfs.xfs -q \(node).img; mkdir \(node); mount -o loop,prjquota \(node).img \(node)"
    )
    scratch.atEnd { umount2(node, Int32(MNT_DETACH)) }

    let agent = try Agent(
      scratch, .both, settings: "plugin \"docker\" {\nconfig {\nvolumes {\nenabled = true\n}\n}\n}",
      clientSettings: settings, dataFolder: node + "/data")
    try await agent.start()
    try await until("the node is ready") { try await agent.get("/v1/nodes").arrayValue?.first?["Status"] == "ready" }
    return agent
  }

  @Test func aStrictRootStaysInItsProjectsThroughARestartAndAnUpdate() async throws {
    try await Scratch.with { scratch in
      let agent = try await start(scratch, settings: "options = { \"user.denylist\" = \"daemon\" }")
      try await agent.succeeds(
        "namespace", "apply", try scratch.write("n.hcl", "name = \"default\"\nisolation = \"strict\"\n"))
      let volume = """
        type = "host"
        name = "v"
        plugin_id = "mkdir"
        capacity_max = "5MiB"
        capability {
          access_mode = "single-node-multi-writer"
          attachment_mode = "file-system"
        }
        """
      try await agent.succeeds("volume", "create", try scratch.write("v.hcl", volume))

      let group = """
        network { mode = "none" }
        ephemeral_disk {
          size = 12
          sticky = true
        }
        volume "v" {
          type = "host"
          source = "v"
        }
        """
      let task = Self.logs + "user = \"root\"\nvolume_mount {\nvolume = \"v\"\ndestination = \"/v\"\n}"
      var seen: [String] = []
      for (version, kept) in [("1", "1\n"), ("2", "1\n2\n")] {
        let script = """
          echo \(version) >> /local/versions; cat /local/versions
          \(Self.filling("/local /alloc/data /v"))
          dd if=/dev/zero of=/tmp/x bs=4k; echo full; exec sleep 600
          """
        try await agent.submit("hog", shellJob("hog", script: script, group: group, task: task))
        let hog = try await agent.allocation(of: "hog", "runs anew") { $0.status == "running" && !seen.contains($0.id) }
        seen.append(hog.id)

        try await until("the disk is full") { (try? await agent.log(hog, "hog"))?.contains("full") == true }
        #expect(try await agent.log(hog, "hog") == kept + "12\n12\n5\nfull\n")
        _ = try await agent.allocation(of: "hog", "is told") {
          $0.id == hog.id && $0.task.messages.joined().contains("ephemeral_disk allows 12")
        }
        #expect(try !Proc.mounts().contains { $0.target.hasPrefix(agent.dataFolder + "/alloc") })
        if version == "1" { try await agent.restart() }
      }
    }
  }

  @Test func aContainersLayerAndVolumesStayInItsProject() async throws {
    try await Scratch.with { scratch in
      let agent = try await start(scratch, settings: "enforce_ephemeral_disk = true")
      // Smaller than the usual image, which takes an emulated machine minutes to make.
      let image = try await TestImage(scratch)
      try await image.addLayer(
        """
        mkdir bin lower data; cp /usr/bin/busybox bin/sh; ln -s sh bin/dd; ln -s sh bin/stat
        cp --parents /usr/bin/chattr $(ldd /usr/bin/chattr /usr/bin/busybox | grep -o '[[:space:]]/[^ ]*') .
        """)
      try await image.configure(["--config.env", "PATH=/bin:/usr/bin", "--config.volume=/data"])

      let config = """
        image = "oci-archive:\(try await image.archive("oci-archive"))"
        network_mode = "none"
        security_opt = ["seccomp=unconfined"]
        """
      let job = shellJob(
        "c", type: "batch", script: Self.filling("/lower /data /local"), driver: "docker",
        group: "ephemeral_disk { size = 12 }", task: Self.logs
      ).replacing("command =", with: config + "\ncommand =")
      try await agent.submit("c", job)

      let ended = try await agent.allocation(of: "c", being: "complete")
      #expect(try await agent.log(ended, "c") == "12\n12\n12\n")
      let errors = try Files.readText("\(agent.dataFolder)/alloc/\(ended.id)/alloc/logs/c.stderr.0")
      #expect(errors.contains("chattr: Operation not permitted"), "\(errors)")
    }
  }
}
