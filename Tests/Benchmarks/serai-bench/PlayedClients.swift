import Codec
import Log
import Model
import ServerConnection
import Synchronization
import Transport

/// Many `PlayedNode`s in one process, each with a connection of its own.
final class PlayedClients: Sendable {
  private final class Warnings: LogSink {
    let lines = Mutex<[String]>([])

    func write(line: String) { lines.withLock { if $0.count < 5 { $0.append(line) } } }
  }

  let nodes: [PlayedNode]
  /// Each has one thread. With a single one, the handshakes of a crowd would wait here and not at the servers.
  private let endpoints: [RPCEndpoint]
  private let warnings = Warnings()

  init(_ count: Int, servers: [String], cpu: Int64, memoryMB: Int64, security: RPCSecurity? = nil) throws {
    var configuration = RPCConfiguration(ourselves: RPCPeer(role: .client, region: "global", name: "played"))
    configuration.security = security
    let endpoints = try (0...count / 3000).map { _ in
      try RPCEndpoint(
        configuration: configuration,
        handler: { request in throw RPCError(.unimplemented, "a played client does not answer \(request.method)") })
    }
    let log = Logger(module: "played", level: .warn, sink: warnings)
    self.endpoints = endpoints
    nodes = (0..<count).map {
      PlayedNode(Self.node($0, cpu: cpu, memoryMB: memoryMB), endpoints[$0 % endpoints.count], servers.shuffled(), log)
    }
  }

  private static func node(_ number: Int, cpu: Int64, memoryMB: Int64) -> Node {
    var random = SystemRandomNumberGenerator()
    var node = Node()
    node.id = Identifier(using: &random)
    node.secretID = Identifier(using: &random)
    node.name = "node-\(number)"
    node.datacenter = "dc1"
    node.nodePool = "default"
    node.status = .ready
    node.attributes = [
      "kernel.name": "linux", "cpu.arch": "amd64", "driver.exec": "1", "unique.hostname": "node-\(number)",
      WorkloadIdentity.nodeAttribute: "true",
      // Servers of 0.5 place services only on nodes that say this.
      "serai.services.consul": "true",
    ]
    // A real host has about as many.
    for index in 0..<50 { node.attributes["played.attribute.\(index)"] = "a value of some length" }
    node.meta = ["rack": "rack-\(number % 20)", "connect.log_level": "info", "owner": "platform team"]
    var driver = DriverInfo()
    (driver.detected, driver.healthy) = (true, true)
    node.drivers = ["exec": driver]
    var resources = NodeResources()
    resources.cpu.cpuShares = cpu
    resources.memory.memoryMB = memoryMB
    resources.disk.diskMB = 10_000_000
    var network = NodeNetworkResource()
    network.mode = "host"
    var address = NodeNetworkAddress()
    address.alias = "default"
    address.address = "10.\(number / 62_500).\(number / 250 % 250).\(number % 250)"
    node.attributes["unique.network.ip-address"] = address.address
    network.addresses = [address]
    resources.nodeNetworks = [network]
    node.nodeResources = resources
    return node
  }

  /// Registers all nodes, at most 8 at once, and lets them live.
  func start() async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      for (number, node) in nodes.enumerated() {
        if number >= 8 { try await group.next() }
        group.addTask { try await node.start() }
      }
      try await group.waitForAll()
    }
  }

  /// How many allocations were said to run, on the nodes whose last report the servers have confirmed.
  var running: Int { nodes.reduce(0) { $0 + $1.running } }

  /// What went wrong, the first few.
  var failures: [String] { warnings.lines.withLock { $0 } }

  func stop() async {
    for node in nodes { await node.stop() }
    for endpoint in endpoints { await endpoint.close() }
  }
}
