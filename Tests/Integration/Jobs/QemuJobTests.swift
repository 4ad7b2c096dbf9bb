import Codec
import Linux
import Testing

let qemuGuest = Programs.packageFolder + "/.build/qemu-guest"

@Suite(
  .enabled(if: isRoot, needsRoot), .enabled(if: Files.exists(qemuGuest), "needs the guest of `make peers`"),
  .timeLimit(.minutes(20)))
struct QemuJobTests {
  private static func job(_ name: String, _ config: String, task: String = "") -> String {
    """
    job "\(name)" {
      group "vm" {
        network {
          port "http" {}
        }
        restart {
          attempts = 0
          mode     = "fail"
        }
        reschedule {
          attempts  = 0
          unlimited = false
        }
        task "vm" {
          driver = "qemu"
          config {
            \(config)
          }
          \(task)
          resources {
            memory = 128
          }
        }
      }
    }
    """
  }

  /// The task's own image, for a machine that finds nothing to boot.
  private static let emptyDisk = "template {\n data = \"${format(\"%4096s\", \"\")}\"\n destination = \"local/disk\"\n}"

  @Test func aGuestServesHTTPSurvivesTheAgentAndIsPoweredDown() async throws {
    try await Scratch.with { scratch in
      let images = scratch.folder + "/images"
      let disk = "\(images)/disk,1.img"
      try #require(try await scratch.run("/bin/cp", ["-rL", qemuGuest, images]).code == 0)
      try Files.replace(disk, with: Array("hello".utf8) + Array(repeating: 0, count: 1 << 16), permissions: 0o600)
      let agent = try Agent(
        scratch, .both, settings: "plugin \"qemu\" {\n config {\n image_paths = [\"\(images)\"]\n}\n}")
      try await agent.start()
      let config = """
        image_path = "\(disk)"
        drive_interface = "virtio"
        guest_agent = true
        args = ["-nodefaults", "-kernel", "\(images)/vmlinuz", "-initrd", "\(images)/initrd", "-append", "console=ttyS0 quiet"]
        port_map { http = 80 }
        """
      try await agent.submit("web", Self.job("web", config, task: "kill_timeout = \"30s\""))
      let allocation = try await agent.allocation(of: "web", being: "running")
      let stderr = { (try? await agent.log(allocation, "vm", "stderr")) ?? "" }
      try await until("the console shows the boot", within: 300, every: .milliseconds(200), orSay: stderr) {
        try await agent.log(allocation, "vm").contains("guest is ready")
      }
      let shared = try await agent.get("/v1/allocation/\(allocation.id)")["AllocatedResources"]?["Shared"]
      let port = try #require(shared?["Ports"]?.arrayValue?.first?["Value"]?.intValue)
      func page() async throws -> String {
        try await scratch.run("/usr/bin/curl", ["-sm", "60", "http://127.0.0.1:\(port)/"]).output
      }
      let first = try await page()
      #expect(first.hasPrefix("disk=hello processors=1 "))
      #expect(Files.exists("\(agent.dataFolder)/alloc/\(allocation.id)/vm/qa.sock"))
      let qemu = try #require(
        HostProcess.tasks(cgroup: agent.cgroup).first { HostProcess.text("/proc/\($0.pid)/comm").hasPrefix("qemu") })
      let status = HostProcess.text("/proc/\(qemu.pid)/status")
      #expect(status.contains("Seccomp:\t2") && !status.contains("Uid:\t0\t"))
      #expect(!Files.exists("/proc/\(qemu.pid)/root/dev/kvm") && Files.exists("/proc/\(qemu.pid)/root/dev/null"))

      try await agent.restart()
      #expect(try await page() == first)
      try await agent.stop("web")
      #expect(try await agent.log(allocation, "vm").contains("power button pressed"))
      #expect(try Files.read(disk)[512..<518].elementsEqual("halted".utf8))
      #expect(try await agent.allocation(of: "web", being: "complete").task.messages("Terminated") == ["Exit Code: 0"])
    }
  }

  @Test func aGuestThatIgnoresTheButtonIsKilledAndKVMIsGivenOnlyOnRequest() async throws {
    try await Scratch.with { scratch in
      // A copy of /dev whose `kvm` only root can open. It is /dev/zero, so QEMU opens it and gets no further.
      let ownDevices = """
        mkdir "$0" && mount -t tmpfs tmpfs "$0" && cp -a /dev/null /dev/zero /dev/urandom /dev/ptmx "$0" &&
        { [ "$KVM" = no ] || mknod -m 600 "$0/kvm" c 1 5; } && mount --move "$0" /dev && exec "$@"
        """
      func start(kvm: String) async throws -> Agent {
        let agent = try Agent(
          scratch, .both, label: kvm, ownCgroup: true, environment: ["KVM": kvm],
          launcher: ["/usr/bin/unshare", "--mount", "/bin/sh", "-c", ownDevices, "\(scratch.folder)/dev-\(kvm)"])
        try await agent.start()
        return agent
      }
      let fast = Self.job("fast", "image_path = \"local/disk\"\n accelerator = \"kvm\"", task: Self.emptyDisk)
      let (without, with) = (try await start(kvm: "no"), try await start(kvm: "yes"))

      let idle = Self.job("idle", "image_path = \"local/disk\"", task: Self.emptyDisk + "\nkill_timeout = \"1s\"")
      try await without.submit("idle", idle)
      let running = try await without.allocation(of: "idle", being: "running")
      try await until("the firmware runs") { try await without.log(running, "vm").contains("SeaBIOS") }
      try await without.stop("idle")
      let ended = try await without.allocation(of: "idle", being: "complete")
      #expect(ended.task.messages("Terminated").first?.hasPrefix("Exit Code: 137") == true, "\(ended.task.messages)")
      let refused = try await without.serai("job", "run", try scratch.write("fast.hcl", fast))
      #expect(refused.code == 2 && refused.output.contains("driver.qemu.kvm"), "\(refused)")

      try await with.submit("fast", fast)
      let errors = try await with.log(try await with.allocation(of: "fast", being: "failed"), "vm", "stderr")
      #expect(errors.contains("failed to initialize kvm") && !errors.contains("Could not access"), "\(errors)")
    }
  }
}
