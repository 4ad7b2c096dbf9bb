internal import CNI
package import ClientConfig
internal import Codec
internal import Lifecycle
package import Model
package import Workload

/// Gives a group with mode `bridge` or `cni/<name>` its network namespace. `ClientNetworks` keeps the record on disk.
package final class NetworkHook: AllocationHook {
  package static let name: String = "network"

  private let networks: ClientNetworks
  private let configuration: ClientConfiguration
  private var block: NetworkResource = NetworkResource()
  private var network: OwnNetwork?
  private var privateNames: [String] = []

  package init(_ networks: ClientNetworks, _ configuration: ClientConfiguration) {
    (self.networks, self.configuration) = (networks, configuration)
  }

  package func apply(to results: inout AllocationResults) { (results.networkBlock, results.network) = (block, network) }

  package func prerun(in context: isolated any HookContext) async throws(HookFailure) {
    let request: AttachmentRequest
    do throws(ClientError) {
      try interpolateBlock(in: context)
      guard block.hasOwnNamespace else { return }
      request = try context.planner(configuration).request(for: block)
    } catch {
      throw .setup(error.message)
    }
    let isNew: Bool = network == nil
    network = try await networks.attach(request, mode: block.mode)
    try await networks.limitConnections(of: network, to: context.plan.namespace.trafficLimits)
    try await networks.preparePrivateServices(of: context.plan, in: network)
    if isNew { context.reportSharedPorts(of: network, to: context.plan.group.tasks.map(\.name)) }
  }

  package func restore(in context: isolated any HookContext) async {
    // `prerun` reports a bad name before any task starts.
    try? interpolateBlock(in: context)
    guard context.plan.group.networks.first?.hasOwnNamespace == true else { return }
    network = await networks.restore(
      context.id.description, as: try? context.planner(configuration).request(for: block))
  }

  package func postrun(in context: isolated any HookContext) async throws(HookFailure) {
    guard context.plan.group.networks.first?.hasOwnNamespace == true else { return }
    network = nil
    await networks.detach(context.id.description)
  }

  package func apply(to input: inout TaskEnvironmentInput) {
    guard let network else { return }
    network.apply(to: &input)
    // The job's own list must not lose against one in the other spelling.
    if input.user["no_proxy"] != nil || input.user["NO_PROXY"] != nil { return }
    input.base = Self.exempting(privateNames, fromProxyIn: input.base)
  }

  /// Adds names to `no_proxy` in the variables that a task inherits, if these name a proxy. That proxy cannot resolve the
  /// group's names, and must not see the requests for them.
  static func exempting(_ names: [String], fromProxyIn inherited: [String: String]) -> [String: String] {
    let hasProxy: Bool = ["http_proxy", "https_proxy", "all_proxy"].contains {
      inherited[$0]?.isEmpty == false || inherited[$0.uppercased()]?.isEmpty == false
    }
    guard hasProxy, !names.isEmpty else { return inherited }

    // Programs differ in the spelling that they prefer, so a new one must begin with the other's entries.
    var variables: [String: String] = inherited
    for (key, other) in [("no_proxy", "NO_PROXY"), ("NO_PROXY", "no_proxy")] {
      let entries: String = inherited[key] ?? inherited[other] ?? ""
      variables[key] = entries == "*" ? entries : ((entries.isEmpty ? [] : [entries]) + names).joined(separator: ",")
    }
    return variables
  }

  package func apply(to update: inout AllocationClientUpdate) {
    guard var status = network?.status else { return }
    status.dns = block.dns ?? status.dns
    update.networkStatus = status
  }

  private func interpolateBlock(in context: isolated any HookContext) throws(ClientError) {
    if context.plan.group.networks.isEmpty { return }
    // Programs read an entry of `no_proxy` as a domain, so a task called "app" would exempt every host in .app.
    let group: TaskGroup = context.plan.group
    privateNames = Set(group.uses + group.services.compactMap(\.privateName)).sorted()
    block = try context.planner(configuration).network(
      context.groupEnvironment.interpolation)
  }
}

extension HookContext {
  /// The first address of the node's default network.
  var nodeAddress: String { nodeValues["attr.unique.network.ip-address"] ?? "" }

  func planner(_ configuration: ClientConfiguration) -> AttachmentPlanner {
    AttachmentPlanner(plan: plan, configuration: configuration, nodeAddress: nodeAddress)
  }

  func reportSharedPorts(of network: OwnNetwork?, to tasks: [String]) {
    for port in network?.sharedPorts ?? [] {
      let text: String =
        "Another program of this node listens on port \(port) of some addresses: the port is mapped only on the others"
      for task in tasks { report(.driverMessage(text, at: Moment.now.wall), of: task) }
    }
  }
}
