internal import CGnuTLS

/// The asymmetric signature algorithms of RFC 7518 §3.1 and RFC 8037.
public enum JWTAlgorithm: String, Sendable, CaseIterable {
  case rs256 = "RS256"
  case rs384 = "RS384"
  case rs512 = "RS512"
  case ps256 = "PS256"
  case ps384 = "PS384"
  case ps512 = "PS512"
  case es256 = "ES256"
  case es384 = "ES384"
  case es512 = "ES512"
  case edDSA = "EdDSA"

  var native: gnutls_sign_algorithm_t {
    switch self {
    case .rs256: GNUTLS_SIGN_RSA_SHA256
    case .rs384: GNUTLS_SIGN_RSA_SHA384
    case .rs512: GNUTLS_SIGN_RSA_SHA512
    case .ps256: GNUTLS_SIGN_RSA_PSS_RSAE_SHA256
    case .ps384: GNUTLS_SIGN_RSA_PSS_RSAE_SHA384
    case .ps512: GNUTLS_SIGN_RSA_PSS_RSAE_SHA512
    case .es256: GNUTLS_SIGN_ECDSA_SHA256
    case .es384: GNUTLS_SIGN_ECDSA_SHA384
    case .es512: GNUTLS_SIGN_ECDSA_SHA512
    case .edDSA: GNUTLS_SIGN_EDDSA_ED25519
    }
  }

  /// The curve that its keys are on; nil for RSA.
  var curve: Curve? {
    switch self {
    case .rs256, .rs384, .rs512, .ps256, .ps384, .ps512: nil
    case .es256: .p256
    case .es384: .p384
    case .es512: .p521
    case .edDSA: .ed25519
    }
  }
}

/// An elliptic curve, by its name in a JWK.
enum Curve: String, Sendable, CaseIterable {
  case p256 = "P-256"
  case p384 = "P-384"
  case p521 = "P-521"
  case ed25519 = "Ed25519"

  var native: gnutls_ecc_curve_t {
    switch self {
    case .p256: GNUTLS_ECC_CURVE_SECP256R1
    case .p384: GNUTLS_ECC_CURVE_SECP384R1
    case .p521: GNUTLS_ECC_CURVE_SECP521R1
    case .ed25519: GNUTLS_ECC_CURVE_ED25519
    }
  }

  /// The length of a coordinate, and of half a signature.
  var byteCount: Int {
    switch self {
    case .p256, .ed25519: 32
    case .p384: 48
    case .p521: 66
    }
  }
}
