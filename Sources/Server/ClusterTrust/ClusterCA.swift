internal import BaseEncoding
public import Codec
internal import Digests
internal import Linux
public import TLS
public import Transport

/// The certificate authority that servers manage by themselves, for RPC and HTTPS.
///
/// It is nothing but a private key, which every server has. Certificates are made from it in memory when they are needed. They
/// never expire: whoever has a server's certificate also has this key, so an expiry would protect nothing, and a wrong clock
/// would split the cluster.
public struct ClusterCA: Sendable, Equatable {
  /// As PEM.
  public let key: [UInt8]
  /// Tells two CAs apart, and is no secret.
  public let id: String

  /// Certificates are valid from 1970 into the tenth millennium.
  private static let validity: (start: Int, days: Int) = (start: 86_400, days: 2_900_000)

  /// The CA that has this key.
  public init(key: [UInt8]) throws {
    self.key = key
    id = Base16.text(try Digest.hmac(Array("id".utf8), key: key, .sha256).prefix(8))
  }

  /// A new CA.
  public static func generate() throws -> ClusterCA { try ClusterCA(key: try KeyAlgorithm.ecdsa.generate()) }

  /// The certificate that clients trust, as PEM. Each call makes another serial number; verifiers go by the name and the key.
  public func certificate() throws -> [UInt8] { try signer().certificate }

  /// The mutual TLS of a server, with a new certificate. Clients need none: they show their node's secret inside.
  /// - Parameter previous: stays trusted and vouches for this CA, so that machines that have missed the change still connect.
  public func serverSecurity(region: String, previous: ClusterCA? = nil) throws -> RPCSecurity {
    let name = RPCSecurity.serverName(in: region)
    var subject = Self.subject(name)
    subject.dnsNames = [name]

    let signer = try signer()
    let own = try CertificateAndKey.certify(
      try KeyAlgorithm.ecdsa.generate(), as: subject, isAuthority: false, issuer: signer)
    var trusted = signer.certificate
    var chain = own.certificate
    if let previous = try previous?.signer() {
      trusted += previous.certificate
      chain += try self.signer(certifiedBy: previous).certificate
    }

    var security = RPCSecurity(credentials: try TLSCredentials(authority: trusted, certificate: chain, key: own.key))
    security.serverName = name
    security.requiresCertificate = false
    return security
  }

  /// A new certificate for a server's HTTPS.
  /// - Parameter addresses: IP addresses, as bytes.
  public func httpsCertificate(names: [String], addresses: [[UInt8]]) throws -> CertificateAndKey {
    var subject = Self.subject("Serai server")
    subject.dnsNames = names
    subject.addresses = addresses
    return try CertificateAndKey.certify(
      try KeyAlgorithm.ecdsa.generate(), as: subject, isAuthority: false, issuer: try signer())
  }

  /// The first gossip key of a cluster that has none. Every server derives the same.
  public func gossipKey() throws -> [UInt8] { try Digest.hmac(Array("gossip key".utf8), key: key, .sha256) }

  /// The code that proves that a holder of this CA has written `message`.
  func authenticationCode(of message: [UInt8]) throws -> [UInt8] {
    try Digest.hmac(Array("join token".utf8) + message, key: key, .sha256)
  }

  /// The ID of a new join token. Its second half is a code of its first, so that servers can tell it from a mistyped ID
  /// although they store no tokens.
  /// - Parameter region: that of the server that makes the token. Only a revocation there has an effect.
  public func tokenID(region: String, beginningWith high: UInt64 = .random(in: 1 ... .max)) throws -> Identifier {
    let code: [UInt8] = try Digest.hmac(Array("token id \(high) \(region)".utf8), key: key, .sha256)
    return Identifier(high: high, low: code.prefix(MemoryLayout<UInt64>.size).reduce(0) { $0 << 8 | UInt64($1) })
  }

  private func signer(certifiedBy issuer: CertificateAndKey? = nil) throws -> CertificateAndKey {
    try CertificateAndKey.certify(key, as: Self.subject("Serai CA \(id)"), isAuthority: true, issuer: issuer)
  }

  private static func subject(_ name: String) -> CertificateSubject {
    CertificateSubject(commonName: name, days: validity.days, now: validity.start)
  }
}

extension ClusterCA {
  /// Nil if there is no such file.
  init?(file path: String) throws {
    guard Files.exists(path) else { return nil }
    try self.init(key: try Files.read(path))
  }
}
