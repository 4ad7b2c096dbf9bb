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

    func freed(by allocation: StoredAllocation?) -> Int32 {
      guard let allocation else { return 0 }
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

  /// The ways to serve all requests: for each way which pools, and how many of each.
  func alternatives(for requirement: GrantRequirement) -> [[Pool]] {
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
        let groups: [(name: String, usable: [NodeDevice])] = (node.nodeResources?.devices ?? [])
          .map { ($0.groupName, request.usable(in: $0, comparing: &comparison)) }
          .filter { $0.1.count >= request.count }
        extend { way in
          groups.flatMap { group -> [[Pool]] in
            if group.usable.contains(where: { $0.slots > 1 }) {
              return slotChoices(request.count, of: group.usable, in: group.name, for: task.name, beside: way)
            }
            let members = Set(group.usable.map { DeviceInstance(group: group.name, id: $0.id) })
            let free: Int = members.count { !use.devices.contains($0) }
            return [[Pool(members: .devices(members), count: request.count, free: free)]]
          }
        }
      }
    }
    // Pools beyond what the search can hold are left to `NodePreemption.choice`, which preempts more until the group fits.
    return ways.map { Array(Self.merged($0).filter { $0.count > $0.free }.prefix(PreemptionSearch.maximumExtras - 1)) }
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
        members: .devices(members), count: 1, free: use.devices.freeSlots(of: instance, in: group), task: task)
      let holders: [StoredAllocation] = candidates.filter { pool.freed(by: $0) > 0 }
      let left: Int = pool.free - taken.count
      if left + holders.reduce(0, { $0 + Int(pool.freed(by: $1)) }) <= 0 { continue }
      options.append((pool, left, holders.map { Int($0.priority) }.min() ?? 0, instance.id))
    }
    options.sort { ($1.left, $0.priority, $0.id) < ($0.left, $1.priority, $1.id) }
    var choices: [[Pool]] = []
    if options.count < count { return choices }
    // Combinations in lexicographic order.
    var positions: [Int] = Array(0..<count)
    while choices.count < Self.maximumAlternatives {
      choices.append(positions.map { options[$0].pool })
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
