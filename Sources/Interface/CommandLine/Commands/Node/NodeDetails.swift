internal import Codec
internal import Model

/// What `node status` prints of one node.
struct NodeDetails {
  private let invocation: Invocation
  private var client: APIClient { invocation.client }
  private var terminal: Terminal { invocation.terminal }
  private var isVerbose: Bool { invocation.has("verbose") }

  init(_ invocation: Invocation) { self.invocation = invocation }

  func show(_ prefix: String) throws -> Int32 {
    let node = try invocation.node(prefix, .reading)
    if try invocation.printedRaw(JSON.encode(node)) { return 0 }
    // The node may be out of reach: its own figures are then left out.
    let stats: HostStats? = try? client.get("/v1/client/stats", ["node_id": node.id.description])
    let allocations: [Allocation] = try client.allocations(onNode: node.id)
    terminal.print(Table.keyValues(identity(node, stats) + (isVerbose ? [] : summaries(node))))
    if isVerbose { printTables(node) }
    printUnavailableNetworks(node)
    if !invocation.has("short") {
      printEvents(node)
      printAllocated(node, allocations)
      printDevices(node, allocations)
      printData(node)
      if let stats {
        printUsed(node, allocations)
        printHost(stats, node)
        if invocation.has("stats") { printFigures(stats) }
      }
    }
    printAllocations(allocations)
    if isVerbose {
      printDeviceAttributes(node)
      section("Attributes", Table.keyValues(node.attributes.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }))
      section("Meta", Table.keyValues(node.meta.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }))
    }
    return 0
  }

  private func section(_ title: String, _ text: Printed) {
    terminal.print("\n" + terminal.bold(Printed(title)))
    if !text.isEmpty { terminal.print(text) }
  }

  // MARK: Who it is

  private func identity(_ node: Node, _ stats: HostStats?) -> [(key: String, value: String)] {
    [
      ("ID", node.id.description), ("Name", node.name), ("Node Pool", node.nodePool), ("Class", node.nodeClass),
      ("DC", node.datacenter), ("Drain", "\(node.drain)"), ("Eligibility", node.schedulingEligibility.rawValue),
      ("Status", node.status.rawValue),
      ("Version", node.attributes["serai.version"] ?? node.attributes["nomad.version"] ?? ""),
      ("CSI Controllers", node.csiControllerPlugins.keys.sorted().joined(separator: ",")),
      ("CSI Drivers", node.csiNodePlugins.keys.sorted().joined(separator: ",")),
    ] + (stats.map { [("Uptime", Nanoseconds.seconds(Int64(clamping: $0.uptime)).description)] } ?? [])
  }

  private func summaries(_ node: Node) -> [(key: String, value: String)] {
    let drivers = node.drivers.sorted { $0.key < $1.key }.filter { $0.value.detected }
    return [
      ("Host Volumes", node.hostVolumes.keys.sorted().joined(separator: ",")),
      ("Host Networks", node.hostNetworks.keys.sorted().joined(separator: ",")),
      ("Driver Status", drivers.map { $0.value.healthy ? $0.key : "\($0.key) (unhealthy)" }.joined(separator: ",")),
    ]
  }

  /// The same with all that is known of each.
  private func printTables(_ node: Node) {
    let volumes = node.hostVolumes.sorted { $0.key < $1.key }.map { name, volume in
      [name, "\(volume.readOnly)", volume.path]
    }
    section("Host Volumes", Table.columns(["Name", "ReadOnly", "Source"], volumes))
    // The caller may lack the right to list volumes.
    if node.hasCSIPlugins,
      let claimed: [CSIVolumeListStub] = try? invocation.client.get(
        "/v1/volumes", ["type": "csi", "node_id": node.id.description], namespace: "*"), !claimed.isEmpty
    {
      section("CSI Volumes", csiVolumeTable(claimed))
    }
    let networks = node.hostNetworks.sorted { $0.key < $1.key }.map { name, network in
      [name, network.cidr, network.interface, network.reservedPorts]
    }
    section("Host Networks", Table.columns(["Name", "CIDR", "Interface", "ReservedPorts"], networks))
    let drivers = node.drivers.sorted { $0.key < $1.key }.map { name, driver in
      [
        name, "\(driver.detected)", "\(driver.healthy)", driver.healthDescription,
        TimeText.absolute(nanoseconds: driver.updateTime.nanoseconds),
      ]
    }
    section("Drivers", Table.columns(["Driver", "Detected", "Healthy", "Message", "Time"], drivers))
  }

  /// What keeps the node from offering a network mode, with what to do about it.
  private func printUnavailableNetworks(_ node: Node) {
    let prefix = NetworkAttribute.problemPrefix
    let rows = node.attributes.filter { $0.key.hasPrefix(prefix) }.sorted { $0.key < $1.key }.map {
      [String($0.key.dropFirst(prefix.count)), $0.value]
    }
    if !rows.isEmpty { section("Unavailable Networks", Table.columns(["Mode", "Reason"], rows)) }
  }

  private func printData(_ node: Node) {
    let items = client.data(onNode: node.id)
    if !items.isEmpty { section("Data", NodeData.table(items, invocation)) }
  }

  private func printEvents(_ node: Node) {
    let rows = node.events.reversed().map { event in
      let details = event.details.sorted { $0.key < $1.key }.map { "\($0.key): \($0.value)" }
      return [TimeText.absolute(nanoseconds: event.timestamp.nanoseconds), event.subsystem, event.message]
        + (isVerbose ? [details.joined(separator: ", ")] : [])
    }
    section("Node Events", Table.columns(["Time", "Subsystem", "Message"] + (isVerbose ? ["Details"] : []), rows))
  }

  private func printDeviceAttributes(_ node: Node) {
    let groups = node.nodeResources?.devices ?? []
    if groups.isEmpty { return }
    let blocks = groups.map { device in
      Table.keyValues(
        [("Device Group", "\(device.vendor)/\(device.type)/\(device.name)")]
          + device.attributes.sorted { $0.key < $1.key }.map { ($0.key, DeviceStatsText.text($0.value)) }
          + device.instances.flatMap { instance in
            instance.attributes.sorted { $0.key < $1.key }.map {
              ("\($0.key)[\(instance.id)]", DeviceStatsText.text($0.value))
            }
          })
    }
    section("Device Group Attributes", blocks.joined(separator: "\n\n"))
  }

  // MARK: What it has to give

  private func printAllocated(_ node: Node, _ allocations: [Allocation]) {
    guard let total = node.nodeResources else { return }
    let running = allocations.filter { $0.takesRoom }
    let resources = running.compactMap(\.allocatedResources)
    let tasks = resources.flatMap { $0.tasks.values }
    let cpu = tasks.reduce(0) { $0 + $1.cpu.cpuShares }
    let memory = tasks.reduce(0) { $0 + $1.memory.memoryMB }
    let disk = resources.reduce(0) { $0 + $1.shared.diskMB }
    let usable = usable(total, node.reservedResources)
    section(
      "Allocated Resources",
      Table.columns(
        ["CPU", "Memory", "Disk"],
        [
          [
            "\(cpu)/\(usable.cpu) MHz", "\(bytesText(Int(memory) << 20))/\(usable.memory)",
            "\(bytesText(Int(disk) << 20))/\(usable.disk)",
          ]
        ]))
  }

  /// Each device with its health and how many of its slots are held.
  private func printDevices(_ node: Node, _ allocations: [Allocation]) {
    let held: [AllocatedDeviceResource] = allocations.filter {
      $0.takesRoom
    }
    .compactMap(\.allocatedResources).flatMap { $0.tasks.values.flatMap(\.devices) }
    var rows: [[String]] = []
    for group in node.nodeResources?.devices ?? [] {
      let ids: [String] = held.filter { ($0.vendor, $0.type, $0.name) == (group.vendor, group.type, group.name) }
        .flatMap(\.deviceIDs)
      for device in group.instances {
        let holders: Int = ids.count { $0 == device.id }
        rows.append([
          "\(group.vendor)/\(group.type)/\(group.name)[\(device.id)]", "\(device.healthy)",
          "\(holders)/\(device.slots)", device.healthDescription,
        ])
      }
    }
    if !rows.isEmpty { section("Devices", Table.columns(["Device", "Healthy", "Allocated", "Message"], rows)) }
  }

  /// What is left when the host has its part.
  private func usable(_ total: NodeResources, _ reserved: NodeReservedResources?) -> (
    cpu: Int64, memory: String, disk: String
  ) {
    let reserved = reserved ?? NodeReservedResources()
    return (
      total.cpu.cpuShares - reserved.cpu.cpuShares,
      bytesText(Int(total.memory.memoryMB - reserved.memory.memoryMB) << 20),
      bytesText(Int(total.disk.diskMB - reserved.disk.diskMB) << 20)
    )
  }

  /// What the tasks really use, as the node itself says.
  private func printUsed(_ node: Node, _ allocations: [Allocation]) {
    guard let total = node.nodeResources else { return }
    var (ticks, memory) = (0.0, UInt64(0))
    var users: [(ticks: Double, row: [String])] = []
    for allocation in allocations where allocation.clientStatus == .running {
      // One that ends meanwhile uses nothing any more.
      let usage: AllocResourceUsage? = try? client.get("/v1/client/allocation/\(allocation.id)/stats")
      guard let tasks = usage?.tasks.values.compactMap(\.resourceUsage) else { continue }

      let ownTicks = tasks.reduce(0) { $0 + ($1.cpuStats?.totalTicks ?? 0) }
      let ownMemory = tasks.compactMap(\.memoryStats).reduce(UInt64(0)) { $0 + ($1.rss > 0 ? $1.rss : $1.usage) }
      ticks += ownTicks
      memory += ownMemory

      let figures = ["\(Int(ownTicks.rounded())) MHz", bytesText(Int(clamping: ownMemory))]
      let row = [invocation.shown(allocation.id), allocation.name] + figures + PressureText.cells(usage?.resourceUsage)
      users.append((ownTicks, row))
    }
    let usable = usable(total, node.reservedResources)
    section(
      "Allocation Resource Utilization",
      Table.columns(
        ["CPU", "Memory"],
        [["\(Int(ticks.rounded()))/\(usable.cpu) MHz", "\(bytesText(Int(clamping: memory)))/\(usable.memory)"]]))

    if users.isEmpty { return }
    let rows = users.sorted { $0.ticks > $1.ticks }.map(\.row)
    section("Utilization by Allocation", Table.columns(["ID", "Name", "CPU", "Memory"] + PressureText.header, rows))
  }

  private func printHost(_ stats: HostStats, _ node: Node) {
    func bytes(_ value: UInt64) -> String { bytesText(Int(clamping: value)) }
    section(
      "Host Resource Utilization",
      Table.columns(
        ["CPU", "Memory", "Disk"],
        [
          [
            "\(Int(stats.cpuTicksConsumed.rounded()))/\(node.nodeResources?.cpu.cpuShares ?? 0) MHz",
            "\(bytes(stats.memory.used))/\(bytes(stats.memory.total))",
            stats.allocDirStats.map { "\(bytes($0.used))/\(bytes($0.size))" } ?? "",
          ]
        ]))
    if !stats.deviceStats.isEmpty {
      section("Device Resource Utilization", Table.keyValues(DeviceStatsText.summary(stats.deviceStats)))
    }
  }

  /// Every figure of the host: a block for each core, file system and device.
  private func printFigures(_ stats: HostStats) {
    func percent(_ value: Double) -> String {
      let hundredths = Int((value * 100).rounded())
      return "\(hundredths / 100).\(hundredths % 100 < 10 ? "0" : "")\(hundredths % 100)%"
    }
    func bytes(_ value: UInt64) -> String { bytesText(Int(clamping: value)) }
    func blocks(_ items: [[(key: String, value: String)]]) -> Printed {
      items.map { Table.keyValues($0) }.joined(separator: "\n\n")
    }
    if !stats.deviceStats.isEmpty {
      section(
        "Device Stats", blocks(DeviceStatsText.details(stats.deviceStats).map { [("Device", $0.device)] + $0.rows }))
    }
    section(
      "CPU Stats",
      blocks(
        stats.cpu.map {
          [("CPU", $0.cpu), ("User", percent($0.user)), ("System", percent($0.system)), ("Idle", percent($0.idle))]
        }))
    let memory = stats.memory
    section(
      "Memory Stats",
      Table.keyValues([
        ("Total", bytes(memory.total)), ("Available", bytes(memory.available)), ("Used", bytes(memory.used)),
        ("Free", bytes(memory.free)),
      ]))
    section(
      "Disk Stats",
      blocks(
        stats.diskStats.map {
          [
            ("Device", $0.device), ("MountPoint", $0.mountpoint), ("Size", bytes($0.size)), ("Used", bytes($0.used)),
            ("Available", bytes($0.available)), ("Used Percent", percent($0.usedPercent)),
            ("Inodes Percent", percent($0.inodesUsedPercent)),
          ]
        }))
  }

  private func printAllocations(_ allocations: [Allocation]) {
    guard !allocations.isEmpty else { return section("Allocations", "No allocations placed") }
    let stubs = allocations.map { AllocationListStub($0, jobType: $0.job?.type ?? .service, resources: false) }
    section("Allocations", allocationTable(stubs, invocation))
  }
}

extension Allocation {
  /// A standby in its predecessor's room is not counted beside that one.
  fileprivate var takesRoom: Bool {
    !clientStatus.isTerminal && !(isStandby && startsAfter.contains(previousAllocation))
  }
}
