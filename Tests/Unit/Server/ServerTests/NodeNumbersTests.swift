import Codec
import Glibc
import Model
import Scheduler
import State
import TestKit
import Testing
import Transport

@testable import Server

/// A seeded property test: whatever numbers a client sends, the server answers and goes on scheduling. A trap ends the test's
/// process. `SERAI_NUMERIC_ROUNDS` makes it longer.
@Suite(.timeLimit(.minutes(40))) struct NodeNumbersTests {
  private static let rounds: UInt64 =
    getenv("SERAI_NUMERIC_ROUNDS").flatMap { UInt64(String(cString: $0)) } ?? Sample.size(9, of: 40)

  /// A job that makes the scheduler compute with all that a node has.
  private func job(_ id: String, _ type: JobType, cores: Bool) -> Job {
    makeJob(id, count: type == .system ? 1 : 2, cpu: cores ? 0 : 100) { job in
      job.type = type
      job.priority = cores ? 90 : 20
      var (network, port) = (NetworkResource(), Port())
      port.label = "http"
      network.dynamicPorts = [port]
      job.taskGroups[0].networks = [network]
      if cores { job.taskGroups[0].tasks[0].resources?.cores = 1 }
    }
  }

  /// A refusal is as good as an answer.
  private func send(_ method: String, _ request: some Record, from node: FakeNode) async throws {
    do throws(RPCError) {
      _ = try await node.connection.call(method: method, body: Binary.encode(request), timeout: .seconds(60))
    } catch {
      try #require(error.code != .deadlineExceeded, "\(method) \(JSON.text(request)): \(error)")
    }
  }

  @Test(arguments: 0..<rounds) func noNumberFromAClientEndsTheServer(_ seed: UInt64) async throws {
    var mutator = NumberMutator(random: RandomBits(seed: seed), odds: [2, 6, 20][Int(seed % 3)])
    let server = try await TestServer()
    let node = try await FakeNode(server, "odd") { node in
      var (network, address) = (NodeNetworkResource(), NodeNetworkAddress())
      (address.family, address.alias, address.address) = ("ipv4", "default", "10.0.0.1")
      (network.mode, network.addresses) = ("host", [address])
      node.nodeResources?.nodeNetworks = [network]
      node.nodeResources?.cpu.totalCpuCores = 2
      node.nodeResources?.cpu.reservableCpuCores = [0, 1]
    }
    try await server.run(job("service", .service, cores: false))
    try #require(server.running("service").count == 2)
    for _ in 0..<3 {
      let updates: [AllocationClientUpdate] = server.running("service").map { allocation in
        var update = AllocationClientUpdate()
        (update.id, update.deploymentID) = (allocation.id, allocation.deploymentID)
        update.clientStatus = [.running, .failed].randomElement(using: &mutator.random) ?? .running
        update.taskStates = ["main": TaskState()]
        update.deploymentStatus = AllocDeploymentStatus()
        update.deploymentStatus?.healthy = Bool.random(using: &mutator.random)
        return update
      }
      let report = NodeUpdateAllocationsRequest(nodeID: node.id, secretID: node.secret, updates: updates)
      try await send(ClientRPC.updateAllocations, mutator.mutated(report), from: node)
      let registration = NodeRegisterRequest(node: node.node, secretID: node.secret, process: .none)
      try await send(ClientRPC.register, mutator.mutated(registration), from: node)
      try await node.beat()
      try await server.run(job("system", .system, cores: false))
      try await server.run(job("batch", .batch, cores: true))
      _ = try await server.server.dryRuns.explainPlacement(of: JobKey("default", "batch"))
      try await server.pass(.seconds(10))
      try await node.beat()
    }
    let events = NodeEmitEventsRequest(nodeID: node.id, secretID: node.secret, events: [NodeEvent()])
    try await send(ClientRPC.emitEvents, mutator.mutated(events), from: node)
    // With index 0 nothing waits, however long it may.
    var (services, variables) = (mutator.mutated(NodeServicesRequest()), mutator.mutated(NodeVariablesRequest()))
    (services.nodeID, services.secretID, services.index) = (node.id, node.secret, 0)
    (variables.nodeID, variables.secretID, variables.index) = (node.id, node.secret, 0)
    try await send(ClientRPC.services, services, from: node)
    try await send(ClientRPC.variables, variables, from: node)
    let drain = NodeDrainRequest(nodeID: node.id, secretID: node.secret, drainSpec: DrainSpec())
    try await send(ClientRPC.drain, mutator.mutated(drain), from: node)
    try await server.pass(.hours(25))
    for (_, record) in server.reader.allocations { _ = JSON.encode(record.value.allocation(includingJob: false)) }

    let sound = try await FakeNode(server, "sound")
    try await server.run(makeJob("after"))
    #expect(server.running("after").count == 1)
    await node.close()
    await sound.close()
    try await server.remove()
  }
}

/// Replaces numbers anywhere in a record by extreme ones, and adds the optional records and list elements that hold numbers.
private struct NumberMutator: FieldVisitor {
  static var fillsFields: Bool { true }
  var random: RandomBits
  /// One number in so many is replaced.
  let odds: UInt64

  private static let extremes: [Int64] = [
    .min, .min + 1, -(1 << 31), -2, -1, 0, 1, 65_535, 65_536, 1 << 31 - 1, 1 << 31, 1 << 44, 1 << 62, .max - 1, .max,
  ]

  mutating func strikes() -> Bool { random.next() % odds == 0 }

  mutating func field<T: FieldValue>(_ tag: Int, _ name: StaticString, _ value: inout T, _ options: FieldOptions) {
    value = mutated(value)
  }

  mutating func mutated<T: FieldValue>(_ value: T) -> T {
    let extreme: Int64 = Self.extremes.randomElement(using: &random) ?? 0
    func number<Number: FixedWidthInteger>(like _: Number) -> Any {
      extreme == -1 ? Number(truncatingIfNeeded: extreme) : Number(clamping: extreme)
    }
    let result: Any
    switch value {
    case let container as any Container: result = container.mutatingElements(&self)
    case var record as any Record:
      record.visit(&self)
      result = record
    case _ where !strikes(): result = value
    case let integer as any FixedWidthInteger: result = number(like: integer)
    case is Timestamp: result = Timestamp(nanoseconds: extreme)
    case is Nanoseconds: result = Nanoseconds(extreme)
    case is Double: result = [Double.nan, .infinity, -1e300, 1e300].randomElement(using: &random) ?? 0
    default: result = value
    }
    return result as? T ?? value
  }
}

private protocol Container {
  func mutatingElements(_ mutator: inout NumberMutator) -> Self
}

extension Optional: Container where Wrapped: FieldValue {
  fileprivate func mutatingElements(_ mutator: inout NumberMutator) -> Self {
    (self ?? (mutator.strikes() ? Wrapped.zeroValue : nil)).map { mutator.mutated($0) }
  }
}

extension Indirect: Container {
  fileprivate func mutatingElements(_ mutator: inout NumberMutator) -> Self {
    Indirect(wrappedValue: wrappedValue.mutatingElements(&mutator))
  }
}

extension Array: Container where Element: FieldValue {
  fileprivate func mutatingElements(_ mutator: inout NumberMutator) -> Self {
    (isEmpty && mutator.strikes() ? [Element.zeroValue, Element.zeroValue] : self).map { mutator.mutated($0) }
  }
}

extension Dictionary: Container where Key == String, Value: FieldValue {
  fileprivate func mutatingElements(_ mutator: inout NumberMutator) -> Self {
    Dictionary(uniqueKeysWithValues: sorted { $0.key < $1.key }.map { ($0.key, mutator.mutated($0.value)) })
  }
}
