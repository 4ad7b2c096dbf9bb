import Codec
import Model
import State

/// Finds, node by node, the requirements of a group that are not met.
struct NodeObstacles {
  enum Kind: String {
    case node, pool, datacenter, constraint, driver, network, volume, device, resource, port, distinct

    /// The group was never meant for a node that fails it.
    var rulesNodeOut: Bool { [.pool, .datacenter, .constraint, .driver, .network].contains(self) }
  }

  /// A requirement that some node does not meet.
  struct Unmet {
    let kind: Kind
    let requirement: JobWhyRequirement
    let shortfall: Shortfall
  }

  /// Numbered in the order in which they were first not met.
  private(set) var unmet: [Unmet] = []

  private let state: StateReader
  private let columns: NodeColumns
  private let job: Job
  private let requirement: GroupRequirement
  private var numbers: [JobWhyRequirement: Int] = [:]
  private var comparison = OperandComparison()
  private let selection: NodeSelection
  /// By node, an allocation that the new version is to replace: on that node its room counts as free.
  private var incumbents: [Identifier: StoredAllocation] = [:]
  /// The last evaluation found no place for some of the group.
  private let isWaiting: Bool
  /// What a class of nodes doesn't meet.
  private var obstaclesOfClass: [[Int]?]
  /// By node, how many suitable devices have a free slot where those are too few.
  private var freeDevices: [Int: Int] = [:]
  /// The number of the first allocation that is missing.
  private let nameIndex: Int
  /// For that allocation; nil without CSI volumes.
  private var csiVolumes: CSIFeasibility?
  /// The nodes that `distinct_hosts` closes.
  private var occupiedHosts: Set<Identifier> = []
  /// For each distinct property, how many allocations there are by value.
  private var occupiedValues: [[String: Int]] = []

  /// - Parameters:
  ///   - live: the group's allocations that have their place.
  ///   - outdated: those of them that are to be replaced.
  ///   - all: the job's allocations.
  init(
    _ job: Job, _ group: TaskGroup, _ state: StateReader, _ columns: NodeColumns, live: [StoredAllocation],
    outdated: [StoredAllocation], all: [StoredAllocation], isWaiting: Bool
  ) {
    (self.job, self.state, self.columns, self.isWaiting) = (job, state, columns, isWaiting)
    requirement = GroupRequirement(job: job, group: group, state)
    selection = NodeSelection(job, columns)
    obstaclesOfClass = Array(repeating: nil, count: columns.classes.count)
    let present: Set<Int> = Set(live.map { Int($0.nameIndex) }).subtracting(outdated.map { Int($0.nameIndex) })
    let isOnEveryNode: Bool = job.type == .system || job.type == .sysbatch
    nameIndex = isOnEveryNode ? 0 : (0...present.count).first { !present.contains($0) } ?? 0
    for allocation in outdated { incumbents[allocation.nodeID] = allocation }
    if group.hasCSIVolumes {
      csiVolumes = CSIFeasibility(
        group.csiClaims(namespace: job.namespace ?? "default", index: nameIndex), state: state, planned: [],
        leaving: Set(outdated.map(\.id)))
    }
    noteOccupants(ofJob: all.filter { !$0.isTerminal }, ofGroup: live.filter { !$0.isTerminal })
  }

  /// The most that one of the nodes has free of what a requirement counts; -1 if it counts nothing.
  func available(_ number: Int, on slots: [Int]) -> Int64 {
    guard let quantity = unmet[number].shortfall.quantity else { return -1 }
    return slots.map { max(available(quantity, $0), 0) }.max() ?? 0
  }

  private func available(_ quantity: Shortfall.Quantity, _ slot: Int) -> Int64 {
    let free = free(slot)
    switch quantity {
    case .cpu: return Int64(free.cpu)
    case .memory: return Int64(free.memory)
    case .disk: return Int64(free.disk)
    case .devices: return Int64(freeDevices[slot] ?? 0)
    case .cores:
      let left = Int64(columns.cores[slot].count { !columns.named[slot].cores.contains($0) })
      // A core that nobody has is not to be had where its megahertz are taken by others, or reserved.
      let each = columns.nodes[slot].map { CorePower($0.value).megahertzPerCore } ?? 0
      return each > 0 ? min(left, Int64(free.cpu) / each) : left
    }
  }

  private func free(_ slot: Int) -> NodeUse.Free {
    let use = NodeUse(columns)
    return incumbents[columns.ids[slot]].map { use.free(slot, replacing: $0.demand) } ?? use.free(slot)
  }

  private mutating func number(_ kind: Kind, _ text: String, _ shortfall: Shortfall) -> Int {
    var requirement = JobWhyRequirement()
    (requirement.kind, requirement.text) = (kind.rawValue, text)
    if let known = numbers[requirement] { return known }
    numbers[requirement] = unmet.count
    unmet.append(Unmet(kind: kind, requirement: requirement, shortfall: shortfall))
    return unmet.count - 1
  }

  private mutating func noteOccupants(ofJob: [StoredAllocation], ofGroup: [StoredAllocation]) {
    if let scope = requirement.distinctHosts { occupiedHosts = Set((scope == .job ? ofJob : ofGroup).map(\.nodeID)) }
    occupiedValues = requirement.distinctProperties.map { [state] property in
      var counts: [String: Int] = [:]
      for allocation in property.scope == .job ? ofJob : ofGroup {
        guard let node = state.node(allocation.nodeID)?.value, let value = property.property.value(on: node) else {
          continue
        }
        counts[value, default: 0] += 1
      }
      return counts
    }
  }

  /// The numbers of the requirements that the node doesn't meet, ascending.
  mutating func obstacles(_ slot: Int, _ node: Node) -> [Int] {
    var found: [Int] = obstaclesOf(class: Int(columns.computedClass[slot]))
    standing(slot, node, &found)
    found += unmetConstraints(on: node, isUnique: true)
    quantities(slot, node, &found)
    ports(slot, node, &found)
    volumes(slot, node, &found)
    devices(slot, node, &found)
    distinctness(node, &found)
    // The node would do; there are not enough of them for all.
    if found.isEmpty, job.isAllAtOnce, isWaiting {
      let clause: String = "there is room for some allocations, but all_at_once needs room for all of the job"
      found.append(number(.constraint, "all_at_once", Shortfall(clause: clause)))
    }
    return Set(found).sorted()
  }

  private mutating func standing(_ slot: Int, _ node: Node, _ found: inout [Int]) {
    if !columns.isCandidate(slot) {
      let status: String =
        node.status == .ready ? (node.drainStrategy != nil ? "draining" : "ineligible") : node.status.rawValue
      found.append(number(.node, "node is ready and eligible, not \(status)", Shortfall(.be, status)))
    }
    if !selection.isInPool(slot, columns) {
      let pool: String = "node pool \"\(job.nodePool ?? "default")\""
      let shortfall = Shortfall(needs: pool, .be, "in another pool") { "pool \"\($0.nodePool)\"" }
      found.append(number(.pool, pool, shortfall))
    }
    if !selection.isInDatacenter(slot, columns) {
      let need: String = "datacenter " + listed(job.datacenters.map { "\"\($0)\"" }, last: "or")
      let shortfall = Shortfall(needs: need, .be, "in another datacenter") { "datacenter \"\($0.datacenter)\"" }
      found.append(number(.datacenter, "datacenters \(job.datacenters.joined(separator: ", "))", shortfall))
    }
  }

  private mutating func unmetConstraints(on node: Node, isUnique: Bool) -> [Int] {
    var found: [Int] = []
    for constraint in requirement.constraints where constraint.isUniqueToNode == isUnique {
      if constraint.holds(on: node, comparing: &comparison) { continue }
      let shortfall = Shortfall(needs: constraint.text, .fail, "match") { node in
        if case .literal = constraint.left { return nil }
        return constraint.left.value(on: node).map { "\"\($0)\"" } ?? "no \(constraint.text.prefix { $0 != " " })"
      }
      found.append(number(.constraint, constraint.text, shortfall))
    }
    for port in requirement.network.portsWithoutNetwork(on: node, isUnique: isUnique) {
      let text: String = "host network \"\(port.hostNetwork)\" for port \"\(port.label)\""
      found.append(number(.network, text, Shortfall(needs: text, .lack, "that network")))
    }
    return found
  }

  private mutating func obstaclesOf(class place: Int) -> [Int] {
    if let known = obstaclesOfClass[place] { return known }
    let node = columns.classes[place].example.value
    var found: [Int] = unmetConstraints(on: node, isUnique: false)
    for driver in requirement.drivers where !ClassFeasibility.offers(driver, node) {
      let text: String = "driver \"\(driver)\""
      let shortfall = Shortfall(needs: text, .have, "no such driver that works") { node in
        guard let problem = node.drivers[driver]?.healthDescription, !problem.isEmpty else { return "no such driver" }
        return "no such driver that works (\(problem))"
      }
      found.append(number(.driver, text, shortfall))
    }
    for mode in requirement.network.missingModes(on: node) {
      let text: String = "network mode \"\(mode)\""
      found.append(number(.network, text, Shortfall(needs: text, .fail, "offer that mode")))
    }
    for volume in requirement.volumes where !requirement.finds(volume, on: node) {
      let text: String = requirement.missing(volume, on: node)
      found.append(number(.volume, text, Shortfall(needs: "a \(text)", .have, "no such volume")))
    }
    for request in requirement.grants.tasks.flatMap(\.devices) {
      if let shortage = DeviceShortage.missing(request, on: node, comparing: &comparison) {
        found.append(number(.device, shortage.text, shortage.shortfall))
      }
    }
    obstaclesOfClass[place] = found
    return found
  }

  private mutating func quantities(_ slot: Int, _ node: Node, _ found: inout [Int]) {
    let demand = requirement.demand(on: node)
    let free = free(slot)
    // A task with cores asks for those; that they count as MHz on the node follows from it.
    if demand.cpu > free.cpu, requirement.ask.cpu > 0 || requirement.grants.cores == 0 {
      found.append(number(.resource, "cpu \(requirement.ask.cpu) MHz", Shortfall(demand.cpu, .cpu)))
    }
    if demand.memory > free.memory {
      found.append(number(.resource, "memory \(demand.memory) MB", Shortfall(demand.memory, .memory)))
    }
    if demand.disk > free.disk {
      found.append(number(.resource, "disk \(demand.disk) MB", Shortfall(demand.disk, .disk)))
    }
    if !free.hasAllocationLeft {
      let shortfall = Shortfall(.have, "as many allocations as node_max_allocs allows")
      found.append(number(.node, "node has a place left of its limit of allocations", shortfall))
    }
    let cores = requirement.grants.cores
    if cores > 0 {
      let left = columns.cores[slot].count { !columns.named[slot].cores.contains($0) }
      if left < cores || (demand.cpu > free.cpu && requirement.ask.cpu == 0) {
        found.append(number(.resource, "cores \(cores)", Shortfall(cores, .cores)))
      }
    }
  }

  private mutating func ports(_ slot: Int, _ node: Node, _ found: inout [Int]) {
    for request in requirement.network.ports {
      let keys: [String] = request.addresses(on: node).map(\.key)
      guard let port = request.staticPort, !request.ignoresCollision, !keys.isEmpty else { continue }
      if incumbents[node.id]?.ports.contains(where: { $0.value == Int(port) }) == true { continue }
      if keys.allSatisfy({ columns.ports[slot].isUsed(port, on: $0) }) {
        let text: String = "static port \(port) (\"\(request.label)\")"
        found.append(number(.port, text, Shortfall(needs: text, .have, "port \(port) in use or reserved")))
      }
    }
  }

  private mutating func volumes(_ slot: Int, _ node: Node, _ found: inout [Int]) {
    if let claim = requirement.unmetClaim(on: node, of: job, state) {
      let text: String = "sticky host volume \"\(claim.volumeName)\" with the id \(claim.volumeID)"
      found.append(number(.volume, text, Shortfall(needs: "its \(text)", .lack, "that volume")))
    }
    for volume in requirement.volumes where volume.perAlloc && requirement.finds(volume, on: node) {
      let name: String = volume.source(forAllocation: nameIndex)
      if requirement.finds(volume, named: name, on: node) { continue }
      let text: String = "host volume \"\(name)\""
      found.append(number(.volume, text, Shortfall(needs: text, .have, "no such volume")))
    }
    for volume in requirement.writtenVolumes {
      guard let claim = VolumeClaim(volume, index: UInt32(clamping: nameIndex)),
        !columns.named[slot].admits(claim, on: node)
      else {
        continue
      }
      let text: String = "host volume \"\(volume.source)\" without another writer"
      found.append(number(.volume, text, Shortfall(needs: text, .have, "a writer on it already")))
    }
    guard let csiVolumes else { return }
    for obstacle in csiVolumes.obstacles + csiVolumes.obstacles(on: node) {
      found.append(number(.volume, obstacle.requirement, obstacle.shortfall))
    }
  }

  private mutating func devices(_ slot: Int, _ node: Node, _ found: inout [Int]) {
    guard requirement.grants.hasDevices, !found.contains(where: { unmet[$0].kind == .device }) else { return }
    var held: NamedUse = columns.named[slot]
    if let incumbent = incumbents[node.id] { held.give(incumbent) }
    do throws(PortAssignment.Obstacle) {
      _ = try GrantAssignment.assign(requirement.grants, on: node, cores: columns.cores[slot], beside: held)
    } catch {
      guard error.text == "devices" else { return }
      let shortage = DeviceShortage(requirement.grants, on: node, beside: held, comparing: &comparison)
      freeDevices[slot] = shortage.available
      found.append(number(.device, shortage.text, shortage.shortfall))
    }
  }

  private mutating func distinctness(_ node: Node, _ found: inout [Int]) {
    let leaves: Int = incumbents[node.id] == nil ? 0 : 1
    if leaves == 0, occupiedHosts.contains(node.id) {
      let shortfall = Shortfall(needs: "a node of its own (distinct_hosts)", .have, "an allocation of the job already")
      found.append(number(.distinct, "distinct_hosts", shortfall))
    }
    for (position, property) in requirement.distinctProperties.enumerated() {
      guard let value = property.property.value(on: node) else {
        let shortfall = Shortfall(needs: "a value of \(property.text) (distinct_property)", .have, "none")
        found.append(number(.distinct, "distinct_property \(property.text), which is not set", shortfall))
        continue
      }
      if (occupiedValues[position][value] ?? 0) - leaves < property.limit { continue }
      let shortfall = Shortfall(
        needs: "at most \(counted(property.limit, "allocation")) for each \(property.text) (distinct_property)", .be,
        "at that limit")
      let text: String = "distinct_property \(property.text), at most \(property.limit) for each value"
      found.append(number(.distinct, text, shortfall))
    }
  }
}
