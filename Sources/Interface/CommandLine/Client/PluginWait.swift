internal import Codec
internal import Model

extension APIClient {
  /// Waits until a CSI plugin can take volumes. A plugin reports itself a moment after its task has started.
  /// - Returns: false if it cannot when `limit` has passed.
  func waitForPlugin(_ id: String, upTo limit: Nanoseconds) throws -> Bool {
    var pacer = PollPacer(self)
    while true {
      let plugin: CSIPlugin? = try optional("/v1/plugin/csi/\(id.pathEncoded)")
      if let plugin, (plugin.controllerRequired ? plugin.controllersHealthy : plugin.nodesHealthy) > 0 { return true }

      guard pacer.waited < limit else { return false }
      pacer.pause()
    }
  }
}
