internal import BaseEncoding
public import Codec
internal import Digests
internal import TLS
public import Transport

/// What a machine needs to join a cluster: where the servers are, how to verify them, and the proof that it may.
///
/// Its text is `serai1.<fields>.<code>.<checksum>`. Anybody can read the fields, and only a server can make or check the code.
/// So servers store no tokens, and one can be made before the cluster has a leader. The checksum shows a typing error before the
/// token replaces a node's pass.
public struct JoinToken: Sendable {
  /// What a token admits.
  public enum Role: UInt8, Sendable {
    /// One server.
    case server = 1
    /// Any number of clients of one node pool.
    case client
    /// The one node whose id it has. Servers give each node such a pass, by which it returns after they have forgotten it.
    case pass
  }

  /// What a token says.
  public struct Fields: Record {
    /// Names the token in a revocation.
    public var id: Identifier = .none
    fileprivate var roleNumber: UInt64 = 0
    /// The region that the machine joins.
    public var region: String = ""
    /// The node pool of a client.
    public var nodePool: String = ""
    /// The RPC addresses of servers.
    public var servers: [String] = []
    /// The CA's certificate, as DER, which is shorter to paste than PEM.
    fileprivate var certificate: Blob = Blob()
    /// Nil if it does not expire.
    public var expiry: Timestamp?
    /// Whether the cluster has `acl { enabled = true }`.
    public var enforcesACLs: Bool = false
    /// Set in the token of a server.
    public var invitation: Invitation?

    /// Every field at its default: zero, empty or absent.
    public init() {}

    /// Each field once, with the tag of the binary format and the name in JSON.
    public mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "ID", &id)
      v.field(2, "Role", &roleNumber)
      v.field(3, "Region", &region)
      v.field(4, "NodePool", &nodePool)
      v.field(5, "Servers", &servers)
      v.field(6, "Certificate", &certificate)
      v.field(7, "Expiry", &expiry)
      v.field(8, "EnforcesACLs", &enforcesACLs)
      v.field(9, "Invitation", &invitation)
    }
  }

  /// What only a new server needs.
  public struct Invitation: Record {
    /// The server that made the token. No other server accepts it, so that it works once without a consensus.
    public var issuer: Identifier = .none
    /// That server's region.
    public var issuerRegion: String = ""
    /// That server's gossip address.
    public var gossipAddress: String = ""
    /// For the new server's configuration.
    public var bootstrapExpect: Int = 0
    /// For the new server's configuration.
    public var authoritativeRegion: String = ""

    /// Every field at its default: zero, empty or absent.
    public init() {}

    /// Each field once, with the tag of the binary format and the name in JSON.
    public mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Issuer", &issuer)
      v.field(2, "IssuerRegion", &issuerRegion)
      v.field(3, "GossipAddress", &gossipAddress)
      v.field(4, "BootstrapExpect", &bootstrapExpect)
      v.field(5, "AuthoritativeRegion", &authoritativeRegion)
    }
  }

  private static let prefix: Substring = "serai1"
  private static let codeBytes: Int = 32
  private static let checksumBytes: Int = 6

  /// What it admits.
  public let role: Role
  /// What it says, which is unverified until `isSigned` returns true.
  public let fields: Fields
  private let encodedFields: [UInt8]
  private let code: [UInt8]

  /// Signs a new token.
  /// - Parameter nodeSecret: binds a pass to its node. The code covers it, and the token does not contain it.
  public init(_ role: Role, _ fields: Fields, nodeSecret: Identifier = .none, signedBy ca: ClusterCA) throws {
    precondition((role == .pass) != nodeSecret.isNone, "a pass, and only a pass, is bound to a node's secret")
    var complete = fields
    complete.roleNumber = UInt64(role.rawValue)
    let lines = try ca.certificate().split(separator: UInt8(ascii: "\n"))
    complete.certificate = Blob(try Base64.decode(Array(lines.dropFirst().dropLast().joined())))

    self.role = role
    self.fields = complete
    encodedFields = Binary.encode(complete)
    code = try ca.authenticationCode(of: Array(nodeSecret.description.utf8) + encodedFields)
  }

  /// Nil for a text that is not a whole join token. White space is ignored, because terminals and mail break long lines.
  public init?(_ text: String) {
    let parts = text.filter { !$0.isWhitespace }.split(separator: ".")
    guard parts.count == 4, parts[0] == Self.prefix,
      parts[3] == Self.checksum(of: parts.dropLast().joined(separator: ".")),
      let encodedFields = try? Base64.decode(parts[1].utf8, .url, padded: false),
      let code = try? Base64.decode(parts[2].utf8, .url, padded: false), code.count == Self.codeBytes,
      let fields = try? Binary.decode(Fields.self, fromPeer: encodedFields),
      let role = UInt8(exactly: fields.roleNumber).flatMap(Role.init)
    else { return nil }

    self.role = role
    self.fields = fields
    self.encodedFields = encodedFields
    self.code = code
  }

  /// Whether a text is meant as a join token, whole or not.
  public static func resembles(_ text: String) -> Bool { text.hasPrefix(prefix + ".") }

  /// The token as it is pasted and stored. It is a secret.
  public var text: String {
    let parts = [encodedFields, code].map { Base64.text($0, .url, padded: false) }
    let body = "\(Self.prefix).\(parts[0]).\(parts[1])"
    return "\(body).\(Self.checksum(of: body))"
  }

  /// Empty without GnuTLS, where no token can be used.
  static func checksum(of body: String) -> String {
    let digest = (try? Digest.of(Array(body.utf8), .sha256)) ?? []
    return Base64.text(Array(digest.prefix(checksumBytes)), .url, padded: false)
  }

  /// Whether `ca` has made the token and, if it is a pass, for the node with this secret.
  public func isSigned(by ca: ClusterCA, nodeSecret: Identifier = .none) -> Bool {
    let secret: Identifier = role == .pass ? nodeSecret : .none
    // The digest fails only without GnuTLS.
    guard let expected = try? ca.authenticationCode(of: Array(secret.description.utf8) + encodedFields) else {
      return false
    }
    assert(expected.count == code.count)
    // Every byte is compared, so that the time does not tell how many were right.
    return zip(expected, code).reduce(0) { $0 | ($1.0 ^ $1.1) } == 0
  }

  /// TLS that accepts only the servers of a region of the token's cluster.
  public func security(forServersOf region: String) throws -> RPCSecurity {
    let pem = "-----BEGIN CERTIFICATE-----\n\(fields.certificate.base64)\n-----END CERTIFICATE-----\n"
    TLSLibrary.load()
    var security = RPCSecurity(
      credentials: try TLSCredentials(authority: Array(pem.utf8), certificate: nil, key: nil, object: "the join token"))
    security.serverName = RPCSecurity.serverName(in: region)
    return security
  }

  /// Where a client keeps its token, and later its pass.
  public static func path(inClientFolder folder: String) -> String { folder + "/join-token" }
}
