internal import CNVML
internal import Linux
internal import Model

// What a fingerprint learns about a GPU. Names and units of attributes are those of Nomad's plugin documentation.
extension NVML {
  /// MB/s of one PCI Express lane, by generation from 1.
  private static let laneBandwidths: [Int] = [250, 500, 985, 1969, 3938, 7563, 15125]

  /// By `nvmlBrandType_t`.
  private static let brands: [String] = [
    "unknown", "quadro", "tesla", "nvs", "grid", "geforce", "titan", "vapps", "vpc", "vcs", "vws", "cloudgaming",
    "quadrortx", "nvidiartx", "nvidia", "geforcertx", "titanrtx",
  ]

  /// Fills in everything beyond the UUID and the name.
  /// - Parameter earlier: the attributes of the last description.
  func describe(_ device: Device, into gpu: inout GPU, earlier: [String: DeviceAttribute]) {
    let f: serai_nvml = functions
    let pci: serai_nvml_pci? = optional(serai_nvml_pci()) {
      f.nvmlDeviceGetPciInfo_v3?(device, $0) ?? f.nvmlDeviceGetPciInfo_v2?(device, $0)
    }
    gpu.busID = pci.map(Self.busID) ?? ""
    gpu.minor = number { f.nvmlDeviceGetMinorNumber?(device, $0) } ?? DriverProcFiles.minor(of: gpu.uuid)
    var attributes: [String: DeviceAttribute] = sizes(of: device)
    attributes["power"] = number { f.nvmlDeviceGetPowerManagementLimit?(device, $0) }
      .map { DeviceAttribute($0 / 1000, unit: "W") }
    for (name, clock) in [("cores_clock", SERAI_NVML_CLOCK_GRAPHICS), ("memory_clock", SERAI_NVML_CLOCK_MEM)] {
      // The current clock changes with the load, and every change would register the node again.
      let highest: Int? = number { f.nvmlDeviceGetMaxClockInfo?(device, clock.rawValue, $0) }
      if highest == nil, let known = earlier[name] {
        attributes[name] = known
      } else if let megahertz = highest ?? number({ f.nvmlDeviceGetClockInfo?(device, clock.rawValue, $0) }) {
        attributes[name] = DeviceAttribute(megahertz, unit: "MHz")
      }
    }
    if let generation = number({ f.nvmlDeviceGetMaxPcieLinkGeneration?(device, $0) }),
      let lanes = number({ f.nvmlDeviceGetMaxPcieLinkWidth?(device, $0) }),
      Self.laneBandwidths.indices.contains(generation - 1)
    {
      attributes["pci_bandwidth"] = DeviceAttribute(Self.laneBandwidths[generation - 1] * lanes, unit: "MB/s")
    }
    let display: Int? =
      number { f.nvmlDeviceGetDisplayMode?(device, $0) } ?? number { f.nvmlDeviceGetDisplayActive?(device, $0) }
    let persistence: Int? = number { f.nvmlDeviceGetPersistenceMode?(device, $0) }
    for (name, state) in [("display_state", display), ("persistence_mode", persistence)] {
      attributes[name] = state.map { DeviceAttribute(text: $0 == 0 ? "Disabled" : "Enabled") }
    }
    var minorVersion: Int32 = 0
    if let major = optional(Int32(0), { f.nvmlDeviceGetCudaComputeCapability?(device, $0, &minorVersion) }) {
      attributes["compute_capability"] = DeviceAttribute(text: "\(major).\(minorVersion)")
    }
    attributes["numa_node"] = numaNode(of: device, busID: gpu.busID).map { DeviceAttribute($0) }
    gpu.attributes = attributes
    gpu.linkPeers = linkPeers(of: device)
    gpu.brand = number { f.nvmlDeviceGetBrand?(device, $0) }.map { Self.brands[$0 < Self.brands.count ? $0 : 0] } ?? ""
    gpu.findings = examine(device)
    guard let instances = migInstances(of: device) else { return }
    gpu.isInMIGMode = true
    gpu.instances = instances.map { index, handle, uuid in
      var instance = MIGInstance(uuid: uuid, index: index, attributes: sizes(of: handle))
      instance.gpuInstance = number { f.nvmlDeviceGetGpuInstanceId?(handle, $0) }
      instance.computeInstance = number { f.nvmlDeviceGetComputeInstanceId?(handle, $0) }
      instance.name = (try? name(of: handle)) ?? gpu.name
      // A job that names the whole model must not get a slice of it.
      if instance.name == gpu.name {
        instance.name += " MIG" + (instance.attributes["memory"]?.int.map { " \(($0 + 1023) / 1024)gb" } ?? "")
      }
      return instance
    }
  }

  /// Nil for a GPU that is not in MIG mode. The indexes have gaps.
  func migInstances(of device: Device) -> [(index: Int, handle: Device, uuid: String)]? {
    var pending: UInt32 = 0
    let mode: UInt32? = optional(0) { functions.nvmlDeviceGetMigMode?(device, $0, &pending) }
    guard mode == SERAI_NVML_DEVICE_MIG_ENABLE.rawValue else { return nil }
    let count: Int = min(number { functions.nvmlDeviceGetMaxMigDeviceCount?(device, $0) } ?? 8, 64)
    return (0..<count).compactMap { index in
      guard
        let handle = optional(
          Device.none, { functions.nvmlDeviceGetMigDeviceHandleByIndex?(device, UInt32(index), $0) }),
        let uuid = try? uuid(of: handle)
      else { return nil }
      return (index, handle, uuid)
    }
  }

  private func sizes(of device: Device) -> [String: DeviceAttribute] {
    var sizes: [String: DeviceAttribute] = [:]
    sizes["memory"] = memory(of: device).map { DeviceAttribute($0.total >> 20, unit: "MiB") }
    sizes["bar1"] = bar1(of: device).map { DeviceAttribute($0.total >> 20, unit: "MiB") }
    return sizes
  }

  func memory(of device: Device) -> serai_nvml_memory? {
    if let memory = optional(serai_nvml_memory(), { functions.nvmlDeviceGetMemoryInfo?(device, $0) }) { return memory }
    var request = serai_nvml_memory_v2()
    request.version = SERAI_NVML_MEMORY_V2.rawValue
    if let memory = optional(request, { functions.nvmlDeviceGetMemoryInfo_v2?(device, $0) }) {
      return serai_nvml_memory(total: memory.total, free: memory.free, used: memory.used)
    }

    // A GPU without memory of its own, such as GB10, declines the query.
    var unused: serai_nvml_memory = .init()
    let result: UInt32? = functions.nvmlDeviceGetMemoryInfo?(device, &unused)
    return result == SERAI_NVML_ERROR_NOT_SUPPORTED.rawValue ? Self.hostMemory() : nil
  }

  private static func hostMemory() -> serai_nvml_memory? {
    let text: String = DriverProcFiles.read("/proc/meminfo")
    func bytes(_ key: Substring) -> UInt64? {
      DriverProcFiles.word(after: [key], in: text).flatMap { UInt64($0) }.map { kibibytes in kibibytes << 10 }
    }

    guard let total = bytes("MemTotal:"), let free = bytes("MemAvailable:") else { return nil }
    return serai_nvml_memory(total: total, free: free, used: total - min(free, total))
  }

  func bar1(of device: Device) -> serai_nvml_bar1? {
    optional(serai_nvml_bar1()) { functions.nvmlDeviceGetBAR1MemoryInfo?(device, $0) }
  }

  private func linkPeers(of device: Device) -> [String] {
    var peers: Set<String> = []
    for link in 0..<SERAI_NVML_NVLINK_MAX_LINKS.rawValue {
      guard let state = number({ functions.nvmlDeviceGetNvLinkState?(device, link, $0) }), state != 0,
        let peer = optional(serai_nvml_pci(), { functions.nvmlDeviceGetNvLinkRemotePciInfo_v2?(device, link, $0) })
      else { continue }
      peers.insert(Self.busID(peer))
    }
    return peers.sorted()
  }

  /// The node of the processors next to it.
  private func numaNode(of device: Device, busID: String) -> Int? {
    let listed: String? = busID.isEmpty ? nil : try? Files.readText("/sys/bus/pci/devices/\(busID)/numa_node")
    if let node = listed.flatMap({ Int($0.prefix { $0 != "\n" }) }), node >= 0 { return node }
    let scope: UInt32 = SERAI_NVML_AFFINITY_SCOPE_NODE.rawValue
    if let nodes = optional(UInt(0), { functions.nvmlDeviceGetMemoryAffinity?(device, 1, $0, scope) }), nodes != 0 {
      return nodes.trailingZeroBitCount
    }
    return number { functions.nvmlDeviceGetNumaNodeId?(device, $0) }.flatMap { $0 < 1 << 16 ? $0 : nil }
  }

  /// NVML writes the domain with eight digits and in upper case; sysfs, which `numa` placement goes by, does not.
  static func busID(_ pci: serai_nvml_pci) -> String {
    func hex(_ value: UInt32, _ width: Int) -> String {
      let digits = String(value, radix: 16)
      return String(repeating: "0", count: max(width - digits.count, 0)) + digits
    }
    let text: String = withUnsafeBytes(of: pci.id) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
    let written: [UInt32] = text.split { $0 == ":" || $0 == "." }.compactMap { UInt32($0, radix: 16) }
    let parts: [UInt32] = written.count == 4 ? written : [pci.domain, pci.bus, pci.device, 0]
    return "\(hex(parts[0], 4)):\(hex(parts[1], 2)):\(hex(parts[2], 2)).\(hex(parts[3], 1))"
  }
}
