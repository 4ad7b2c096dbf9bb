internal import Async
internal import CNI
package import ClientConfig
internal import Codec
internal import Lifecycle
internal import Log
internal import Model
internal import Net
internal import Services
package import Workload

/// Fails a new allocation if the agent or another program of the host holds one of its ports. Ports that are mapped are probed
/// again, on every address and for UDP too, whenever their rules are written.
package final class PortHook: AllocationHook {
  package static let name: String = "ports"

  private let networks: ClientNetworks
  private let agentPorts: [Int]
  /// After that, the allocation's own tasks may hold the ports.
  private var isChecked: Bool = false

  package init(_ networks: ClientNetworks, _ configuration: ClientConfiguration) {
    (self.networks, agentPorts) = (networks, configuration.networks.agentPorts)
  }

  package func prerun(in context: isolated any HookContext) async throws(HookFailure) {
    guard !isChecked else { return reportLostAddresses(in: context) }
    let ports: [TaskEnvironmentInput.Port] = context.plan.ports
    // The scheduler lets these through for `ignore_collision`.
    if let port = ports.first(where: { agentPorts.contains($0.hostPort) }) {
      throw .setup("port \(port.hostPort) (\"\(port.label)\") is one of the agent's own: use another one")
    }
    let shared: [String] = (context.plan.allocation.allocatedResources?.shared.ports ?? []).filter(\.ignoreCollision)
      .map(\.label)
    for port in ports where !shared.contains(port.label) {
      guard let number = UInt16(exactly: port.hostPort), number > 0 else { continue }
      var isTaken: Bool = await isTaken(number, on: port.hostIP, nodeAddress: context.nodeAddress)
      // The network of the allocation that had the port before may be on its way out.
      for _ in 0..<10 where isTaken {
        await sleep(for: .milliseconds(100))
        isTaken = await self.isTaken(number, on: port.hostIP, nodeAddress: context.nodeAddress)
      }
      guard isTaken else { continue }
      throw .setup(
        "port \(number) (\"\(port.label)\") on \(port.hostIP.isEmpty ? "this host" : port.hostIP) is taken by "
          + "another program of this node: stop it, reserve the port in the client's configuration, or use another one")
    }
    isChecked = true
  }

  package func restore(in context: isolated any HookContext) async { isChecked = true }

  /// The addresses of ports that the node no longer has, as after a reboot with a new DHCP lease.
  /// - Parameter present: reads the host's addresses; nil if it cannot.
  static func lostAddresses(among assigned: [String], nodeAddress: String, present: () -> [IPAddress]?) -> [String] {
    let others: [IPAddress] = Set(assigned).subtracting([nodeAddress]).compactMap { IPAddress($0) }
      .filter { !$0.isLoopback && !$0.isUnspecified }
    guard !others.isEmpty, let present = present() else { return [] }

    return others.filter { !present.contains($0) }.sorted().map(\.description)
  }

  /// The allocation is not failed for it, since the address may only be late, or floating between nodes.
  private func reportLostAddresses(in context: isolated any HookContext) {
    let lost = Self.lostAddresses(among: context.plan.ports.map(\.hostIP), nodeAddress: context.nodeAddress) {
      // Without the list nothing is known to be lost.
      try? EgressGate.nodeAddresses()
    }
    guard !lost.isEmpty else { return }

    let id = String(context.id.description.prefix(8))
    let text =
      "This node no longer has the address \(lost.joined(separator: ", ")), at which the allocation's ports and services "
      + "are published. Unless it comes back, replace the allocation with "
      + "`serai alloc stop \(commandTarget(id, in: context.plan.allocation.namespace))`"
    context.log.warn("the node has lost the address of a port", ["addresses": lost.joined(separator: ",")])
    for task in context.plan.group.tasks { context.report(.driverMessage(text, at: Moment.now.wall), of: task.name) }
  }

  /// The scheduler counts a port that is mapped on every address only on the node's first.
  private nonisolated(nonsending) func isTaken(_ port: UInt16, on host: String, nodeAddress: String) async -> Bool {
    if HostListeners.hold(port, on: IPAddress(host) ?? IPAddress(.ipv4, value: 0), .stream) { return true }
    guard !host.isEmpty, host != nodeAddress else { return false }
    return await networks.portsOnEveryAddress().contains(port)
  }
}
