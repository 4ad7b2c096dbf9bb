import Codec
import Model
import State
import TestOracles
import Testing

@testable import Scheduler

/// Cases of other implementations as data: which allocations have to go.
@Suite(.enabled(if: Oracle.folder != nil, "\(Oracle.reason)")) struct PreemptionCaseTests {
  private static func file() throws -> JSONValue {
    try JSON.decode(JSONValue.self, from: try Oracle.data("scheduler/preemption_cases.json"))
  }

  private static func demand(_ value: JSONValue?) -> Demand {
    Demand(
      cpu: Int32(value["cpu"].integer ?? 0), memory: Int32(value["mem"].integer ?? 0),
      disk: Int32(value["disk"].integer ?? 0))
  }

  @Test func distances() throws {
    for value in try Self.file()["distance"].list {
      let distance = PreemptionCost.distance(ask: Self.demand(value["ask"]), freed: Self.demand(value["alloc"]))
      let expected = try #require(Double(value["distance"].text ?? ""))
      #expect(abs(distance - expected) < 0.0006)
    }
  }

  /// Where the expected set is another one than ours, why: bandwidth is not a resource here, and a set is compared by the
  /// order of `PreemptionCost`.
  private static let differences: [String: (expected: Set<Int>, why: String)] = [
    "two NICs: the port is held on eth1 by high priority, so bandwidth is freed on eth0": (
      [], "the port is free on the address asked for, and only bandwidth is short"
    ),
    "the single best-fitting low alloc suffices": ([], "only bandwidth is short: nobody has to go"),
    "a job that already has a preemption in the plan is spared": ([], "only bandwidth is short: nobody has to go"),
  ]

  @Test func victims() throws {
    let file = try Self.file()
    for value in file["cases"].list {
      let name = value["name"].text ?? ""
      let found = try Self.solve(value, defaultNode: file["default_node"])
      var expected = Set(value["expect"].list.compactMap(\.intValue).map { Int($0) })
      if let difference = Self.differences[name] { expected = difference.expected }
      #expect(found == expected, "\(name): \(found.sorted()), expected \(expected.sorted())")
    }
  }

  /// The victims on the case's one node; none where nothing has to go and where it can't be done.
  private static func solve(_ value: JSONValue, defaultNode: JSONValue?) throws -> Set<Int> {
    let shape: JSONValue? = value["node"].text == nil ? value["node"] : defaultNode
    var cluster = Cluster()
    var node = makeNode(1)
    var resources = NodeResources()
    resources.cpu.cpuShares = Int64(shape["cpu"].integer ?? 0)
    resources.memory.memoryMB = Int64(shape["mem"].integer ?? 0)
    resources.disk.diskMB = Int64(shape["disk"].integer ?? 0)
    resources.nodeNetworks = shape["nics"].list.map { nic in
      var network = NodeNetworkResource()
      network.mode = "host"
      network.device = nic["dev"].text ?? ""
      var address = NodeNetworkAddress()
      address.alias = network.device == "eth0" ? "default" : network.device
      address.address = nic["ip"].text ?? ""
      network.addresses = [address]
      return network
    }
    resources.devices = shape["devices"].list.map { group in
      let parts = (group["id"].text ?? "").split(separator: "/").map(String.init)
      var device = NodeDeviceResource()
      (device.vendor, device.type, device.name) = (parts[0], parts[1], parts[2])
      device.instances = group["ids"].list.map {
        var instance = NodeDevice()
        instance.id = $0.stringValue ?? ""
        instance.healthy = true
        return instance
      }
      return device
    }
    node.nodeResources = resources
    var reserved = NodeReservedResources()
    reserved.cpu.cpuShares = Int64(shape["reserved"]["cpu"].integer ?? 0)
    reserved.memory.memoryMB = Int64(shape["reserved"]["mem"].integer ?? 0)
    reserved.disk.diskMB = Int64(shape["reserved"]["disk"].integer ?? 0)
    node.reservedResources = reserved
    try cluster.add(node)
    // Incumbents are put there by plans of our own making: what they hold is the case's word, fitting or not.
    for incumbent in value["allocs"].list { try place(incumbent, shape, in: &cluster) }

    let ask = value["ask"]
    let job = makeJob("ask", count: 1) { job in
      job.priority = Int(value["job_priority"].integer ?? 50)
      Self.fill(&job.taskGroups[0], with: ask)
      let ports = ask["net"]["static"].list.compactMap(\.intValue)
      if !ports.isEmpty {
        var network = NetworkResource()
        network.reservedPorts = ports.enumerated().map { makePort("p\($0.offset)", Int($0.element)) }
        job.taskGroups[0].networks = [network]
      }
      if let name = ask["device"]["name"].text {
        var device = RequestedDevice()
        device.name = name
        device.count = UInt64(ask["device"]["count"].integer ?? 1)
        job.taskGroups[0].tasks[0].resources?.devices = [device]
      }
    }
    try cluster.allowPreemption()
    let result = try cluster.run(job)
    let numbers = result.plan.placements.flatMap(\.preempted).compactMap { id in
      cluster.reader.allocation(id).flatMap { Int($0.value.job.value.id.dropFirst(9)) }
    }
    return Set(numbers)
  }

  private static func fill(_ group: inout TaskGroup, with value: JSONValue?) {
    group.tasks[0].resources?.cpu = Int(value["cpu"].integer ?? 100)
    group.tasks[0].resources?.memoryMB = Int(value["mem"].integer ?? 300)
    group.tasks[0].resources?.networks = []
    var disk = EphemeralDisk()
    disk.sizeMB = Int(value["disk"].integer ?? 300)
    group.ephemeralDisk = disk
  }

  private static func place(_ value: JSONValue, _ shape: JSONValue?, in cluster: inout Cluster) throws {
    let address = shape["nics"].list.first { $0["dev"] == value["net"]["dev"] }?["ip"].text ?? ""
    let id = "incumbent\(value["id"].integer ?? 0)"
    let job = makeJob(id, count: 1) { job in
      job.priority = Int(value["prio"].integer ?? 50)
      fill(&job.taskGroups[0], with: value)
    }
    var registration = JobRegistration()
    registration.job = job
    try cluster.apply(.jobRegistration(registration))
    var placement = Placement()
    placement.id = identifier(UInt64(value["id"].integer ?? 0) + 5_000)
    placement.ports = value["net"]["static"].list.compactMap(\.intValue).map {
      var mapping = PortMapping()
      mapping.label = "p"
      mapping.value = Int($0)
      mapping.hostIP = address
      return mapping
    }
    if let device = value["device"]["id"].text {
      let parts = device.split(separator: "/").map(String.init)
      var held = AllocatedDeviceResource()
      (held.vendor, held.type, held.name) = (parts[0], parts[1], parts[2])
      held.deviceIDs = value["device"]["ids"].list.compactMap(\.stringValue)
      var grant = TaskGrant()
      grant.devices = [held]
      placement.grants = ["main": grant]
    }
    var plan = PlanResult()
    plan.namespace = "default"
    plan.jobID = id
    plan.nodes = [identifier(1)]
    plan.placements = [placement]
    try cluster.apply(.planResult(plan))
  }
}

extension JSONValue? {
  fileprivate var integer: Int64? { self?.intValue }
  fileprivate var text: String? { self?.stringValue }
  fileprivate var list: [JSONValue] { self?.arrayValue ?? [] }
  fileprivate subscript(key: String) -> JSONValue? { self.flatMap { $0[key] } }
}
