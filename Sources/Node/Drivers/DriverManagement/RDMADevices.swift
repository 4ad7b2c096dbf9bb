internal import Async
internal import Codec
internal import Devices
internal import Drivers
internal import Linux
internal import Model
internal import Workload

/// The host's InfiniBand, RoCE and iWARP adapters, offered as one device that tasks share. NCCL, UCX and MPI choose among the
/// adapters themselves, and expect to open each one that sysfs lists.
struct RDMADevices: DeviceSource {
  /// The name of its `plugin` block.
  static let name: String = "serai-device-rdma"
  private static let directory: String = "/dev/infiniband"
  /// More than a node has tasks.
  private static let shares: Int = 10_000
  /// How a port's `state` file begins for IB_PORT_ACTIVE.
  private static let activeState: String = "4:"

  /// Its entry among the device plugins. It has no program: the agent itself reports the devices.
  static var plugin: DeviceManager.Plugin {
    var plugin = DeviceManager.Plugin(file: PluginFile(name: name, path: ""))
    plugin.isBundled = true
    return plugin
  }

  /// What precedes /dev and /sys.
  var root: String = ""

  /// Reads the `config` of its `plugin` block.
  static func isEnabled(by config: JSONObject) throws(DriverError) -> Bool {
    var decoder = ConfigDecoder(driver: name, config: config)
    let isEnabled: Bool = decoder.bool("enabled") ?? true
    try decoder.finish()
    return isEnabled
  }

  /// Tells the manager what the host has now.
  func report(to manager: DeviceManager) async {
    // Jobs that were written for an operator's own plugin must keep getting its devices.
    let isReplaced: Bool = await manager.groups.contains { $0.type == RDMA.type && $0.vendor != RDMA.vendor }
    let found: [NodeDeviceResource] = isReplaced ? [] : await BlockingPool.node.run { groups() }
    await manager.update(Self.name, groups: found, source: self)
  }

  func reserve(_ ids: [String]) async throws -> DeviceReservation {
    let paths: [String] = await BlockingPool.node.run { nodes() }
    if paths.isEmpty {
      throw ClientError(.conflict, "\(Self.directory) has no adapter any more: load the module ib_uverbs")
    }

    var reservation = DeviceReservation()
    for path in paths {
      var node = DeviceNodeSpec()
      node.hostPath = root + path
      node.taskPath = path
      reservation.devices.append(node)
    }
    return reservation
  }

  func statistics() async -> [DeviceGroupStatistics] { [] }

  /// One group, or none on a host without adapters. Blocks.
  func groups() -> [NodeDeviceResource] {
    if nodes().isEmpty { return [] }

    let states: [String] = portStates()
    var device = NodeDevice()
    device.id = "rdma0"
    device.shares = Self.shares
    device.healthy = states.isEmpty || states.contains { $0.hasPrefix(Self.activeState) }
    if !device.healthy { device.healthDescription = "no port is active: check the cables and the subnet manager" }

    var group = NodeDeviceResource()
    group.vendor = RDMA.vendor
    group.type = RDMA.type
    group.name = RDMA.model
    group.instances = [device]
    return [group]
  }

  /// The nodes for moving data. Not `umad` and `issm`, with which a task could reconfigure the whole fabric.
  private func nodes() -> [String] {
    let names: [String] = entries(of: Self.directory)
    let adapters: [String] = names.filter { $0.hasPrefix("uverbs") }
    if adapters.isEmpty { return [] }

    return (adapters + names.filter { $0 == "rdma_cm" }).map { "\(Self.directory)/\($0)" }
  }

  private func portStates() -> [String] {
    let adapters: String = "/sys/class/infiniband"
    return entries(of: adapters).flatMap { adapter in
      let ports: String = "\(adapters)/\(adapter)/ports"
      return entries(of: ports).compactMap { try? Files.readText("\(root)\(ports)/\($0)/state") }
    }
  }

  private func entries(of path: String) -> [String] {
    ((try? FileDescriptor.open(root + path, [.readOnly, .directory]).entries()) ?? []).map(\.name).sorted()
  }
}
