import Devices
import Glibc
import Linux
import TestKit
import Testing

@testable import NVIDIA

@Suite struct ReservationTests {
  private func spec(_ text: String, isJSON: Bool = false) throws(PluginError) -> CDISpec? {
    try CDISpec(Array(text.utf8), isJSON: isJSON)
  }

  @Test func aSpecReadsTheSameInJSONAndYAML() throws {
    let yaml = try #require(
      try spec(
        """
        cdiVersion: 0.5.0
        kind: nvidia.com/gpu
        containerEdits:
          env: [A=b=c]
          hooks:
          - {path: /usr/bin/nvidia-ctk, args: [nvidia-ctk, hook, create-symlinks, --link, "libcuda.so.1::/usr/lib/libcuda.so"]}
          - {path: /bin/other}
          mounts:
          - {hostPath: /a, containerPath: /b, options: [ro, bind]}
          - {hostPath: tmpfs, containerPath: /dev/shm, type: tmpfs}
        devices:
        - name: 0
          containerEdits:
            deviceNodes:
            - {path: /dev/nvidia2, major: 195, minor: 2, permissions: r}
        """))
    let json = try spec(
      """
      {"kind": "nvidia.com/gpu", "containerEdits": {"env": ["A=b=c"],
        "hooks": [{"args": ["nvidia-ctk", "hook", "create-symlinks", "--link", "libcuda.so.1::/usr/lib/libcuda.so"]},
                  {"path": "/bin/other"}],
        "mounts": [{"hostPath": "/a", "containerPath": "/b", "options": ["ro"]}, {"containerPath": "/dev/shm"}]},
       "devices": [{"name": "0", "containerEdits":
         {"deviceNodes": [{"path": "/dev/nvidia2", "major": 195, "minor": 2, "permissions": "r"}]}}]}
      """, isJSON: true)
    #expect(json == yaml)
    #expect(yaml.common.environment == ["A": "b=c"])
    #expect(yaml.common.mounts.map { [$0.hostPath, $0.taskPath, "\($0.readOnly)"] } == [["/a", "/b", "true"]])
    #expect(yaml.common.links == [CDISpec.Link(target: "libcuda.so.1", path: "/usr/lib/libcuda.so")])
    #expect(yaml.common.unsupported == ["the mount at /dev/shm", "the hook /bin/other"])
    let node = try #require(yaml.devices["0"]?.nodes.first)
    #expect(node.spec.hostPath == "/dev/nvidia2" && node.spec.cgroupPermissions == "r" && node.minor == 2)
    #expect(try spec("kind: example.com/other\ndevices: 7") == nil)
  }

  @Test(arguments: [
    ("devices: [", "line"), ("devices: 7", "not a list"), ("devices: [{}]", "name"),
    ("containerEdits: {env: [A]}", "NAME=value"), ("containerEdits: {deviceNodes: [{path: /etc/x}]}", "below /dev"),
    ("containerEdits: {mounts: [{hostPath: /a/../b, containerPath: /b}]}", "hostPath"),
  ]) func aBadSpecSaysWhatIsWrong(text: String, word: String) {
    let error = #expect(throws: PluginError.self) { try spec("kind: nvidia.com/gpu\n" + text) }
    #expect(error?.description.contains(word) == true)
  }

  @Test func aSpecMayNotNameTheNodesOfOtherDevices() {
    let gpus: [GPU] = [GPU(uuid: "a", minor: 0), GPU(uuid: "ignored", minor: 1)]
    let offer = Offer(gpu: gpus[0], index: 0, instance: nil, problem: nil)
    let nodes: [String] = ["/dev/nvidia0", "/dev/nvidia-modeset", "/dev/nvidia1", "/dev/nvidia-caps/nvidia-cap12"]
    let refused: [String] = nodes.compactMap { CDIRegistry.foreignNode(in: [$0], of: offer, own: [], among: gpus) }
    #expect(refused == ["/dev/nvidia1", "/dev/nvidia-caps/nvidia-cap12"])
  }

  @Test func graphicsTakeTheDriversFilesAndTheGPUsOwnNodes() throws {
    let root = try TemporaryFolder()
    for path in [
      "usr/share/vulkan/icd.d/nvidia_icd.json", "sys/bus/pci/devices/bus/drm/renderD129", "dev/dri/renderD128",
      "dev/dri/renderD129",
    ] { try Files.makeDirectories("\(root.path)/\(path)") }
    let offer = Offer(gpu: GPU(uuid: "a", busID: "bus"), index: 0, instance: nil, problem: nil)
    #expect(Graphics.nodes(of: offer, root: root.path).map(\.taskPath) == ["/dev/dri/renderD129"])
    #expect(Graphics.mounts(root: root.path).map(\.taskPath) == ["/usr/share/vulkan/icd.d/nvidia_icd.json"])
  }

  @Test func majorNumbersAreThoseOfCharacterDevices() {
    let devices: String = "Character devices:\n195 nvidia\n509 nvidia-uvm\n\nBlock devices:\n  8 nvidia-caps\n"
    #expect(
      ["nvidia", "nvidia-uvm", "nvidia-caps"].map { DriverProcFiles.major(of: $0, in: devices) } == [195, 509, nil])
    #expect(DriverProcFiles.word(after: ["Device", "Minor:"], in: "Model: X\nDevice Minor: \t 3\n") == "3")
  }

  @Test func onlyTheRunningDriversLibrariesAreStaged() throws {
    let folder = try TemporaryFolder(in: "/var/tmp")
    for name in [
      "libcuda.so.535.1", "libcuda.so.470.2", "libnvidia-glcore.so.470.2", "libnvidia-egl-gbm.so.1.1.0",
      "libnvidia-nvvm.so.535.1", "libnvidia-container.so.1", "libcudart.so.12", "libc.so.6",
    ] { try Files.replace("\(folder.path)/\(name)", with: Array(name.utf8)) }
    symlink("libcuda.so.470.2", "\(folder.path)/libcuda.so.1")
    symlink("nowhere", "\(folder.path)/libnvidia-ml.so.1")
    var files = DriverFiles(driverVersion: "535.1")
    files.addLibraries(in: folder.path)
    files.addMissingNames()
    // On another file system, so that it cannot be linked.
    files.addProgram("/proc/version")
    try Files.makeDirectories("\(folder.path)/data/driver-470.2-0")
    let mounts: [DeviceMount] = try files.stage(in: "\(folder.path)/data")
    #expect(
      mounts.map(\.taskPath) == ["/nvidia-driver", "/nvidia-driver/bin/version"] && mounts.allSatisfy(\.readOnly))
    let staged: String = mounts[0].hostPath
    #expect(
      try FileDescriptor.open("\(staged)/lib", [.readOnly, .directory]).entries().map(\.name).sorted() == [
        "libcuda.so", "libcuda.so.1", "libcuda.so.535.1", "libnvidia-egl-gbm.so.1.1.0", "libnvidia-nvvm.so.4",
        "libnvidia-nvvm.so.535.1",
      ])
    #expect(try Files.readText("\(staged)/lib/libcuda.so.1") == "libcuda.so.535.1")
    #expect(Files.exists("\(staged)/bin/version") && !Files.exists("\(folder.path)/data/driver-470.2-0"))
    #expect(try files.stage(in: "\(folder.path)/data") == mounts)
  }
}
