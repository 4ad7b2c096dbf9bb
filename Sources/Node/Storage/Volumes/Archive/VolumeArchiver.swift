package import Codec
internal import Linux
internal import Locks
package import Model
package import Transfer
package import Workload

/// The allocations of this node that ask for a host volume and have not finished, each with whether it may write.
package typealias VolumeUsers = @Sendable (_ name: String) async -> [Identifier: Bool]

/// Gives each task of these allocations an event.
package typealias TaskAnnouncer = @Sendable (_ message: String, _ allocations: Set<Identifier>) async -> Void

/// Tells an allocation's runner of a freeze, and returns when its tasks may be frozen.
package typealias FreezePreparer = @Sendable (Freeze, _ allocation: Identifier) async -> Void

/// Exports and imports one host volume.
package struct VolumeArchiver: Sendable {
  /// Called before the first byte, and then whenever the work goes on without any output.
  package typealias Report = @Sendable (VolumeArchiveStatus) async throws -> Void

  /// Tasks may be frozen, or wait to start, while the caller does nothing.
  package static let stallLimit: Duration = .seconds(60)
  package static let stalled: ClientError = .init(
    .system, "the archive has stalled for \(stallLimit.components.seconds) s")

  let name: String
  let info: HostVolumeInfo
  /// The part of the path in which no task can have planted a link; nil for all of it.
  let trustedPrefix: String?
  let volumes: DynamicHostVolumes
  let users: VolumeUsers
  var announce: TaskAnnouncer
  let prepareForFreeze: FreezePreparer

  /// - Parameter isLive: leaves the writers running.
  package func export(to channel: any ByteSink, isLive: Bool, report: @escaping Report) async throws(ClientError)
    -> VolumeArchiveStatus
  {
    try await withTree(delayingStarts: false) { tree in
      try requireData()
      var export = VolumeExport(tree, of: self, to: channel, report: report)
      return try await export.run(isLive: isLive)
    }
  }

  package func fill(fromUpload id: String, report: @escaping Report) async throws(ClientError) -> VolumeArchiveStatus {
    try await withTree(delayingStarts: true) { tree in
      guard !info.readOnly else { throw ClientError(.invalid, "it is read_only in the node's configuration") }
      if let user = await users(name).keys.min() {
        throw ClientError(.conflict, "it is in use by allocation \(user): stop its job first")
      }

      let unpacking: TarImport = try .init(into: tree)
      let upload: VolumeUpload = .init(id: id) { try await report(VolumeArchiveStatus()) }
      volumes.uploads.withLock { $0[name] = upload }
      defer { volumes.uploads.withLock { $0.removeValue(forKey: name) }?.close() }

      try await report(VolumeArchiveStatus())
      try await unpacking.run(from: upload)
      return VolumeArchiveStatus()
    }
  }

  package func add(_ piece: [UInt8], at offset: Int64, toUpload id: String) async throws(ClientError) {
    guard let upload = volumes.uploads.withLock({ $0[name] }), upload.id == id else {
      throw ClientError(.conflict, "the volume has no such import in progress")
    }
    try await upload.add(piece, at: offset)
  }

  /// A copy without the data would replace the last good backup.
  func requireData() throws(ClientError) {
    guard Files.exists("\(info.path)/\(TarImport.stagingName)") else { return }
    throw ClientError(.conflict, "an import into it has failed, so it lacks its data: import again")
  }

  func withTree<Value: Sendable>(delayingStarts: Bool, _ body: @Sendable (FileTree) async throws -> Value)
    async throws(ClientError) -> Value
  {
    try await volumes.lock(name, info, delayingStarts: delayingStarts)
    defer { volumes.locks.unlock(name) }

    return try await transferring { try await body(try openTree()) }
  }

  func openTree() throws -> FileTree {
    let trusted: String = trustedPrefix ?? info.path
    let rest: String = info.path.pathSegments.dropFirst(trusted.pathSegments.count).joined(separator: "/")
    return FileTree(volume: try FileDescriptor.open(trusted, .directory).open(beneath: "./" + rest, .directory))
  }
}

/// How a request names a host volume of this node.
package enum HostVolumeName: Sendable {
  case dynamic(Identifier, namespace: String)
  case configured(String)
}

extension DynamicHostVolumes {
  /// - Parameter bindablePaths: the host's directories that jobs may bind.
  package func archiver(
    of wanted: HostVolumeName, configured: [String: HostVolumeInfo], bindablePaths: [String],
    users: @escaping VolumeUsers, announce: @escaping TaskAnnouncer, prepareForFreeze: @escaping FreezePreparer
  ) throws(ClientError) -> VolumeArchiver {
    let all: [String: HostVolumeInfo] = offered(beside: configured)
    let found: [String: HostVolumeInfo] =
      switch wanted {
      case .configured(let name): configured.filter { $0.key == name }
      case .dynamic(let id, let namespace):
        all.filter { $0.value.id == id.description && volumes[id]?.namespace == namespace }
      }
    guard let (name, info) = found.first else {
      throw ClientError(
        .notFound, "the node offers no such host volume: `serai node status -verbose <node>` lists its volumes")
    }

    let prefix: String? = TaskVolumes.trustedPrefix(of: info.path, among: all, writable: bindablePaths)
    return VolumeArchiver(
      name: name, info: info, trustedPrefix: prefix, volumes: self, users: users, announce: announce,
      prepareForFreeze: prepareForFreeze)
  }

  /// A volume that is being deleted would give a part of its files for the whole.
  fileprivate func lock(_ name: String, _ info: HostVolumeInfo, delayingStarts: Bool) throws(ClientError) {
    if !info.id.isEmpty, let id = Identifier(info.id), busy.contains(id) || offered(beside: [:])[name] != info {
      throw ClientError(.conflict, "it is being changed: try again afterwards")
    }
    try locks.lock(name, delayingStarts: delayingStarts)
  }
}
