internal import CNI
internal import CNIPlugins
internal import Model
internal import Net
internal import Netlink

/// A network namespace that belongs to an allocation or to one of its tasks, with its addresses.
struct OwnNetwork: Sendable, Equatable {
  var id: String = ""
  var namespacePath: String = ""
  /// Interface, addresses, and the resolver settings of the CNI result.
  var status: AllocNetworkStatus = AllocNetworkStatus()
  /// Container ports by label that replace the ports' `to`.
  var portMap: [String: Int] = [:]

  /// The IPv4 address, or the IPv6 address of a network without IPv4; empty with loopback alone.
  var address: String { status.address.isEmpty ? status.addressIPv6 : status.address }

  /// The port on which the tasks listen inside the namespace.
  func containerPort(of port: TaskEnvironmentInput.Port) -> Int { portMap[port.label] ?? port.containerPort }

  /// Makes the `NOMAD_ALLOC_*` and `NOMAD_PORT_*` variables describe this network.
  func apply(to input: inout TaskEnvironmentInput) {
    for (index, port) in input.ports.enumerated() {
      input.ports[index].to = containerPort(of: port)
      input.ports[index].allocationIP = address
      input.ports[index].allocationInterface = status.interfaceName
    }
  }
}

extension OwnNetwork {
  init(_ attachment: Attachment) {
    self.init(id: attachment.id, namespacePath: attachment.namespacePath)
    status.interfaceName = attachment.interfaceName
    status.address = attachment.address?.description ?? ""
    status.addressIPv6 = attachment.addressIPv6?.description ?? ""
    var dns = DNSConfig()
    dns.servers = attachment.dns.nameservers
    dns.searches =
      attachment.dns.search.isEmpty ? [attachment.dns.domain].filter { !$0.isEmpty } : attachment.dns.search
    dns.options = attachment.dns.options
    if dns != DNSConfig() { status.dns = dns }
  }
}
