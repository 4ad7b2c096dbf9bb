public import Codec
public import Model
internal import Scheduler
internal import State
internal import Transport

/// Lists and deletes the backups of dynamic host volumes, and begins backups and restores.
///
/// The nodes and buckets that have backups say which there are. The list in a volume's record may be older, after a snapshot was
/// restored, or missing, in a new cluster.
public struct VolumeBackupEndpoints: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let clients: ConnectedClients
  let dryRuns: DryRuns

  /// Which backups a request is about.
  public struct Query: Sendable {
    let volume: String
    let namespace: String
    let bucket: String

    /// - Parameters:
    ///   - volume: a name, or the id of a volume that the servers have.
    ///   - bucket: an S3 address to look at beside those in the volume's record; may be empty.
    public init(volume: String, namespace: String, bucket: String) {
      self.volume = volume
      self.namespace = namespace
      self.bucket = bucket
    }
  }

  /// A backup, and a node that can reach it.
  private typealias Found = (manifest: BackupManifest, node: Identifier)

  /// A node that has just lost its power must not hold up a restore for long.
  private static let shelfTimeout: Duration = .seconds(3)
  static let storeTimeout: Duration = .seconds(90)

  /// Records a backup, which the leader then carries out, unless one is being made.
  /// - Parameter excluded: a node that is not to get it.
  public func backUp(_ id: Identifier, namespace: String, except excluded: Identifier = .none)
    async throws(ServerError) -> DynamicHostVolume
  {
    let bytes = await expectedBytes(of: try HostVolumeEndpoints.hostVolume(id, namespace, in: reader))
    let transferID = Identifier.random()
    let applied = try await core.propose { [now, region = configuration.region] state throws(ServerError) in
      var volume = try HostVolumeEndpoints.hostVolume(id, namespace, in: state)
      try HostVolumeEndpoints.requireSettled(volume)
      guard volume.transfer == nil else { return .noOperation }
      guard volume.isMovable else { throw ServerError(.invalid, "the plugin mkdir has not made the volume") }
      guard state.shown(volume).state == DynamicHostVolume.ready else {
        throw ServerError(.conflict, "volume \"\(volume.name)\" is not ready")
      }
      guard let target = state.backupNode(for: volume, except: excluded) else { throw Self.noNode }

      // A `backup` block has booked its copies. Without one, each backup adds a copy that stays.
      if volume.backup == nil, volume.quotaMB > 0 {
        var grown = volume
        grown.backups.append(VolumeBackup())
        try state.requireQuota(for: grown, region: region)
      }

      var transfer = VolumeTransfer(transferID, of: volume, on: target, at: now, state)
      transfer.bucket = volume.backup?.bucket ?? ""
      if transfer.bucket.isEmpty { transfer.sizeMB = volume.backupSpaceMB(of: bytes, on: target) }
      volume.transfer = transfer
      return .hostVolumeChange(HostVolumeChange(volume, entering: nil))
    }
    return try HostVolumeEndpoints.hostVolume(id, namespace, in: applied.reader)
  }

  /// A backup does not wait for a slow measurement, since its node stops the copy before the disk is full.
  private func expectedBytes(of volume: DynamicHostVolume) async -> Int64 {
    if let last = volume.backups.last { return last.sizeBytes }
    return await clients.copy(volume.id, on: volume.nodeID, measuring: true).usedBytes ?? volume.capacityBytes
  }

  static let noNode: ServerError = .init(
    .conflict,
    "no node can take the backup: add a second node to the volume's pool, or back up to S3. "
      + "The nodes must be ready, and run Serai 0.6 or later")

  /// The backups that can be restored now, oldest first.
  public func list(_ query: Query) async throws(ServerError) -> [VolumeBackup] {
    try await find(query).map(\.manifest.backup)
  }

  /// Deletes a backup for good.
  public func delete(_ id: Identifier, _ query: Query) async throws(ServerError) -> UInt64 {
    let (manifest, node) = try Self.backup(id, among: try await find(query))
    guard !reader.hostVolumes.contains(where: { $1.value.transfer?.restoring?.id == id }) else {
      throw ServerError(.conflict, "the backup is being restored")
    }

    do throws(RPCError) {
      try await delete(manifest, through: node)
    } catch {
      throw ServerError(.unavailable, "failed to delete the backup: \(error.message)")
    }

    return try await core.propose { state throws(ServerError) in
      guard var volume = state.hostVolumes[manifest.backup.volumeID]?.value else { return .noOperation }
      volume.backups.removeAll { $0.id == id }
      return .hostVolumeChange(HostVolumeChange.with { [volume] in $0.volume = volume })
    }.index
  }

  /// Records a restore, which the leader then carries out. A volume that the servers lack is created as it was.
  /// - Parameters:
  ///   - id: nil for the newest backup.
  ///   - node: nil to have one chosen.
  public func restore(_ id: Identifier?, _ query: Query, on node: Identifier?) async throws(ServerError)
    -> DynamicHostVolume
  {
    let seen = try recorded(query)
    async let canStay = answers(nodeOf: seen)
    let found = try await find(query, through: node)
    let chosen = if let id { id } else { try Self.newest(among: found, of: seen) }
    let manifest = try Self.backup(chosen, among: found).manifest

    let wanted = if let seen { seen } else { try volume(of: manifest, query) }
    guard wanted.isMovable else { throw ServerError(.invalid, "the plugin mkdir has not made the volume") }
    let stays = await canStay && [nil, wanted.nodeID].contains(node)
    let target = if stays { wanted.nodeID } else { try await otherNode(for: wanted, manifest.backup, asked: node) }

    let transferID = Identifier.random()
    let applied = try await core.propose { [now, region = configuration.region] state throws(ServerError) in
      var volume = state.hostVolumes[wanted.id]?.value ?? wanted
      guard (state.hostVolumes[wanted.id] == nil) == (seen == nil), volume.nodeID == wanted.nodeID else {
        throw VolumeMoveEndpoints.overtaken
      }

      // A move that has lost a node for good never ends by itself.
      if volume.move?.phase.isReversible == false { volume.move = nil }
      try HostVolumeEndpoints.requireSettled(volume)
      try HostVolumeEndpoints.requireNoVolumeInside(volume, state)

      if seen == nil {
        try HostVolumeEndpoints.requireNoNamesake(of: DynamicHostVolume(query), in: state)
        try state.requireQuota(for: volume, region: region)
        volume.firstNodeID = manifest.volume.firstNodeID.isNone ? manifest.volume.nodeID : manifest.volume.firstNodeID
        volume.nodeID = target
        volume.backups = found.map(\.manifest.backup).filter { $0.volumeID == wanted.id }
      }
      volume.transferProblem = ""

      var transfer = VolumeTransfer(transferID, of: volume, on: target, at: now, state)
      transfer.restoring = manifest.backup
      var random = SystemRandomNumberGenerator()
      return .hostVolumeChange(HostVolumeChange(restoring: volume, by: transfer, state, random: &random))
    }
    return try HostVolumeEndpoints.hostVolume(wanted.id, query.namespace, in: applied.reader)
  }

  /// A node that has just been lost still counts as ready.
  private func answers(nodeOf volume: DynamicHostVolume?) async -> Bool {
    guard let volume, reader.servesBackups(volume.nodeID) else { return false }
    return (try? await manifests(of: volume, in: "", on: volume.nodeID)) != nil
  }

  private func otherNode(for volume: DynamicHostVolume, _ backup: VolumeBackup, asked: Identifier?)
    async throws(ServerError) -> Identifier
  {
    try await dryRuns.run { [region = configuration.region] dryRun, _ throws(ServerError) in
      do throws(HostVolumePlacement.Failure) {
        return try dryRun.node(restoring: backup, of: volume, asked: asked, region: region)
      } catch {
        throw ServerError(.conflict, error.message)
      }
    }
  }

  /// A manifest comes from a node or a bucket, so it is checked like a user's file.
  private func volume(of manifest: BackupManifest, _ query: Query) throws(ServerError) -> DynamicHostVolume {
    var specification = manifest.volume
    specification.id = .none
    specification.nodeID = .none
    specification.hostPath = ""
    if reader.nodePool(specification.nodePool) == nil { specification.nodePool = "" }

    var volume = try HostVolumeEndpoints.checked(specification, reader)
    volume.id = manifest.backup.volumeID
    // Its node says where it is at the end.
    volume.hostPath = "/\(volume.id)"
    return volume
  }

  private static func newest(among found: [Found], of volume: DynamicHostVolume?) throws(ServerError) -> Identifier {
    // A deleted volume of the same name may have been another replica's.
    let usable = found.map(\.manifest.backup).filter { !$0.isReplacedData }
    let own = usable.filter { $0.volumeID == volume?.id }
    guard !own.isEmpty || Set(usable.map(\.volumeID)).count <= 1 else {
      throw ServerError(.conflict, "several deleted volumes of that name have backups: choose a backup with -at")
    }
    let newest = own.last ?? usable.last

    // Nobody may get older data than they think.
    if let known = volume?.backups.last(where: { !$0.isReplacedData }), known.time > newest?.time ?? .zeroValue {
      throw ServerError(
        .conflict,
        "the newest backup, of \(known.time), is out of reach: bring back "
          + (known.bucket.isEmpty ? "node \(known.nodeID)" : known.bucket) + ", or choose an older backup with -at")
    }
    guard let newest else {
      throw ServerError(.notFound, "no node that answers has a backup of the volume. For backups in S3, give -from")
    }
    return newest.id
  }

  private static func backup(_ id: Identifier, among found: [Found]) throws(ServerError) -> Found {
    guard let match = found.first(where: { $0.manifest.backup.id == id }) else {
      throw ServerError(.notFound, "backup not found: no node that answers has backup \(id) of the volume")
    }
    return match
  }

  // MARK: Finding backups

  /// Nil if the servers have no such volume.
  private func recorded(_ query: Query) throws(ServerError) -> DynamicHostVolume? {
    let own = reader.hostVolumes.map(\.value.value).filter { $0.namespace == query.namespace }
    let byID = own.filter { query.volume.hasPrefix($0.id.short) && $0.id.description.hasPrefix(query.volume) }
    let matches = byID.isEmpty ? own.filter { $0.name == query.volume } : byID

    guard matches.count <= 1 else {
      let ids = matches.map(\.id.description).joined(separator: ", ")
      throw ServerError(.invalid, "several volumes are named \"\(query.volume)\": give one of the IDs \(ids)")
    }
    return matches.first
  }

  /// Returns the volume's backups, and those of volumes of its name that the servers no longer have. Oldest first.
  /// - Parameter reaching: the node that is to read buckets.
  private func find(_ query: Query, through reaching: Identifier? = nil) async throws(ServerError) -> [Found] {
    let volume = try recorded(query) ?? DynamicHostVolume(query)
    let nodes = reader.nodes.map(\.key).filter(reader.servesBackups)

    var found = await withTaskGroup(of: [Found].self) { group in
      // The backups of a node that does not answer cannot be restored.
      for node in nodes {
        group.addTask { (try? await manifests(of: volume, in: "", on: node))?.map { ($0, node) } ?? [] }
      }
      return await group.reduce(into: []) { $0 += $1 }
    }

    let readers = reaching.map { [$0] } ?? nodes.filter { $0 == volume.nodeID } + nodes.filter { $0 != volume.nodeID }
    let wanted = Set([query.bucket, volume.backup?.bucket ?? ""])
    for bucket in wanted.union(volume.backups.map(\.bucket)).sorted() where !bucket.isEmpty {
      try HostVolumeEndpoints.requireBucket(bucket, in: query.namespace, reader)
      do throws(ServerError) {
        found += try await manifests(of: volume, in: bucket, tryingEach: readers.prefix(3))
      } catch {
        // A bucket that the volume has used earlier may be gone.
        if wanted.contains(bucket) { throw error }
      }
    }

    var seen: Set<Identifier> = []
    return found.filter {
      $0.manifest.backup.volumeID == volume.id || reader.hostVolumes[$0.manifest.backup.volumeID] == nil
    }
    .filter { seen.insert($0.manifest.backup.id).inserted }
    .sorted { $0.manifest.backup.time < $1.manifest.backup.time }
  }

  private func manifests(of volume: DynamicHostVolume, in bucket: String, tryingEach nodes: ArraySlice<Identifier>)
    async throws(ServerError) -> [Found]
  {
    var problem = "no node is ready"
    for node in nodes {
      do throws(RPCError) {
        return try await manifests(of: volume, in: bucket, on: node).map { ($0, node) }
      } catch {
        problem = error.message
      }
    }
    throw ServerError(.unavailable, "failed to list the backups in \(bucket): \(problem)")
  }

  /// - Parameter bucket: empty for the node's own backups.
  func manifests(of volume: DynamicHostVolume, in bucket: String, on node: Identifier) async throws(RPCError)
    -> [BackupManifest]
  {
    var request = BackupManifest(VolumeBackup(), of: volume)
    request.backup.bucket = bucket
    let answer: BackupManifests = try await clients.call(
      node: node, BackupManifest.listMethod, request, timeout: bucket.isEmpty ? Self.shelfTimeout : Self.storeTimeout)

    // A node speaks only for the place that it was asked about.
    return answer.manifests.filter { $0.volume.name == volume.name && $0.volume.namespace == volume.namespace }.map {
      var manifest = $0
      manifest.backup.nodeID = bucket.isEmpty ? node : .none
      manifest.backup.bucket = bucket
      return manifest
    }
  }

  func delete(_ manifest: BackupManifest, through node: Identifier) async throws(RPCError) {
    let _: BackupManifests = try await clients.call(
      node: node, BackupManifest.deleteMethod, manifest, timeout: Self.storeTimeout)
  }
}

extension DynamicHostVolume {
  fileprivate init(_ query: VolumeBackupEndpoints.Query) {
    self.init()
    name = query.volume
    namespace = query.namespace
  }
}

extension VolumeTransfer {
  fileprivate init(
    _ id: Identifier, of volume: DynamicHostVolume, on target: Identifier, at now: Timestamp, _ state: StateReader
  ) {
    self.init()
    self.id = id
    self.target = target
    restoredAt = state.restoredAt
    // The order of backups decides which are deleted, so it must not depend on the clocks of two leaders.
    time = max(now, (volume.backups.last?.time ?? .zeroValue) + Nanoseconds(1))
  }
}
