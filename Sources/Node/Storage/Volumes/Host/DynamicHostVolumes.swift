internal import AWS
internal import Async
package import ClientConfig
internal import Cloud
internal import Codec
internal import Linux
internal import Locks
package import Log
package import Model
package import Storage
internal import Transfer
package import Workload

/// The dynamic host volumes of this node and their plugins.
///
/// A volume of `mkdir` is created once. From then on the node only looks for its directory, and does not offer the volume while that
/// is missing: a database would take an empty directory for its first start. External plugins decide that for themselves.
package actor DynamicHostVolumes {
  let settings: HostVolumeSettings
  let stateDirectory: String
  let store: ClientStore
  let log: Logger
  /// A plugin may take a minute, which must not hold up the start of tasks.
  let pool: BlockingPool = BlockingPool(named: "host-volume", threads: 8)
  private(set) var volumes: [Identifier: DynamicHostVolume] = [:]
  /// Why the servers are not offered a volume.
  var problems: [Identifier: String] = [:]
  /// The volumes that a plugin is working on.
  var busy: Set<Identifier> = []
  /// Of the volumes that are moving here.
  var copies: [Identifier: BackgroundTransfer<HostVolumeDataRequest, TreeReceiver.Receipt?>] = [:]
  var receipts: [Identifier: TreeReceiver.Receipt] = [:]
  var lastCopyRequests: [Identifier: ContinuousClock.Instant] = [:]
  /// Of the volumes that are moving away.
  var senderMemories: [Identifier: SenderMemory] = [:]
  /// The backups and restores that this node carries out, by their volumes.
  var transfers: [Identifier: BackgroundTransfer<Identifier, Void>] = [:]
  /// The volumes of which a backup is being deleted.
  var tidying: Set<Identifier> = []
  /// Of the volumes that are being backed up.
  var backupMemories: [Identifier: SenderMemory] = [:]
  nonisolated let aws: AWSClient = .init(CloudEnvironment().aws)
  private var pluginVersions: [String: String] = [:]
  private var pluginProblems: [String: String] = [:]
  private let available: Mutex<[String: HostVolumeInfo]> = Mutex([:])
  nonisolated let locks: VolumeLocks = .init()
  nonisolated let freezer: TaskFreezer
  nonisolated let exportSpace: ExportSpace
  /// The imports in progress, by the name of the volume.
  nonisolated let uploads: Mutex<[String: VolumeUpload]> = .init([:])

  package init(_ configuration: ClientConfiguration, store: ClientStore, log: Logger) {
    var settings: HostVolumeSettings = configuration.dynamicHostVolumes
    if settings.directory.isEmpty { settings.directory = configuration.stateDirectory + "/host_volumes" }
    self.settings = settings
    stateDirectory = configuration.stateDirectory
    self.store = store
    self.log = log.named("host_volumes")
    freezer = TaskFreezer(configuration)
    exportSpace = ExportSpace(volumes: settings.directory, state: configuration.stateDirectory)
  }

  /// Where `mkdir` makes its volumes. It does not exist before the first.
  package nonisolated var directory: String { settings.directory }

  /// The volumes that tasks can mount, by name, together with those of the configuration.
  nonisolated func offered(beside configured: [String: HostVolumeInfo]) -> [String: HostVolumeInfo] {
    available.withLock { $0 }.merging(configured) { dynamic, _ in dynamic }
  }

  /// Reads the volumes that an earlier agent had, and has their plugins restore them.
  package func start() async throws(ClientError) {
    do { try await pool.run { [freezer] in try freezer.thawLeftovers() } } catch {
      log.error("failed to thaw the tasks of an interrupted export", ["error": "\(error)"])
    }
    do { try await pool.run { [exportSpace] in try exportSpace.removeLeftovers() } } catch {
      log.error("failed to delete the copy of an interrupted export", ["error": "\(error)"])
    }

    do {
      for record in try await store.records(.hostVolumes) {
        let volume: DynamicHostVolume = try Binary.decode(DynamicHostVolume.self, from: record.bytes)
        volumes[volume.id] = volume
      }
    } catch {
      throw ClientError(.system, "read this node's host volumes: \(error)")
    }
    await refresh()
  }

  /// Looks for plugins, and tries again to restore the volumes that are not available.
  package func refresh() async {
    await findPlugins()
    await withTaskGroup(of: Void.self) { group in
      for volume in volumes.values where !busy.contains(volume.id) && !isMountable(volume) {
        group.addTask { await self.restore(volume) }
      }
    }
    await checkDirectories()
  }

  /// Adds the volumes and plugins to a node's fingerprint.
  package func describe(_ node: inout Node) {
    let unusable = Set(problems.keys.map(\.description))
    node.hostVolumes = offered(beside: node.hostVolumes).filter { !unusable.contains($0.value.id) }
    for volume in volumes.values where volume.isMovable && node.hostVolumes[volume.name]?.id == volume.id.description {
      node.attributes[Node.sinceAttribute(ofVolume: volume.name)] = String(volume.modifyTime)
    }
    for (name, version) in pluginVersions { node.attributes[HostVolumeRPC.attribute(ofPlugin: name)] = version }
    node.attributes[BackupManifest.attribute] = "true"
    if settings.areCollectedWithNode { node.attributes[HostVolumeRPC.collectionAttribute] = "true" }
  }

  /// Carries out one of the methods of `HostVolumeRPC`.
  package func perform(_ method: String, on volume: DynamicHostVolume) async -> HostVolumeOutcome {
    var outcome: HostVolumeOutcome = HostVolumeOutcome()
    guard busy.insert(volume.id).inserted else {
      outcome.error = "the plugin is still working on volume \"\(volume.name)\": try again later"
      return outcome
    }
    defer { busy.remove(volume.id) }
    do throws(ClientError) {
      switch method {
      case HostVolumeRPC.create: outcome = try await create(volume)
      case HostVolumeRPC.register: outcome = try await register(volume)
      case HostVolumeRPC.adopt: outcome = try await adopt(volume)
      case HostVolumeRPC.startAfresh: outcome = try await startAfresh(volume)
      default: try await delete(volume)
      }
    } catch {
      let plugin: String = volume.pluginID.isEmpty ? "" : " with plugin \"\(volume.pluginID)\""
      outcome.error = "\(method) of volume \"\(volume.name)\"\(plugin) failed: \(error.message)"
    }
    return outcome
  }

  func restore(_ volume: DynamicHostVolume) async {
    guard volumes[volume.id] == volume, MovingCopy(rawValue: volume.state) == nil else { return }
    guard busy.insert(volume.id).inserted else { return }
    defer { busy.remove(volume.id) }

    do throws(ClientError) {
      _ = volume.state == Self.registered ? try await register(volume) : try await create(volume)
    } catch {
      setProblem(error.message, of: volume)
    }
  }

  func isMountable(_ volume: DynamicHostVolume) -> Bool { available.withLock { $0[volume.name] != nil } }

  var mkdir: MkdirPlugin { MkdirPlugin(directory: settings.directory) }

  /// The `state` of a stored volume that no plugin has made, and none restores.
  static let registered: String = "registered"

  private func create(_ wanted: DynamicHostVolume) async throws(ClientError) -> HostVolumeOutcome {
    guard volumes[wanted.id].flatMap({ MovingCopy(rawValue: $0.state) }) == nil else {
      throw ClientError(.conflict, "the node's copy is left from a move, and may be out of date")
    }

    let plugin: any HostVolumePlugin = try plugin(of: wanted)
    let stored = volumes[wanted.id]
    let isNew = stored == nil && wanted.state == DynamicHostVolume.pending
    let outcome: HostVolumeOutcome = try await pool.run { [mkdir] () throws(ClientError) in
      if !isNew, wanted.pluginID == MkdirPlugin.name {
        let found = try mkdir.find(wanted)
        if let stored { try mkdir.update(found.hostPath, from: stored, to: wanted) }
        return found
      }

      do throws(SystemError) { try VolumeShelter(directory: mkdir.directory).prepare() } catch {
        throw ClientError(.system, "\(error)")
      }
      return try plugin.create(wanted)
    }
    var volume: DynamicHostVolume = wanted
    (volume.hostPath, volume.capacityBytes) = (outcome.hostPath, outcome.capacityBytes)
    // New settings do not make the data newer than another node's copy.
    volume.modifyTime = stored?.modifyTime ?? wanted.modifyTime
    try await keep(volume)
    return outcome
  }

  private func register(_ wanted: DynamicHostVolume) async throws(ClientError) -> HostVolumeOutcome {
    try await pool.run { [mkdir] () throws(ClientError) in try mkdir.restoreDisk(below: wanted.hostPath) }
    guard await pool.run({ Files.exists(wanted.hostPath) }) else {
      throw ClientError(.notFound, "there is no \(wanted.hostPath) on the node: create it first")
    }
    var volume: DynamicHostVolume = wanted
    volume.state = Self.registered
    try await keep(volume)
    var outcome: HostVolumeOutcome = HostVolumeOutcome()
    (outcome.hostPath, outcome.capacityBytes) = (volume.hostPath, volume.capacityBytes)
    return outcome
  }

  private func delete(_ wanted: DynamicHostVolume) async throws(ClientError) {
    await transfers[wanted.id]?.stop()
    try locks.requireUnlocked(wanted.name)

    // The servers may not have heard where the plugin has put it.
    let volume: DynamicHostVolume = volumes[wanted.id] ?? wanted
    if !volume.pluginID.isEmpty {
      let plugin: any HostVolumePlugin = try plugin(of: volume)
      try await pool.run { () throws(ClientError) in try plugin.delete(volume) }
    }
    try await forget(volume)
  }

  func keep(_ volume: DynamicHostVolume) async throws(ClientError) {
    // The servers give a name out again only when they have dropped its volume by force.
    for other in volumes.values where other.name == volume.name && other.id != volume.id {
      log.warn("a host volume is replaced; its data stays", ["name": other.name, "path": other.hostPath])
      try await forget(other)
    }
    if volumes[volume.id] != volume {
      try await write(.put(.hostVolumes, key: volume.id.description, Binary.encode(volume)))
    }
    setProblem(await importProblem(of: volume), of: volume)
    volumes[volume.id] = volume
    var info: HostVolumeInfo = HostVolumeInfo()
    (info.id, info.path) = (volume.id.description, volume.hostPath)
    available.withLock { $0[volume.name] = info }
  }

  /// Records a copy that tasks must not use.
  func store(_ volume: DynamicHostVolume, as copy: MovingCopy) async throws(ClientError) {
    var stored: DynamicHostVolume = volume
    stored.state = copy.rawValue
    if volumes[volume.id] != stored {
      try await write(.put(.hostVolumes, key: volume.id.description, Binary.encode(stored)))
    }

    volumes[volume.id] = stored
    stopOffering(volume)
  }

  func forget(_ volume: DynamicHostVolume) async throws(ClientError) {
    try await write(.delete(.hostVolumes, key: volume.id.description))
    volumes[volume.id] = nil
    problems[volume.id] = nil
    lastCopyRequests[volume.id] = nil
    receipts[volume.id] = nil
    senderMemories[volume.id] = nil
    backupMemories[volume.id] = nil
    stopOffering(volume)
  }

  func stopOffering(_ volume: DynamicHostVolume) {
    available.withLock { if $0[volume.name]?.id == volume.id.description { $0[volume.name] = nil } }
  }

  private func write(_ change: ClientChange) async throws(ClientError) {
    try await ClientError.wrapping("store the volume") { try await store.write([change]) }
  }

  private func plugin(of volume: DynamicHostVolume) throws(ClientError) -> any HostVolumePlugin {
    if volume.pluginID == MkdirPlugin.name { return mkdir }
    guard pluginVersions[volume.pluginID] != nil else {
      let reason: String = pluginProblems[volume.pluginID] ?? "put the program into \(settings.pluginDirectory)"
      throw ClientError(.notFound, "the node does not have this plugin: \(reason)")
    }
    return ExternalHostVolumePlugin(name: volume.pluginID, settings: settings)
  }

  private func findPlugins() async {
    let found: [String: Result<String, ClientError>] = await pool.run { [settings] in
      let entries: [DirectoryEntry] =
        (try? FileDescriptor.open(settings.pluginDirectory, [.readOnly, .directory]).entries()) ?? []
      var found: [String: Result<String, ClientError>] = [:]
      for name in entries.map(\.name) where name != MkdirPlugin.name {
        guard let file = try? FileStatus.of("\(settings.pluginDirectory)/\(name)"), file.kind == .regular,
          file.permissions & 0o111 != 0
        else { continue }
        found[name] = Result { () throws(ClientError) in
          try ExternalHostVolumePlugin(name: name, settings: settings).fingerprint()
        }
      }
      return found
    }
    pluginVersions = found.compactMapValues { try? $0.get() }
    pluginVersions[MkdirPlugin.name] = MkdirPlugin.version
    for case (let name, .failure(let error)) in found
    where pluginProblems.updateValue(error.message, forKey: name) != error.message {
      log.warn("a host volume plugin does not work", ["plugin": name, "error": error.message])
    }
  }
}
