/// Why an allocation cannot have a CSI volume.
package enum CSIObstacle: Hashable {
  case unregistered(volume: String, namespace: String)
  case capability(volume: String, modes: String)
  case lostWriter(volume: String, node: String, remedy: String)
  case claimed(volume: String, accessMode: String, isReadOnly: Bool, by: String?)
  case noController(plugin: String)
  case noNodePlugin(plugin: String, isMissing: Bool)
  case topology(volume: String)
  case volumeLimit(plugin: String, limit: Int)

  /// The node has no such plugin or is in the wrong place, so it is not worth waiting for.
  var rulesNodeOut: Bool {
    switch self {
    case .noNodePlugin, .topology: true
    case .unregistered, .capability, .lostWriter, .claimed, .noController, .volumeLimit: false
    }
  }

  /// As metrics name it.
  var reason: String {
    switch self {
    case .unregistered(let volume, _): "missing CSI Volume \(volume)"
    case .capability(let volume, let modes): "CSI volume \(volume) lacks the capability \(modes)"
    case .lostWriter(let volume, let node, let remedy):
      "CSI volume \(volume) may still be written by lost node \(node): \(remedy)"
    case .claimed(let volume, _, let isReadOnly, _):
      "CSI volume \(volume) has exhausted its available \(isReadOnly ? "reader" : "writer") claims"
    case .noController(let plugin): "CSI plugin \(plugin) has no healthy controller"
    case .noNodePlugin(let plugin, let isMissing): "CSI plugin \(plugin) is \(isMissing ? "missing" : "unhealthy")"
    case .topology: "did not meet topology requirement"
    case .volumeLimit(let plugin, _): "CSI plugin \(plugin) has the maximum number of volumes"
    }
  }
}
