import Codec
import Isolation
import Linux
import TestKit
import Testing

@testable import Drivers

/// What a node's settings let containers have.
@Suite struct ContainerGateTests {
  @Test func podmanHasDockersSettingsUnlessItHasABlock() {
    func podman(_ own: JSONObject? = nil, docker: JSONObject? = nil, options: [String: String] = [:])
      -> ContainerSettings
    {
      ContainerSettings(driver: "podman", plugin: own, docker: docker, options: options)
    }
    #expect(podman(docker: ["enabled": false]).problem != nil)
    #expect(!podman(docker: ["allow_host_userns": false]).allowsHostIDs)
    #expect(podman(options: ["docker.caps.allowlist": "chown"]).allowedCapabilities == ["chown"])
    #expect(podman(docker: ["allow_privileged": true]).allowsPrivileged && !podman().allowsPrivileged)
    #expect(podman(JSONObject(), docker: ["enabled": false]).problem == nil)
  }

  /// Advisories: CVE-2026-14891.
  @Test func eachSharedNamespaceNeedsItsOwnMode() {
    func isAllowed(_ shared: Namespaces, _ plugin: JSONObject) -> Bool {
      ContainerGates.refusalOfHostIDs(sharing: shared, ContainerSettings(driver: "docker", plugin: plugin)) == nil
    }
    let pid: JSONObject = ["allowed_modes": [["pid": ["host"], "ipc": ["container*", "sharable"]]]]
    #expect(isAllowed([.uts, .user], [:]) && !isAllowed(.pid, [:]) && !isAllowed(.ipc, [:]))
    #expect(isAllowed(.pid, pid) && !isAllowed([.pid, .ipc], pid))
    #expect(isAllowed([.pid, .ipc], ["allow_privileged": true]) && isAllowed(.ipc, ["volumes": ["enabled": true]]))
    #expect(ContainerSettings(driver: "docker", plugin: ["allowed_modes": ["net": ["host"]]]).problem != nil)
  }

  @Test func devicesAreToldByTheirNumbers() throws {
    let sys = try TemporaryFolder()
    for (minor, kind) in [(1, "ff"), (2, "08"), (3, "03")] {
      let interface: String = "\(sys.path)/dev/char/189:\(minor)/1-1:1.0"
      try Files.makeDirectories(interface)
      try Files.replace(interface + "/bInterfaceClass", with: Array("\(kind)\n".utf8))
    }
    let devices = HarmlessDevices(
      devices: "Character devices:\n 21 sg\n240 nvidia-uvm\n241 nvme\n249 watchdog\n\nBlock devices:\n250 media\n",
      misc: "122 rdma_cm\n130 watchdog\n236 device-mapper\n", sys: sys.path)
    let harmless: [(UInt32, UInt32)] = [
      (1, 3), (4, 64), (10, 200), (10, 122), (188, 0), (189, 1), (226, 128), (240, 0),
    ]
    let others: [(UInt32, UInt32)] = [
      (1, 1), (1, 4), (1, 11), (4, 1), (5, 1), (10, 130), (10, 236), (10, 237), (13, 64), (21, 0), (136, 0), (189, 2),
      (189, 3), (189, 4), (241, 0), (249, 0), (250, 0),
    ]
    #expect(harmless.filter { !devices.contains(major: $0, minor: $1) }.isEmpty)
    #expect(others.filter { devices.contains(major: $0, minor: $1) }.isEmpty)
    withExtendedLifetime(sys) {}
  }

  @Test func aDeviceThatHasBecomeAnotherIsRefused() throws {
    var plan = try Plan(.unconfined(Command("true")))
    var node = DeviceNode("/dev/zero", at: "/dev/z")
    node.number = DeviceNumber(isBlock: false, major: 1, minor: 5)
    try plan.addRules(for: [node])
    node.source = "/dev/full"
    #expect(throws: SystemError.self) { try plan.addRules(for: [node]) }
  }
}
