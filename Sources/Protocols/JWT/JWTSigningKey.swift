internal import BaseEncoding
internal import CGnuTLS
public import Codec
internal import TLS

/// A private key that signs tokens with one algorithm.
///
/// `@unchecked Sendable`: GnuTLS only reads a key after its import, and allows threads to share it.
public final class JWTSigningKey: @unchecked Sendable {
  /// What it signs with.
  public let algorithm: JWTAlgorithm
  /// What verifies its signatures; it has the same id and algorithm.
  public let publicKey: JWTPublicKey
  private let pointer: gnutls_privkey_t

  /// A new private key as unencrypted PKCS #8. An RSA key has 2,048 bits and blocks for up to a second.
  public static func generatePEM(for algorithm: JWTAlgorithm) throws(JWTError) -> [UInt8] {
    try requireGnuTLS()
    var key: gnutls_x509_privkey_t?
    try check(gnutls_x509_privkey_init(&key), "allocate a key")
    defer { gnutls_x509_privkey_deinit(key) }
    let (kind, bits): (gnutls_pk_algorithm_t, UInt32) =
      switch algorithm.curve {
      case nil: (GNUTLS_PK_RSA, 2048)
      case .ed25519: (GNUTLS_PK_EDDSA_ED25519, 256)
      case let curve?: (GNUTLS_PK_ECDSA, serai_gnutls_curve_bits(curve.native))
      }
    try check(gnutls_x509_privkey_generate(key, kind, bits, 0), "generate a signing key")
    var pem = gnutls_datum_t()
    let code = gnutls_x509_privkey_export2_pkcs8(key, GNUTLS_X509_FMT_PEM, nil, GNUTLS_PKCS_PLAIN.rawValue, &pem)
    try check(code, "export a signing key")
    return take(&pem)
  }

  /// Reads an unencrypted private key.
  /// - Parameter id: goes into each token's `kid`.
  public init(pem: [UInt8], algorithm: JWTAlgorithm, id: String? = nil) throws(JWTError) {
    let native = try NativePublicKey()
    var allocated: gnutls_privkey_t?
    try check(gnutls_privkey_init(&allocated), "allocate a key")
    guard let allocated else { throw .library("failed to allocate a key") }
    var key: JWTPublicKey
    do throws(JWTError) {
      let code = withDatum(pem) { gnutls_privkey_import_x509_raw(allocated, &$0, GNUTLS_X509_FMT_PEM, nil, 0) }
      try check(code, "read it as an unencrypted PEM private key", as: JWTError.badKey)
      try check(gnutls_pubkey_import_privkey(native.pointer, allocated, 0, 0), "derive a public key")
      key = try JWTPublicKey(native)
      guard key.suits(algorithm) else { throw .badKey("it is of the wrong type for \(algorithm.rawValue)") }
    } catch {
      gnutls_privkey_deinit(allocated)
      throw error
    }
    (key.id, key.algorithm) = (id, algorithm)
    self.algorithm = algorithm
    publicKey = key
    pointer = allocated
  }

  deinit { gnutls_privkey_deinit(pointer) }

  /// A token in the compact form.
  /// - Parameter header: further header fields.
  public func sign(_ claims: JSONObject, header: JSONObject = [:]) throws(JWTError) -> String {
    var header = header
    header["alg"] = .string(algorithm.rawValue)
    header["kid"] = header["kid"] ?? publicKey.id.map(JSONValue.string)
    header["typ"] = header["typ"] ?? "JWT"
    let message = Self.text(JSON.encode(header)) + "." + Self.text(JSON.encode(claims))
    var datum = gnutls_datum_t()
    let code = withDatum(Array(message.utf8)) { gnutls_privkey_sign_data2(pointer, algorithm.native, 0, &$0, &datum) }
    try check(code, "sign a token")
    var signature = take(&datum)
    if let curve = algorithm.curve, curve != .ed25519 {
      var (r, s) = (gnutls_datum_t(), gnutls_datum_t())
      try check(withDatum(signature) { gnutls_decode_rs_value(&$0, &r, &s) }, "decode a signature")
      signature = take(&r).paddedNumber(to: curve.byteCount) + take(&s).paddedNumber(to: curve.byteCount)
    }
    return message + "." + Self.text(signature)
  }

  private static func text(_ bytes: [UInt8]) -> String { Base64.text(bytes, .url, padded: false) }
}
