public import Codec
public import Model
internal import Replica
internal import Scheduler
internal import State
internal import Transport

/// Dynamic host volumes. A change is in the log before its node is asked, so no volume can exist without a record, and a request
/// that was cut off can be repeated.
public struct HostVolumeEndpoints: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let clients: ConnectedClients

  /// Longer than a client lets a plugin run.
  private static let hostVolumeTimeout: Duration = .seconds(90)
  /// Longer than the default `max_kill_timeout` lets a task take to stop.
  private static let stopTime: Nanoseconds = .seconds(40)

  /// Has a plugin create a volume, or resize the one whose id is given.
  public func createHostVolume(_ specification: DynamicHostVolume) async throws(ServerError) -> DynamicHostVolume {
    guard !specification.pluginID.isEmpty || !specification.id.isNone else {
      throw ServerError(.invalid, "plugin_id is missing: name a plugin, such as the built-in \"mkdir\"")
    }
    var volume: DynamicHostVolume = specification
    (volume.hostPath, volume.capacityBytes) = ("", 0)

    if volume.id.isNone { try await requireNoForgottenVolume(like: volume) } else { try await requireData(of: volume) }
    return try await provide(volume, by: HostVolumeRPC.create)
  }

  /// Makes a volume of a path that exists on a node.
  public func registerHostVolume(_ specification: DynamicHostVolume) async throws(ServerError) -> DynamicHostVolume {
    guard !specification.nodeID.isNone || !specification.id.isNone else {
      throw ServerError(.invalid, "node_id is missing: name the node that has the path")
    }
    guard specification.hostPath.hasPrefix("/"), !specification.hostPath.split(atASCII: "/").contains("..") else {
      throw ServerError(.invalid, "host_path \"\(specification.hostPath)\" must be an absolute path without \"..\"")
    }
    return try await provide(specification, by: HostVolumeRPC.register)
  }

  /// Deletes a volume that no allocation uses. It waits for allocations that are stopping.
  /// - Parameter force: removes the record even if the node cannot delete the volume.
  public func deleteHostVolume(_ id: Identifier, namespace: String, force: Bool) async throws(ServerError) -> UInt64 {
    let volume: DynamicHostVolume = try Self.hostVolume(id, namespace, in: reader)
    await waitForStoppingUsers(of: volume)

    _ = try await core.propose { state throws(ServerError) in
      var current: DynamicHostVolume = try Self.hostVolume(id, namespace, in: state)
      guard current.nodeID == volume.nodeID else { throw VolumeMoveEndpoints.overtaken }
      try Self.requireUnused(current, state)
      try Self.requireNoVolumeInside(current, state)
      // A move that has lost a node for good never ends by itself.
      if force, current.move?.phase.isReversible == false { current.move = nil }
      if force || current.transfer?.restoring == nil { current.transfer = nil }
      try Self.requireSettled(current)
      current.state = DynamicHostVolume.unavailable
      return Self.entry(storing: current)
    }
    do throws(ServerError) {
      let outcome: HostVolumeOutcome = try await ask(HostVolumeRPC.delete, about: volume)
      guard outcome.error.isEmpty else { throw ServerError(.internal, outcome.error) }
    } catch {
      // Part of the data may be gone, so the volume stays unavailable.
      guard force else {
        throw ServerError(
          error.kind,
          "\(error.message). Delete the volume again, create or register it again with -id, or remove its record with -force"
        )
      }
    }
    return try await remove(hostVolume: id)
  }

  /// Lets the next allocation of a claim's number use any volume of that name.
  public func deleteHostVolumeClaim(_ id: Identifier, namespace: String) async throws(ServerError) -> UInt64 {
    try await core.propose { state throws(ServerError) in
      guard let claim = state.hostVolumeClaims[id]?.value, claim.namespace == namespace else {
        throw ServerError(.notFound, "host volume claim not found")
      }
      var payload: HostVolumeChange = HostVolumeChange()
      payload.removedClaim = id
      payload.evaluations = Self.evaluations(releasing: [claim], state)
      return .hostVolumeChange(payload)
    }.index
  }

  private func provide(_ specification: DynamicHostVolume, by method: String) async throws(ServerError)
    -> DynamicHostVolume
  {
    let isNew: Bool = specification.id.isNone
    let id: Identifier = isNew ? Identifier.random() : specification.id
    let region: String = configuration.region
    _ = try await core.propose { state throws(ServerError) in
      var volume: DynamicHostVolume = try Self.checked(specification, state)
      try state.requireQuota(for: volume, region: region)
      guard isNew else { return .noOperation }
      if method == HostVolumeRPC.create { try Self.requireNoNamesake(of: specification, in: state) }
      do throws(HostVolumePlacement.Failure) {
        volume.nodeID = try HostVolumePlacement.node(for: volume, state: state, region: region)
      } catch {
        throw ServerError(.conflict, error.message)
      }
      (volume.id, volume.state) = (id, DynamicHostVolume.pending)
      volume.nodePool = state.node(volume.nodeID)?.value.nodePool ?? ""
      return Self.entry(storing: volume)
    }
    let stored: DynamicHostVolume = try Self.hostVolume(id, specification.namespace, in: reader)
    var volume: DynamicHostVolume = isNew ? stored : try Self.checked(specification, reader)
    // By the state the node knows whether the volume has been created before.
    volume.state = stored.state
    let outcome: HostVolumeOutcome
    do {
      outcome = try await ask(method, about: volume)
    } catch {
      throw ServerError(error.kind, "\(error.message). Repeat the request with -id \(id), or delete the volume")
    }
    guard outcome.error.isEmpty else {
      if isNew { _ = try await remove(hostVolume: id) }
      throw ServerError(.invalid, outcome.error)
    }
    (volume.hostPath, volume.capacityBytes) = (outcome.hostPath, outcome.capacityBytes)
    if ["", "all"].contains(volume.nodePool) { volume.nodePool = stored.nodePool }
    volume.state = DynamicHostVolume.ready
    _ = try await core.propose { [volume] state throws(ServerError) in
      // Backups go on meanwhile.
      let current = try Self.hostVolume(id, volume.namespace, in: state)
      var expected = stored.withBackups(of: current)
      expected.modifyIndex = current.modifyIndex
      expected.modifyTime = current.modifyTime
      guard current == expected else {
        throw ServerError(
          .conflict, "volume \(id) was changed by another request meanwhile: repeat this one with -id \(id)")
      }
      var payload: HostVolumeChange = HostVolumeChange()
      payload.volume = volume.withBackups(of: current)
      payload.evaluations = systemEvaluations(for: .none, state)
      return .hostVolumeChange(payload)
    }
    return try Self.hostVolume(id, volume.namespace, in: reader)
  }

  /// Scripts delete a volume right after they have stopped or purged its job, while the tasks are still ending.
  private func waitForStoppingUsers(of volume: DynamicHostVolume) async {
    _ = await reader(watching: [.nodeAllocations(volume.nodeID)], deadline: now + Self.stopTime) { state in
      let users = state.allocations(using: volume).map(\.value)
      return users.isEmpty || users.contains { !$0.isServerTerminal && state.job($0.jobKey)?.isStopped == false }
    }
  }

  /// Refuses to change a volume of `mkdir` whose data is missing.
  private func requireData(of specification: DynamicHostVolume) async throws(ServerError) {
    let volume = try Self.hostVolume(specification.id, specification.namespace, in: reader)
    guard volume.isMovable, volume.move == nil, reader.isMissing(volume) else { return }

    // There is no advice if the volume has been adopted meanwhile.
    let advice = try await inspect(volume.id, namespace: volume.namespace).advice
    if advice.isEmpty { return }
    throw ServerError(.conflict, "volume \"\(volume.name)\" is unavailable. " + advice.joined(separator: ". "))
  }

  func ask(_ method: String, about volume: DynamicHostVolume) async throws(ServerError) -> HostVolumeOutcome {
    do throws(RPCError) {
      return try await clients.call(node: volume.nodeID, method, volume, timeout: Self.hostVolumeTimeout)
    } catch {
      throw ServerError(.unavailable, "node \(volume.nodeID) did not answer about volume \"\(volume.name)\": \(error)")
    }
  }

  static func checked(_ specification: DynamicHostVolume, _ state: StateReader) throws(ServerError)
    -> DynamicHostVolume
  {
    var old: DynamicHostVolume? =
      specification.id.isNone ? nil : try hostVolume(specification.id, specification.namespace, in: state)
    if let old { try requireSettled(old) }

    // A volume may follow its node into another pool.
    let presentPool = old.flatMap { state.node($0.nodeID)?.value.nodePool }
    if specification.nodePool == presentPool { old?.nodePool = specification.nodePool }

    var volume: DynamicHostVolume = specification
    volume.canonicalize(updating: old)
    try volume.settleCapacity(updating: old, isStrict: state.namespace(volume.namespace)?.value.isStrict == true)
    let problems: [String] = volume.problems(updating: old)
    guard problems.isEmpty else {
      throw ServerError(.invalid, "volume validation failed: \(problems.joined(separator: "; "))")
    }
    if let bucket = volume.backup?.bucket, !bucket.isEmpty { try requireBucket(bucket, in: volume.namespace, state) }
    guard let old else { return volume }

    // A further capability takes nothing from the volume's users, and lets their jobs change to it without a stop.
    let keepsCapabilities = old.requestedCapabilities.allSatisfy { volume.requestedCapabilities.contains($0) }
    let keepsPath = ["", old.hostPath].contains(volume.hostPath)
    if !keepsCapabilities || !keepsPath { try requireUnused(old, state) }
    return volume
  }

  static func hostVolume(_ id: Identifier, _ namespace: String, in state: StateReader) throws(ServerError)
    -> DynamicHostVolume
  {
    guard let volume = state.hostVolumes[id]?.value, volume.namespace == namespace else {
      throw ServerError(.notFound, "volume not found: namespace \"\(namespace)\" has no host volume \(id)")
    }
    return volume
  }

  /// Nodes reach S3 with their own credentials, which are not for tenants who are not trusted.
  static func requireBucket(_ address: String, in namespace: String, _ state: StateReader) throws(ServerError) {
    guard BucketAddress(address) != nil else {
      throw ServerError(.invalid, "\"\(address)\" is not an address such as s3://bucket/prefix")
    }
    guard state.namespace(namespace)?.value.isStrict == true else { return }
    throw ServerError(.invalid, "the strict isolation of namespace \"\(namespace)\" allows backups only to a node")
  }

  static func requireSettled(_ volume: DynamicHostVolume) throws(ServerError) {
    guard volume.transfer?.restoring == nil else {
      throw ServerError(.conflict, "volume \(volume.id) is being restored: wait for that")
    }
    guard volume.move != nil else { return }
    throw ServerError(
      .conflict,
      "volume \(volume.id) is moving: wait for that, or use "
        + "`serai volume move -cancel \(commandTarget(volume.id.description, in: volume.namespace))`")
  }

  static func requireUnused(_ volume: DynamicHostVolume, _ state: StateReader) throws(ServerError) {
    // Allocations ask by name. After a restore, the name can belong to a newer volume of the same node.
    let offered = state.node(volume.nodeID)?.value.hostVolumes[volume.name]
    if let offered, offered.access != nil, offered.id != volume.id.description { return }

    let users: [String] = state.allocations(using: volume).prefix(10).map(\.value.id.description)
    guard users.isEmpty else {
      throw ServerError(
        .conflict, "volume \(volume.id) in use by allocations \(users.joined(separator: ", ")): stop them first")
    }
  }

  /// A deletion or a move removes the whole directory of a volume of `mkdir`, also what other volumes have in it.
  static func requireNoVolumeInside(_ volume: DynamicHostVolume, _ state: StateReader) throws(ServerError) {
    // A node that is away deletes nothing, and `-force` must still drop its records.
    guard volume.isMovable, let node = state.node(volume.nodeID)?.value, node.status == .ready else { return }

    let directory = volume.hostPath.split(atASCII: "/")
    let others = node.hostVolumes.values.filter { $0.id != volume.id.description }
    guard let path = others.map(\.path).filter({ $0.split(atASCII: "/").starts(with: directory) }).min() else { return }

    // The other volume may be of a namespace that the caller cannot read, so it is not named.
    throw ServerError(
      .conflict,
      "volume \"\(volume.name)\" holds \(path), which is the path of another volume of node \"\(node.name)\": "
        + "remove that volume first")
  }

  /// Evaluates the jobs of claims that end, whose allocations may have been waiting for the claimed volume.
  private static func evaluations(releasing claims: [HostVolumeClaim], _ state: StateReader) -> [Evaluation] {
    var random: SystemRandomNumberGenerator = SystemRandomNumberGenerator()
    return Set(claims.map { JobKey($0.namespace, $0.jobID) }).sorted().compactMap { key in
      // A periodic job runs nothing itself. The queue wakes its launches when a claim changes.
      guard let job = state.job(key), !job.isStopped, !job.spec.value.launchesChildren else { return nil }
      return Evaluation(of: job.spec.value, because: .nodeUpdate, random: &random)
    }
  }

  private static func entry(storing volume: DynamicHostVolume) -> LogEntry {
    return .hostVolumeChange(HostVolumeChange.with { $0.volume = volume })
  }

  private func remove(hostVolume id: Identifier) async throws(ServerError) -> UInt64 {
    try await core.propose { state throws(ServerError) in
      var payload: HostVolumeChange = HostVolumeChange()
      payload.removedVolume = id
      payload.evaluations = Self.evaluations(
        releasing: state.hostVolumeClaims.map(\.value.value).filter { $0.volumeID == id }, state)
      return .hostVolumeChange(payload)
    }.index
  }
}

extension DynamicHostVolume {
  /// The size of a volume with `enforce_capacity` that asks for none.
  private static let defaultCapacityBytes: Int64 = 1 << 30

  fileprivate func withBackups(of other: DynamicHostVolume) -> DynamicHostVolume {
    var volume = self
    volume.backups = other.backups
    volume.transfer = other.transfer
    volume.transferProblem = other.transferProblem
    return volume
  }

  /// Decides whether the kernel holds a volume of `mkdir` to its capacity. That is settled when it is created, because the node
  /// lays out its files for it.
  fileprivate mutating func settleCapacity(updating old: DynamicHostVolume?, isStrict: Bool) throws(ServerError) {
    guard pluginID == "mkdir" else { return }
    let asked: String? = parameters[Self.enforceCapacity]

    if let old {
      let settled: String? = old.parameters[Self.enforceCapacity]
      guard asked == nil || asked == settled ?? "false" else {
        throw ServerError(.invalid, "enforce_capacity cannot be changed: create a new volume and copy the data")
      }
      parameters[Self.enforceCapacity] = settled
    } else if isStrict, hostPath.isEmpty {
      guard asked == nil || asked == "true" else {
        throw ServerError(.invalid, "the strict isolation of namespace \"\(namespace)\" needs enforce_capacity = true")
      }
      parameters[Self.enforceCapacity] = "true"
    }

    guard parameters[Self.enforceCapacity] == "true", requestedCapacityMinBytes == 0, requestedCapacityMaxBytes == 0
    else { return }
    requestedCapacityMaxBytes =
      old.map { max($0.requestedCapacityMinBytes, $0.requestedCapacityMaxBytes) } ?? Self.defaultCapacityBytes
  }
}
