import Codec
import Glibc
import Linux
import Testing

@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(20))) struct GangJobTests {
  @Test func aGangWaitsForItsDependencyOverARestartAndKnowsItsRanks() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server, label: "server")
      try await server.start()
      let options = "gang = true\ndependency {\njob { name = \"first\" }\n}\ngroup \"gang\" {\ncount = 2"
      let job = shellJob("gang", type: "batch", script: "echo $NOMAD_GANG_RANK of $NOMAD_GANG_SIZE")
      try await server.submit("gang", job.replacing("group \"gang\" {", with: options))
      try await server.succeeds("operator", "snapshot", "save", "\(scratch.folder)/saved")
      try await server.succeeds("operator", "snapshot", "restore", "\(scratch.folder)/saved")
      try await server.restart()
      try await Agent(scratch, .client(server: server.rpcPort), label: "client").start()
      #expect(try await server.succeeds("queue", "jobs").contains("waits for job \"first\""))
      #expect(try await server.succeeds("job", "status", "gang").contains("job \"first\" is not registered"))
      try await server.submit("first", shellJob("first", type: "batch", script: "true"))
      #expect(try await output(of: "gang", task: "gang", server) == ["0 of 2\n", "1 of 2\n"])
      #expect(try await server.succeeds("queue", "tenants").contains("100.0%"))
    }
  }

  @Test(
    .enabled(if: getenv("SERAI_PYTORCH") != nil, "make test-long NAME=pytorch runs it"), .serialized, arguments: [0, 1])
  func pyTorchRunsOnTwoNodes(gpus: Int) async throws {
    try await Scratch.with { scratch in
      let network = try await TunnelNetwork(scratch, 3)
      let server = try Agent(scratch, .server, label: "server", on: .init(network, 1))
      try await server.start()
      let host = try await StandInGPUs(scratch, [StandInGPUs.four[0]])
      for number in [2, 3] {
        let client = try Agent(
          scratch, .clientOf([server]), label: "node\(number)", settings: Self.localImages,
          clientSettings: "network_interface = \"\(network.namespace(of: number))\"", ownCgroup: true,
          on: .init(network, number), launcher: ["\(StandInGPUs.sources)/enter.sh", host.folder])
        try await client.start()
      }
      let example = Programs.packageFolder + "/docs/examples/pytorch.nomad.hcl"
      try await server.succeeds("job", "run", "-detach", "-var", "gpus=\(gpus)", example)
      let expected = [0, 1].map { "[default0]:rank \($0): sum 3, GPUs \(gpus == 0 ? "none" : "GPU-a")\n" }
      #expect(try await output(of: "pytorch", task: "train", server) == expected)

      let packed: Outcome = try await scratch.run("/bin/bash", ["-c", Self.packPyTorch])
      try #require(packed.code == 0, "\(packed)")
      for flags in [[], ["-image", "docker-archive:\(scratch.folder)/torch/image.tar"]] {
        let outcome: Outcome = try await Operator(agent: server).run(Self.torchrunCommand(gpus: gpus, flags))
        #expect(outcome.code == 0 && outcome.output == expected[0], "\(outcome)")
      }
    }
  }

  private static let localImages: String = "plugin \"docker\" {\n config {\n volumes { enabled = true }\n }\n}"
  private static let packPyTorch: String =
    "\(StandInGPUs.sources)/image.sh \"$PWD/torch\" /usr/bin/torchrun "
    + "/usr/lib/python3/dist-packages/{torch*,numpy,typing_extensions.py}"

  @Test(.enabled(if: Registry.isAvailable, needsRegistry)) func aCommandOnSeveralNodesUsesTheirNetwork() async throws {
    try await Scratch.with { scratch in
      let server = try Agent(scratch, .server, label: "server")
      try await server.start()
      for label in ["one", "two"] {
        try await Agent(
          scratch, .client(server: server.rpcPort), label: label, settings: Self.localImages, ownCgroup: true
        ).start()
      }
      let user = Operator(agent: server)
      let run: String = "serai task run -nodes 2"

      let image: String = try await BusyboxImage(scratch, config: "--config.env=NCCL_SOCKET_IFNAME=ib0").archive
      let network: String = try #require(try Files.readLink("/proc/self/ns/net"))
      try await user.expect(
        "\(run) -image oci-archive:\(image) busybox readlink /proc/self/ns/net", prints: network + "\n")

      let node: JSONValue = try await server.get("/v1/node/\(try await server.onlyNode())")
      let interface: String = try #require(node["Attributes"]?["unique.network.interface"]?.stringValue)
      let show: String = "sh -c 'echo $NCCL_SOCKET_IFNAME,$GLOO_SOCKET_IFNAME'"
      try await user.expect("\(run) \(show)", prints: "=\(interface),\(interface)\n")
      try await user.expect("\(run) -env NCCL_SOCKET_IFNAME=ib \(show)", prints: "ib,\(interface)\n")
      try await user.expect("\(run) -image oci-archive:\(image) \(show)", prints: "ib0,\(interface)\n")
      try await user.expect("serai task run \(show)", prints: ",\n")

      let strict: String = try scratch.write("team.hcl", "name = \"team\"\nisolation = \"strict\"\n")
      try await server.succeeds("namespace", "apply", strict)
      try await user.expect("\(run) -namespace team true", code: 125, says: "-nodes needs the host's network")
    }
  }

  /// The example's work as one command, which tells torchrun nothing about its peers.
  private static func torchrunCommand(gpus: Int, _ flags: [String]) -> [String] {
    let program: String = """
      import os, torch, torch.distributed as dist
      dist.init_process_group("gloo")
      value = torch.tensor([dist.get_rank() + 1])
      dist.all_reduce(value)
      print(f"rank {dist.get_rank()}: sum {value.item()}, GPUs {os.environ.get('NVIDIA_VISIBLE_DEVICES', 'none')}")
      """
    let resources: [String] = ["-nodes", "2", "-memory", "1G"] + (gpus > 0 ? ["-gpus", String(gpus)] : [])

    // Debian's torchrun fails without --redirects and --tee.
    let launcher: [String] = ["torchrun", "--redirects=1", "--tee=1", "--no_python", "/usr/bin/python3", "-c", program]
    return ["task", "run"] + resources + flags + ["--"] + launcher
  }

  @Test(.enabled(if: getenv("SERAI_PYTORCH") != nil, "make test-long NAME=pytorch runs it"))
  func daskEndsWithItsLauncher() async throws {
    try await Scratch.with { scratch in
      let user: Operator = .init(agent: try await Agent.development(scratch))
      let example: String = Programs.packageFolder + "/docs/examples/dask.nomad.hcl"

      let outcome: Outcome = try await user.run(["job", "run", "-wait", example])
      #expect(outcome.code == 0 && outcome.output.contains("sum 285"), "\(outcome)")
    }
  }

  private func output(of job: String, task: String, _ agent: Agent) async throws -> [String] {
    try await until("\(job) has ended") { try await agent.get("/v1/job/\(job)")["Status"] == "dead" }
    var texts: [String] = []
    for allocation in try await agent.allocations(of: job) {
      texts.append(try await agent.log(allocation, task, allocation.status == "complete" ? "stdout" : "stderr"))
    }
    return texts.sorted()
  }
}
