import Codec
import Model
import State
import TestKit
import Testing

@testable import Scheduler

/// Whom a job preempts, on which node, with ports, linked devices and gangs: against trying every set of allocations on every node.
@Suite struct PreemptionBruteForceTests {
  @Test(arguments: Sample.seeds(37, of: 150), [false, true])
  func nobodyElseCouldGoInstead(seed: Int, isGPUWork: Bool) throws {
    var random = RandomBits(seed: UInt64(seed) &* 6_007)
    func draw(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
    var cluster = Cluster(seed: UInt64(seed))
    try cluster.addNodes(draw(1...3)) { number, node in
      node.nodeResources?.cpu.cpuShares = Int64(draw(2...4) * 500)
      node.nodeResources?.memory.memoryMB = Int64(draw(2...4) * 512)
      node.nodeResources?.devices = [Self.linkedPairs(isGPUWork ? draw(3...6) : draw(0...3), on: number)]
    }
    for number in 0..<draw(3...12) {
      // GPU work is alike in all else, so that gangs, devices and links decide.
      var low =
        isGPUWork
        ? Self.gpuJob("low\(number)", priority: draw(2...3) * 10, gpus: max(draw(-1...3), 1))
        : Self.job("low\(number)", priority: draw(1...7) * 10, largest: 8, &random)
      if draw(0...3) == 0 {
        low.gang = true
        low.taskGroups[0].count = draw(2...3)
      }
      try cluster.run(low)
      try cluster.settle(low.id)
    }
    try cluster.allowPreemption()
    let job =
      isGPUWork
      ? Self.gpuJob("high", priority: 70, gpus: draw(1...2)) : Self.job("high", priority: 70, largest: 16, &random)
    let before = cluster.state.reader
    let placement = try cluster.run(job).plan.placements.first
    guard let expected = Self.smallest(job, before) else {
      #expect(placement == nil, "seed \(seed): no node can take it, whoever goes")
      return
    }
    let placed = try #require(placement, "seed \(seed): it could be placed")
    let victims = placed.preempted.compactMap { before.allocation($0)?.value }
    let found = Self.sacrifice(Demand(of: job.taskGroups[0]), Self.stopping(with: victims, before))
    #expect(found.priorities == expected.priorities, "seed \(seed)")
    #expect(found.devices == expected.devices, "seed \(seed)")
    #expect(abs(found.distance - expected.distance) < 1e-9, "seed \(seed)")

    let granted = placed.grants.values.flatMap(\.devices).flatMap(\.deviceIDs)
    if !victims.isEmpty { #expect(Set(granted.map(Self.pair)).count == expected.linkGroups, "seed \(seed)") }
  }

  @Test func aSingleJobGoesBeforeAGangAndABrokenGangBeforeAnotherJob() throws {
    var cluster = Cluster()
    try cluster.addNodes(4) { number, node in node.nodeResources?.devices = [Self.linkedPairs(1, on: number)] }
    try cluster.allowPreemption()
    for id in ["gang", "other"] {
      var gang = Self.gpuJob(id, priority: 20, gpus: 1, count: 2)
      gang.gang = true
      try cluster.run(gang)
      try cluster.settle(id)
    }
    func evicted(_ id: String) -> Int { cluster.allocations(id).count { $0.desiredStatus == .evict } }

    // The second allocation takes what the first one's victim leaves idle on another node.
    try cluster.run(Self.gpuJob("pair", priority: 80, gpus: 1, count: 2))
    #expect([evicted("gang"), evicted("other")].sorted() == [0, 2])

    for id in ["gang", "other", "pair"] { try cluster.settle(id) }
    try cluster.addNodes(1) { _, node in
      node = makeNode(9)
      node.nodeResources?.devices = [Self.linkedPairs(1, on: 9)]
    }
    try cluster.run(Self.gpuJob("single", priority: 20, gpus: 1))
    try cluster.settle("single")
    try cluster.run(Self.gpuJob("urgent", priority: 80, gpus: 1))
    #expect(evicted("single") == 1 && evicted("gang") + evicted("other") == 2)
  }

  /// The gang's three GPUs lie beside the single job's one, or each on a node of its own.
  @Test(arguments: [1, 4], [(1, false), (2, false), (3, true), (4, true)])
  func aGangThatHasToStopSparesEarlierVictims(nodes: Int, urgent: (count: Int, isGang: Bool)) throws {
    var cluster = Cluster()
    try cluster.addNodes(nodes) { number, node in
      node.nodeResources?.devices = [Self.linkedPairs(4 / nodes, on: number)]
    }
    try cluster.allowPreemption()
    var gang = Self.gpuJob("gang", priority: 20, gpus: 1, count: 3)
    gang.gang = true
    for low in [gang, Self.gpuJob("single", priority: 20, gpus: 1)] {
      try cluster.run(low)
      try cluster.settle(low.id)
    }

    var job = Self.gpuJob("urgent", priority: 80, gpus: 1, count: urgent.count)
    if urgent.isGang { job.gang = true }
    #expect(try cluster.run(job).plan.placements.count == urgent.count)

    func isEvicted(_ id: String) -> Bool { cluster.allocations(id).contains { $0.desiredStatus == .evict } }
    #expect(isEvicted("gang") == (urgent.count > 1))
    #expect(isEvicted("single") == [1, 4].contains(urgent.count))
  }

  /// An id is that of the device's pair, and one more character.
  private static func linkedPairs(_ count: Int, on node: Int) -> NodeDeviceResource {
    var device = NodeDeviceResource()
    device.vendor = "v"
    device.type = "gpu"
    device.name = "m"
    device.instances = (0..<count).map { number in
      var instance = NodeDevice()
      instance.id = "\(node)-\(number / 2)\(number % 2)"
      instance.healthy = true
      instance.attributes["nvlink_group", default: DeviceAttribute()].int = Int64(number / 2)
      return instance
    }
    return device
  }

  private static func pair(of device: String) -> Substring { device.dropLast() }

  private static func gpuJob(_ id: String, priority: Int, gpus: Int, count: Int = 1) -> Job {
    makeJob(id, type: .batch, count: count, cpu: 100, memory: 64) { job in
      var request = RequestedDevice()
      request.name = "gpu"
      request.count = UInt64(gpus)
      job.taskGroups[0].tasks[0].resources?.devices = [request]
      job.priority = priority
    }
  }

  /// The victims, and the other members of their gangs.
  private static func stopping(with victims: [StoredAllocation], _ state: StateReader) -> [StoredAllocation] {
    let gangs = Set(victims.filter { $0.job.value.gang == true }.map(\.jobKey))
    return victims.filter { !gangs.contains($0.jobKey) } + gangs.flatMap { state.allocations(ofJob: $0).map(\.value) }
  }

  private static func job(_ id: String, priority: Int, largest: Int, _ random: inout RandomBits) -> Job {
    func draw(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
    return makeJob(id, type: .batch, count: 1, cpu: draw(1...largest) * 100, memory: draw(1...largest) * 64) { job in
      job.priority = priority
      if draw(0...2) == 0 {
        var network = NetworkResource()
        network.reservedPorts = [makePort("http", 80 + draw(0...1))]
        job.taskGroups[0].networks = [network]
      }
      if draw(0...2) == 0 {
        var request = RequestedDevice()
        request.name = "gpu"
        request.count = UInt64(draw(1...2))
        job.taskGroups[0].tasks[0].resources?.devices = [request]
      }
    }
  }

  private static func sacrifice(_ ask: Demand, _ victims: [StoredAllocation]) -> PreemptionCost {
    var freed = Demand(cpu: 0, memory: 0, disk: 0)
    for victim in victims {
      freed.cpu += victim.demand.cpu
      freed.memory += victim.demand.memory
      freed.disk += victim.demand.disk
    }
    return PreemptionCost(
      priorities: victims.map { Int16($0.priority) }.sorted(by: >),
      devices: victims.flatMap { $0.grants.values.flatMap(\.instances) }.count,
      distance: victims.isEmpty ? 0 : PreemptionCost.distance(ask: ask, freed: freed))
  }

  /// Nil where no node can take the job, whoever goes.
  private static func smallest(_ job: Job, _ state: StateReader) -> PreemptionCost? {
    let ask = Demand(of: job.taskGroups[0])
    var best: PreemptionCost?
    for (id, node) in state.nodes {
      let holding = state.allocations(onNode: id).map(\.value).filter(\.holdsResources)
      let candidates = holding.indices.filter { holding[$0].priority + 10 <= job.priority ?? 50 }
      for mask in 0..<(1 << candidates.count) {
        let victims = candidates.indices.filter { mask & (1 << $0) != 0 }.map { holding[candidates[$0]] }
        let going = stopping(with: victims, state)
        let staying = holding.filter { held in !going.contains { $0.id == held.id } }
        guard let linkGroups = fit(job.taskGroups[0], on: node.value, beside: staying) else { continue }

        var found = sacrifice(ask, going)
        found.linkGroups = linkGroups
        if best.map({ found < $0 }) ?? true { best = found }
      }
    }
    return best
  }

  /// How many pairs the group's one or two devices would touch; nil if it does not fit, by plain sums.
  private static func fit(_ group: TaskGroup, on node: Node, beside others: [StoredAllocation]) -> Int? {
    let (ask, has) = (Demand(of: group), node.nodeResources ?? NodeResources())
    func sum(_ part: (Demand) -> Int32) -> Int64 { others.reduce(Int64(part(ask))) { $0 + Int64(part($1.demand)) } }
    guard sum(\.cpu) <= has.cpu.cpuShares, sum(\.memory) <= has.memory.memoryMB, sum(\.disk) <= has.disk.diskMB else {
      return nil
    }
    let ports = Set(group.networks.flatMap(\.reservedPorts).map(\.value))
    if others.contains(where: { $0.ports.contains { ports.contains($0.value) } }) { return nil }
    let used = Set(others.flatMap { $0.grants.values.flatMap { $0.devices.flatMap(\.deviceIDs) } })
    let free = has.devices.flatMap(\.instances).map(\.id).filter { !used.contains($0) }
    let wanted = Int(group.tasks[0].resources?.devices.first?.count ?? 0)
    guard wanted <= free.count else { return nil }

    let hasFreePair = Set(free.map(pair)).count < free.count
    return hasFreePair ? min(wanted, 1) : wanted
  }
}
