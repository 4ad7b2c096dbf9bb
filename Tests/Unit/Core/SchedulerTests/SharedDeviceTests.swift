import Codec
import Explain
import Model
import Scheduler
import State
import Testing

/// Devices with several slots, and with attributes of their own.
@Suite struct SharedDeviceTests {
  private func makeCluster(gpus: Int, shares: Int, _ change: (Int, inout NodeDevice) -> Void = { _, _ in }) throws
    -> Cluster
  {
    var group = NodeDeviceResource()
    (group.vendor, group.type, group.name) = ("nvidia", "gpu", "T4")
    group.instances = (0..<gpus).map { number in
      var device = NodeDevice()
      (device.id, device.healthy, device.shares) = ("g\(number)", true, shares)
      change(number, &device)
      return device
    }
    var cluster = Cluster()
    try cluster.addNodes(1) { _, node in node.nodeResources?.devices = [group] }
    try cluster.allowPreemption()
    return cluster
  }

  /// - Parameter blocks: the count of each device block of the task.
  private func job(
    _ id: String, _ blocks: [UInt64], count: Int = 1, priority: Int = 50, where constraint: Constraint? = nil
  ) -> Job {
    makeJob(id, count: count, cpu: 20, memory: 20) { job in
      job.priority = priority
      job.editTask {
        $0.resources?.devices = blocks.map { count in
          var request = RequestedDevice()
          (request.name, request.count, request.constraints) = ("nvidia/gpu", count, constraint.map { [$0] } ?? [])
          return request
        }
      }
    }
  }

  private func held(_ id: String, _ cluster: Cluster) -> [[String]] {
    cluster.running(id).map { $0.grants["main"]?.instances.map(\.id).sorted() ?? [] }
      .sorted { $0.lexicographicallyPrecedes($1) }
  }

  private func why(_ id: String, _ cluster: Cluster) -> [String] {
    let response = PlacementExplanation.explain(
      JobKey("default", id), cluster.waits)
    return response?.groups.first?.relaxations.first?.requirements.map { "\($0.text) | \($0.available)" } ?? []
  }

  @Test func slotsAreSpreadAndCounted() throws {
    var cluster = try makeCluster(gpus: 2, shares: 2)
    try cluster.run(job("a", [1], count: 2))
    #expect(held("a", cluster) == [["g0"], ["g1"]])
    try cluster.run(job("b", [1], count: 3))
    #expect(held("b", cluster) == [["g0"], ["g1"]])
    #expect(why("b", cluster) == ["1 of device \"nvidia/gpu\", each with a free slot | 0"])
  }

  @Test func aTasksSlotsComeFromDistinctDevices() throws {
    var cluster = try makeCluster(gpus: 2, shares: 4)
    try cluster.run(job("three", [3]))
    #expect(why("three", cluster) == ["3 of device \"nvidia/gpu\", as slots of distinct devices | -1"])
    try cluster.run(job("blocks", [2, 1]))
    #expect(held("three", cluster).isEmpty && held("blocks", cluster).isEmpty && !why("blocks", cluster).isEmpty)
    try cluster.run(job("fill", [1], count: 3, where: makeConstraint("${device.ids}", "set_contains", "g1")))
    try cluster.run(job("two", [1, 1], count: 2))
    #expect(held("two", cluster) == [["g0", "g1"]])
  }

  @Test func whyTellsHealthFromConstraints() throws {
    var cluster = try makeCluster(gpus: 2, shares: 0) { number, device in device.healthy = number == 0 }
    try cluster.run(job("two", [2]))
    #expect(why("two", cluster) == ["2 of device \"nvidia/gpu\", healthy | -1"])
    try cluster.run(job("large", [1], where: makeConstraint("${device.attr.memory}", ">", "1 GiB")))
    #expect(why("large", cluster) == ["1 of device \"nvidia/gpu\" with ${device.attr.memory} > 1 GiB | -1"])
  }

  @Test(arguments: [
    (">=", "8.0", ["g1", "g2"]), ("=", "8.0", ["g1"]), ("<", "8", ["g0"]), ("version", ">= 8.6", ["g2"]),
  ]) func attributesOfSingleDevicesAreConstrained(operand: String, value: String, expected: [String]) throws {
    var cluster = try makeCluster(gpus: 3, shares: 0) { number, device in
      var capability = DeviceAttribute()
      capability.string = ["7.5", "8.0", "10.0"][number]
      device.attributes = ["capability": capability]
    }
    try cluster.run(job("a", [1], count: 3, where: makeConstraint("${device.attr.capability}", operand, value)))
    #expect(held("a", cluster).flatMap { $0 } == expected)
  }

  /// Random holders on four devices with two slots each. The victims are as cheap as the cheapest set that would do.
  @Test(arguments: 1...40 as ClosedRange<UInt64>) func preemptionFreesSlotsOfDistinctDevices(seed: UInt64) throws {
    var random = RandomBits(seed: seed)
    var cluster = try makeCluster(gpus: 4, shares: 2)
    var holders: [(id: Identifier, priority: Int, devices: [String])] = []
    for number in 0..<8 {
      let priority: Int = [20, 22, 24, 26][Int(random.next() % 4)]
      try cluster.run(job("low-\(number)", [1 + random.next() % 2], priority: priority))
      guard let placed = cluster.running("low-\(number)").first else { continue }
      holders.append((placed.id, priority, held("low-\(number)", cluster)[0]))
    }
    let wanted: UInt64 = 1 + random.next() % 4
    let sufficient: [[Int]] = (0..<1 << holders.count).compactMap { subset in
      let staying: [String] = holders.indices.filter { subset >> $0 & 1 == 0 }.flatMap { holders[$0].devices }
      let free: Int = (0..<4).count { number in staying.count { $0 == "g\(number)" } < 2 }
      return free >= wanted
        ? holders.indices.filter { subset >> $0 & 1 == 1 }.map { holders[$0].priority }.sorted(by: >) : nil
    }
    let result = try cluster.run(job("high", seed % 2 == 0 || wanted == 1 ? [wanted] : [wanted - 1, 1], priority: 80))
    let victims: [Identifier] = try #require(result.plan.placements.first).preempted
    let priorities: [Int] = holders.filter { victims.contains($0.id) }.map(\.priority).sorted(by: >)
    #expect(priorities == sufficient.min { $0.lexicographicallyPrecedes($1) })
    #expect(Set(held("high", cluster).first ?? []).count == wanted)
  }
}
