internal import Devices
internal import Linux

/// The device nodes that a GPU is used through. Missing ones are created, as nvidia-modprobe would.
struct DeviceNodes {
  let warnings: Warnings
  private let kernelDrivers: String = DriverProcFiles.read("/proc/devices")
  /// WSL 2 has no NVIDIA kernel driver. It reaches all GPUs through one node, with libraries that Windows provides.
  let isWSL: Bool = Files.exists("/dev/dxg") && !Files.exists("/proc/driver/nvidia")

  /// Fixed by the kernel's list of devices.
  private static let nvidiaMajor: UInt32 = 195
  private static let controlMinor: UInt32 = 255

  init(warnings: Warnings) { self.warnings = warnings }

  /// The nodes that all GPUs share.
  func control() throws(PluginError) -> [DeviceNodeSpec] {
    if isWSL { return [] }
    var nodes: [DeviceNodeSpec] = [try Self.ensure("/dev/nvidiactl", major: Self.nvidiaMajor, minor: Self.controlMinor)]
    let major: UInt32? = DriverProcFiles.major(of: "nvidia-uvm", in: kernelDrivers)
    for (minor, path) in ["/dev/nvidia-uvm", "/dev/nvidia-uvm-tools"].enumerated()
    where major != nil || Files.exists(path) {
      nodes.append(try Self.ensure(path, major: major, minor: UInt32(minor), isDynamic: true))
    }
    if nodes.count == 1 {
      warnings.say("the kernel module nvidia-uvm is not loaded, so CUDA will fail: modprobe nvidia-uvm")
    }
    return nodes
  }

  /// The GPU's own node, and the capability nodes of a MIG instance.
  func own(_ offer: Offer, isOnlyGPU: Bool) throws(PluginError) -> [DeviceNodeSpec] {
    if isWSL {
      throw PluginError(
        isOnlyGPU
          ? "under WSL 2 an isolated task needs a CDI spec: run nvidia-ctk cdi generate --output=/etc/cdi/nvidia.yaml"
          : "WSL 2 cannot confine a task to one of several GPUs: use the driver raw_exec")
    }

    // The index is no substitute: it would open another task's GPU.
    guard let minor = offer.gpu.minor ?? (isOnlyGPU ? 0 : nil), (0..<Int(Self.controlMinor)).contains(minor) else {
      throw PluginError("the driver does not tell the minor number of \(offer.id): describe the GPU in a CDI spec")
    }
    let node: DeviceNodeSpec = try Self.ensure("/dev/nvidia\(minor)", major: Self.nvidiaMajor, minor: UInt32(minor))
    guard let instance = offer.instance else { return [node] }
    guard let gpuInstance = instance.gpuInstance, let computeInstance = instance.computeInstance else {
      throw PluginError("NVML does not tell the GPU and compute instance of \(offer.id): describe it in a CDI spec")
    }
    let major: UInt32? = DriverProcFiles.major(of: "nvidia-caps", in: kernelDrivers)
    var nodes: [DeviceNodeSpec] = [node]
    for part in [nil, computeInstance] {
      guard let number = DriverProcFiles.capabilityMinor(gpu: minor, gpuInstance: gpuInstance, computeInstance: part)
      else { throw PluginError("/proc/driver/nvidia/capabilities has no entry for \(offer.id): was it destroyed?") }
      nodes.append(
        try Self.ensure(
          "/dev/nvidia-caps/nvidia-cap\(number)", major: major, minor: number, isDynamic: true, isReadOnly: true))
    }
    return nodes
  }

  /// - Parameter isDynamic: the major number changes when the module is loaded again, so an old node is replaced. It
  ///   could be another driver's by now.
  static func ensure(
    _ path: String, major: UInt32?, minor: UInt32, isDynamic: Bool = false, isReadOnly: Bool = false
  ) throws(PluginError) -> DeviceNodeSpec {
    var node = DeviceNodeSpec()
    (node.hostPath, node.taskPath, node.cgroupPermissions) = (path, path, isReadOnly ? "r" : "rw")
    let status: FileStatus? = try? FileStatus.of(path)
    if let status {
      guard status.kind == .characterDevice else { throw PluginError("\(path) is no character device: remove it") }
      if !isDynamic || major == nil || status.deviceMajor == major { return node }
    }
    guard let major else { throw PluginError("\(path) is missing and its kernel module is not loaded") }
    do throws(SystemError) {
      let mask: UInt32 = CurrentProcess.setUmask(0)
      defer { CurrentProcess.setUmask(mask) }
      if status != nil { try Files.remove(path) }
      try Files.makeDirectories(Files.parent(of: path))
      try FileDescriptor.open(Files.parent(of: path), [.readOnly, .directory]).makeCharacterDevice(
        fileName(of: path), permissions: isReadOnly ? 0o444 : 0o666, major: major, minor: minor)
    } catch {
      // NVIDIA's libraries make the same nodes.
      if error.errno != .fileExists { throw PluginError("\(path) is missing and cannot be created: \(error)") }
    }
    return node
  }
}

func fileName(of path: String) -> String { String(path.pathSegments.last ?? "") }
