import Codec
import Model
import State

/// Something that a reservation counts on one node.
enum NodeResource: Equatable, Sendable {
  case cpu, memory, disk, allocations, cores
  /// Any of these devices, each with its number of slots.
  case devices([DeviceInstance: Int])
  case port(UInt16)
  case volume(VolumeClaim)

  /// What one allocation of a group needs of a node.
  static func amounts(for instance: WaitingInstance, on node: Node) -> [(resource: NodeResource, amount: Int)] {
    let requirement: GroupRequirement = instance.requirement
    let demand: Demand = requirement.demand(on: node)
    var amounts: [(resource: NodeResource, amount: Int)] = [
      (.cpu, Int(demand.cpu)), (.memory, Int(demand.memory)), (.disk, Int(demand.disk)),
      (.cores, requirement.grants.cores),
    ]
    if node.nodeMaxAllocs > 0 { amounts.append((.allocations, 1)) }

    for request in requirement.grants.tasks.flatMap(\.devices) {
      amounts.append((devices(for: request, on: node), Int(Int32(clamping: request.count))))
    }
    for request in requirement.network.ports where !request.ignoresCollision {
      if let number = request.staticPort { amounts.append((.port(number), 1)) }
    }
    for request in requirement.writtenVolumes {
      if let claim = VolumeClaim(request, index: instance.index) { amounts.append((.volume(claim), 1)) }
    }
    return amounts.filter { $0.amount > 0 }
  }

  private static func devices(for request: DeviceRequirement, on node: Node) -> NodeResource {
    var comparison: OperandComparison = .init()
    var slots: [DeviceInstance: Int] = [:]

    // The devices of one request come from one group.
    for group in node.nodeResources?.devices ?? [] {
      let usable: [NodeDevice] = request.usable(in: group, comparing: &comparison)
      for device in usable where usable.count >= request.count {
        slots[DeviceInstance(group: group.groupName, id: device.id)] = Multiset().freeSlots(
          of: device, in: group.groupName)
      }
    }
    return .devices(slots)
  }

  /// There is only one of it, so it is reserved also while somebody has it.
  var isUnique: Bool {
    switch self {
    case .port, .volume: true
    case .cpu, .memory, .disk, .allocations, .cores, .devices: false
    }
  }

  /// - Parameter requests: how many requests share it. Each can take only one slot of a device.
  func free(on slot: Int, _ columns: NodeColumns, requests: Int) -> Int {
    switch self {
    case .cpu: Int(columns.freeCapacity(slot).cpu)
    case .memory: Int(columns.freeCapacity(slot).memory)
    case .disk: Int(columns.freeCapacity(slot).disk)
    case .allocations: Int(columns.allocationLimit[slot] - columns.allocationCount[slot])
    case .cores: Self.freeCores(slot, columns).count
    case .devices(let slots): Self.freeDevices(slots, slot, columns, requests).count
    case .port(let number): columns.ports[slot].isUsed(number, on: "") ? 0 : 1
    case .volume(let claim): columns.nodes[slot].map { columns.named[slot].admits(claim, on: $0.value) } == true ? 1 : 0
    }
  }

  func amount(heldBy allocation: StoredAllocation) -> Int {
    switch self {
    case .cpu: Int(allocation.demand.cpu)
    case .memory: Int(allocation.demand.memory)
    case .disk: Int(allocation.demand.disk)
    case .allocations: 1
    case .cores: allocation.grants.values.reduce(0) { $0 + $1.cores.count }
    case .devices(let slots): allocation.grants.values.flatMap(\.instances).count { slots[$0] != nil }
    case .port(let number): allocation.ports.count { $0.value == Int(number) }
    case .volume(let claim): allocation.volumeClaims.count { $0.volume == claim.volume }
    }
  }

  /// Takes an amount out of the scheduler's copy of a node. Of cores and devices it takes whichever are free now.
  func withhold(_ amount: Int, requests: Int, from columns: inout NodeColumns, _ slot: Int) {
    let figure: Int32 = .init(clamping: amount)
    switch self {
    case .cpu: columns.withhold(Demand(cpu: figure, memory: 0, disk: 0), slot)
    case .memory: columns.withhold(Demand(cpu: 0, memory: figure, disk: 0), slot)
    case .disk: columns.withhold(Demand(cpu: 0, memory: 0, disk: figure), slot)
    case .allocations: columns.withhold(allocations: figure, slot)
    case .cores:
      let cores: ArraySlice<UInt16> = Self.freeCores(slot, columns).prefix(amount)
      columns.withholdNamed(slot) { for core in cores { $0.take(core: core) } }
    case .devices(let slots):
      let devices: ArraySlice<DeviceInstance> = Self.freeDevices(slots, slot, columns, requests).prefix(amount)
      columns.withholdNamed(slot) { for device in devices { $0.take(device) } }
    case .port(let number): columns.withhold(port: number, slot)
    case .volume(let claim): columns.withholdNamed(slot) { $0.take(claim) }
    }
  }

  private static func freeCores(_ slot: Int, _ columns: NodeColumns) -> [UInt16] {
    columns.cores[slot].filter { !columns.named[slot].cores.contains($0) }
  }

  /// Each device once for every free slot that the requests can use.
  private static func freeDevices(_ slots: [DeviceInstance: Int], _ slot: Int, _ columns: NodeColumns, _ requests: Int)
    -> [DeviceInstance]
  {
    slots.sorted { $0.key < $1.key }.flatMap { device, total in
      let free: Int = max(total - columns.named[slot].devices.count(of: device), 0)
      return repeatElement(device, count: min(free, requests))
    }
  }
}

/// An allocation that is yet to be placed.
struct WaitingInstance: Sendable {
  let requirement: GroupRequirement
  /// The number in its name.
  let index: UInt32
}
