internal import Async
package import Codec
internal import Linux
internal import Log
internal import Model
internal import ServerConnection
internal import Storage
internal import Transport

/// Takes each claim through the steps of `CSIMountPhase`.
extension CSIManager {
  private static let bucket: Bucket = Bucket("csi-mounts")

  /// Reads the claims of an earlier agent.
  package func loadMounts() async throws {
    for stored in try await store.records(Self.bucket) {
      let record: CSIMountRecord = try Binary.decode(CSIMountRecord.self, from: stored.bytes)
      mounts[record.key] = CSIMount(record)
    }
  }

  /// Gets a volume for an allocation. The stream ends with `published` or `failed`, or when the claim is released.
  func mount(_ claim: CSIClaim) -> AsyncStream<CSIMount.Progress> {
    let (stream, continuation) = AsyncStream.makeStream(of: CSIMount.Progress.self)
    let record = CSIMountRecord(claim: claim)
    let mount: CSIMount = mounts[record.key] ?? CSIMount(record)
    mounts[record.key] = mount
    mount.progress?.finish()
    mount.progress = continuation
    if mount.isEnding { continuation.finish() }
    drive(mount)
    return stream
  }

  /// Begins to release the claims of the allocations that have ended.
  package func release(where hasEnded: @Sendable (Identifier) -> Bool) {
    for mount in mounts.values where mount.isEnding || hasEnded(mount.record.claim.allocationID) {
      mount.isEnding = true
      mount.pause?.cancel()
      drive(mount)
    }
  }

  package var hasMounts: Bool { !mounts.isEmpty }

  /// Waits until every claim is released and its volume detached, or the time is over.
  package func waitForReleases(timeout: Duration) async {
    // The controller detaches on the servers' side, and they can only be asked.
    _ = await waitUntil(within: timeout, every: .milliseconds(50)) {
      guard mounts.isEmpty else { return false }
      let ended: CSIEndedClaims? = try? await ask(CSIRPC.endedClaims, about: CSIClaim())
      return ended?.claims.isEmpty != false
    }
  }

  /// Releases claims that the servers have and this node does not, as after they were restored from a snapshot.
  package func releaseUnknownClaims() async {
    guard plugins.values.contains(where: \.config.isNode),
      let ended: CSIEndedClaims = try? await ask(CSIRPC.endedClaims, about: CSIClaim())
    else { return }
    for claim in ended.claims where claim.state != .detaching && mounts[CSIMountRecord(claim: claim).key] == nil {
      do throws(CSIFailure) { let _: CSIClaimResponse = try await ask(CSIRPC.release, about: claim) } catch {
        warn(
          "failed to release the CSI claim of an unknown allocation, will retry", CSIMountRecord(claim: claim), error)
      }
    }
  }

  private func drive(_ mount: CSIMount) {
    guard mount.driver == nil, !isStopped else { return }
    mount.driver = Task {
      if !mount.isEnding, let outcome = await setUp(mount) { mount.progress?.yield(outcome) }
      mount.progress?.finish()
      if mount.isEnding { await undo(mount) }
      mount.driver = nil
    }
  }

  // MARK: Setting up

  /// Nil if the allocation or the agent ends first.
  private func setUp(_ mount: CSIMount) async -> CSIMount.Progress? {
    // A task that restarts needs neither servers nor plugin. After a reboot nothing is mounted, and all steps are repeated.
    if mount.record.phase == .published, let volume = try? await published(mount.record), volume.fileSystem != nil {
      return .published(volume)
    }
    var (step, attempts, grant): (CSIMountPhase, Int, CSIClaimResponse) = (.claiming, 0, CSIClaimResponse())
    while !mount.isEnding, !Task.isCancelled {
      do throws(CSIFailure) {
        try await save(mount, phase: max(step, mount.record.phase))
        switch step {
        case .claiming: grant = try await claim(mount)
        case .staging, .publishing: try await mountOnNode(mount.record, step, grant)
        default: return .published(try await published(mount.record))
        }
        (step, attempts) = (step.next ?? step, 0)
      } catch {
        attempts += 1
        if error.isFinal(afterAttempts: attempts) { return .failed(error.message) }
        mount.progress?.yield(.waiting(error.message))
        // The servers have waited already.
        if !mount.isEnding { await pause(mount, attempts: step == .claiming ? min(attempts, 2) : attempts) }
      }
    }
    return nil
  }

  private func claim(_ mount: CSIMount) async throws(CSIFailure) -> CSIClaimResponse {
    // After this node was lost, what it has staged may belong to a device that was taken away.
    if mounts.values.contains(where: { $0.isEnding && $0.record.volumeKey == mount.record.volumeKey }) {
      throw CSIFailure(.transient, "an earlier allocation's mount is being removed")
    }
    let grant: CSIClaimResponse = try await ask(CSIRPC.claim, about: mount.record.claim)
    guard let volume = grant.volume else { throw CSIFailure(grant.isRefused ? .permanent : .transient, grant.problem) }
    (mount.record.pluginID, mount.record.externalID) = (volume.pluginID, volume.externalID)
    return grant
  }

  private func mountOnNode(
    _ record: CSIMountRecord, _ step: CSIMountPhase, _ grant: CSIClaimResponse
  ) async throws(CSIFailure) {
    try await inTurn(record.volumeKey) { () throws(CSIFailure) in
      var record: CSIMountRecord = record
      record.claim.publishContext = grant.publishContext
      let (connection, info, use) = try nodePlugin(for: record, grant.volume)
      let base: String = directory.base(of: record.pluginID)
      if step == .staging {
        guard info.requiresNodeStageVolume else { return }
        try await makeDirectories("\(base)/\(record.stagingPath)")
        return try await connection.stage(use)
      }
      // The target itself is the plugin's to create.
      try await makeDirectories(Files.parent(of: "\(base)/\(record.targetPath)"))
      try await connection.publish(use)
      guard grant.needsNodeExpansion, info.supportsExpand, !record.claim.readOnly else { return }
      do throws(CSIFailure) { try await connection.expand(use) } catch {
        warn("failed to expand a CSI volume, using it at its old size", record, error)
      }
    }
  }

  private func published(_ record: CSIMountRecord) async throws(CSIFailure) -> PublishedCSIVolume {
    let base: String = directory.base(of: record.pluginID)
    let path: String = "\(base)/\(record.targetPath)"
    let isOnHost: Bool = plugin(record.pluginID, serving: \.isNode)?.isIsolated == false
    let (fileSystem, exists) = try await onDisk { [directory] () throws(SystemError) in
      let type: String? = try directory.fileSystem(at: path)
      return (type, type != nil || Files.exists(path))
    }
    guard exists else { throw CSIFailure(.permanent, "the plugin reports success, but there is nothing at \(path)") }
    let device: String? = try await onDisk { [directory] () throws(SystemError) in
      record.claim.capability.isBlockDevice ? try directory.device(at: path) : nil
    }
    return PublishedCSIVolume(path: path, trustedPrefix: isOnHost ? nil : base, fileSystem: fileSystem, device: device)
  }

  /// Grows the file system of a claim that is published.
  func expand(_ volume: CSIVolume, of claim: CSIClaim) async throws(CSIFailure) {
    let wanted = CSIMountRecord(claim: claim)
    try await inTurn(wanted.volumeKey) { () throws(CSIFailure) in
      guard let record = mounts[wanted.key]?.record, !record.phase.isUndoing else { return }
      guard record.phase == .published else { throw CSIFailure(.transient, "the volume is being mounted") }
      let (connection, info, use) = try nodePlugin(for: record, volume)
      if info.supportsExpand { try await connection.expand(use) }
    }
  }

  // MARK: Undoing

  private func undo(_ mount: CSIMount) async {
    var (step, attempts): (CSIMountPhase?, Int) = (mount.record.phase.undoing, 0)
    while let current = step {
      if Task.isCancelled { return }
      do throws(CSIFailure) {
        try await save(mount, phase: current)
        if current == .releasing {
          let _: CSIClaimResponse = try await ask(CSIRPC.release, about: mount.record.claim)
        } else {
          try await unmountOnNode(mount.record)
        }
        (step, attempts) = (current.next, 0)
      } catch {
        attempts += 1
        if attempts.nonzeroBitCount == 1 { warn("failed to release a CSI volume, trying again", mount.record, error) }
        await pause(mount, attempts: attempts)
      }
    }
    do throws(StorageError) { try await store.delete(Self.bucket, key: mount.record.key) } catch {
      warn(
        "failed to forget a released CSI claim, the next agent tries again", mount.record,
        CSIFailure(.unknown, "\(error)"))
    }
    mounts[mount.record.key] = nil
    for other in mounts.values where other.record.volumeKey == mount.record.volumeKey { other.pause?.cancel() }
    do throws(SystemError) { try await unshareIfUnused() } catch {
      log.warn("failed to unmount the CSI directory, the next agent tries again", ["error": "\(error)"])
    }
  }

  private func unmountOnNode(_ record: CSIMountRecord) async throws(CSIFailure) {
    try await inTurn(record.volumeKey) { () throws(CSIFailure) in
      let isUnstaging: Bool = record.phase == .unstaging
      let isShared: Bool = mounts.values.contains {
        $0.record.stagingPath == record.stagingPath && $0.record.phase.needsStaging
      }
      if isUnstaging, isShared { return }
      let (connection, info, use) = try nodePlugin(for: record, nil)
      do throws(CSIFailure) {
        if !isUnstaging {
          try await connection.unpublish(use)
        } else if info.requiresNodeStageVolume {
          try await connection.unstage(use)
        }
      } catch {
        guard error.kind == .notFound else { throw error }
      }
      let path: String = isUnstaging ? record.stagingPath : record.targetPath
      let isMounted: Bool = try await onDisk { [directory] () throws(SystemError) in
        if try directory.fileSystem(at: "\(directory.base(of: record.pluginID))/\(path)") != nil { return true }
        directory.prune(path, of: record.pluginID)
        return false
      }
      if isMounted { throw CSIFailure(.transient, "the plugin has left \(path) mounted") }
    }
  }

  // MARK: Steps

  /// - Parameter volume: nil to undo, which needs only its external id.
  private func nodePlugin(
    for record: CSIMountRecord, _ volume: CSIVolume?
  ) throws(CSIFailure) -> (CSIConnection, CSINodeInfo, CSINodeVolume) {
    guard let plugin = plugin(record.pluginID, serving: \.isNode), let info = plugin.info?.nodeInfo else {
      throw CSIFailure(.transient, "CSI plugin \"\(record.pluginID)\" is not running on this node")
    }
    var volume: CSIVolume = volume ?? CSIVolume()
    volume.externalID = record.externalID
    let base: String = plugin.isIsolated ? plugin.config.baseInTask : directory.base(of: record.pluginID)
    let use = CSINodeVolume(
      volume, record.claim, stagingPath: info.requiresNodeStageVolume ? "\(base)/\(record.stagingPath)" : "",
      targetPath: "\(base)/\(record.targetPath)")
    return (plugin.connection, info, use)
  }

  private func ask<Response: Record>(_ method: String, about claim: CSIClaim) async throws(CSIFailure) -> Response {
    var request = CSIClaimRequest()
    (request.nodeID, request.secretID) = servers.credentials
    (request.namespace, request.volumeID, request.allocationID) = (claim.namespace, claim.volumeID, claim.allocationID)
    do {
      return try await servers.blockingCall(method, request, timeout: .seconds(15))
    } catch {
      throw CSIFailure(.transient, "failed to ask the servers: \((error as? RPCError)?.message ?? "\(error)")")
    }
  }

  private func save(_ mount: CSIMount, phase: CSIMountPhase) async throws(CSIFailure) {
    var record: CSIMountRecord = mount.record
    record.phase = phase
    if record == mount.stored { return }
    do throws(StorageError) {
      try await store.put(Self.bucket, key: record.key, Binary.encode(record))
    } catch {
      throw CSIFailure(.transient, "failed to store the claim: \(error)")
    }
    (mount.record, mount.stored) = (record, record)
  }

  private func pause(_ mount: CSIMount, attempts: Int) async {
    let pause = Task<Void, Never> { await sleep(for: Backoff(limit: .seconds(16)).pause(after: attempts - 1)) }
    mount.pause = pause
    await pause.value
  }

  private func makeDirectories(_ path: String) async throws(CSIFailure) {
    try await onDisk { () throws(SystemError) in try Files.makeDirectories(path) }
  }

  private func onDisk<Value: Sendable>(
    _ body: @escaping @Sendable () throws(SystemError) -> Value
  ) async throws(CSIFailure) -> Value {
    do throws(SystemError) { return try await pool.run(body) } catch { throw CSIFailure(.unknown, "\(error)") }
  }

  private func warn(_ message: String, _ record: CSIMountRecord, _ failure: CSIFailure) {
    log.warn(
      message,
      ["volume": record.claim.volumeID, "alloc_id": record.claim.allocationID.description, "error": failure.message])
  }
}

extension TaskCSIPluginConfig {
  /// `stage_publish_base_dir` without doubled or trailing slashes.
  var baseInTask: String { "/" + self.stagePublishBaseDir.pathSegments.joined(separator: "/") }
}
