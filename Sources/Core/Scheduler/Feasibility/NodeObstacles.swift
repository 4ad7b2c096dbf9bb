import Codec
package import Model
package import State

/// Finds, node by node, the requirements of a group that are not met.
package struct NodeObstacles {
  /// By how much a job's priority has to exceed that of its victims.
  package static let priorityGap: Int = NodePreemption.priorityGap

  private let state: StateReader
  private let columns: NodeColumns
  private let job: Job
  private let requirement: GroupRequirement
  private var comparison: OperandComparison = .init()
  private let selection: NodeSelection
  /// By node, an allocation that the new version is to replace: on that node its capacity counts as free.
  private var incumbents: [Identifier: StoredAllocation] = [:]
  /// The last evaluation found no place for some of the group.
  private let isWaiting: Bool
  /// What a class of nodes doesn't meet.
  private var obstaclesOfClass: [[UnmetRequirement]?]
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
  package init(
    _ job: Job, _ group: TaskGroup, _ state: StateReader, _ columns: NodeColumns, live: [StoredAllocation],
    outdated: [StoredAllocation], all: [StoredAllocation], isWaiting: Bool
  ) {
    self.job = job
    self.state = state
    self.columns = columns.freeingKeptDisks(of: JobKey(job.namespace ?? "default", job.id), state)
    self.isWaiting = isWaiting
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

  /// What a node has for the left side of a constraint; nil if that is a literal.
  package func observe(constraint text: String, on node: Node) -> (attribute: String, value: String?, remark: String?)?
  {
    guard let constraint = requirement.constraints.first(where: { $0.text == text }) else { return nil }
    if case .literal = constraint.left { return nil }
    return (String(text.prefix { $0 != " " }), constraint.left.value(on: node), constraint.remark(on: node))
  }

  /// What a node has free, once `obstacles` has been asked about it.
  package func available(_ quantity: UnmetRequirement.Quantity, _ slot: Int) -> Int64 {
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

  /// Whether the job may preempt, and one of these nodes could take it but for work whose priority is only a little lower.
  package func isPriorityTooClose(on slots: [Int]) -> Bool {
    guard let scope = PreemptionSwitch.scope(of: job, state) else { return false }

    let own = PresentAllocations(of: JobKey(job.namespace ?? "default", job.id), state)
    let aboveAllLower = job.effectivePriority + NodePreemption.priorityGap - 1
    var preemption = NodePreemption(requirement: requirement, state: state, priority: aboveAllLower, own: own)
    let use = NodeUse(columns)
    return slots.contains { slot in
      let highest = preemption.solve(slot, use: use, stopped: [])?.sacrifice.priorities.first
      return highest.map { Int($0) > scope.highestVictim } ?? false
    }
  }

  private func free(_ slot: Int) -> NodeUse.Free {
    let use = NodeUse(columns)
    return requirement.fit(on: slot, replacing: incumbents[columns.ids[slot]], use).free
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

  package mutating func obstacles(_ slot: Int, _ node: Node) -> [UnmetRequirement] {
    var found: [UnmetRequirement] = obstaclesOf(class: Int(columns.computedClass[slot]))
    let lacksDevices: Bool = found.contains { if case .devices = $0 { true } else { false } }

    found += standing(slot, node)
    found += unmetConstraints(on: node, isUnique: true)
    found += quantities(slot, node)
    found += ports(slot, node)
    found += volumes(slot, node)
    if !lacksDevices { found += devicesInUse(slot, node) }
    found += distinctness(node)
    return found.isEmpty && job.isAllAtOnce && isWaiting ? [.allAtOnce] : found
  }

  private func standing(_ slot: Int, _ node: Node) -> [UnmetRequirement] {
    var found: [UnmetRequirement] = []
    if !columns.isCandidate(slot) { found.append(.readiness(node.closure)) }
    if !selection.isInPool(slot, columns) { found.append(.pool) }
    if !selection.isInDatacenter(slot, columns) { found.append(.datacenter) }
    return found
  }

  private mutating func unmetConstraints(on node: Node, isUnique: Bool) -> [UnmetRequirement] {
    var found: [UnmetRequirement] = []
    for constraint in requirement.constraints where constraint.isUniqueToNode == isUnique {
      if !constraint.holds(on: node, comparing: &comparison) { found.append(.constraint(constraint.text)) }
    }
    for port in requirement.network.portsWithoutNetwork(on: node, isUnique: isUnique) {
      found.append(.hostNetwork(port.hostNetwork, port: port.label))
    }
    return found
  }

  private mutating func obstaclesOf(class place: Int) -> [UnmetRequirement] {
    if let known = obstaclesOfClass[place] { return known }
    let node: Node = columns.classes[place].example.value

    var found: [UnmetRequirement] = unmetConstraints(on: node, isUnique: false)
    found += requirement.drivers.filter { !ClassFeasibility.offers($0, node) }.map { .driver($0) }
    found += requirement.network.missingModes(on: node).map { .networkMode($0) }
    for volume in requirement.volumes where !requirement.finds(volume, on: node) {
      found.append(.hostVolume(volume.source, requirement.missing(volume, on: node)))
    }
    for request in requirement.grants.tasks.flatMap(\.devices) {
      if let shortage = DeviceShortage.missing(request, on: node, comparing: &comparison) {
        found.append(.devices(shortage))
      }
    }

    obstaclesOfClass[place] = found
    return found
  }

  private func quantities(_ slot: Int, _ node: Node) -> [UnmetRequirement] {
    let demand: Demand = requirement.demand(on: node)
    let free: NodeUse.Free = free(slot)
    let cores: Int = requirement.grants.cores
    // A task with cores asks for those; that they count as MHz on the node follows from it.
    let asksOnlyForCores: Bool = cores > 0 && requirement.ask.cpu == 0

    var found: [UnmetRequirement] = []
    if demand.cpu > free.cpu, !asksOnlyForCores { found.append(.amount(Int(demand.cpu), of: .cpu)) }
    if demand.memory > free.memory { found.append(.amount(Int(demand.memory), of: .memory)) }
    if demand.disk > free.disk { found.append(.amount(Int(demand.disk), of: .disk)) }
    if !free.hasAllocationLeft { found.append(.allocationLimit) }

    let lacksCores: Bool = cores > 0 && NodeResource.cores.free(on: slot, columns, requests: 1) < cores
    if lacksCores || asksOnlyForCores && demand.cpu > free.cpu { found.append(.amount(cores, of: .cores)) }
    return found
  }

  private func ports(_ slot: Int, _ node: Node) -> [UnmetRequirement] {
    requirement.network.ports.compactMap { request in
      let keys: [String] = request.addresses(on: node).map(\.key)
      guard let port = request.staticPort, !request.ignoresCollision, !keys.isEmpty else { return nil }
      if incumbents[node.id]?.ports.contains(where: { $0.value == Int(port) }) == true { return nil }

      return keys.allSatisfy { columns.ports[slot].isUsed(port, on: $0) }
        ? .staticPort(port, label: request.label) : nil
    }
  }

  private func volumes(_ slot: Int, _ node: Node) -> [UnmetRequirement] {
    var found: [UnmetRequirement] = []
    if let claim = requirement.unmetClaim(on: node, of: job, state) {
      found.append(.hostVolume(claim.volumeName, .claimed(claim.volumeID)))
    }
    for volume in requirement.volumes where volume.perAlloc && requirement.finds(volume, on: node) {
      let name: String = volume.source(forAllocation: nameIndex)
      if !requirement.finds(volume, named: name, on: node) { found.append(.hostVolume(name, .present)) }
    }
    for volume in requirement.writtenVolumes {
      guard let claim = VolumeClaim(volume, index: UInt32(clamping: nameIndex)) else { continue }
      if !held(slot).admits(claim, on: node) { found.append(.hostVolume(volume.source, .unwritten)) }
    }

    guard let csiVolumes else { return found }
    return found + (csiVolumes.obstacles + csiVolumes.obstacles(on: node)).map { .csi($0) }
  }

  private func held(_ slot: Int) -> NamedUse {
    var held: NamedUse = columns.named[slot]
    if let incumbent = incumbents[columns.ids[slot]] { held.give(incumbent) }
    return held
  }

  private mutating func devicesInUse(_ slot: Int, _ node: Node) -> [UnmetRequirement] {
    guard requirement.grants.hasDevices else { return [] }

    do throws(PortAssignment.Obstacle) {
      _ = try GrantAssignment.assign(requirement.grants, on: node, cores: columns.cores[slot], beside: held(slot))
      return []
    } catch {
      guard error.text == GrantAssignment.deviceDimension else { return [] }
      let found = DeviceShortage.inUse(requirement.grants, on: node, beside: held(slot), comparing: &comparison)
      freeDevices[slot] = found.free
      return [.devices(found.shortage)]
    }
  }

  private func distinctness(_ node: Node) -> [UnmetRequirement] {
    let leaving: Int = incumbents[node.id] == nil ? 0 : 1
    var found: [UnmetRequirement] = leaving == 0 && occupiedHosts.contains(node.id) ? [.distinctHosts] : []

    for (property, counts) in zip(requirement.distinctProperties, occupiedValues) {
      guard let value = property.property.value(on: node) else {
        found.append(.unsetProperty(property.text))
        continue
      }
      if counts[value, default: 0] - leaving >= property.limit {
        found.append(.distinctProperty(property.text, limit: property.limit))
      }
    }
    return found
  }
}

extension Node {
  /// For a node that takes no work, the word that says why.
  package var closure: String {
    guard self.status == .ready else { return self.status.rawValue }
    return self.drainStrategy != nil ? "draining" : "ineligible"
  }
}
