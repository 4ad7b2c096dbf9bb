import Codec
public import Model
public import State

/// Says what would have to be relaxed for a group to be placed.
///
/// For each node the requirements that it doesn't meet are collected. A set of requirements opens a node when it has all
/// of those; so the sets that matter are the nodes' own, as far as none of them has another one in it.
public struct PlacementExplanation {
  /// No more than so many sets are given for a group.
  public static let maximumRelaxations = 10
  static let examples = 3

  private let state: StateReader
  private let columns: NodeColumns
  private let job: Job
  private let requirement: GroupRequirement
  /// Numbered in the order in which they were first not met.
  private var requirements: [JobWhyRequirement] = []
  private var numbers: [JobWhyRequirement: Int] = [:]
  private var comparison = OperandComparison()
  private let selection: NodeSelection
  /// By node, an allocation that the new version is to replace: on that node its room counts as free.
  private var incumbents: [Identifier: StoredAllocation] = [:]
  /// The last evaluation found no place for some of the group.
  private var isWaiting = false
  /// What a class of nodes doesn't meet.
  private var obstaclesOfClass: [[Int]?]
  /// By node, how many suitable devices have a free slot where those are too few.
  private var freeDevices: [Int: Int] = [:]
  /// For the first allocation that is missing; nil without CSI volumes.
  private var csiVolumes: CSIFeasibility?

  /// What keeps a job's groups from being placed; nil if there is no such job. Groups that are fully placed are left out.
  /// - Parameter shouldStop: asked before each node. Once it is true the result is incomplete, and must not be used.
  public static func explain(
    _ key: JobKey, state: StateReader, columns: NodeColumns, shouldStop: () -> Bool = { false }
  ) -> JobWhyResponse? {
    guard let stored = state.job(key) else { return nil }
    let job = stored.spec.value
    var response = JobWhyResponse()
    response.jobID = key.id
    response.namespace = key.namespace
    response.index = state.index
    if stored.isStopped { return response }
    let allocations = state.allocations(ofJob: key).map(\.value)
    for group in job.taskGroups where !shouldStop() {
      let live = allocations.filter { allocation in
        guard allocation.groupName == group.name, !allocation.isServerTerminal else { return false }
        return !allocation.isClientTerminal || (allocation.clientStatus == .complete && job.type != .service)
      }
      var explanation = PlacementExplanation(job, group, state, columns)
      if let found = explanation.explain(live, of: allocations, queued: stored.queued[group.name] ?? 0, shouldStop) {
        response.groups.append(found)
      }
    }
    response.waiting = allocations.filter { !$0.isTerminal }.flatMap { lostWriters(before: $0, state) }
    return response
  }

  /// The writers that were lost after this allocation had been placed to succeed them.
  private static func lostWriters(before allocation: StoredAllocation, _ state: StateReader) -> [String] {
    allocation.csiClaims.compactMap { claim in
      guard state.csiClaims[claim.key]?.value.isHeld == false, let other = state.csiClaim(inTheWayOf: claim),
        state.isLostWriter(other)
      else { return nil }
      return "\(allocation.name) cannot start: \(state.describe(inTheWay: other))"
    }
  }

  private init(_ job: Job, _ group: TaskGroup, _ state: StateReader, _ columns: NodeColumns) {
    self.job = job
    self.state = state
    self.columns = columns
    requirement = GroupRequirement(job: job, group: group)
    selection = NodeSelection(job, columns)
    obstaclesOfClass = Array(repeating: nil, count: columns.classes.count)
  }

  private mutating func explain(
    _ live: [StoredAllocation], of all: [StoredAllocation], queued: Int, _ shouldStop: () -> Bool
  ) -> JobWhyGroup? {
    let isOnEveryNode = job.type == .system || job.type == .sysbatch
    var group = JobWhyGroup()
    group.name = requirement.groupName
    isWaiting = queued > 0
    let canaries = isWaiting ? canariesInProof : 0
    let outdated = isWaiting && canaries == 0 ? live.filter(isOutdated) : []
    for allocation in outdated { incumbents[allocation.nodeID] = allocation }
    // What runs and waits to be replaced has its place, the new version has none.
    let replaced = min(outdated.count, queued)
    group.desired = isOnEveryNode ? live.count + queued - replaced : requirement.count + canaries
    group.placed = max(min(live.count, group.desired - queued), 0)
    if !isWaiting { group.placed = live.count }
    guard group.placed < group.desired else { return nil }
    if requirement.group.hasCSIVolumes {
      let present: Set<Int> = Set(live.map { Int($0.nameIndex) }).subtracting(outdated.map { Int($0.nameIndex) })
      let index: Int = (0...present.count).first { !present.contains($0) } ?? 0
      csiVolumes = CSIFeasibility(
        requirement.group.csiClaims(namespace: job.namespace ?? "default", index: index), state: state, planned: [],
        leaving: Set(outdated.map(\.id)))
    }
    let taken = isOnEveryNode ? Set(live.map(\.nodeID)).subtracting(incumbents.keys) : []
    let occupants = occupied(live, all)
    var nodesOfSet: [[Int]: [Int]] = [:]
    for slot in 0..<columns.count {
      if shouldStop() { return nil }
      guard columns.flags[slot].contains(.present), let node = columns.nodes[slot]?.value else { continue }
      group.nodes += 1
      if taken.contains(node.id) { continue }
      nodesOfSet[obstacles(slot, node, occupants), default: []].append(slot)
    }
    let sets = nodesOfSet.keys.sorted { $0.count == $1.count ? $0.lexicographicallyPrecedes($1) : $0.count < $1.count }
    var minimal: [[Int]] = []
    for candidate in sets where !minimal.contains(where: { Set($0).isSubset(of: candidate) }) {
      if shouldStop() { return nil }
      minimal.append(candidate)
    }
    group.relaxations = minimal.map { relaxation($0, nodesOfSet) }
      .sorted {
        ($0.requirements.count, $1.opensNodes) < ($1.requirements.count, $0.opensNodes)
      }
    if group.relaxations.count > Self.maximumRelaxations {
      group.relaxations.removeLast(group.relaxations.count - Self.maximumRelaxations)
    }
    return group
  }

  /// How many canaries the group is to have beside its count.
  private var canariesInProof: Int {
    let key = JobKey(job.namespace ?? "default", job.id)
    guard job.type == .service, let deployment = state.latestDeployment(ofJob: key)?.value, deployment.isActive,
      let group = deployment.taskGroups[requirement.groupName], !group.promoted
    else { return 0 }
    return group.desiredCanaries
  }

  private func isOutdated(_ allocation: StoredAllocation) -> Bool {
    !allocation.isTerminal && allocation.job.value.version != job.version
      && UpdateEffect.needsReplacement(group: requirement.groupName, old: allocation.job.value, new: job)
  }

  private func free(_ slot: Int) -> NodeUse.Free {
    let use = NodeUse(columns)
    return incumbents[columns.ids[slot]].map { use.free(slot, replacing: $0.demand) } ?? use.free(slot)
  }

  private func relaxation(_ set: [Int], _ nodesOfSet: [[Int]: [Int]]) -> JobWhyRelaxation {
    var slots: [Int] = []
    for (other, members) in nodesOfSet where Set(other).isSubset(of: set) { slots += members }
    var result = JobWhyRelaxation()
    result.opensNodes = slots.count
    result.examples = slots.map { columns.ids[$0] }.sorted().prefix(Self.examples).map { $0 }
    result.requirements = set.map { number in
      var requirement = requirements[number]
      if requirement.kind == Kind.resource {
        requirement.available = slots.map { available(requirement.text, $0) }.max() ?? 0
      } else if requirement.kind == Kind.device, let most = slots.compactMap({ freeDevices[$0] }).max() {
        requirement.available = Int64(most)
      }
      return requirement
    }
    return result
  }

  // MARK: Requirements

  private enum Kind {
    static let node = "node"
    static let pool = "pool"
    static let datacenter = "datacenter"
    static let constraint = "constraint"
    static let driver = "driver"
    static let network = "network"
    static let volume = "volume"
    static let device = "device"
    static let resource = "resource"
    static let port = "port"
    static let distinct = "distinct"
  }

  private mutating func number(_ kind: String, _ text: String) -> Int {
    var requirement = JobWhyRequirement()
    requirement.kind = kind
    requirement.text = text
    if let known = numbers[requirement] { return known }
    numbers[requirement] = requirements.count
    requirements.append(requirement)
    return requirements.count - 1
  }

  private func available(_ text: String, _ slot: Int) -> Int64 {
    let free = free(slot)
    if text.hasPrefix("cpu ") { return max(0, Int64(free.cpu)) }
    if text.hasPrefix("memory ") { return max(0, Int64(free.memory)) }
    if text.hasPrefix("disk ") { return max(0, Int64(free.disk)) }
    if text.hasPrefix("cores ") {
      let left = Int64(columns.cores[slot].count { !columns.named[slot].cores.contains($0) })
      // A core that nobody has is not to be had where its megahertz are taken by others, or reserved.
      let each = columns.nodes[slot].map { CorePower($0.value).megahertzPerCore } ?? 0
      return each > 0 ? min(left, max(0, Int64(free.cpu) / each)) : left
    }
    return 0
  }

  private struct Occupants {
    var hosts: Set<Identifier> = []
    /// For each distinct property, how many allocations there are by value.
    var values: [[String: Int]] = []
  }

  private func occupied(_ live: [StoredAllocation], _ all: [StoredAllocation]) -> Occupants {
    var result = Occupants()
    let ofJob = all.filter { !$0.isTerminal }
    let ofGroup = live.filter { !$0.isTerminal }
    switch requirement.distinctHosts {
    case .job?: result.hosts = Set(ofJob.map(\.nodeID))
    case .group?: result.hosts = Set(ofGroup.map(\.nodeID))
    case nil: break
    }
    result.values = requirement.distinctProperties.map { property in
      var counts: [String: Int] = [:]
      for allocation in property.scope == .job ? ofJob : ofGroup {
        guard let node = state.node(allocation.nodeID)?.value, let value = property.property.value(on: node) else {
          continue
        }
        counts[value, default: 0] += 1
      }
      return counts
    }
    return result
  }

  /// The numbers of the requirements that the node doesn't meet, ascending.
  private mutating func obstacles(_ slot: Int, _ node: Node, _ occupants: Occupants) -> [Int] {
    var found = obstaclesOf(class: Int(columns.computedClass[slot]))
    if !columns.isCandidate(slot) {
      let status =
        node.status == .ready ? (node.drainStrategy != nil ? "draining" : "ineligible") : node.status.rawValue
      found.append(number(Kind.node, "node is ready and eligible, not \(status)"))
    }
    if !selection.isInPool(slot, columns) {
      found.append(number(Kind.pool, "node pool \"\(job.nodePool ?? "default")\""))
    }
    if !selection.isInDatacenter(slot, columns) {
      found.append(number(Kind.datacenter, "datacenters \(job.datacenters.joined(separator: ", "))"))
    }
    for constraint in requirement.constraints where constraint.isUniqueToNode {
      if !constraint.holds(on: node, comparing: &comparison) { found.append(number(Kind.constraint, constraint.text)) }
    }
    quantities(slot, node, &found)
    namedThings(slot, node, &found)
    if let csiVolumes {
      for obstacle in csiVolumes.obstacles + csiVolumes.obstacles(on: node) {
        found.append(number(Kind.volume, obstacle.requirement))
      }
    }
    let incumbent = incumbents[node.id]
    if incumbent == nil, occupants.hosts.contains(node.id) { found.append(number(Kind.distinct, "distinct_hosts")) }
    for (position, property) in requirement.distinctProperties.enumerated() {
      let value = property.property.value(on: node)
      let leaves = incumbent == nil ? 0 : 1
      if value.map({ (occupants.values[position][$0] ?? 0) - leaves >= property.limit }) ?? true {
        found.append(
          number(Kind.distinct, "distinct_property \(property.text), at most \(property.limit) for each value"))
      }
    }
    // The node would do; there are not enough of them for all.
    if found.isEmpty, job.allAtOnce == true, isWaiting { found.append(number(Kind.constraint, "all_at_once")) }
    return Set(found).sorted()
  }

  private mutating func obstaclesOf(class place: Int) -> [Int] {
    if let known = obstaclesOfClass[place] { return known }
    let node = columns.classes[place].example.value
    var found: [Int] = []
    for constraint in requirement.constraints where !constraint.isUniqueToNode {
      if !constraint.holds(on: node, comparing: &comparison) { found.append(number(Kind.constraint, constraint.text)) }
    }
    for driver in requirement.drivers where !ClassFeasibility.offers(driver, node) {
      found.append(number(Kind.driver, "driver \"\(driver)\""))
    }
    for mode in requirement.network.missingModes(on: node) {
      found.append(number(Kind.network, "network mode \"\(mode)\""))
    }
    found += missingHostNetworks(on: node, isUnique: false)
    for volume in requirement.volumes where !requirement.finds(volume, on: node) {
      found.append(number(Kind.volume, requirement.missing(volume, on: node)))
    }
    for request in requirement.grants.tasks.flatMap(\.devices) {
      if let text = DeviceShortage.missing(request, on: node, comparing: &comparison) {
        found.append(number(Kind.device, text))
      }
    }
    obstaclesOfClass[place] = found
    return found
  }

  private mutating func missingHostNetworks(on node: Node, isUnique: Bool) -> [Int] {
    requirement.network.portsWithoutNetwork(on: node, isUnique: isUnique).map {
      number(Kind.network, "host network \"\($0.hostNetwork)\" for port \"\($0.label)\"")
    }
  }

  private mutating func quantities(_ slot: Int, _ node: Node, _ found: inout [Int]) {
    let demand = requirement.demand(on: node)
    let free = free(slot)
    // A task with cores asks for those; that they count as MHz on the node follows from it.
    if demand.cpu > free.cpu, requirement.ask.cpu > 0 || requirement.grants.cores == 0 {
      found.append(number(Kind.resource, "cpu \(requirement.ask.cpu) MHz"))
    }
    if demand.memory > free.memory { found.append(number(Kind.resource, "memory \(demand.memory) MB")) }
    if demand.disk > free.disk { found.append(number(Kind.resource, "disk \(demand.disk) MB")) }
    if !free.hasAllocationLeft { found.append(number(Kind.node, "node has a place left of its limit of allocations")) }
    let cores = requirement.grants.cores
    if cores > 0 {
      let left = columns.cores[slot].count { !columns.named[slot].cores.contains($0) }
      if left < cores || (demand.cpu > free.cpu && requirement.ask.cpu == 0) {
        found.append(number(Kind.resource, "cores \(cores)"))
      }
    }
  }

  private mutating func namedThings(_ slot: Int, _ node: Node, _ found: inout [Int]) {
    let use = columns.ports[slot]
    found += missingHostNetworks(on: node, isUnique: true)
    for request in requirement.network.ports {
      let keys: [String] = request.addresses(on: node).map(\.key)
      guard let port = request.staticPort, !request.ignoresCollision, !keys.isEmpty else { continue }
      if incumbents[node.id]?.ports.contains(where: { $0.value == Int(port) }) == true { continue }
      if keys.allSatisfy({ use.isUsed(port, on: $0) }) {
        found.append(number(Kind.port, "static port \(port) (\"\(request.label)\")"))
      }
    }
    if let node = columns.nodes[slot]?.value, let claim = requirement.unmetClaim(on: node, of: job, state) {
      found.append(number(Kind.volume, "sticky host volume \"\(claim.volumeName)\" with the id \(claim.volumeID)"))
    }
    for volume in requirement.writtenVolumes {
      if let claim = VolumeClaim(volume, index: 0), let node = columns.nodes[slot]?.value,
        !columns.named[slot].admits(claim, on: node)
      {
        found.append(number(Kind.volume, "host volume \"\(volume.source)\" without another writer"))
      }
    }
    let isOffered: Bool = !found.contains { requirements[$0].kind == Kind.device }
    if requirement.grants.hasDevices, isOffered {
      var held: NamedUse = columns.named[slot]
      if let incumbent = incumbents[node.id] { held.give(incumbent) }
      var obstacle: String?
      do throws(PortAssignment.Obstacle) {
        _ = try GrantAssignment.assign(requirement.grants, on: node, cores: columns.cores[slot], beside: held)
      } catch {
        obstacle = error.text
      }
      if obstacle == "devices" {
        let shortage = DeviceShortage(requirement.grants, on: node, beside: held, comparing: &comparison)
        freeDevices[slot] = shortage.available
        found.append(number(Kind.device, shortage.text))
      }
    }
  }
}
