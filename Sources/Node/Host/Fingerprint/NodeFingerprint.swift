package import ClientConfig
internal import Codec
internal import Glibc
internal import Linux
package import Model
internal import Net
internal import Workload

/// What this host is, as constraints see it. `init` reads everything, then `apply` makes a `Node` of it.
package struct NodeFingerprint: Sendable {
  package var processor: ProcessorInfo
  package var memory: MemoryInfo
  var operatingSystem: OperatingSystem
  var cgroups: CgroupMounts
  var mounts: [Proc.MountInfo] = []
  var storage: StorageInfo?
  var diskMechanism: DiskPolicy.Mechanism = .measurement
  var kernelVersion = ""
  var machine = ""
  package var hostname = ""
  var landlockVersion: Int32? = Landlock.version
  var route: RouteTable.Default?
  var addresses: [InterfaceAddress] = []
  /// Mbit/s by interface; virtual ones have none.
  var linkSpeeds: [String: Int] = [:]
  var hardwareAddresses: [String: String] = [:]
  var topology = ProcessorTopology()
  /// What is in use of the space that the servers have booked. It is not free, but the scheduler subtracts it already.
  package var allocatedBytesInUse: Int = 0

  /// Reads the host. Blocks on /proc and /sys.
  package init(configuration: ClientConfiguration) {
    processor = ProcessorInfo(cpuinfo: HostFiles.text("/proc/cpuinfo") ?? "", sysfs: "/sys")
    memory = MemoryInfo(meminfo: HostFiles.text("/proc/meminfo") ?? "")
    operatingSystem = OperatingSystem(
      osRelease: HostFiles.text("/etc/os-release") ?? HostFiles.text("/usr/lib/os-release") ?? "",
      debianVersion: HostFiles.line("/etc/debian_version"))
    mounts = HostFiles.mounts
    cgroups = CgroupMounts(mounts)
    storage = StorageInfo(ofDirectory: configuration.allocationDirectory)
    diskMechanism = SizedDisk.mechanism(in: configuration.allocationDirectory)
    kernelVersion = HostFiles.line("/proc/sys/kernel/osrelease")
    machine = HostFiles.line("/proc/sys/kernel/arch")
    if machine.isEmpty { machine = Self.machineOfThisBuild }
    hostname = HostFiles.line("/proc/sys/kernel/hostname")
    topology = ProcessorTopology(
      sysfs: "/sys", cores: processor.logicalCores)
    route = RouteTable.defaultRoute(route: HostFiles.text("/proc/net/route") ?? "")
    // The bridge and the veths come and go with allocations, and must not change the node's address.
    addresses = InterfaceAddress.ofThisHost().filter { address in
      let isOurs =
        address.interface == configuration.networks.bridgeName
        || address.isLinkLocal && address.interface.hasPrefix("veth")
      return !isOurs || [configuration.networkInterface, route?.interface].contains(address.interface)
    }
    for interface in Set(addresses.map(\.interface)) {
      if let speed = HostFiles.number("/sys/class/net/\(interface)/speed"), speed > 0 { linkSpeeds[interface] = speed }
      hardwareAddresses[interface] = HostFiles.line("/sys/class/net/\(interface)/address")
    }
  }

  /// The same host with its present free space. Blocks on the disk.
  package func withCurrentStorage(_ configuration: ClientConfiguration) -> NodeFingerprint {
    var current = self
    // The mount table is not read again: on a host with many mounts that takes milliseconds.
    current.storage = StorageInfo(ofDirectory: configuration.allocationDirectory, among: [])
    current.storage?.volume = storage?.volume ?? ""
    current.storage?.mountPoint = storage?.mountPoint ?? ""
    return current
  }

  /// Whether two looks at the same host differ in something that matters to placements or to users.
  package static func differ(_ one: Node, _ other: Node) -> Bool {
    func steady(_ node: Node) -> Node {
      var node = node
      node.attributes["unique.storage.bytesfree"] = nil
      node.nodeResources?.disk.diskMB = 0
      node.resources?.diskMB = 0
      for name in node.drivers.keys { node.drivers[name]?.updateTime = .zeroValue }
      return node
    }
    return steady(one) != steady(other)
      || differ(diskMB: one.nodeResources?.disk.diskMB ?? 0, other.nodeResources?.disk.diskMB ?? 0)
  }

  /// Free space moves all the time: only a change by a tenth, and by more than 16 MiB, is worth a registration.
  package static func differ(diskMB one: Int64, _ other: Int64) -> Bool {
    max(one, other) - min(one, other) > max(min(one, other) / 10, 16)
  }

  /// The disk capacity that the node offers.
  package static func diskMB(_ storage: StorageInfo?, allocatedBytesInUse: Int, _ configuration: ClientConfiguration)
    -> Int64
  {
    let usable: Int = min((storage?.freeBytes ?? 0) + allocatedBytesInUse, storage?.totalBytes ?? 0)
    let free: Int = configuration.diskFreeMB > 0 ? configuration.diskFreeMB : max(usable, 0) >> 20
    return Int64(configuration.diskTotalMB > 0 ? min(free, configuration.diskTotalMB) : free)
  }

  /// /proc/sys/kernel/arch is as young as Linux 6.1.
  private static var machineOfThisBuild: String {
    #if arch(x86_64)
      "x86_64"
    #elseif arch(arm64)
      "aarch64"
    #else
      ""
    #endif
  }

  /// The address that stands for the node: of the interface asked for, else of the default route's, else the first that
  /// others can reach, else loopback. Global before link-local, then the preferred family.
  func mainAddress(interface: String, family: String = "") -> InterfaceAddress? {
    let wanted = interface.isEmpty ? (route?.interface ?? "") : interface
    let ranked = ranked(preferring: family)
    return ranked.first { $0.interface == wanted } ?? ranked.first
  }

  private func ranked(preferring family: String) -> [InterfaceAddress] {
    func rank(_ address: InterfaceAddress) -> Int {
      (address.isLoopback ? 4 : 0) + (address.isLinkLocal ? 2 : 0)
        + ((address.family == .ipv6) == (family == "ipv6") ? 0 : 1)
    }
    return addresses.sorted { rank($0) < rank($1) }
  }

  /// Fills in everything about the node that the host and the configuration decide.
  package func apply(to node: inout Node, configuration: ClientConfiguration) {
    node.name = configuration.nodeName.isEmpty ? hostname : configuration.nodeName
    node.datacenter = configuration.datacenter
    node.nodeClass = configuration.nodeClass
    node.nodePool = configuration.nodePool
    node.meta = configuration.meta
    node.httpAddr = configuration.httpAddress
    node.tlsEnabled = configuration.tlsEnabled
    node.hostVolumes = configuration.hostVolumes
    node.nodeMaxAllocs = configuration.nodeMaxAllocations
    node.hostNetworks = Dictionary(configuration.hostNetworks.map { ($0.name, $0) }) { first, _ in first }
    let main = mainAddress(interface: configuration.networkInterface, family: configuration.networks.preferredFamily)
    node.attributes = attributes(configuration: configuration, main: main)
    node.nodeResources = resources(configuration: configuration, main: main)
    node.reservedResources = reserved(configuration)
    let has = node.nodeResources ?? NodeResources()
    let keeps = node.reservedResources ?? NodeReservedResources()
    DiskPolicy(diskMechanism, enforcesAll: configuration.enforcesEphemeralDisk).describe(&node)
    var total = Self.sums(cpu: has.cpu.cpuShares, memory: has.memory.memoryMB, disk: has.disk.diskMB)
    total.networks = has.networks
    node.resources = total
    node.reserved = Self.sums(cpu: keeps.cpu.cpuShares, memory: keeps.memory.memoryMB, disk: keeps.disk.diskMB)
  }

  /// The form that older API clients read.
  private static func sums(cpu: Int64, memory: Int64, disk: Int64) -> Resources {
    var resources = Resources()
    resources.cpu = Int(cpu)
    resources.memoryMB = Int(memory)
    resources.diskMB = Int(disk)
    (resources.cores, resources.memoryMaxMB, resources.iops, resources.secretsMB) = (0, 0, 0, 0)
    return resources
  }

  private func attributes(configuration: ClientConfiguration, main: InterfaceAddress?) -> [String: String] {
    let architecture = OperatingSystem.architecture(machine: machine)
    let compute = configuration.cpuTotalCompute > 0 ? configuration.cpuTotalCompute : processor.totalComputeMHz
    var attributes = [
      "kernel.name": "linux", "kernel.version": kernelVersion, "kernel.arch": machine,
      "arch": architecture, "cpu.arch": architecture,
      "cpu.numcores": String(processor.logicalCores), "cpu.reservablecores": String(processor.logicalCores),
      "cpu.frequency": String(processor.frequencyMHz), "cpu.totalcompute": String(compute),
      "cpu.usablecompute": String(max(compute - reservedMHz(configuration), 0)),
      "memory.totalbytes": String(
        configuration.memoryTotalMB > 0 ? configuration.memoryTotalMB << 20 : memory.total),
      "os.name": operatingSystem.name, "os.version": operatingSystem.version,
      "os.signals": SignalNames.all.map(\.name).sorted().joined(separator: ","),
      "unique.hostname": hostname,
      "nomad.version": configuration.compatibleNomadVersion, "serai.version": configuration.version,
      // Nomad adds a constraint on the first to every job with a service, and exported jobs carry it.
      "nomad.service_discovery": "true",
      "nomad.bridge.hairpin_mode": String(configuration.networks.hairpin == true),
      "nomad.revision": "serai-\(configuration.version)",
    ]
    attributes["numa.node.count"] = String(topology.nodeIDs.count)
    for node in topology.nodeIDs {
      attributes["numa.node\(node).cores"] = CoreList.text(
        topology.cores.filter { $0.nodeID == node }.map(\.coreID))
    }
    if !processor.modelName.isEmpty { attributes["cpu.modelname"] = processor.modelName }
    if let landlockVersion { attributes["kernel.landlock"] = "v\(landlockVersion)" }
    if cgroups.layout != .none {
      attributes["os.cgroups.version"] = cgroups.layout == .unified ? "2" : "1"
      attributes["unique.cgroup.mountpoint"] = cgroups.mountPoint
      attributes["unique.cgroup.version"] = cgroups.layout.rawValue
    }
    attributes["unique.network.ip-address"] = main?.address
    attributes["unique.network.interface"] = main?.interface
    let routable: [String] = addresses.filter { !$0.isLoopback && !$0.isLinkLocal }.map(\.address)
    if !routable.isEmpty { attributes[NetworkAttribute.addresses] = routable.sorted().joined(separator: ",") }
    if !configuration.httpAddress.isEmpty { attributes["unique.advertise.address"] = configuration.httpAddress }
    if let storage {
      attributes["unique.storage.volume"] = storage.volume
      attributes["unique.storage.bytestotal"] = String(storage.totalBytes)
      attributes["unique.storage.bytesfree"] = String(storage.freeBytes)
    }
    return attributes
  }

  private func resources(configuration: ClientConfiguration, main: InterfaceAddress?) -> NodeResources {
    var resources = NodeResources()
    resources.cpu.cpuShares = Int64(
      configuration.cpuTotalCompute > 0 ? configuration.cpuTotalCompute : processor.totalComputeMHz)
    resources.cpu.totalCpuCores = processor.logicalCores
    resources.cpu.reservableCpuCores = topology.cores.map(\.coreID)
    if !configuration.reservableCores.isEmpty {
      let chosen = Set(CoreList.cores(configuration.reservableCores))
      resources.cpu.reservableCpuCores.removeAll { !chosen.contains($0) }
    }
    var processors = NodeProcessorResources()
    processors.topology = topology
    resources.processors = processors
    resources.memory.memoryMB = Int64(
      configuration.memoryTotalMB > 0 ? configuration.memoryTotalMB : memory.total / (1 << 20))
    resources.disk.diskMB = Self.diskMB(storage, allocatedBytesInUse: allocatedBytesInUse, configuration)
    resources.minDynamicPort = configuration.minimumDynamicPort
    resources.maxDynamicPort = configuration.maximumDynamicPort
    if let main {
      var network = NetworkResource()
      network.mode = "host"
      network.device = main.interface
      network.ip = main.address
      network.cidr = "\(main.address)/\(main.family == .ipv4 ? 32 : 128)"
      network.mBits = speed(of: main.interface, configuration)
      resources.networks = [network]
    }
    resources.nodeNetworks = nodeNetworks(configuration: configuration, main: main)
    return resources
  }

  private func speed(of interface: String, _ configuration: ClientConfiguration) -> Int {
    // 1000 where the link does not tell, as Nomad documents for `network_speed`.
    configuration.networkSpeed > 0 ? configuration.networkSpeed : linkSpeeds[interface] ?? 1000
  }

  private func nodeNetworks(configuration: ClientConfiguration, main: InterfaceAddress?) -> [NodeNetworkResource] {
    var networks: [NodeNetworkResource] = []
    for interface in Set(addresses.map(\.interface)).sorted() {
      var network = NodeNetworkResource()
      network.mode = "host"
      network.device = interface
      network.macAddress = hardwareAddresses[interface] ?? ""
      network.speed = speed(of: interface, configuration)
      for address in ranked(preferring: configuration.networks.preferredFamily) where address.interface == interface {
        for alias in aliases(of: address, main: main, configuration) {
          var entry = NodeNetworkAddress()
          entry.family = address.family.rawValue
          entry.alias = alias.name
          entry.address = address.address
          entry.reservedPorts = alias.reservedPorts
          entry.gateway = route?.interface == interface ? route?.gateway ?? "" : ""
          network.addresses.append(entry)
        }
      }
      if !network.addresses.isEmpty { networks.append(network) }
    }
    return networks
  }

  /// The names under which jobs can ask for ports of an address: `default` for the node's own and the others of its
  /// interface and family, and configured networks.
  private func aliases(
    of address: InterfaceAddress, main: InterfaceAddress?, _ configuration: ClientConfiguration
  ) -> [(name: String, reservedPorts: String)] {
    let isDefault: Bool =
      address == main
      || address.interface == main?.interface && address.family == main?.family && !address.isLinkLocal
    var names: [(String, String)] = isDefault ? [("default", configuration.reserved.ports)] : []
    for network in configuration.hostNetworks {
      let sameInterface = network.interface.isEmpty || network.interface == address.interface
      let sameNetwork =
        network.cidr.isEmpty || IPAddress(address.address).map { IPNetwork(network.cidr)?.contains($0) == true } == true
      let usable = !address.isLinkLocal && (!network.interface.isEmpty || !network.cidr.isEmpty)
      if sameInterface && sameNetwork && usable { names.append((network.name, network.reservedPorts)) }
    }
    return names
  }

  /// What is kept of the processors' power: that of the cores that are kept counts, where it is more than what is named.
  private func reservedMHz(_ configuration: ClientConfiguration) -> Int {
    let kept = Set(CoreList.cores(configuration.reserved.cores)).intersection(topology.cores.map(\.coreID))
    let compute = configuration.cpuTotalCompute > 0 ? configuration.cpuTotalCompute : processor.totalComputeMHz
    return max(configuration.reserved.cpuMHz, kept.count * (compute / max(processor.logicalCores, 1)))
  }

  private func reserved(_ configuration: ClientConfiguration) -> NodeReservedResources {
    let reserved = configuration.reserved
    var result = NodeReservedResources()
    result.cpu.cpuShares = Int64(reservedMHz(configuration))
    result.cpu.reservedCpuCores = CoreList.cores(reserved.cores)
    result.memory.memoryMB = Int64(reserved.memoryMB)
    result.disk.diskMB = Int64(reserved.diskMB)
    result.networks.reservedHostPorts = reserved.ports
    return result
  }
}

extension HostFiles {
  /// The first line of a file, "" when it cannot be read.
  static func line(_ path: String) -> String { trimmed(text(path)?.split(separator: "\n").first ?? "") }
}
