internal import GRPC
public import Model

/// The socket of one CSI plugin, and its identity service.
public final class CSIConnection: Sendable {
  private let channel: GRPCChannel

  /// Storage providers take up to minutes. A call that runs out of time is repeated.
  private static let callTimeout: Duration = .seconds(120)
  private static let probeTimeout: Duration = .seconds(10)

  /// Connects on first use, and again after the plugin has restarted.
  public init(socket: String) { channel = GRPCChannel(.unix(path: socket)) }

  deinit { channel.close() }

  /// - Parameter volume: the one whose secrets are in the request.
  @discardableResult func call<Response: ProtoMessage>(
    _ service: String, _ method: String, _ request: some ProtoMessage, about volume: CSIVolume? = nil,
    timeout: Duration = callTimeout, returning: Response.Type = Response.self
  ) async throws(CSIFailure) -> Response {
    do throws(GRPCStatus) {
      return try await channel.call("/csi.v1.\(service)/\(method)", request, timeout: timeout)
    } catch {
      let secrets: [String] = volume.map { Array($0.secrets.values) + ($0.mountOptions?.mountFlags ?? []) } ?? []
      throw CSIFailure(error, of: method, hiding: secrets)
    }
  }

  private func ask<Response: ProtoMessage>(_ service: String, _ method: String) async throws(CSIFailure) -> Response {
    try await call(service, method, ProtoEmpty(), timeout: Self.probeTimeout)
  }

  /// Returns if the plugin is healthy and ready.
  public func probe() async throws(CSIFailure) {
    let answer: Message.Readiness = try await ask("Identity", "Probe")
    if answer.ready?.value == false { throw CSIFailure(.transient, "Probe: the plugin is not ready") }
  }

  /// Asks the plugin who it is and what it can do in the roles that its job gives it.
  public func fingerprint(as config: TaskCSIPluginConfig) async throws(CSIFailure) -> CSIInfo {
    let identity: Message.PluginInfo = try await ask("Identity", "GetPluginInfo")
    let services: Set<Int32> = try await capabilities("Identity", "GetPluginCapabilities")
    var info = CSIInfo()
    (info.pluginID, info.provider, info.providerVersion) = (config.id, identity.name, identity.version)
    (info.requiresControllerPlugin, info.requiresTopologies) = (services.contains(1), services.contains(2))
    if config.isController {
      info.controllerInfo = info.requiresControllerPlugin ? try await controllerInfo() : CSIControllerInfo()
    }
    if config.isNode { info.nodeInfo = try await nodeInfo() }
    return info
  }

  private func capabilities(_ service: String, _ method: String) async throws(CSIFailure) -> Set<Int32> {
    let answer: Message.Capabilities = try await ask(service, method)
    return Set(answer.all.compactMap { $0.kind?.value })
  }

  private func controllerInfo() async throws(CSIFailure) -> CSIControllerInfo {
    // In the order of the specification's numbers, from 1.
    let flags: [WritableKeyPath<CSIControllerInfo, Bool>] = [
      \.supportsCreateDelete, \.supportsAttachDetach, \.supportsListVolumes, \.supportsGetCapacity,
      \.supportsCreateDeleteSnapshot, \.supportsListSnapshots, \.supportsClone, \.supportsReadOnlyAttach,
      \.supportsExpand, \.supportsListVolumesAttachedNodes, \.supportsCondition, \.supportsGet,
    ]
    let numbers: Set<Int32> = try await capabilities("Controller", "ControllerGetCapabilities")
    var info = CSIControllerInfo()
    for (number, flag) in zip(Int32(1)..., flags) { info[keyPath: flag] = numbers.contains(number) }
    return info
  }

  private func nodeInfo() async throws(CSIFailure) -> CSINodeInfo {
    let numbers: Set<Int32> = try await capabilities("Node", "NodeGetCapabilities")
    let answer: Message.NodeInfo = try await ask("Node", "NodeGetInfo")
    var info = CSINodeInfo()
    (info.id, info.maxVolumes) = (answer.id, answer.maxVolumes > 0 ? answer.maxVolumes : .max)
    info.accessibleTopology = answer.topology.map { CSITopology($0.segments) }
    (info.requiresNodeStageVolume, info.supportsStats) = (numbers.contains(1), numbers.contains(2))
    (info.supportsExpand, info.supportsCondition) = (numbers.contains(3), numbers.contains(4))
    return info
  }
}
