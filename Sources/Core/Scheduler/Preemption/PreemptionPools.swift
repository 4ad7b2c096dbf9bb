import Model
import State

/// Turns requests for cores and devices into amounts that `PreemptionSearch` can add up.
struct PreemptionPools {
  let node: Node
  /// The node's reservable cores.
  let cores: [UInt16]
  /// What is held now.
  let use: NamedUse
  /// The allocations that may be preempted.
  let candidates: [StoredAllocation]

  /// Some of the cores or device slots of a node, of which a number is needed.
  struct Pool {
    enum Members {
      case cores(Set<UInt16>)
      case devices(Set<DeviceInstance>)
    }

    let members: Members
    var count: Int
    let free: Int
    /// For the slots of one shared device: the task that asks, which may have only one of them.
    var task: String?
    /// Over how many link groups the devices that are taken from it may be spread.
    var linkGroups: Int = 0

    func freed(by allocation: StoredAllocation) -> Int32 {
      var sum = 0
      for grant in allocation.grants.values {
        switch members {
        case .cores(let cores): sum += grant.cores.count { cores.contains(UInt16(clamping: $0)) }
        case .devices(let devices): sum += grant.instances.count { devices.contains($0) }
        }
      }
      return Int32(sum)
    }

    fileprivate func has(devices: Set<DeviceInstance>) -> Bool {
      if case .devices(let own) = members { own == devices } else { false }
    }
  }

  /// How many ways of serving the requests are looked at; enough for any choice among eight shared devices.
  private static let maximumAlternatives: Int = 70

  /// The ways to serve all requests: for each way the pools that are short, and how many are needed of each.
  func alternatives(for requirement: GrantRequirement) -> [(pools: [Pool], linkGroups: Int)] {
    var all = ways(for: requirement, keepsLinks: false)
    // Pools of several requests could overlap, and would then count a device twice.
    let requests = requirement.tasks.flatMap(\.devices)
    if requests.count == 1, requests[0].count > 1 { all += ways(for: requirement, keepsLinks: true) }

    // Pools beyond what the search can hold are left to `NodePreemption.choice`, which preempts more until the group fits.
    return all.map { way in
      let short = Self.merged(way).filter { $0.count > $0.free }
      return (Array(short.prefix(PreemptionSearch.maximumExtras - 1)), way.reduce(0) { $0 + $1.linkGroups })
    }
  }

  private func ways(for requirement: GrantRequirement, keepsLinks: Bool) -> [[Pool]] {
    var ways: [[Pool]] = [[]]
    func extend(_ options: ([Pool]) -> [[Pool]]) {
      var longer: [[Pool]] = []
      for way in ways where longer.count < Self.maximumAlternatives { longer += options(way).map { way + $0 } }
      ways = Array(longer.prefix(Self.maximumAlternatives))
    }
    if requirement.cores > 0 {
      // All together; that those of a task which needs one NUMA node lie on one is looked at in addition.
      extend { _ in [[pool(of: cores, count: requirement.cores)]] }
      var nodeOfCore: [UInt16: Int] = [:]
      for core in node.nodeResources?.processors?.topology.cores ?? [] {
        nodeOfCore[UInt16(clamping: core.coreID)] = core.nodeID
      }
      let byNode = Dictionary(grouping: cores) { nodeOfCore[$0] ?? 0 }.sorted { $0.key < $1.key }
      for task in requirement.tasks where task.affinity == .require && task.cores > 0 {
        extend { _ in byNode.map { [pool(of: $0.value, count: task.cores)] } }
      }
    }
    var comparison = OperandComparison()
    for task in requirement.tasks {
      for request in task.devices {
        let groups: [(resource: NodeDeviceResource, usable: [NodeDevice])] = (node.nodeResources?.devices ?? [])
          .map { ($0, request.usable(in: $0, comparing: &comparison)) }
          .filter { $0.1.count >= request.count }
        extend { way in
          groups.flatMap { resource, usable -> [[Pool]] in
            let name = resource.groupName
            if usable.contains(where: { $0.slots > 1 }) {
              return keepsLinks ? [] : slotChoices(request.count, of: usable, in: name, for: task.name, beside: way)
            }
            if keepsLinks { return linkedPools(request.count, of: usable, in: resource).map { [$0] } }
            return [[pool(of: usable, in: name, count: request.count, linkGroups: request.count)]]
          }
        }
      }
    }
    return ways
  }

  private func pool(of devices: [NodeDevice], in group: String, count: Int, linkGroups: Int) -> Pool {
    let members = Set(devices.map { DeviceInstance(group: group, id: $0.id) })
    let free = members.count { !use.devices.contains($0) }
    return Pool(members: .devices(members), count: count, free: free, linkGroups: linkGroups)
  }

  /// One pool for each smallest set of link groups that has `count` devices.
  private func linkedPools(_ count: Int, of devices: [NodeDevice], in resource: NodeDeviceResource) -> [Pool] {
    var byLink: [Int64: [NodeDevice]] = [:]
    for device in devices {
      let position = DeviceTopology.Position(of: device, in: resource, nodeOfBus: [:])
      if let link = position.linkGroup { byLink[link, default: []].append(device) }
    }

    let links = byLink.sorted { ($1.value.count, $0.key) < ($0.value.count, $1.key) }.map(\.value)
    guard let last = links.indices.first(where: { links[...$0].joined().count >= count }) else { return [] }

    let sets = Self.combinations(of: last + 1, among: links).map { Array($0.joined()) }
    return sets.filter { $0.count >= count }.map {
      pool(of: $0, in: resource.groupName, count: count, linkGroups: last + 1)
    }
  }

  private func pool(of cores: [UInt16], count: Int) -> Pool {
    Pool(members: .cores(Set(cores)), count: count, free: cores.count { !use.cores.contains($0) })
  }

  /// The ways to take one slot on each of `count` shared devices, the likeliest first. Two freed slots of one device
  /// serve a task no better than one, so every device is a pool of its own.
  private func slotChoices(
    _ count: Int, of instances: [NodeDevice], in group: String, for task: String, beside way: [Pool]
  ) -> [[Pool]] {
    var options: [(pool: Pool, left: Int, priority: Int, id: String)] = []
    for instance in instances {
      let members: Set<DeviceInstance> = [DeviceInstance(group: group, id: instance.id)]
      let taken: [Pool] = way.filter { $0.has(devices: members) }
      if taken.contains(where: { $0.task == task }) { continue }
      let pool = Pool(
        members: .devices(members), count: 1, free: use.devices.freeSlots(of: instance, in: group), task: task,
        linkGroups: 1)
      let holders: [StoredAllocation] = candidates.filter { pool.freed(by: $0) > 0 }
      let left: Int = pool.free - taken.count
      if left + holders.reduce(0, { $0 + Int(pool.freed(by: $1)) }) <= 0 { continue }
      options.append((pool, left, holders.map { Int($0.priority) }.min() ?? 0, instance.id))
    }
    options.sort { ($1.left, $0.priority, $0.id) < ($0.left, $1.priority, $1.id) }
    return Self.combinations(of: count, among: options.map(\.pool))
  }

  /// The first `maximumAlternatives` combinations, in lexicographic order.
  private static func combinations<Option>(of count: Int, among options: [Option]) -> [[Option]] {
    var choices: [[Option]] = []
    if options.count < count { return choices }
    var positions: [Int] = Array(0..<count)
    while choices.count < Self.maximumAlternatives {
      choices.append(positions.map { options[$0] })
      guard let last = positions.indices.last(where: { positions[$0] < options.count - count + $0 }) else { break }
      positions[last] += 1
      for next in (last + 1)..<count { positions[next] = positions[next - 1] + 1 }
    }
    return choices
  }

  /// Several requests that are served from one pool of devices need their sum. The pool of all cores covers those of a
  /// NUMA node, so pools of cores stay separate.
  private static func merged(_ way: [Pool]) -> [Pool] {
    var result: [Pool] = []
    for pool in way {
      if case .devices(let devices) = pool.members, let same = result.firstIndex(where: { $0.has(devices: devices) }) {
        result[same].count += pool.count
      } else {
        result.append(pool)
      }
    }
    return result
  }
}
