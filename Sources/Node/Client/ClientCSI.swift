internal import Codec
internal import Linux
internal import Log
internal import Model

/// What the client as a whole does about CSI.
extension Client {
  /// Makes the manager, with the claims that an earlier agent left.
  func makeCSIManager(servers: ServerLink) async throws(ClientError) -> CSIManager {
    let stateDirectory: String = configuration.stateDirectory
    let manager = CSIManager(
      directory: await work.run { () throws(Never) in CSIDirectory(stateDirectory: stateDirectory) }, store: store,
      servers: servers, identity: identity, log: log.named("csi")
    ) { [weak self] in await self?.reportCSIPlugins() ?? true }
    do {
      try await manager.loadMounts()
    } catch {
      throw ClientError(.system, "read the CSI claims of an earlier agent: \(error)")
    }
    return manager
  }

  private func reportCSIPlugins() async -> Bool {
    let plugins: CSIManager.Fingerprint? = await context?.csi?.fingerprint
    registeredNode.setCSIPlugins(plugins)
    return await servers?.registerAgain() ?? true
  }

  func answer(_ request: CSIPluginRequest) async -> CSIPluginResponse {
    await context?.csi?.answer(request) ?? CSIPluginResponse(failure: CSIFailure(.transient, "the client is starting"))
  }

  /// Before all tasks are ended: has volumes unmounted and detached while their plugins still run.
  func releaseCSIVolumes() async {
    guard let manager = context?.csi, await manager.hasMounts else { return }
    var users: [AllocationRunner] = []
    for runner in runners.values where await runner.plan.group.hasCSIVolumes { users.append(runner) }
    for runner in users { await runner.stop() }
    context?.initialSync.speak()
    for runner in users { await runner.waitUntilFinished() }
    await manager.waitForReleases(timeout: .seconds(20))
  }
}

extension Node {
  mutating func setCSIPlugins(_ plugins: CSIManager.Fingerprint?) {
    self.csiControllerPlugins = plugins?.controllers ?? [:]
    self.csiNodePlugins = plugins?.nodes ?? [:]
  }
}
