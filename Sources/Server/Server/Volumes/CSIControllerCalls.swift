internal import Codec
internal import Model
internal import State
internal import Telemetry
internal import Transport

/// Calls to CSI plugins, which the clients that run them make for the server.
extension CSIEndpoints {
  /// Longer than the client waits for the plugin.
  private static let pluginCallTimeout: Duration = .seconds(150)

  /// Asks the plugin on one node. A node that cannot be asked is a transient failure.
  func callPlugin(_ request: CSIPluginRequest, on node: Identifier) async -> CSIPluginResponse {
    let began: Int64 = Metrics.now
    defer { Metrics.timer(request.operation.timerName).record(since: began) }
    do throws(RPCError) {
      return try await clients.call(node: node, CSIRPC.callPlugin, request, timeout: Self.pluginCallTimeout)
    } catch {
      return CSIPluginResponse(failure: CSIFailure(.transient, "\(request.operation.rawValue): \(error.message)"))
    }
  }

  /// Asks a controller of the request's plugin: always the same one while it is healthy, so that calls about one volume
  /// do not overlap.
  func callController(_ request: CSIPluginRequest) async -> CSIPluginResponse {
    let plugin: String = request.volume.pluginID
    guard let controller = reader.csiControllers(of: plugin).first else {
      return CSIPluginResponse(failure: CSIFailure(.transient, "CSI plugin \"\(plugin)\" has no healthy controller"))
    }
    return await callPlugin(request, on: controller.node)
  }

  /// The same for a user who waits: a failure is thrown.
  /// - Parameter capability: what the controller must support.
  func askController(
    _ request: CSIPluginRequest, needing capability: KeyPath<CSIControllerInfo, Bool>? = nil
  ) async throws(ServerError) -> CSIPluginResponse {
    let plugin: String = request.volume.pluginID
    guard try csiPlugin(plugin).plugin.controllerRequired else {
      throw ServerError(
        .invalid, "\"\(plugin)\": the CSI plugin has no controller, which \(request.operation.rawValue) needs")
    }
    if let capability, reader.csiControllers(of: plugin).first?.info.controllerInfo?[keyPath: capability] == false {
      let call: String = request.operation.rawValue
      let what: String = request.operation == .createVolume ? "creating volumes (\(call))" : call
      throw ServerError(.invalid, "CSI plugin \"\(plugin)\" does not support \(what)")
    }
    let response: CSIPluginResponse = await callController(request)
    guard let failure = response.failure else { return response }
    let kind: ServerError.Kind =
      switch failure.kind {
      case .transient: .unavailable
      case .unknown: .internal
      case .notFound: .notFound
      case .permanent: .invalid
      }
    // Terraform repeats a request until its timeout unless the error has such words.
    let isRejected: Bool =
      failure.kind == .permanent && [.createVolume, .validateVolume, .expandVolume].contains(request.operation)
    throw ServerError(kind, (isRejected ? "the volume failed the plugin's validation: " : "") + failure.message)
  }

  func csiPlugin(_ id: String) throws(ServerError) -> StoredCSIPlugin {
    guard let stored = reader.csiPlugins[Name(id)] else {
      throw ServerError(.invalid, "no CSI plugin named \"\(id)\": run its job first, and see `serai plugin status`")
    }
    return stored.value
  }
}
