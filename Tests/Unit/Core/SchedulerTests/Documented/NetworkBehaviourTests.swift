import Codec
import Model
import State
import TestJobfiles
import Testing

@testable import Scheduler

/// The `network` block as its page of the job specification describes it: the ports that an allocation gets.
@Suite struct NetworkBehaviourTests {
  struct Row: Behaviour {
    let sentence: String
    let block: String
    /// How many of four allocations find a place.
    let placed: Int
    /// What holds for each port of a placed allocation.
    let holds: @Sendable (PortMapping) -> Bool
    init(
      _ sentence: String, _ block: String, placed: Int = 4,
      _ holds: @escaping @Sendable (PortMapping) -> Bool = { _ in true }
    ) {
      (self.sentence, self.block, self.placed, self.holds) = (sentence, block, placed, holds)
    }
  }

  private static func network(_ text: String) -> String { "network {\n\(text)\n}" }

  /// Two nodes. Both have a public address beside the usual one; 80 is reserved on the first one's public address, 22 on
  /// all addresses of both, and dynamic ports are 20000 to 20003.
  static let rows = [
    Row("a port without a number is one of the dynamic ones", network("port \"http\" {}")) {
      (20_000...20_003).contains($0.value)
    },
    Row("dynamic ports run out", network("port \"a\" {}\nport \"b\" {}\nport \"c\" {}"), placed: 2),
    Row("a static port is had once on a node", network("port \"http\" {\nstatic = 8080\n}"), placed: 2) {
      $0.value == 8_080
    },
    Row(
      "a reserved port is not given", network("port \"ssh\" {\nstatic = 22\n}"), placed: 0),
    Row(
      "ignore_collision gives it all the same", network("port \"http\" {\nstatic = 8080\nignore_collision = true\n}"),
      placed: 4
    ) { $0.value == 8_080 },
    Row(
      "a port has the usual address where it names no host network", network("port \"http\" {}")
    ) { $0.hostIP.hasPrefix("10.0.0.") },
    Row(
      "a port has the address of its host network", network("port \"http\" {\nhost_network = \"public\"\n}")
    ) {
      $0.hostIP.hasPrefix("203.0.113.")
    },
    Row(
      "what is reserved on one address is free on another", network("port \"http\" {\nstatic = 80\n}"), placed: 2),
    Row(
      "what is reserved on an address is not given there",
      network("port \"http\" {\nstatic = 80\nhost_network = \"public\"\n}"), placed: 1),
    Row(
      "a host network that no node has is waited for", network("port \"http\" {\nhost_network = \"storage\"\n}"),
      placed: 0),
    Row("a host network may be a variable", network("port \"http\" {\nhost_network = \"${meta.net}\"\n}")) {
      $0.hostIP.hasPrefix("203.0.113.")
    },
    Row(
      "the variable may differ within a class", network("port \"http\" {\nhost_network = \"${meta.unique.net}\"\n}")
    ) { $0.hostIP == "203.0.113.2" },
    Row(
      "a variable without a value is waited for", network("port \"http\" {\nhost_network = \"${meta.no}\"\n}"),
      placed: 0),
    Row("each address has a static port once", network("port \"http\" {\nstatic = 8080\nhost_network = \"two\"\n}")),
    Row(
      "each address has its dynamic ports",
      network(["a", "b", "c", "d"].map { "port \"\($0)\" {\nhost_network = \"two\"\n}" }.joined(separator: "\n"))),
    Row("a port may be another number inside", network("port \"http\" {\nto = 80\n}")) { $0.to == 80 },
    Row("a static port may be another number inside", network("port \"http\" {\nstatic = 8080\nto = 80\n}"), placed: 2)
    {
      $0.value == 8_080 && $0.to == 80
    },
  ]

  @Test(arguments: rows) func anAllocationGetsItsPorts(_ row: Row) throws {
    var cluster = Cluster()
    try cluster.addNodes(2) { number, node in
      var address = NodeNetworkAddress()
      address.alias = "public"
      address.address = "203.0.113.\(number + 1)"
      if number == 0 { address.reservedPorts = "80" }
      node.nodeResources?.nodeNetworks[0].addresses.append(address)
      for last in [1, 2] {
        (address.alias, address.address) = ("two", "198.51.\(number).\(last)")
        node.nodeResources?.nodeNetworks[0].addresses.append(address)
      }
      (node.meta["net"], node.meta["unique.net"]) = ("public", number == 1 ? "public" : "storage")
      var reserved = NodeReservedResources()
      reserved.networks.reservedHostPorts = "22"
      node.reservedResources = reserved
      node.nodeResources?.minDynamicPort = 20_000
      node.nodeResources?.maxDynamicPort = 20_003
    }
    try cluster.run(Jobfile(count: 4, group: row.block, resources: "cpu = 10\nmemory = 10"))
    let running = cluster.running("a")
    #expect(running.count == row.placed)
    for port in running.flatMap(\.ports) { #expect(row.holds(port), "\(port)") }
    for node in Set(running.map(\.nodeID)) where !row.block.contains("ignore_collision") {
      let used = running.filter { $0.nodeID == node }.flatMap(\.ports).map { "\($0.hostIP):\($0.value)" }
      #expect(Set(used).count == used.count, "no port twice")
    }
  }
}
