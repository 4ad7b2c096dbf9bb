public import Codec

/// The `mesh` block of a server: the mesh of clients without Consul.
public struct MeshConfiguration: Record {
  /// What holds where no intention matches: `allow` or `deny`. Empty for `deny` with ACLs and `allow` without.
  public var defaultIntention: String = ""
  /// How long a service's certificate is valid.
  public var certificateLifetime: Nanoseconds = .hours(72)

  /// The defaults.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "DefaultIntention", &defaultIntention)
    v.field(2, "CertificateTTL", &certificateLifetime)
  }

  /// What is wrong with the block.
  public var problems: [String] {
    var problems: [String] = []
    if !["", "allow", "deny"].contains(defaultIntention) {
      problems.append("server.mesh.default_intention is \"\(defaultIntention)\": set it to allow or deny")
    }
    if certificateLifetime < .seconds(5) || certificateLifetime > .hours(8760) {
      problems.append("server.mesh.certificate_ttl is \(certificateLifetime): it must be from 5s to 8760h")
    }
    return problems
  }
}
