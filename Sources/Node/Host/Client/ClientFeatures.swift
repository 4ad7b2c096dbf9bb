internal import Codec
internal import Model
internal import Runner
internal import ServerConnection
internal import Transport
internal import Workload

/// Where volumes and networks need the node's registration or its allocations.
extension Client {
  /// Answers a method of `HostVolumeRPC`. The servers have the node's new fingerprint before they get the answer.
  func changeHostVolume(_ request: RPCRequest) async throws(RPCError) -> [UInt8] {
    let volume: DynamicHostVolume = try ClientMethod.decoded(request)
    guard let features else { throw RPCError(.unavailable, "the client has not started yet") }
    let outcome: HostVolumeOutcome = await features.perform(request.method, on: volume)
    await refreshNode(probes: false)
    return Binary.encode(outcome)
  }

  func reportCSIPlugins() async -> Bool {
    guard let plugins = await features?.csiPlugins else { return true }
    (registeredNode.csiControllerPlugins, registeredNode.csiNodePlugins) = plugins
    return await servers?.registerAgain() ?? true
  }

  func answer(_ request: CSIPluginRequest) async -> CSIPluginResponse {
    await features?.answer(request) ?? CSIPluginResponse(failure: CSIFailure(.transient, "the client is starting"))
  }

  func endUsersOfCSIVolumes() async {
    var users: [AllocationRunner] = []
    for runner in runners.values where await runner.plan.group.hasCSIVolumes { users.append(runner) }
    for runner in users { await runner.stop() }
    context?.initialSync.complete()
    for runner in users { await runner.waitUntilFinished() }
  }

  /// Compares the host's namespaces, links, addresses and rules with the live allocations. Returns when it is due
  /// again: after ten seconds, or as soon as firewall rules have been deleted.
  func reconcileNetworks() async -> Duration {
    let start: ContinuousClock.Instant = .now
    // Tasks that only the supervisor knows of keep their networks until the servers have answered.
    var live: Set<String> = Set(unexplained.keys.map(\.description))
    for (id, runner) in runners where await !runner.isFinished { live.insert(id.description) }
    for (allocation, attachment, reason) in await features?.reconcileNetworks(keeping: live) ?? [] {
      await runners.first { $0.key.description == allocation }?.value.networkBroke(attachment, reason: reason)
    }
    // Where rules change all the time, comparing them takes at most a fifth of the time.
    let earliest: ContinuousClock.Instant = .now + min(max((.now - start) * 4, .milliseconds(200)), .seconds(10))
    guard let features else { return .seconds(10) }
    await features.waitForFirewallFlush(limit: .seconds(10))
    return max(earliest - .now, .zero)
  }
}
