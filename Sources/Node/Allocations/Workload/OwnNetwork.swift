package import Model

/// A network namespace that belongs to an allocation or to one of its tasks, with its addresses.
package struct OwnNetwork: Sendable, Equatable {
  package var id: String = ""
  package var namespacePath: String = ""
  /// Interface, addresses, and the resolver settings of the CNI result.
  package var status: AllocNetworkStatus = AllocNetworkStatus()
  /// Container ports by label that replace the ports' `to`.
  package var portMap: [String: Int] = [:]
  /// Whether services with the address mode `auto` have its address instead of the host's.
  package var isAdvertised: Bool = false
  /// The host ports that are left to another program on some address.
  package var sharedPorts: [Int] = []

  package init(id: String = "", namespacePath: String = "", portMap: [String: Int] = [:]) {
    (self.id, self.namespacePath, self.portMap) = (id, namespacePath, portMap)
  }

  /// The IPv4 address, or the IPv6 address of a network without IPv4; empty with loopback alone.
  package var address: String { status.address.isEmpty ? status.addressIPv6 : status.address }

  /// The port on which the tasks listen inside the namespace.
  package func containerPort(of port: TaskEnvironmentInput.Port) -> Int { portMap[port.label] ?? port.containerPort }

  /// Makes the `NOMAD_ALLOC_*` and `NOMAD_PORT_*` variables describe this network.
  package func apply(to input: inout TaskEnvironmentInput) {
    input.portMap = portMap
    for (index, port) in input.ports.enumerated() {
      input.ports[index].to = containerPort(of: port)
      input.ports[index].allocationIP = address
      input.ports[index].allocationInterface = status.interfaceName
    }
  }
}
