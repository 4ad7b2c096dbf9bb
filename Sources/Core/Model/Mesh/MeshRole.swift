import Codec

/// What a service is in the mesh. The raw value begins the `Kind` of the task that plays the part.
public enum MeshRole: String, Sendable, CaseIterable {
  case sidecar = "connect-proxy"
  case ingress = "connect-ingress"
  case terminating = "connect-terminating"
  case native = "connect-native"

  /// Whether a proxy plays the part, and not the job's own program.
  public var isProxy: Bool { self != .native }

  /// The `Kind` of the task for a service.
  public func kind(of service: String) -> String { rawValue + ":" + service }

  /// The default name of the proxy's task, and of its port.
  public func name(for service: String) -> String { rawValue + "-" + service }
}

/// Names that the servers and the clients share for the tasks of the mesh.
public enum MeshTask {
  /// The driver that runs Serai's own proxy.
  public static let driver: String = "connect"
}

extension Service {
  /// Nil without a `connect` block, and for a kind of gateway that Serai does not run.
  public var meshRole: MeshRole? {
    guard let connect else { return nil }
    if connect.sidecarService != nil { return .sidecar }
    if connect.gateway?.ingress != nil { return .ingress }
    if connect.gateway?.terminating != nil { return .terminating }
    return connect.native ? .native : nil
  }

  /// The label or number of the port that accepts mutual TLS; nil if there is none.
  public var meshPortLabel: String? {
    switch meshRole {
    case .sidecar where isCallerOnly: nil
    case .sidecar:
      connect?.sidecarService.flatMap { $0.port.isEmpty ? nil : $0.port } ?? MeshRole.sidecar.name(for: name)
    case .terminating, .native: portLabel
    case .ingress, nil: nil
    }
  }

  /// The services that its sidecar makes reachable.
  public var upstreams: [ConsulUpstream] { connect?.sidecarService?.proxy?.upstreams ?? [] }

  /// The names of the services that its proxy calls.
  public var callees: [String] {
    upstreams.map(\.destinationName) + (connect?.gateway?.ingress?.listeners ?? []).flatMap { $0.services.map(\.name) }
  }

  /// The names of the services that its terminating gateway stands in for.
  public var linkedServices: [String] { connect?.gateway?.terminating?.services.map(\.name) ?? [] }
}

extension JobTask {
  /// What its `Kind` says.
  public var meshRole: MeshRole? { kind.cut(atFirst: ":").flatMap { MeshRole(rawValue: $0.before) } }

  /// Whether it runs Serai's own proxy.
  public var isBuiltInProxy: Bool { driver == MeshTask.driver && meshRole?.isProxy == true }
}

extension TaskGroup {
  /// Whether any of its services has a `connect` block.
  public var usesMesh: Bool { services.contains { $0.connect != nil } }

  /// The service that a task's `Kind` names.
  public func meshService(of task: JobTask) -> Service? {
    services.first { $0.meshRole?.kind(of: $0.name) == task.kind }
  }
}
