import Codec

/// A name of the mesh that belongs to a private service, such as `db.default.private`.
///
/// It includes the namespace, so no job of another namespace can be listed or certified under it. Access needs no stored
/// intention: the service admits only its `caller` name, which the servers certify only for a group that has it in `uses`.
public struct PrivateName: Sendable, Equatable, CustomStringConvertible {
  /// Whom the name stands for. The raw value is its last part.
  public enum Role: String, Sendable {
    case service = "private"
    case caller = "private-caller"
    case sidecar = "private-sidecar-proxy"
  }

  /// The name that jobs write.
  public let service: String
  /// The namespace of the jobs that offer and use it.
  public let namespace: String
  /// Whom it stands for.
  public let role: Role

  /// The name of a service, or of its callers.
  public init(_ service: String, in namespace: String, as role: Role = .service) {
    self.service = service
    self.namespace = namespace
    self.role = role
  }

  /// Reads a `description`; nil for an ordinary name.
  public init?(parsing name: String) {
    guard name.utf8.contains(UInt8(ascii: ".")) else { return nil }
    let parts = name.split(separator: ".", omittingEmptySubsequences: false)
    guard parts.count == 3, let role = Role(rawValue: parts[2].lowercased()) else { return nil }
    self.init(String(parts[0]), in: String(parts[1]), as: role)
  }

  /// As the catalog and certificates have it.
  public var description: String { "\(service).\(namespace).\(role.rawValue)" }

  /// The name in the certificates of the groups that use the service.
  public var caller: String { PrivateName(service, in: namespace, as: .caller).description }
}
