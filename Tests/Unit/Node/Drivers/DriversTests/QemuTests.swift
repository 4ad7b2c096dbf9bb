import Codec
import Isolation
import Linux
import Model
import Supervisor
import Testing

@testable import Drivers

@Suite struct QemuTests {
  private func sandbox(
    _ members: JSONObject, plugin: JSONObject = [:], _ change: (inout TaskStart) -> Void = { _ in }
  ) throws -> Sandbox {
    var config: JSONObject = ["image_path": "local/a,b.img"]
    for (key, value) in members.members { config[key] = value }
    var task = TaskStart(
      allocationID: Identifier(high: 1, low: 2), taskName: "vm", attempt: 1, config: config,
      environment: ["NOMAD_HOST_PORT_a_b=20001", "NOMAD_ALLOC_PORT_a_b=8080"], user: "",
      resources: TaskLimits(cpuMHz: 100, memoryBytes: 512 << 20),
      directories: TaskDirectories(allocation: "/data/alloc/x", task: "vm"),
      logs: LogRotation(directory: "/data/alloc/x/alloc/logs", maxFiles: 10, maxFileBytes: 10 << 20))
    change(&task)
    let settings = IsolationSettings(driver: "qemu", plugin: plugin, profiles: [:])
    let link = SupervisorLink(launcher: SupervisorLauncher(executable: "/nowhere", runtimeDirectory: "/nowhere"))
    return try QemuDriver(link: link, settings: settings, allocationDirectory: "/data/alloc")
      .sandbox(for: task, QemuConfig(config, settings), program: "/usr/bin/qemu-system-x86_64")
  }

  private func line(_ members: JSONObject, _ change: (inout TaskStart) -> Void = { _ in }) throws -> String {
    try sandbox(members, change).command.arguments.joined(separator: " ")
  }

  @Test func theGuestGetsTheTasksResourcesAndQEMURoomOfItsOwn() throws {
    #expect(
      try line([:]) == "-machine type=pc -accel tcg,tb-size=64 -name a,,b.img -m 512M -smp 1 "
        + "-drive file=/local/a,,b.img,if=ide,id=image0 -nographic -monitor none -serial stdio "
        + "-qmp unix:/qmp.sock,server=on,wait=off")
    #expect(try sandbox([:]).limits.memoryBytes == (512 + 96 + 8 + 2 + 64) << 20)
    #expect(try line([:]) { $0.resources.reservedCores = 4 }.contains("-smp 4 "))
    #expect(try line([:]) { ($0.resources.cpuMHz, $0.resources.coreMHz) = (4000, 2000) }.contains("-smp 2 "))
    let burstable = try sandbox([:]) {
      ($0.resources.memoryReservationBytes, $0.resources.memoryBytes) = (256 << 20, 1 << 30)
    }
    #expect(burstable.command.arguments.contains("256M") && burstable.limits.memoryBytes == 1 << 30)
    #expect(try !line(["graceful_shutdown": false]).contains("-qmp"))
  }

  @Test func portsAreForwardedFromWhereTheTaskListens() throws {
    let ports: JSONObject = ["port_map": [["a-b": 80]]]
    #expect(try line(ports).contains("hostfwd=tcp::20001-:80,hostfwd=udp::20001-:80 "))
    #expect(try line(ports) { $0.network.namespacePath = "/run/netns/x" }.contains("hostfwd=tcp::8080-:80"))
    #expect(try !line(["port_map": ["a-b": 80], "args": ["-nic", "user,hostfwd=tcp::20001-:80"]]).contains("-netdev"))
  }

  @Test(
    arguments: [
      ([:], .unused), (["accelerator": "kvm"], .required), (["accelerator": "kvm:tcg"], .preferred),
      (["args": ["--enable-kvm"]], .required), (["args": ["-accel", "kvm,kernel-irqchip=off"]], .required),
      (["accelerator": "kvm", "args": ["-M", "q35,accel=tcg"]], .unused),
      (["machine_type": "q35,accel=kvm"], .required),
    ] as [(JSONObject, QemuOptions.KVMUse)])
  func kvmIsNeededHoweverItIsAskedFor(config: JSONObject, use: QemuOptions.KVMUse) throws {
    #expect(QemuOptions.kvmUse(of: config) == use)
    #expect(DriverConfig.attributes(neededBy: config, driver: "qemu") == (use == .required ? ["driver.qemu.kvm"] : []))
    #expect(try line(config).contains("pc -accel") == (config["args"] == nil && config["machine_type"] == nil))
  }

  @Test(
    arguments: [
      (["image_path": "/etc/passwd"], "not in the allowed paths"),
      (["image_path": "/usr/bin2/x"], "not in the allowed"),
      (["image_path": "/usr/bin/../../etc/passwd"], "leads out of"), (["image_path": "/usr/bin/none"], "ENOENT"),
      (["args": ["--drive", "x"]], "\"-drive\" is not in"), (["emulator": "aarch64"], "emulators_allowlist"),
      (["accelerator": "hvf"], "accelerator must"), (["drive_interface": "usb"], "drive_interface must"),
      (["port_map": ["a-b": 70000]], "from 1 to 65535"), (["port_map": ["other": 80]], "add port \"other\""),
    ] as [(JSONObject, String)])
  func mistakesAreNamed(config: JSONObject, expected: String) {
    let plugin: JSONObject = [
      "image_paths": ["/usr/bin"], "args_allowlist": ["-smp"], "emulators_allowlist": ["qemu-system-x86_64"],
    ]
    let error = #expect(throws: DriverError.self) { try sandbox(config, plugin: plugin) }
    #expect(error?.message.contains(expected) == true, "\(error?.message ?? "")")
  }

  @Test func theVersionIsReadFromTheFirstLine() {
    #expect(QemuInstallation.version(in: Array("QEMU emulator version 7.2.22 (Debian 1:7.2)\n".utf8)) == "7.2.22")
    #expect(QemuInstallation.version(in: Array("version".utf8)) == nil)
  }
}
