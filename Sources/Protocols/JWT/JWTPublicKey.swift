internal import CGnuTLS
internal import TLS

/// A key that verifies signatures.
public struct JWTPublicKey: Sendable, Equatable {
  /// Big-endian numbers.
  enum Material: Sendable, Equatable {
    case rsa(modulus: [UInt8], exponent: [UInt8])
    /// `y` is empty on Ed25519.
    case point(Curve, x: [UInt8], y: [UInt8])
  }

  /// What tokens call it in `kid`.
  public var id: String?
  /// The only algorithm that it may be used with; nil for any that suits it.
  public var algorithm: JWTAlgorithm?
  let material: Material

  init(_ material: Material) throws(JWTError) {
    switch material {
    case .rsa(let modulus, let exponent):
      // The lower bound is that of RFC 7518 §3.3. The upper ones bound the time of a verification.
      guard (256...2048).contains(modulus.count) else {
        throw .badKey("an RSA key must have 2048 to 16384 bits, and this one has \(modulus.count * 8)")
      }
      guard (1...8).contains(exponent.count), exponent != [1] else { throw .badKey("its RSA exponent is out of range") }
    case .point(let curve, let x, let y):
      guard x.count == curve.byteCount, y.count == (curve == .ed25519 ? 0 : curve.byteCount) else {
        throw .badKey("a coordinate on \(curve.rawValue) must have \(curve.byteCount) bytes")
      }
    }
    self.material = material
  }

  /// Reads a `PUBLIC KEY`, or the key of a `CERTIFICATE`.
  public init(pem: String) throws(JWTError) {
    let key = try NativePublicKey()
    let code = withDatum(Array(pem.utf8)) { text in
      let code = gnutls_pubkey_import(key.pointer, &text, GNUTLS_X509_FMT_PEM)
      return code == 0 ? 0 : gnutls_pubkey_import_x509_raw(key.pointer, &text, GNUTLS_X509_FMT_PEM, 0)
    }
    try check(code, "read it as a PEM public key or certificate", as: JWTError.badKey)
    try self.init(key)
  }

  init(_ key: borrowing NativePublicKey) throws(JWTError) {
    var (first, second) = (gnutls_datum_t(), gnutls_datum_t())
    if gnutls_pubkey_export_rsa_raw2(key.pointer, &first, &second, 0) == 0 {
      try self.init(.rsa(modulus: take(&first).trimmedNumber, exponent: take(&second).trimmedNumber))
      return
    }
    var native = GNUTLS_ECC_CURVE_INVALID
    let code = gnutls_pubkey_export_ecc_raw2(key.pointer, &native, &first, &second, 0)
    guard code == 0 else { throw .badKey("it is neither an RSA nor an elliptic curve key") }
    let (x, y) = (take(&first), take(&second))
    guard let curve = Curve.allCases.first(where: { $0.native == native }) else {
      throw .badKey("its curve is none of \(Curve.allCases.map(\.rawValue).joined(separator: ", "))")
    }
    try self.init(
      .point(
        curve, x: x.paddedNumber(to: curve.byteCount), y: curve == .ed25519 ? [] : y.paddedNumber(to: curve.byteCount)))
  }

  /// Whether signatures of that algorithm are made with such a key.
  func suits(_ wanted: JWTAlgorithm) -> Bool {
    guard algorithm ?? wanted == wanted else { return false }
    return switch material {
    case .rsa: wanted.curve == nil
    case .point(let curve, _, _): wanted.curve == curve
    }
  }

  /// Whether `signature` is this key's over `message`.
  func verifies(_ signature: [UInt8], of message: [UInt8], by algorithm: JWTAlgorithm) throws(JWTError) -> Bool {
    let key = try NativePublicKey()
    var signature = signature
    switch material {
    case .rsa(let modulus, let exponent):
      guard signature.count == modulus.count else { return false }
      let code = withData(modulus, exponent) { gnutls_pubkey_import_rsa_raw(key.pointer, &$0, &$1) }
      try check(code, "use it", as: JWTError.badKey)
    case .point(let curve, let x, let y):
      guard signature.count == 2 * curve.byteCount else { return false }
      let code = withData(x, y) { gnutls_pubkey_import_ecc_raw(key.pointer, curve.native, &$0, &$1) }
      try check(code, "use it", as: JWTError.badKey)
      if curve != .ed25519 { signature = try Self.der(ofPair: signature) }
    }
    return withData(message, signature) { gnutls_pubkey_verify_data2(key.pointer, algorithm.native, 0, &$0, &$1) } >= 0
  }

  /// JWS writes the two numbers of an ECDSA signature side by side, and GnuTLS takes them as a DER sequence.
  private static func der(ofPair pair: [UInt8]) throws(JWTError) -> [UInt8] {
    let half = pair.count / 2
    var encoded = gnutls_datum_t()
    let (r, s) = (Array(pair[..<half]).trimmedNumber, Array(pair[half...]).trimmedNumber)
    guard !r.isEmpty, !s.isEmpty else { throw .badSignature }
    try check(withData(r, s) { gnutls_encode_rs_value(&encoded, &$0, &$1) }, "encode a signature")
    return take(&encoded)
  }
}
