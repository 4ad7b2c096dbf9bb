/// The SPIFFE id in a service's certificate. It has Consul's form, which programs that join the mesh natively expect.
public struct ServiceIdentity: Sendable, Equatable {
  /// What `isValidName` allows, for messages.
  public static let nameRule: String = "at most 255 letters, digits, hyphens, underscores and dots"

  /// The same for all certificates of a cluster.
  public var trustDomain: String
  /// In Serai's own mesh, the region.
  public var datacenter: String
  /// The service's name.
  public var service: String

  /// The identity of a service.
  public init(trustDomain: String, datacenter: String, service: String) {
    (self.trustDomain, self.datacenter, self.service) = (trustDomain, datacenter, service)
  }

  /// Reads what `uri` writes; nil for any other text.
  public init?(uri: String) {
    let parts = uri.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false).map {
      String(decoding: $0, as: UTF8.self)
    }
    guard parts.count == 9, Self.isValidName(parts[8]) else { return nil }
    self.init(trustDomain: parts[2], datacenter: parts[6], service: parts[8])
    guard self.uri == uri else { return nil }
  }

  /// `spiffe://<trust domain>/ns/default/dc/<datacenter>/svc/<service>`.
  public var uri: String { "spiffe://\(trustDomain)/ns/default/dc/\(datacenter)/svc/\(service)" }

  /// Whether a name can be a segment of a SPIFFE id.
  public static func isValidName(_ name: String) -> Bool {
    (1...255).contains(name.utf8.count) && name != "." && name != ".."
      && name.utf8.allSatisfy {
        switch $0 {
        case 0x30...0x39, 0x41...0x5A, 0x61...0x7A, 0x2D, 0x2E, 0x5F: true
        default: false
        }
      }
  }
}
