// What a proxy learns from Consul or from the servers.

public import Codec
internal import Linux

/// Who vouches for the services of a mesh.
public struct MeshRoots: Record {
  /// The host part of the mesh's SPIFFE ids.
  public var trustDomain: String = ""
  /// PEM of every CA certificate that is trusted.
  public var certificates: [String] = []

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "TrustDomain", &trustDomain)
    v.field(2, "Certificates", &certificates)
  }
}

/// A service's proof of identity.
public struct MeshCertificate: Record {
  /// PEM: the leaf, then the certificates between it and a root.
  public var certificate: String = ""
  /// PEM.
  public var privateKey: String = ""

  /// Every field at its default.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Certificate", &certificate)
    v.field(2, "PrivateKey", &privateKey)
  }
}

/// A TCP address.
public struct MeshAddress: Record, Hashable {
  /// In a proxy's configuration always numeric.
  public var host: String = ""
  /// The port.
  public var port: Int = 0

  /// Every field at its default.
  public init() {}

  /// An address.
  public init(_ host: String, _ port: Int) { (self.host, self.port) = (host, port) }

  /// `host:port`, with an IPv6 address in brackets.
  public var text: String { hostPort(host, port) }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Host", &host)
    v.field(2, "Port", &port)
  }
}

/// Who may call one service.
public struct MeshIntentions: Record {
  /// By precedence: the first that matches decides.
  public var rules: [MeshRule] = []
  /// What holds when none matches.
  public var allowsByDefault: Bool = false

  /// Every field at its default.
  public init() {}

  /// The rule that decides about a caller; nil for the default.
  public func rule(for caller: SPIFFEID) -> MeshRule? {
    func matches(_ pattern: String, _ name: String) -> Bool { pattern == "*" || pattern.utf8.elementsEqual(name.utf8) }
    return rules.first { matches($0.namespace, caller.namespace) && matches($0.source, caller.service) }
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Rules", &rules)
    v.field(2, "AllowsByDefault", &allowsByDefault)
  }
}

/// One intention, as its destination sees it.
public struct MeshRule: Record {
  /// The caller's namespace, or `*`.
  public var namespace: String = ""
  /// The calling service, or `*`.
  public var source: String = ""
  /// Whether it may call.
  public var allows: Bool = false

  /// Every field at its default.
  public init() {}

  /// A rule.
  public init(namespace: String, source: String, allows: Bool) {
    (self.namespace, self.source, self.allows) = (namespace, source, allows)
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespace", &namespace)
    v.field(2, "Source", &source)
    v.field(3, "Allows", &allows)
  }
}
