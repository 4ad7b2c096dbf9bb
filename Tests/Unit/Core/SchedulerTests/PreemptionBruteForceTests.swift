import Codec
import Model
import State
import TestKit
import Testing

@testable import Scheduler

/// Whom a job preempts, on which node, with ports and devices that allocations hold one by one: against trying every set of
/// allocations on every node.
@Suite struct PreemptionBruteForceTests {
  @Test(arguments: Sample.seeds(37, of: 150)) func nobodyElseCouldGoInstead(seed: Int) throws {
    var random = RandomBits(seed: UInt64(seed) &* 6_007)
    func draw(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
    var cluster = Cluster(seed: UInt64(seed))
    try cluster.addNodes(draw(1...3)) { number, node in
      node.nodeResources?.cpu.cpuShares = Int64(draw(2...4) * 500)
      node.nodeResources?.memory.memoryMB = Int64(draw(2...4) * 512)
      var device = NodeDeviceResource()
      (device.vendor, device.type, device.name) = ("v", "gpu", "m")
      device.instances = (0..<draw(0...3)).map {
        var instance = NodeDevice()
        instance.id = "\(number)-\($0)"
        instance.healthy = true
        return instance
      }
      node.nodeResources?.devices = [device]
    }
    for number in 0..<draw(3...12) {
      try cluster.run(Self.job("low\(number)", priority: draw(1...7) * 10, largest: 8, &random))
      try cluster.settle("low\(number)", healthy: true)
    }
    try cluster.allowPreemption()
    let job = Self.job("high", priority: 70, largest: 16, &random)
    let before = cluster.state.reader
    let placement = try cluster.run(job).plan.placements.first
    guard let expected = Self.smallest(job, before) else {
      #expect(placement == nil, "seed \(seed): no node can take it, whoever goes")
      return
    }
    let victims = try #require(placement, "seed \(seed): it could be placed").preempted
    let found = Self.sacrifice(Demand(of: job.taskGroups[0]), victims.compactMap { before.allocation($0)?.value })
    #expect(found.priorities == expected.priorities, "seed \(seed)")
    #expect(abs(found.distance - expected.distance) < 1e-9, "seed \(seed)")
  }

  private static func job(_ id: String, priority: Int, largest: Int, _ random: inout RandomBits) -> Job {
    func draw(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
    return makeJob(id, count: 1, cpu: draw(1...largest) * 100, memory: draw(1...largest) * 64) { job in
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
        let going = Set(candidates.indices.filter { mask & (1 << $0) != 0 }.map { candidates[$0] })
        guard
          fits(
            job.taskGroups[0], on: node.value,
            beside: holding.indices.filter { !going.contains($0) }.map { holding[$0] })
        else { continue }
        let found = sacrifice(ask, going.map { holding[$0] })
        if best.map({ found < $0 }) ?? true { best = found }
      }
    }
    return best
  }

  /// With plain sums.
  private static func fits(_ group: TaskGroup, on node: Node, beside others: [StoredAllocation]) -> Bool {
    let (ask, has) = (Demand(of: group), node.nodeResources ?? NodeResources())
    func sum(_ part: (Demand) -> Int32) -> Int64 { others.reduce(Int64(part(ask))) { $0 + Int64(part($1.demand)) } }
    guard sum(\.cpu) <= has.cpu.cpuShares, sum(\.memory) <= has.memory.memoryMB, sum(\.disk) <= has.disk.diskMB else {
      return false
    }
    let ports = Set(group.networks.flatMap(\.reservedPorts).map(\.value))
    if others.contains(where: { $0.ports.contains { ports.contains($0.value) } }) { return false }
    let used = Set(others.flatMap { $0.grants.values.flatMap { $0.devices.flatMap(\.deviceIDs) } })
    let free = has.devices.first?.instances.count { !used.contains($0.id) } ?? 0
    return Int(group.tasks[0].resources?.devices.first?.count ?? 0) <= free
  }
}
