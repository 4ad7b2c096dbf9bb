internal import Async
internal import ClientConfig
internal import Codec
internal import Lifecycle
internal import Linux
internal import Log
internal import Storage
internal import Workload

/// Brings what an old release has left on this node into today's form, before the client reads any of it.
///
/// A step recognises the old form by itself, and replaces each piece atomically. So it converts once, finds nothing at later
/// starts, and goes on after a crash. What needs no conversion, such as a record that lacks a newer field, has no step.
///
/// Two conversions run elsewhere: `OldSnapshotStores` waits in the background for tasks to end, and the supervisor, which is a
/// program of its own, has a folder `Migration` for its records.
enum Migration {
  /// A step that fails is repeated at the next start. It does not stop this one, because running tasks need their agent, also on
  /// a full disk.
  static func run(_ configuration: ClientConfiguration, store: ClientStore, log: Logger) async {
    func step(_ subject: String, _ convert: () async throws -> Void) async {
      do { try await convert() } catch {
        log.warn("failed to convert \(subject), the next agent tries again", ["error": "\(error)"])
      }
    }

    await step("the states of artifacts") { try await moveArtifactFlags(in: store) }
    await step("the mode of host_volumes_dir") {
      try await BlockingPool.node.run { try closeVolumeDirectory(configuration.dynamicHostVolumes.directory) }
    }
    await step("the labels of networks") {
      let settings = configuration.networks.settings(stateDirectory: configuration.stateDirectory + "/network")
      try await BlockingPool.node.run { try PlainNetworkLabels.replace(settings) }
    }
  }

  /// The part of a `TaskLocalState` of release 0.1 that is now the state of the artifact hook.
  struct ArtifactFlag: Record {
    var isDownloaded: Bool = false

    mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(8, "HasArtifacts", &isDownloaded) }
  }

  static func moveArtifactFlags(in store: ClientStore) async throws {
    var downloaded = ArtifactState()
    downloaded.isDownloaded = true

    var changes: [ClientChange] = []
    for record in try await store.records(.taskLocalState)
    where try Binary.decode(ArtifactFlag.self, from: record.bytes).isDownloaded {
      var state = try Binary.decode(TaskLocalState.self, from: record.bytes)
      state.hookStates[ArtifactState.key] = Blob(Binary.encode(downloaded))
      changes.append(.put(.taskLocalState, key: record.key, Binary.encode(state)))
    }
    if !changes.isEmpty { try await store.write(changes) }
  }

  /// Release 0.2 made `host_volumes_dir` with the mode 0711, which lets the host's users into the volumes. Blocks.
  /// - Parameter path: empty if the volumes are in the client's state, which is closed.
  static func closeVolumeDirectory(_ path: String) throws(SystemError) {
    guard !path.isEmpty, Files.exists(path) else { return }
    let directory = try FileDescriptor.open(path, [.readOnly, .directory])
    guard try directory.status().permissions == 0o711 else { return }

    // Without a volume in it, the mode is the operator's choice.
    let hasVolume = try directory.entries().contains { Identifier($0.name) != nil }
    if hasVolume { try directory.setPermissions(0o700) }
  }
}
