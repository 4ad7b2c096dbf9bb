internal import CNI
internal import CNIPlugins
internal import Codec
internal import Log
internal import Model

/// Gives a group with mode `bridge` or `cni/<name>` its network namespace. `ClientNetworks` keeps the record on disk.
final class NetworkHook: AllocationHook {
  static let name: String = "network"

  /// The group's `network` block, interpolated.
  private(set) var block: NetworkResource = NetworkResource()
  /// nil on the host's network, in mode `none`, and while it is not set up.
  private(set) var network: OwnNetwork?

  func prerun(in runner: isolated AllocationRunner) async throws(HookFailure) {
    let request: AttachmentRequest
    do throws(ClientError) {
      try interpolateBlock(in: runner)
      guard block.hasOwnNamespace else { return }
      request = try runner.attachmentPlanner.request(for: block)
    } catch {
      throw .setup(error.message)
    }
    network = try await runner.attach(request, mode: block.mode)
  }

  func restore(in runner: isolated AllocationRunner) async {
    // `prerun` reports a bad name before any task starts.
    try? interpolateBlock(in: runner)
    guard runner.plan.group.networks.first?.hasOwnNamespace == true else { return }
    network = await runner.context.networks.restore(runner.id.description)
  }

  func postrun(in runner: isolated AllocationRunner) async throws(HookFailure) {
    guard runner.plan.group.networks.first?.hasOwnNamespace == true else { return }
    network = nil
    await runner.context.networks.detach(runner.id.description)
  }

  func apply(to input: inout TaskEnvironmentInput) { network?.apply(to: &input) }

  func apply(to update: inout AllocationClientUpdate) {
    guard var status = network?.status else { return }
    status.dns = block.dns ?? status.dns
    update.networkStatus = status
  }

  private func interpolateBlock(in runner: isolated AllocationRunner) throws(ClientError) {
    if runner.plan.group.networks.isEmpty { return }
    block = try runner.attachmentPlanner.network(runner.groupEnvironment.interpolation)
  }
}

extension AllocationRunner {
  var attachmentPlanner: AttachmentPlanner { AttachmentPlanner(plan: plan, configuration: context.configuration) }

  /// The namespaces that are set up, by task; the allocation's under the empty name.
  var ownNetworks: [String: OwnNetwork] {
    var networks: [String: OwnNetwork] = [:]
    networks[""] = hook(NetworkHook.self)?.network
    for task in plan.group.tasks { networks[task.name] = hook(TaskNetworkHook.self, of: task.name)?.own }
    return networks
  }

  /// The reconciler cannot repair a network under its tasks, so they restart, which sets it up again.
  func networkBroke(_ attachment: String, reason: String) {
    let isShared = attachment == id.description
    if isShared { hooks.prerun = nil }
    let affected = machine.order.filter { name in
      guard machine.members[name]?.machine.phase == .running, let hook = hook(TaskNetworkHook.self, of: name) else {
        return false
      }
      return isShared ? hook.owner == .group : hook.own?.id == attachment
    }
    if affected.isEmpty { return }
    log.warn("restarting tasks whose network is broken", (key: "reason", value: reason))
    handle(.restart(tasks: affected, all: false, reason: "The network is set up again because \(reason)"))
  }

  func attach(_ request: AttachmentRequest, mode: String) async throws(HookFailure) -> OwnNetwork {
    do throws(CNIError) {
      return try await context.networks.attach(request)
    } catch {
      throw .setup("failed to set up network \"\(mode)\": \(error)", isTemporary: error.isTransient)
    }
  }
}
