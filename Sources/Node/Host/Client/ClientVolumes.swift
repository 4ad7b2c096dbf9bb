internal import ClientConfig
internal import Codec
package import Model
internal import Runner
internal import ServerConnection
internal import Transport
package import Volumes
package import Workload

/// Where the data of host volumes needs to know the node's allocations.
extension Client {
  package func archiver(of volume: HostVolumeName) async throws(ClientError) -> VolumeArchiver {
    guard let features, let context else { throw ClientError(.conflict, "the client has not started yet") }

    return try await features.hostVolumes.archiver(
      of: volume, configured: context.configuration.hostVolumes, bindablePaths: features.bindablePaths,
      users: { await self.users(ofVolume: $0) }, announce: { await self.announce($0, to: $1) },
      prepareForFreeze: { await self.runners[$1]?.prepare(for: $0) })
  }

  private func announce(_ message: String, to allocations: Set<Identifier>) async {
    for runner in allocations.compactMap({ runners[$0] }) { await runner.announce(message) }
  }

  /// A failed import makes a volume unavailable and a successful one ends that. The servers know it when this returns.
  package func importVolume(
    with archiver: VolumeArchiver, fromUpload id: String, report: @escaping VolumeArchiver.Report
  )
    async throws(ClientError) -> VolumeArchiveStatus
  {
    let result: Result<VolumeArchiveStatus, ClientError>
    do { result = .success(try await archiver.fill(fromUpload: id, report: report)) } catch { result = .failure(error) }

    // In a task of its own, because a caller that hangs up cancels this one.
    await Task { await checkVolumes() }.value
    return try result.get()
  }

  /// Tells the servers of volumes whose data has gone or is back.
  func checkVolumes() async {
    if await features?.hostVolumes.checkDirectories() == true { await refreshNode() }
  }

  /// The servers know whether the node offers the volume before they get the answer.
  func takeMoveStep(_ volume: DynamicHostVolume) async throws(RPCError) -> HostVolumeOutcome {
    let outcome = try await answering { volumes, servers in
      try await volumes.takeMoveStep(volume, servers: servers) { await self.mayUse(volume.name) }
    }

    if volume.move?.phase != .copying, !outcome.isUnfinished { await refreshNode() }
    return outcome
  }

  /// The servers know what the node offers, and what space it has left, before they get the last answer.
  func takeTransferStep(_ volume: DynamicHostVolume) async throws(RPCError) -> HostVolumeOutcome {
    let outcome: HostVolumeOutcome
    do throws(RPCError) {
      outcome = try await answering { try await $0.takeTransferStep(volume, self.transferContext(of: volume, $1)) }
    } catch {
      // A restore that has failed may have taken the volume out of use.
      await refreshNode()
      throw error
    }

    if !outcome.isUnfinished { await refreshNode() }
    return outcome
  }

  func backups(like wanted: BackupManifest) async throws(RPCError) -> BackupManifests {
    var list = BackupManifests()
    list.manifests = try await answering { volumes, _ in try await volumes.backups(like: wanted) }
    return list
  }

  func deleteBackup(_ manifest: BackupManifest) async throws(RPCError) {
    try await answering { volumes, _ in try await volumes.deleteBackup(manifest) }
  }

  func sendVolumeData(_ request: HostVolumeDataRequest, to stream: RPCStream) async throws {
    guard let features, let servers else { throw RPCError(.unavailable, "the client has not started yet") }
    guard let volume = request.transferring, let transfer = volume.transfer else {
      return try await features.hostVolumes.sendData(request, to: stream)
    }
    try await features.hostVolumes.sendData(for: transfer, request, to: stream, transferContext(of: volume, servers))
  }

  private nonisolated func transferContext(of volume: DynamicHostVolume, _ servers: ServerLink) -> TransferContext {
    TransferContext(
      servers: servers, archiver: { try await self.archiver(of: .dynamic(volume.id, namespace: volume.namespace)) },
      isInUse: { await self.mayUse(volume.name) })
  }

  /// The code `invalid` tells the servers that repeating the call cannot help.
  private func answering<Value: Sendable>(_ work: @Sendable (DynamicHostVolumes, ServerLink) async throws -> Value)
    async throws(RPCError) -> Value
  {
    guard let features, let servers else { throw RPCError(.unavailable, "the client has not started yet") }

    do {
      return try await work(features.hostVolumes, servers)
    } catch {
      let own = error as? ClientError
      throw RPCError(
        own?.code == .invalid ? .invalid : .unavailable,
        "node \"\(registeredNode.name)\": \(own?.message ?? "\(error)")")
    }
  }

  /// Nobody knows which volumes a task without a record has.
  private func mayUse(_ volume: String) async -> Bool {
    guard unexplained.isEmpty, endingOrphans.isEmpty else { return true }
    return await !users(ofVolume: volume).isEmpty
  }

  /// See `VolumeUsers`.
  func users(ofVolume name: String) async -> [Identifier: Bool] {
    var users: [Identifier: Bool] = [:]
    for runner in Array(runners.values) + Array(givenUp.values) where await !runner.isFinished {
      let plan: AllocationPlan = await runner.plan
      let requests: [VolumeRequest] = plan.group.volumes.values.filter {
        $0.type != "csi" && $0.source(forAllocation: plan.index) == name
      }
      if !requests.isEmpty { users[runner.id] = !requests.allSatisfy(\.onlyReads) }
    }
    return users
  }
}
