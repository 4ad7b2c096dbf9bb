import Codec
import Glibc
import HTTP
import Linux
import Testing

/// What tasks get of the stand-in's GPUs.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(20))) struct GPUTaskTests {
  private func batch(
    _ name: String, _ script: String, driver: String = "exec", task: String = "", resources: String = gpuRequest()
  ) -> String {
    shellJob(name, type: "batch", script: script, driver: driver, task: task, resources: resources)
  }

  @Test func everyDriverGetsItsGPUsWithoutConfiguration() async throws {
    try await Scratch.with { scratch in
      let host = try await StandInGPUs(scratch, StandInGPUs.four)
      let probe = try await StandInGPUs.cudaProbe(scratch)
      let agent = try await host.agent(clientSettings: probe.client)

      // The documented job: two GPUs of at least 8 GiB, preferably of 40.
      let example: String = try Files.readText(Programs.packageFolder + "/docs/examples/gpu.nomad.hcl")
      try await agent.submit("gpu", example)
      let listing: String = try await agent.log(try await agent.allocation(of: "gpu", being: "complete"), "train")
      let lines: [[Substring]] = listing.split(separator: "\n").map { $0.split(separator: " ") }
      #expect(lines.last == ["GPU-a,GPU-b"])
      #expect(
        Set(lines.dropLast().map { "\($0[0]) \($0[4])\($0[5]) \($0.last ?? "")" }) == [
          "crw-rw-rw- 195,2 /dev/nvidia2", "crw-rw-rw- 195,3 /dev/nvidia3", "crw-rw-rw- 195,255 /dev/nvidiactl",
          "crw-rw-rw- 120,0 /dev/nvidia-uvm", "crw-rw-rw- 120,1 /dev/nvidia-uvm-tools",
        ], "\(listing)")

      let java: String = """
        job "java" {
          type = "batch"
          group "java" {
            task "java" {
              driver = "java"
              config {
                class       = "/local/Main.java"
                jvm_options = ["-XX:TieredStopAtLevel=1"]
              }
              template {
                destination = "local/Main.java"
                data        = <<-EOS
                  public class Main { public static void main(String[] words) {
                    System.loadLibrary("cuda");
                    java.util.Arrays.stream(new java.io.File("/dev").list()).filter(name -> name.matches("nvidia[0-9]+"))
                      .sorted().forEach(System.out::println);
                    System.out.println(System.getenv("NVIDIA_VISIBLE_DEVICES"));
                  } }
                EOS
              }
              resources {
                memory = 256
                \(gpuRequest(count: 2, id: "GPU-c,GPU-d"))
              }
            }
          }
        }
        """
      #expect(try await agent.output(ofBatchJob: "java", java) == "nvidia0\nnvidia1\nGPU-c,GPU-d\n")

      try await expectCUDA(on: agent, probe, userns: "require")
      try await expectCUDA(on: agent, probe, userns: "host")

      // The job's search path comes first, and it has the last word on CUDA's devices only. Two blocks add up.
      let own: String = batch(
        "own",
        """
        echo $LD_LIBRARY_PATH $CUDA_VISIBLE_DEVICES $NVIDIA_VISIBLE_DEVICES; ls /proc/driver /nvidia-driver/lib | xargs
        grep -cE ' /(nvidia-driver|proc/driver/nvidia) ro,' /proc/self/mountinfo
        """,
        task:
          "env {\n LD_LIBRARY_PATH = \"/mine\"\n CUDA_VISIBLE_DEVICES = \"1\"\n NVIDIA_VISIBLE_DEVICES = \"all\"\n}",
        resources: gpuRequest(id: "GPU-a") + "\n" + gpuRequest(id: "GPU-d"))
      #expect(
        try await agent.output(ofBatchJob: "own", own) == """
          /mine:/nvidia-driver/lib 1 GPU-a,GPU-d
          /nvidia-driver/lib: libcuda.so libcuda.so.1 libcuda.so.535.261.03 libnvidia-ml.so.1 libnvidia-ml.so.535.261.03 \
          /proc/driver: nvidia
          2

          """)

      let none: String = batch("none", "ls /dev /proc/driver / | grep -c nvidia; true", resources: "")
      #expect(try await agent.output(ofBatchJob: "none", none) == "0\n")
      let raw: String = batch(
        "raw",
        "echo $NVIDIA_VISIBLE_DEVICES $CUDA_VISIBLE_DEVICES $CUDA_DEVICE_ORDER; echo $PATH | grep -c nvidia-driver; true",
        driver: "raw_exec", resources: gpuRequest(id: "GPU-c") + "\n" + gpuRequest(id: "GPU-b"))
      #expect(try await agent.output(ofBatchJob: "raw", raw) == "GPU-c,GPU-b 2,1 PCI_BUS_ID\n0\n")
      let chosen: String = batch(
        "chosen", "echo $CUDA_VISIBLE_DEVICES", driver: "raw_exec", task: "env {\n CUDA_VISIBLE_DEVICES = \"7\"\n}")
      #expect(try await agent.output(ofBatchJob: "chosen", chosen) == "7\n")
    }
  }

  /// The image has search paths of its own, no loader cache and nothing of the driver.
  @Test(.enabled(if: Registry.isAvailable, needsRegistry)) func anImageTaskGetsItsGPU() async throws {
    try await Scratch.with { scratch in
      let host = try await StandInGPUs(scratch, StandInGPUs.four)
      let probe = try await StandInGPUs.cudaProbe(scratch)
      let image = try await BusyboxImage(
        scratch, config: "--config.env=PATH=/bin", "--config.env=LD_LIBRARY_PATH=/image",
        "--config.env=NVIDIA_VISIBLE_DEVICES=all")
      // The image's /var/run is a link.
      try host.write(
        "cdi/nvidia.yaml",
        """
        kind: nvidia.com/gpu
        devices:
        - name: GPU-b
          containerEdits:
            mounts: [{hostPath: \(host.folder)/proc/driver/rtc, containerPath: /var/run/nvidia/file, options: [ro]}]
        """)
      let agent = try await host.agent(
        .both, config: "cdi_spec_dirs = [\"\(host.folder)/cdi\"]",
        settings: "plugin \"docker\" {\n config {\n volumes {\n enabled = true\n }\n }\n}",
        clientSettings: probe.client)
      let script: String = """
        echo $LD_LIBRARY_PATH $PATH /dev/nvidia* /proc/driver/* /run/nvidia/*; nvidia-smi -L; /probe/cuda-copy
        """
      let job: String = image.job("image", script, task: probe.task, group: probe.group)
        .replacing("resources {", with: "resources {\n" + gpuRequest(id: "GPU-b"))
      let printed: String = try await agent.output(ofBatchJob: "image", job)
      #expect(
        printed == """
          /image:/nvidia-driver/lib /bin:/nvidia-driver/bin /dev/nvidia-uvm /dev/nvidia-uvm-tools /dev/nvidia2 \
          /dev/nvidiactl /proc/driver/nvidia /run/nvidia/file
          GPU: stand-in (UUID: GPU-b)
          copied, 1 visible

          """)
    }
  }

  @Test func theKernelRefusesTheOtherGPUsAlsoAfterARestart() async throws {
    try await Scratch.with { scratch in
      let host = try await StandInGPUs(scratch, StandInGPUs.four)
      try host.makeOpenable("nvidia2")
      let agent = try await host.agent(.both)
      // These create the other nodes, and leave a prepared child that the next task starts in.
      for (name, ids) in [("t4", "GPU-c,GPU-d"), ("a100", "GPU-a,GPU-b")] {
        _ = try await agent.output(ofBatchJob: name, batch(name, "true", resources: gpuRequest(count: 2, id: ids)))
      }
      try await agent.submit(
        "one", shellJob("one", script: "true < /dev/nvidia2 && exec sleep 86400", resources: gpuRequest(id: "GPU-b")))
      let allocation: Allocation = try await agent.allocation(of: "one", being: "running")
      let task: HostProcess = try await eventually("the task has opened its GPU") {
        HostProcess.inside(cgroup: agent.cgroup).first { $0.arguments.first == "sleep" }
      }
      // The task has no nodes of other GPUs, so a shell that has them joins its device cgroup.
      let groups: [Substring] = HostProcess.text("/proc/\(task.pid)/cgroup").split(separator: "\n")
      let group: String = try #require(
        groups.first { $0.contains(":devices:") }.map { "devices" + $0.drop { $0 != "/" } }
          ?? groups.first.map { String($0.drop { $0 != "/" }) })
      let opening: String =
        "for n in 0 1 2 3; do { true < /dev/nvidia$n && echo ': opened'; } 2>&1 | sed 's/.*: //'; done"
      let (absent, refused): (String, String) = ("No such device or address\n", "Operation not permitted\n")
      #expect(try await host.run("sh", "-c", opening).output == absent + absent + "opened\n" + absent)
      for restarts in [false, true] {
        if restarts {
          try await agent.kill()
          try await agent.start()
        }
        let joined: Outcome = try await host.run(
          "sh", "-c", "echo $$ > /sys/fs/cgroup/\(group)/cgroup.procs; \(opening)")
        #expect(joined.output == refused + refused + "opened\n" + refused, "\(joined)")
        let inside: String = try await eventually("a command runs in the task") {
          try? await agent.succeeds(
            "alloc", "exec", "-i=false", allocation.id, "sh", "-c",
            "true < /dev/nvidia2 && ls /dev/nvidia[0-9]*; nvidia-smi -L; mknod /tmp/n c 195 3 2>&1 | sed 's/.*: //'")
        }
        #expect(inside == "/dev/nvidia2\nGPU: stand-in (UUID: GPU-b)\n" + refused)
      }
      #expect(try await agent.allocation(of: "one", being: "running").task.restarts == 0)
      try await agent.stop("one")
    }
  }

  @Test func migInstancesAndCDISpecs() async throws {
    try await Scratch.with { scratch in
      let host = try await StandInGPUs(scratch, StandInGPUs.four)
      let agent = try await host.agent(
        config: "fingerprint_period = \"200ms\"\ncdi_spec_dirs = [\"\(host.folder)/etc\", \"\(host.folder)/run\"]")
      try host.write("proc/driver/nvidia-caps/mig-minors", "gpu3/gi1/access 417\ngpu3/gi1/ci0/access 418\n")
      try host.write("proc/driver/nvidia/capabilities/gpu3/mig/gi9/access", "DeviceFileMinor: 489\n")
      try host.write("proc/driver/nvidia/capabilities/gpu3/mig/gi9/ci1/access", "DeviceFileMinor: 491\n")
      try host.set(
        [
          StandInGPUs.four[0] + " mig=1", "mig uuid=MIG-x name=A100_MIG_3g.20gb index=0 gi=1 ci=0 memory=20096",
          "mig uuid=MIG-y name=A100_MIG_1g.5gb index=3 gi=9 ci=1 memory=4864",
        ] + StandInGPUs.four.dropFirst())
      try await until("the instances replace their GPU") {
        try await agent.deviceGroups().map {
          "\($0["Name"]?.stringValue ?? "") \($0["Attributes"]?["memory"]?["Int"]?.intValue ?? 0)"
        }
          == ["A100 40960", "A100 MIG 1g.5gb 4864", "A100 MIG 3g.20gb 20096", "Tesla T4 16384"]
      }
      for (id, first, second) in [("MIG-x", 417, 418), ("MIG-y", 489, 491)] {
        let job: String = batch(
          id, "echo $NVIDIA_VISIBLE_DEVICES /dev/nvidia[0-9]*; stat -c '%n %Hr:%Lr' /dev/nvidia-caps/*",
          resources: gpuRequest(id: id))
        #expect(
          try await agent.output(ofBatchJob: id, job) == """
            \(id) /dev/nvidia3
            /dev/nvidia-caps/nvidia-cap\(first) 121:\(first)
            /dev/nvidia-caps/nvidia-cap\(second) 121:\(second)

            """)
      }

      try host.write("extra/libnvidia-encode.so.535.261.03", "encoder\n")
      try host.write("etc/broken.yaml", "kind: [")
      // By UUID and by index. The third names another GPU's node, as after a reboot that changed the minor numbers.
      try host.write(
        "etc/nvidia.yaml",
        """
        cdiVersion: 0.5.0
        kind: nvidia.com/gpu
        containerEdits:
          env: [NVIDIA_VISIBLE_DEVICES=void, FROM=yaml]
          deviceNodes:
          - {path: /dev/nvidia-modeset, major: 195, minor: 254}
          mounts:
          - hostPath: \(host.folder)/extra/libnvidia-encode.so.535.261.03
            containerPath: /usr/lib/cdi/libnvidia-encode.so.535.261.03
            options: [ro, nosuid, nodev, bind]
        devices:
        - {name: GPU-b, containerEdits: {deviceNodes: [{path: /dev/nvidia2}]}}
        - {name: "2", containerEdits: {deviceNodes: [{path: /dev/nvidia1}]}}
        - {name: "3", containerEdits: {deviceNodes: [{path: /dev/nvidia2}]}}
        """)
      try host.write(
        "run/nvidia.json",
        #"{"kind": "nvidia.com/gpu", "devices": [{"name": "GPU-c", "containerEdits": {"env": ["FROM=json"]}}]}"#)
      let script: String = """
        echo "$FROM" $NVIDIA_VISIBLE_DEVICES /dev/nvidia[0-9]* $(ls /dev | grep modeset) \
        $(cat /usr/lib/cdi/* /nvidia-driver/lib/libnvidia-encode.so.1 2>/dev/null)
        """
      for (id, expected) in [
        ("GPU-b", "yaml GPU-b /dev/nvidia2 nvidia-modeset encoder encoder\n"), ("GPU-c", "json GPU-c /dev/nvidia1\n"),
        ("GPU-d", " GPU-d /dev/nvidia0\n"),
      ] {
        #expect(try await agent.output(ofBatchJob: id, batch(id, script, resources: gpuRequest(id: id))) == expected)
      }
      #expect(agent.logText.contains("ignoring the CDI spec \(host.folder)/etc/broken.yaml"))
      #expect(agent.logText.contains("for GPU-d: /dev/nvidia2 belongs to another device"))
    }
  }

  @Test func sharersAreCountedShownAndPreempted() async throws {
    try await Scratch.with { scratch in
      let host = try await StandInGPUs(scratch, StandInGPUs.four)
      let agent = try await host.agent(
        block: "nomad-device-nvidia", config: "shares = 2\nignored_gpu_ids = [\"GPU-c\", \"GPU-d\"]")
      try await agent.succeeds("operator", "scheduler", "set-config", "-preempt-service-scheduler=true")
      func job(_ name: String, priority: Int = 50, count: Int = 2) -> String {
        shellJob(name, script: "echo $NVIDIA_VISIBLE_DEVICES; exec sleep 86400", resources: gpuRequest(count: count))
          .replacing("type = \"service\"", with: "priority = \(priority)")
      }
      for name in ["first", "second"] {
        try await agent.submit(name, job(name, priority: name == "first" ? 50 : 45))
        let allocation: Allocation = try await agent.allocation(of: name, being: "running")
        try await until("\(name) has a slot of each GPU") { try await agent.log(allocation, name) == "GPU-a,GPU-b\n" }
      }
      let node: String = try await agent.onlyNode()
      let status: String = try await agent.succeeds("node", "status", "-stats", node)
      let words: String = status.split(separator: " ").joined(separator: " ")
      for expected in [
        "nvidia/gpu/A100[GPU-b] true 2/2", "GPU utilization = 87 %", "Memory utilization = 34 %",
        "Memory state = 1000 / 40960 MiB", "BAR1 buffer state = 2 / 256 MiB", "Power usage = 61 / 250 W",
        "Temperature = 66 C", "Encoder utilization = 12 %", "Decoder utilization = 5 %", "ECC L2 errors = 2 #",
        "ECC corrected errors = 6 #",
      ] { #expect(words.contains(expected), "\(status)") }
      let first: Allocation = try await agent.allocation(of: "first", being: "running")
      #expect(try await agent.succeeds("alloc", "status", "-stats", first.id).contains("87 %"))
      let metrics: [Substring] = try await agent.request(.get, "/v1/metrics?format=prometheus").text.split(
        separator: "\n")
      #expect(metrics.count { $0.hasPrefix("nomad_client_host_device_temperature{") && $0.hasSuffix("} 66") } == 2)
      #expect(
        metrics.contains {
          $0.hasPrefix("nomad_client_allocs_device_memory_state_max{alloc_id=\"\(first.id)\"")
            && $0.contains("device_id=\"GPU-a\"") && $0.hasSuffix("} 40960")
        })

      try await agent.submit("waits", job("waits", count: 1))
      try await until("job why names the slots") {
        try await agent.succeeds("job", "why", "waits").contains("with a free slot; the emptiest node has none free")
      }
      try await agent.submit("urgent", job("urgent", priority: 90))
      _ = try await agent.allocation(of: "urgent", being: "running")
      #expect(try await agent.allocations(of: "second").first?.json["DesiredStatus"] == "evict")
      try await agent.stop("second")
      try await agent.stop("first")
      _ = try await agent.allocation(of: "waits", being: "running")
      for name in ["waits", "urgent"] { try await agent.stop(name) }
    }
  }
}

/// `make test-gpu`.
@Suite(.enabled(if: getenv("SERAI_GPU") != nil, "needs an NVIDIA GPU: make test-gpu"), .timeLimit(.minutes(10)))
struct GPUHardwareTests {
  @Test func nvidiaSMIAndCUDAWorkInATask() async throws {
    try #require(isRoot, needsRoot)
    try await Scratch.with { scratch in
      let probe = try await StandInGPUs.cudaProbe(scratch)
      let agent = try await Agent.development(scratch, clientSettings: probe.client)
      for userns in ["require", "host"] { try await expectCUDA(on: agent, probe, userns: userns) }
    }
  }
}

/// A task with one GPU sees only that one in nvidia-smi, and copies memory to it and back.
private func expectCUDA(
  on agent: Agent, _ probe: (client: String, group: String, task: String), userns: String
) async throws {
  let job: String = shellJob(
    userns, type: "batch",
    script: "nvidia-smi -L | grep -c ^GPU; nvidia-smi -L | grep -c $NVIDIA_VISIBLE_DEVICES; /probe/cuda-copy",
    group: probe.group, task: probe.task, resources: gpuRequest(), memory: 1024
  ).replacing("command =", with: "userns = \"\(userns)\"\n command =")
  #expect(try await agent.output(ofBatchJob: userns, job) == "1\n1\ncopied, 1 visible\n")
}
