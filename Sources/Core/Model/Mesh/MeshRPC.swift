// What a client without Consul asks the servers about the mesh.

public import Codec

extension ClientRPC {
  /// `NodeMeshRequest` → `MeshTrust`, from the leader, which first creates the certificate authority if there is none.
  public static let joinMesh: String = "Node.JoinMesh"
  /// `NodeMeshRequest` → `MeshTrust`, when it differs from the one that the client knows.
  public static let watchMesh: String = "Node.WatchMesh"
  /// `NodeMeshCertificateRequest` → `SignedMeshCertificate`.
  public static let signMeshCertificate: String = "Node.SignMeshCertificate"
}

/// A client's question about roots and intentions.
public struct NodeMeshRequest: Record {
  /// Who asks.
  public var nodeID: Identifier = .none
  /// Its secret; a call with another one is refused.
  public var secretID: Identifier = .none
  /// The `version` that the client knows.
  public var version: UInt64 = 0
  /// The answer waits no longer than this.
  public var wait: Nanoseconds = .zero
  /// Always true. Without it, a server of 0.5 adds all intentions, which the client follows as topics of the catalog.
  public var omitsIntentions: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "Version", &version)
    v.field(4, "Wait", &wait)
    v.field(5, "OmitsIntentions", &omitsIntentions)
  }
}

/// Whom the mesh trusts, and whether a call needs an intention.
public struct MeshTrust: Record {
  /// Changes with any other field, and grows with the log's index.
  public var version: UInt64 = 0
  /// The certificate authorities.
  public var roots: MeshRootList = MeshRootList()
  /// What holds where no intention matches.
  public var allowsByDefault: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Version", &version)
    v.field(2, "Roots", &roots)
    v.field(4, "AllowsByDefault", &allowsByDefault)
  }
}

/// The certificate authorities that the mesh trusts, in the form of Consul's API.
public struct MeshRootList: Record {
  /// The one that signs.
  public var activeRootID: String = ""
  /// The host of every SPIFFE id.
  public var trustDomain: String = ""
  /// The newest first.
  public var roots: [MeshRoot] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ActiveRootID", &activeRootID)
    v.field(2, "TrustDomain", &trustDomain)
    v.field(3, "Roots", &roots, .emptyCollection)
  }
}

/// The public half of a certificate authority.
public struct MeshRoot: Record {
  /// Unique in the region.
  public var id: String = ""
  /// Its certificate, as PEM.
  public var certificate: String = ""
  /// Whether it is the one that signs.
  public var isActive: Bool = false
  /// The key of the key ring that encrypts its private key.
  public var rootKeyID: Identifier = .none

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "RootCert", &certificate)
    v.field(3, "Active", &isActive)
    v.field(4, "RootKeyID", &rootKeyID)
  }
}

/// A client's request for the certificate of a service that one of its allocations runs.
public struct NodeMeshCertificateRequest: Record {
  /// Who asks.
  public var nodeID: Identifier = .none
  /// Its secret; a call with another one is refused.
  public var secretID: Identifier = .none
  /// The allocation that has the service.
  public var allocationID: Identifier = .none
  /// The service's name, interpolated.
  public var service: String = ""
  /// The key to certify, as PEM. Its private half stays on the node.
  public var publicKey: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "AllocationID", &allocationID)
    v.field(4, "Service", &service)
    v.field(5, "PublicKey", &publicKey)
  }
}

/// Answer to `NodeMeshCertificateRequest`.
public struct SignedMeshCertificate: Record {
  /// As PEM: the service's certificate, then those that link it to earlier roots.
  public var chain: String = ""
  /// How long it is valid from now.
  public var lifetime: Nanoseconds = .zero
  /// The `MeshTrust.version` at which it was signed.
  public var version: UInt64 = 0
  /// The root that signed it.
  public var rootID: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Chain", &chain)
    v.field(2, "Lifetime", &lifetime)
    v.field(3, "Version", &version)
    v.field(4, "RootID", &rootID)
  }
}
