public import Codec

/// Marks an instance in Serai's catalog whose port accepts the mesh's mutual TLS.
public struct MeshEndpoint: Record {
  /// Follows the name and the id of a service in those of its sidecar.
  public static let sidecarSuffix: String = "-sidecar-proxy"

  /// A `MeshRole`.
  public var role: String = ""
  /// The services that are reached through it.
  public var services: [String] = []
  /// Of a sidecar: the id of the instance behind it, whose health counts too.
  public var instanceID: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// An endpoint for some services.
  public init(_ role: MeshRole, services: [String], instanceID: String = "") {
    (self.role, self.services, self.instanceID) = (role.rawValue, services, instanceID)
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Role", &role)
    v.field(2, "Services", &services)
    v.field(3, "InstanceID", &instanceID)
  }
}
