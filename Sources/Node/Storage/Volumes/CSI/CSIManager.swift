internal import Async
internal import Codec
package import Log
package import Model
package import ServerConnection
package import Storage

/// The CSI plugins that run on this node, and the volumes that its allocations claim.
///
/// A claim outlives its allocation's runner: it is stored on its own and released in the background, for as long as that
/// takes.
package actor CSIManager {
  /// What the node reports of its plugins, by id.
  package struct Fingerprint: Equatable, Sendable {
    package var controllers: [String: CSIInfo] = [:]
    package var nodes: [String: CSIInfo] = [:]
  }

  package let directory: CSIDirectory
  let store: ClientStore
  package let servers: ServerLink

  package let log: Logger
  /// One thread, so that directories are made and removed in the order in which that was decided.
  let pool: BlockingPool = BlockingPool(named: "csi", threads: 1)

  /// By the directory of their socket.
  var plugins: [String: CSIPluginTask] = [:]
  var mounts: [String: CSIMount] = [:]
  /// The newest log index of an attach or detach, by volume.
  private var attachIndexes: [String: (index: UInt64, expiry: ContinuousClock.Instant)] = [:]
  /// Far longer than an overtaken call is under way. A node is not told when a volume is deregistered.
  private static let attachIndexLifetime: Duration = .seconds(24 * 3600)
  private var turns: [String: [CheckedContinuation<Void, Never>]] = [:]

  /// Registers the node again, and says whether that has succeeded.
  private let report: @Sendable () async -> Bool
  private var reported: Fingerprint = Fingerprint()
  private var reporting: Task<Void, Never>?
  var isStopped: Bool = false

  package init(
    directory: CSIDirectory, store: ClientStore, servers: ServerLink, log: Logger,
    report: @escaping @Sendable () async -> Bool
  ) {
    (self.directory, self.store, self.servers) = (directory, store, servers)
    (self.log, self.report) = (log, report)
  }

  /// Cancels background work and undoes nothing.
  package func stop() {
    isStopped = true
    reporting?.cancel()
    for plugin in plugins.values { plugin.probing?.cancel() }
    for mount in mounts.values { mount.driver?.cancel() }
  }

  package var fingerprint: Fingerprint {
    var result = Fingerprint()
    for id in Set(plugins.values.map(\.config.id)) {
      result.controllers[id] = plugin(id, serving: \.isController)?.info
      result.controllers[id]?.nodeInfo = nil
      result.nodes[id] = plugin(id, serving: \.isNode)?.info
      result.nodes[id]?.controllerInfo = nil
    }
    return result
  }

  /// Of several tasks, as during an update, a healthy one and then the one that became so last.
  func plugin(_ id: String, serving role: (TaskCSIPluginConfig) -> Bool) -> CSIPluginTask? {
    func rank(_ task: CSIPluginTask) -> (Int, Timestamp) {
      (task.info?.healthy == true ? 1 : 0, task.info?.updateTime ?? .zeroValue)
    }
    return plugins.values.filter { $0.config.id == id && role($0.config) && $0.info != nil }.max { rank($0) < rank($1) }
  }

  /// Tells the servers, one report at a time so that an older one cannot overtake a newer.
  func pluginsChanged() {
    for mount in mounts.values { mount.pause?.cancel() }
    guard reporting == nil, !isStopped else { return }
    reporting = Task {
      while fingerprint != reported, !Task.isCancelled {
        let current: Fingerprint = fingerprint
        // A report fails while no server is reached, and is then repeated every second.
        if await report() { reported = current } else { await sleep(for: .seconds(1)) }
      }
      reporting = nil
    }
  }

  /// Runs `body` when nothing else runs for `key`. The specification allows one call at a time for each volume.
  func inTurn<Value>(_ key: String, _ body: () async throws(CSIFailure) -> Value) async throws(CSIFailure) -> Value {
    if turns[key] == nil { turns[key] = [] } else { await withCheckedContinuation { turns[key]?.append($0) } }
    defer {
      if turns[key]?.isEmpty == false { turns[key]?.removeFirst().resume() } else { turns[key] = nil }
    }
    return try await body()
  }

  /// Makes a call for a server.
  package func answer(_ request: CSIPluginRequest) async -> CSIPluginResponse {
    do throws(CSIFailure) {
      if request.operation == .expandOnNode {
        try await expand(request.volume, of: request.claim)
        return CSIPluginResponse()
      }
      if request.volume.id.isEmpty { return try await callController(request) }

      // Several registered volumes can be one at the provider. Before its creation a volume has only its name there.
      let volume = request.volume
      let key = "controller/\(volume.pluginID)/\(volume.externalID.isEmpty ? volume.name : volume.externalID)"
      return try await inTurn(key) { () throws(CSIFailure) in
        if request.index > 0 {
          guard request.index >= attachIndexes[key]?.index ?? 0 else {
            throw CSIFailure(.transient, "\(request.operation.rawValue) was overtaken by a newer call")
          }

          let now = ContinuousClock.now
          attachIndexes = attachIndexes.filter { $0.value.expiry > now }
          attachIndexes[key] = (request.index, now + Self.attachIndexLifetime)
        }
        return try await callController(request)
      }
    } catch {
      return CSIPluginResponse(failure: error)
    }
  }

  private func callController(_ request: CSIPluginRequest) async throws(CSIFailure) -> CSIPluginResponse {
    guard let plugin = plugin(request.volume.pluginID, serving: \.isController), let info = plugin.info?.controllerInfo
    else { throw CSIFailure(.transient, "the controller of CSI plugin \"\(request.volume.pluginID)\" is not running") }
    return try await plugin.connection.perform(request, as: info)
  }
}
