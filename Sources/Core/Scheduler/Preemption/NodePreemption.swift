import Codec
import Model
import State

/// Who has to go from one node so that an allocation of a group finds room there.
///
/// What is being stopped already, and what the plan stops or preempts, is counted as gone: the new allocation waits for all
/// of that on its node (`startsAfter`), so nothing is taken from anybody for room that is on its way.
struct NodePreemption {
  let requirement: GroupRequirement
  let state: StateReader
  private let scope: PreemptionScope
  /// The job's own allocations, which it doesn't preempt.
  let own: PresentAllocations
  /// Gangs that count as broken although they have lost no member yet.
  private let condemnedGangs: Set<JobKey>
  private var search = PreemptionSearch()
  private var gangs: [JobKey: RunningGang] = [:]
  // The node that was surveyed last. The arrays are kept from node to node for their storage.
  private var ask = Demand(cpu: 0, memory: 0, disk: 0)
  private var need = PreemptionSearch.Amounts(repeating: 0)
  private var candidates: [PreemptionSearch.Candidate] = []
  /// A gang is one candidate. By that candidate's id, the gang's other members on the node.
  private var peers: [Identifier: [Identifier]] = [:]
  /// Members of broken gangs. They are victims that cost nothing, and `need` counts them as gone.
  private var doomed: [Identifier] = []
  private var places: [HeldAllocation] = []

  init(
    requirement: GroupRequirement, state: StateReader, priority: Int, own: PresentAllocations,
    condemnedGangs: Set<JobKey> = []
  ) {
    self.requirement = requirement
    self.state = state
    scope = PreemptionScope(priority: priority, namespace: requirement.namespace, state)
    self.own = own
    self.condemnedGangs = condemnedGangs
  }

  /// By how much the priority of a victim has to be lower at least.
  ///
  /// Source: "Preemption" of Nomad's public documentation, "Details".
  static let priorityGap = 10

  struct Solution {
    let victims: [Identifier]
    let sacrifice: PreemptionCost
  }

  /// Whether the group asks for things that are held one by one: quantities alone don't say then who has to go.
  var asksNamedThings: Bool {
    requirement.network.hasStaticPorts || !requirement.grants.isEmpty || !requirement.writtenVolumes.isEmpty
  }

  /// The least that has to go, as far as quantities, ports, cores, devices and volumes can be added up; nil when it
  /// can't be done on this node.
  /// - Parameter losses: nil takes every service to be whole, as `likeness` and `estimate` do.
  mutating func solve(_ slot: Int, use: NodeUse, stopped: Set<Identifier>, losses: ServiceLosses? = nil) -> Solution? {
    guard survey(slot, use: use, stopped: stopped) else { return nil }
    if let losses {
      for index in candidates.indices {
        candidates[index].losses = state.allocation(candidates[index].id).map { losses.level(of: $0.value, state) } ?? 0
      }
    }

    guard asksNamedThings, let node = use.columns.nodes[slot]?.value else {
      return solution(need, candidates, settled: [], linkGroups: 0)
    }
    return solveNamed(slot, node, use, stopped)
  }

  /// Gathers what a node lacks and who may go from it; false for one that is gone.
  mutating func survey(_ slot: Int, use: NodeUse, stopped: Set<Identifier>) -> Bool {
    // Out of `self` and back: the arrays keep their storage.
    var (found, held) = ([PreemptionSearch.Candidate](), [HeldAllocation]())
    swap(&found, &candidates)
    swap(&held, &places)
    found.removeAll(keepingCapacity: true)
    held.removeAll(keepingCapacity: true)
    let lack = look(slot, use, stopped) { item in
      found.append(PreemptionSearch.Candidate(priority: item.priority, demand: item.demand, id: item.id))
      held.append(item)
    }
    swap(&found, &candidates)
    swap(&held, &places)
    guard let lack else { return false }
    (ask, need) = lack

    // A victim's sticky disk stays on the node, and stays booked.
    if need[2] > 0, use.columns.diskPolicies[slot] != nil {
      for index in places.indices where state.allocation(places[index].id)?.value.group?.keepsData == true {
        candidates[index].freed[2] = 0
      }
    }
    if use.columns.allocationLimit[slot] > 0 {
      for index in candidates.indices { candidates[index].freed[3] = 1 }
    }

    peers.removeAll(keepingCapacity: true)
    doomed.removeAll(keepingCapacity: true)
    if places.contains(where: \.hasGangOrGrants) { countGangsAndDevices(stopped: stopped) }
    return true
  }

  /// Gives each candidate the cost of all that stops with it, and joins the members of a gang into one.
  private mutating func countGangsAndDevices(stopped: Set<Identifier>) {
    var joined: [PreemptionSearch.Candidate] = []
    var positions: [JobKey: Int] = [:]

    for var candidate in candidates {
      guard let allocation = state.allocation(candidate.id)?.value else { continue }
      guard let gang = gang(of: allocation) else {
        candidate.devices = allocation.deviceCount
        joined.append(candidate)
        continue
      }

      if gang.isBroken(byStopping: stopped) || condemnedGangs.contains(allocation.jobKey) {
        doomed.append(candidate.id)
        need &-= candidate.freed
      } else if let position = positions[allocation.jobKey] {
        joined[position].freed &+= candidate.freed
        peers[joined[position].id, default: []].append(candidate.id)
      } else {
        candidate.stops = max(gang.members.count, 1)
        candidate.demand = gang.demand
        candidate.devices = gang.devices
        positions[allocation.jobKey] = joined.count
        joined.append(candidate)
      }
    }
    candidates = joined
  }

  /// Nil for an allocation that is in no gang.
  mutating func gang(of allocation: StoredAllocation) -> RunningGang? {
    guard allocation.job.value.gang == true else { return nil }

    if gangs[allocation.jobKey] == nil { gangs[allocation.jobKey] = RunningGang(allocation.jobKey, state) }
    return gangs[allocation.jobKey]
  }

  private func members(of candidate: PreemptionSearch.Candidate) -> [Identifier] {
    [candidate.id] + peers[candidate.id, default: []]
  }

  /// A number that a node shares with those that lack the same and where the same may go; nil for one that is gone.
  func likeness(_ slot: Int, use: NodeUse, stopped: Set<Identifier>) -> UInt64? {
    func word(_ low: Int32, _ high: Int32) -> UInt64 {
      UInt64(UInt32(bitPattern: low)) | UInt64(UInt32(bitPattern: high)) << 32
    }
    var sum: UInt64 = 0
    // Added up: the order of the allocations on their node means nothing.
    let lack = look(slot, use, stopped) { item in
      let first = RandomBits.mix(word(item.demand.cpu, item.demand.memory))
      sum &+= RandomBits.mix(first &+ word(item.demand.disk, Int32(item.priority)))
      // Equal demands do not say what else stops.
      if item.hasGangOrGrants { sum &+= RandomBits.mix(UInt64(slot) &+ 1) }
    }
    guard let need = lack?.need else { return nil }

    // Equal demands do not say whose disks are sticky.
    if need[2] > 0, use.columns.diskPolicies[slot] != nil { sum &+= RandomBits.mix(UInt64(slot) &+ 1) }
    return sum &+ RandomBits.mix(RandomBits.mix(word(need[0], need[1])) &+ word(need[2], need[3]))
  }

  /// What the group asks of a node and what of that is lacking there; goes through those who may go.
  @inline(__always)
  private func look(
    _ slot: Int, _ use: NodeUse, _ stopped: Set<Identifier>, _ candidate: (HeldAllocation) -> Void
  ) -> (ask: Demand, need: PreemptionSearch.Amounts)? {
    guard use.columns.nodes[slot] != nil, !use.awaitedSlots.contains(slot) else { return nil }
    let ask = requirement.demand(slot, use.columns)
    let plan = use.taken.isEmpty ? nil : use.taken[slot]
    var cpu = ask.cpu &- use.columns.cpuTotal[slot] &+ (plan?.cpu ?? 0)
    var memory = ask.memory &- use.columns.memoryTotal[slot] &+ (plan?.memory ?? 0)
    var disk = ask.disk &- use.columns.diskTotal[slot] &+ (plan?.disk ?? 0)
    var remaining = 0
    for item in use.columns.held[slot] where !item.isStopping && (stopped.isEmpty || !stopped.contains(item.id)) {
      remaining += 1
      cpu &+= item.demand.cpu
      memory &+= item.demand.memory
      disk &+= item.demand.disk
      if scope.includes(item, state), own.isEmpty || !own.contains(item.id) { candidate(item) }
    }
    var need = PreemptionSearch.Amounts(repeating: 0)
    (need[0], need[1], need[2]) = (cpu, memory, disk)
    let limit = use.columns.allocationLimit[slot]
    if limit > 0 { need[3] = Int32(clamping: remaining) + (plan?.allocations ?? 0) + 1 - limit }
    return (ask, need)
  }

  /// What has to go from the node surveyed last at least; nil where it wouldn't be enough if all went.
  mutating func estimate() -> PreemptionSearch.Estimate? {
    guard var estimate = search.estimate(ask: ask, need: need, among: candidates) else { return nil }
    if asksNamedThings {
      estimate.sacrifice = PreemptionCost(priorities: estimate.sacrifice.priorities, distance: 0)
      estimate.isExact = false
    }
    return estimate
  }

  private mutating func solution(
    _ need: PreemptionSearch.Amounts, _ candidates: [PreemptionSearch.Candidate],
    settled: [PreemptionSearch.Candidate], linkGroups: Int
  ) -> Solution? {
    func total(_ candidates: [PreemptionSearch.Candidate]) -> Demand {
      candidates.reduce(Demand(cpu: 0, memory: 0, disk: 0)) { sum, next in
        Demand(
          cpu: sum.cpu &+ next.demand.cpu, memory: sum.memory &+ next.demand.memory, disk: sum.disk &+ next.demand.disk)
      }
    }
    guard let found = search.victims(ask: ask, need: need, among: candidates, alreadyFreed: total(settled)) else {
      return nil
    }

    let chosen = settled + found.map { candidates[$0] }
    let sacrifice = PreemptionCost(
      priorities: chosen.flatMap { repeatElement($0.priority, count: $0.stops) }.sorted(by: >),
      devices: chosen.reduce(0) { $0 + $1.devices }, losses: chosen.reduce(0) { $0 + $1.losses },
      distance: PreemptionCost.distance(ask: ask, freed: total(chosen)),
      linkGroups: linkGroups)
    return Solution(victims: doomed + chosen.flatMap { members(of: $0) }, sacrifice: sacrifice)
  }

  // MARK: Ports, volumes, cores, devices

  private mutating func solveNamed(_ slot: Int, _ node: Node, _ use: NodeUse, _ stopped: Set<Identifier>) -> Solution? {
    let columns = use.columns
    let candidates = self.candidates
    var holdings = use.holdings(slot)
    for item in columns.held[slot] where item.isStopping || stopped.contains(item.id) || doomed.contains(item.id) {
      if let allocation = state.allocation(item.id)?.value { holdings.give(allocation) }
    }
    let records = candidates.map { members(of: $0).compactMap { state.allocation($0)?.value } }
    // Whoever holds a static port or the volume has to go, whatever else is short.
    let wanted = staticPorts(on: node, beside: holdings, candidates: records.flatMap { $0 })
    let settled = records.indices.filter { records[$0].contains { isInTheWay($0, of: wanted, node) } }
    var left = holdings
    for index in settled { for record in records[index] { left.give(record) } }
    if PortAssignment.obstacle(requirement.network.ports, on: node, beside: left.ports) != nil { return nil }
    for request in requirement.writtenVolumes where !request.perAlloc {
      if let claim = VolumeClaim(request, index: 0), !left.named.admits(claim, on: node) { return nil }
    }
    let isSettled = Set(settled)
    let open = candidates.indices.filter { !isSettled.contains($0) }
    var baseNeed = need
    for index in settled { baseNeed &-= candidates[index].freed }

    var best: Solution?
    let pools = PreemptionPools(
      node: node, cores: columns.cores[slot], use: left.named, candidates: open.flatMap { records[$0] })
    for alternative in pools.alternatives(for: requirement.grants) {
      var extended = open.map { candidates[$0] }
      var needed = baseNeed
      for (number, pool) in alternative.pools.enumerated() {
        needed[4 + number] = Int32(clamping: pool.count - pool.free)
        for (position, index) in open.enumerated() {
          extended[position].freed[4 + number] = records[index].reduce(0) { $0 + pool.freed(by: $1) }
        }
      }
      let found = solution(
        needed, extended, settled: settled.map { candidates[$0] }, linkGroups: alternative.linkGroups)
      guard let found, best.map({ found.sacrifice < $0.sacrifice }) ?? true else { continue }
      best = found
    }
    return best
  }

  /// Each static port with the address to take it on: one where it is free, or else one where only candidates hold it.
  private func staticPorts(on node: Node, beside holdings: Holdings, candidates: [StoredAllocation])
    -> [(port: UInt16, key: String)]
  {
    requirement.network.ports.compactMap { request in
      guard let port = request.staticPort, !request.ignoresCollision else { return nil }
      let keys: [String] = request.addresses(on: node).map(\.key)
      guard keys.count > 1 else { return keys.first.map { (port, $0) } }
      var emptied: Holdings = holdings
      for record in candidates { emptied.give(record) }
      let key: String? =
        keys.first { !holdings.ports.isUsed(port, on: $0) } ?? keys.first { !emptied.ports.isUsed(port, on: $0) }
      return key.map { (port, $0) }
    }
  }

  private func isInTheWay(_ allocation: StoredAllocation, of ports: [(port: UInt16, key: String)], _ node: Node) -> Bool
  {
    for (port, key) in ports {
      let isHolder = allocation.ports.contains { held in
        let other = PortAssignment.key(held.hostIP)
        return held.value == Int(port) && (other == key || other.isEmpty || key.isEmpty)
      }
      if isHolder { return true }
    }
    for request in requirement.writtenVolumes where !request.perAlloc {
      guard let claim = VolumeClaim(request, index: 0) else { continue }
      let collides = allocation.volumeClaims.contains {
        $0.volume == claim.volume && ($0.excludesWriters(on: node) || claim.excludesWriters(on: node))
      }
      if collides { return true }
    }
    return false
  }

  // MARK: Carrying out

  /// The choice of a node with these victims: what the allocation gets there, and whom it waits for. Where things that
  /// can't be added up are still in the way (the last dynamic port, cores scattered over NUMA nodes), more of the
  /// candidates go, and those that turn out not to be needed stay. Nil when that doesn't help either.
  func choice(
    _ slot: Int, _ solution: Solution, index: Int, use: NodeUse, stopped: Set<Identifier>, random: inout RandomBits
  ) -> GroupRanking.Choice? {
    if let choice = carryOut(slot, solution.victims, index: index, use: use, stopped: stopped, random: &random) {
      return choice
    }
    var victims = solution.victims
    let others = use.columns.held[slot].filter { item in
      !item.isStopping && !stopped.contains(item.id) && scope.includes(item, state)
        && !own.contains(item.id) && !victims.contains(item.id)
    }.sorted { ($0.priority, $0.hasGangOrGrants ? 1 : 0, $0.id) < ($1.priority, $1.hasGangOrGrants ? 1 : 0, $1.id) }
    victims += others.map(\.id)
    guard carryOut(slot, victims, index: index, use: use, stopped: stopped, random: &random) != nil else { return nil }
    for item in others.reversed() {
      let fewer = victims.filter { $0 != item.id }
      if carryOut(slot, fewer, index: index, use: use, stopped: stopped, random: &random) != nil { victims = fewer }
    }
    return carryOut(slot, victims, index: index, use: use, stopped: stopped, random: &random)
  }

  private func carryOut(
    _ slot: Int, _ victims: [Identifier], index: Int, use: NodeUse, stopped: Set<Identifier>, random: inout RandomBits
  ) -> GroupRanking.Choice? {
    let columns = use.columns
    guard let node = columns.nodes[slot]?.value else { return nil }
    let going = Set(victims)
    let ending = columns.held[slot].filter { $0.isStopping || stopped.contains($0.id) || going.contains($0.id) }
    var choice = GroupRanking.Choice(
      slot: slot, score: 0, demand: requirement.demand(slot, use.columns))
    if requirement.asksNamedThings {
      var holdings = use.holdings(slot)
      let records = ending.compactMap { state.allocation($0.id)?.value }
      for record in records { holdings.give(record) }
      guard
        let granted = try? requirement.grant(
          on: node, cores: columns.cores[slot], index: index, from: &holdings, random: &random)
      else { return nil }
      for record in records { holdings.take(record) }
      choice.granted = granted
      choice.holdings = holdings
    }
    choice.victims = victims.compactMap { state.allocation($0) }
    choice.startsAfter = ending.map(\.id).sorted()
    return choice
  }
}
