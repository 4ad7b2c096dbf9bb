import Codec
import Glibc
import Linux
import Testing

/// What becomes of work when a GPU of the stand-in fails or is taken out of service.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(10))) struct GPUFailureTests {
  private static let once: String =
    "restart {\n attempts = 0\n mode = \"fail\"\n}\nreschedule {\n attempts = 0\n unlimited = false\n}"

  /// The state of the GPUs "GPU-0" and so on, each with its further keys.
  private func gpus(_ keys: String...) -> [String] {
    keys.enumerated().map { "gpu uuid=GPU-\($0) name=A100 minor=\($0) memory=40960 \($1)" }
  }

  private func job(_ name: String, _ script: String, count: Int = 1) -> String {
    shellJob(name, type: "batch", script: script, group: "count = \(count)\n\(Self.once)", resources: gpuRequest())
  }

  private func expect(_ agent: Agent, _ id: String, isUnhealthy reason: String) async throws {
    try await until("\(id) is unhealthy: \(reason)", orSay: { "\((try? await agent.deviceGroups()) ?? [])" }) {
      let device = try await agent.deviceGroups().first?["Instances"]?.arrayValue?.first { $0["ID"] == .string(id) }
      return device?["Healthy"] == false && device?["HealthDescription"]?.stringValue?.contains(reason) == true
    }
  }

  @Test func workMovesTwiceWithoutAnAttemptAndHealthOutlastsTheAgent() async throws {
    try await Scratch.with { scratch in
      let host = try await StandInGPUs(scratch, gpus("", "", "", ""))
      try host.write("dev/kmsg", "")
      let agent = try await host.agent(.both, settings: "telemetry {\n publish_node_metrics = true\n}")
      let node: String = try await agent.onlyNode()
      var seen: [String] = []
      func next(on id: String) async throws -> Allocation {
        try await until("it runs anew") {
          try await agent.allocations(of: "train").contains { $0.status == "running" && !seen.contains($0.id) }
        }
        let allocation = try #require(try await agent.allocations(of: "train").first { $0.status == "running" })
        try await until("it has \(id)") { try await agent.log(allocation, "train") == "\(id)\n" }
        seen.append(allocation.id)
        return allocation
      }

      // The task dies of its GPU long before the next fingerprint.
      try await agent.submit("train", job("train", "echo $NVIDIA_VISIBLE_DEVICES; exec sleep 86400"))
      let first: Allocation = try await next(on: "GPU-0")
      try host.set(gpus("sensors=999", "", "", ""))
      try await agent.succeeds("alloc", "signal", "-s", "SIGKILL", first.id)
      let second: Allocation = try await next(on: "GPU-1")

      try await agent.succeeds("node", "device", "disable", node, "GPU-1", "-reason", "loud fan")
      try await until("the task runs on") {
        try await agent.succeeds("alloc", "status", second.id).contains("disabled: loud fan; the task runs on")
      }
      _ = try await agent.serai("alloc", "restart", second.id)
      _ = try await next(on: "GPU-2")

      try await agent.kill()
      try host.write("dev/kmsg", "4,7,1,-;NVRM: Xid (PCI:abcd:3c:00): 119, pid=1\n")
      try await agent.start()
      let last: Allocation = try await next(on: "GPU-3")

      // The move off the disabled GPU has used no excuse.
      try host.set(gpus("sensors=999", "", "", "sensors=999"))
      try await agent.succeeds("alloc", "signal", "-s", "SIGKILL", last.id)
      try await until("the third fault counts against the job") {
        try await agent.serai("job", "status", "train").output.contains("the fault follows the job")
      }
      #expect(try await agent.allocations(of: "train").count { $0.json["EndCause"] == "interrupted" } == 3)

      try await agent.kill()
      try await agent.start()
      let metrics: String = JSON.text(try await agent.get("/v1/metrics"))
      #expect(["unresponsive", "disabled", "xid"].allSatisfy { metrics.contains("\"cause\":\"\($0)\"") })
      for (id, code) in [("GPU-0", 2), ("GPU-1", 0), ("GPU-2", 0), ("GPU-", 1), ("GPU-9", 1)] {
        let outcome: Outcome = try await agent.serai("node", "device", "enable", node, id)
        #expect(outcome.code == .init(code), "\(outcome)")
      }
      #expect(try await agent.allocations(of: "train").map(\.status).sorted() == ["failed", "lost", "lost", "lost"])
    }
  }

  @Test func aGangUsesNoAttemptWhenAPeerNoticesTheFaultFirst() async throws {
    try await Scratch.with { scratch in
      let host = try await StandInGPUs(scratch, gpus("", "", ""))
      let agent = try await host.agent()
      let gang: String = job("train", "echo $NVIDIA_VISIBLE_DEVICES; exec sleep 86400", count: 2)
        .replacing(#"type = "batch""#, with: "type = \"batch\"\ngang = true")
      func members() async throws -> [String: Allocation] {
        var byDevice: [String: Allocation] = [:]
        for member in try await agent.allocations(of: "train") where member.status == "running" {
          if let device = try? await agent.log(member, "train") { byDevice[device] = member }
        }
        return byDevice
      }

      try await agent.submit("train", gang)
      try await until("both members run") { try await members().keys.sorted() == ["GPU-0\n", "GPU-1\n"] }
      let peer: Allocation = try #require(try await members()["GPU-1\n"])

      try host.set(gpus("sensors=999", "", ""))
      try await agent.succeeds("alloc", "signal", "-s", "SIGKILL", peer.id)
      try await until("the gang has moved") { try await members().keys.sorted() == ["GPU-1\n", "GPU-2\n"] }
    }
  }

  @Test func checksAndQuickFailuresTakeAGPUOutOfService() async throws {
    try await Scratch.with { scratch in
      let host = try await StandInGPUs(scratch, gpus("", ""))
      let check: String = "! cat \(scratch.folder)/$NVIDIA_VISIBLE_DEVICES"
      let agent = try await host.agent(
        config: "quarantine_after = 2\ncheck_command = [\"/bin/sh\", \"-c\", \"\(check)\"]")
      let verdict: String = try scratch.write("GPU-0", "wrong sums\n")
      try await agent.submit("checked", job("checked", "test $NVIDIA_VISIBLE_DEVICES = GPU-1"))
      try await until("it has moved") {
        try await agent.allocations(of: "checked").contains { $0.status == "complete" }
      }
      try await expect(agent, "GPU-0", isUnhealthy: "check_command failed: exit status 1: wrong sums")

      try Files.remove(verdict)
      try await agent.succeeds("node", "device", "enable", try await agent.onlyNode(), "GPU-0")
      for name in ["one", "two"] {
        try await agent.submit(name, job(name, "test $NVIDIA_VISIBLE_DEVICES = GPU-1", count: 2))
        try await until("\(name) has failed on one GPU") {
          try await agent.allocations(of: name).map(\.status).sorted() == ["complete", "failed"]
        }
      }
      try await expect(agent, "GPU-0", isUnhealthy: "quarantined: 2 jobs")
    }
  }

  @Test func aGPUThatFailsEveryTaskDoesNotConsumeTheQueue() async throws {
    try await Scratch.with { scratch in
      let host = try await StandInGPUs(scratch, gpus("", ""))
      let agent = try await host.agent(config: "quarantine_after = 2")
      let script: String = "test $NVIDIA_VISIBLE_DEVICES = GPU-1"

      for name in ["one", "two"] {
        try await agent.submit(name, job(name, script))
        _ = try await agent.allocation(of: name, being: "failed")
      }
      try await expect(agent, "GPU-0", isUnhealthy: "paused for 1m0s: 2 jobs")

      try await agent.submit("three", job("three", script))
      _ = try await agent.allocation(of: "three", being: "complete")
      try await agent.succeeds("node", "device", "enable", try await agent.onlyNode(), "GPU-0")
    }
  }

  @Test func aCommandWhoseGPUFailsSaysSo() async throws {
    try await Scratch.with { scratch in
      let host = try await StandInGPUs(scratch, gpus(""))
      let agent = try await host.agent()
      let (_, log) = try scratch.launch(
        try Programs.path("serai"),
        ["task", "run", "-address", agent.address, "-gpus", "1", "sh", "-c", "echo began; exec sleep 600"])
      try await until("it runs") { try Files.readText(log).contains("began\n") }
      let id: String = try #require(try await agent.get("/v1/allocations").arrayValue?.first?["ID"]?.stringValue)
      try await until("the servers know that") {
        try await agent.get("/v1/allocation/\(id)")["ClientStatus"] == "running"
      }

      try host.set(gpus("sensors=999"))
      try await agent.succeeds("alloc", "signal", "-s", "SIGKILL", id)
      try await until("it says why") {
        try Files.readText(log).contains("did not finish: Device nvidia/gpu/A100[GPU-0]")
      }
      try await until("its job is purged") { try await agent.get("/v1/jobs") == [] }
    }
  }

  /// Gives the answers of Nomad's plugin, which reserves a GPU by a variable alone.
  private static let variableOnlyPlugin: String = """
    #!/bin/sh
    exec jq --unbuffered -c '{ID, ProtocolVersion: 1, Reservation: {Envs: {NVIDIA_VISIBLE_DEVICES: "GPU-0"}},
      Groups: [{Vendor: "nvidia", Type: "gpu", Name: "A100", Instances: [{ID: "GPU-0", Healthy: true}]}]}'
    """

  @Test(arguments: ["nomad-device-nvidia", "renamed"]) func noTaskStartsWithoutItsGPU(plugin: String) async throws {
    try await Scratch.with { scratch in
      let host = try await StandInGPUs(scratch, gpus(""))
      try host.write("plugins/\(plugin)", Self.variableOnlyPlugin)
      chmod("\(host.folder)/plugins/\(plugin)", 0o755)
      let agent = try await host.agent(settings: "plugin_dir = \"\(host.folder)/plugins\"")

      let listing: String = job("list", "echo /dev/nvidia[0-9]")
      if plugin == "nomad-device-nvidia" {
        #expect(try await agent.output(ofBatchJob: "list", listing) == "/dev/nvidia0\n")
      } else {
        try await agent.submit("list", listing)
        let refused: Allocation = try await agent.allocation(of: "list", being: "failed")
        #expect(refused.task.messages.contains { $0.contains("provides no device node") })
      }
    }
  }

  @Test func underWSLAnIsolatedTaskNeedsASpec() async throws {
    try await Scratch.with { scratch in
      let host = try await StandInGPUs(scratch, gpus(""))
      try Files.removeTree("\(host.folder)/proc/driver/nvidia")
      try host.makeOpenable("dxg")
      let agent = try await host.agent(config: "cdi_spec_dirs = [\"\(host.folder)/cdi\"]")
      try await agent.submit("refused", job("refused", "true"))
      let refused: Allocation = try await agent.allocation(of: "refused", being: "failed")
      #expect(refused.task.messages.contains { $0.contains("under WSL 2") })

      try host.write(
        "cdi/nvidia.json",
        #"{"kind": "nvidia.com/gpu", "devices": [{"name": "all", "containerEdits": {"deviceNodes": [{"path": "/dev/dxg"}]}}]}"#
      )
      #expect(try await agent.output(ofBatchJob: "runs", job("runs", "ls /dev | grep -e dxg -e nvidia")) == "dxg\n")
    }
  }
}
