internal import Codec

/// Why a token or a key was refused. No message quotes the token.
public enum JWTError: Error, Sendable, Equatable, CustomStringConvertible {
  case malformed(String)
  /// `none`, the HMAC family, or a name that nobody has registered.
  case unsupportedAlgorithm(String)
  case algorithmNotAllowed(JWTAlgorithm, allowed: [JWTAlgorithm])
  /// No key has the token's id and suits its algorithm. A newer key set may have one.
  case unknownKey(id: String?)
  case badSignature
  /// Times are seconds since 1970.
  case expired(at: Int64)
  case notYetValid(until: Int64)
  case issuedInFuture(at: Int64)
  case missingClaim(String)
  case wrongIssuer(String?, expected: [String])
  case wrongAudience([String], expected: [String])
  case badKey(String)
  /// GnuTLS is missing or has failed.
  case library(String)

  /// The cause, as a sentence without a full stop.
  public var description: String {
    switch self {
    case .malformed(let problem): "the token is malformed: \(problem)"
    case .unsupportedAlgorithm(let name):
      "the token's signing algorithm \(Self.list([name])) is not supported: use one of "
        + Self.list(JWTAlgorithm.allCases.map(\.rawValue))
    case .algorithmNotAllowed(let algorithm, let allowed):
      "the token's signing algorithm \"\(algorithm.rawValue)\" is not allowed: expected "
        + Self.list(allowed.map(\.rawValue))
    case .unknownKey(let id):
      "no known key can verify the token's signature" + (id.map { " (kid \(Self.list([$0])))" } ?? "")
    case .badSignature: "the token's signature is invalid"
    case .expired(let time): "the token expired at \(Self.date(time)) (exp)"
    case .notYetValid(let time): "the token is not valid before \(Self.date(time)) (nbf)"
    case .issuedInFuture(let time): "the token was issued in the future, at \(Self.date(time)) (iat)"
    case .missingClaim(let name): "the token has no \"\(name)\" claim"
    case .wrongIssuer(let issuer, let expected):
      "the token's issuer (iss) is \(Self.list(issuer.map { [$0] } ?? [])): expected \(Self.list(expected))"
    case .wrongAudience(let audiences, let expected):
      "the token's audience (aud) is \(Self.list(audiences)): expected \(Self.list(expected))"
    case .badKey(let problem): "the key is invalid: \(problem)"
    case .library(let problem): problem
    }
  }

  /// Whoever makes a token chooses these texts, so they are cut short and escaped.
  private static func list(_ texts: [String]) -> String {
    if texts.isEmpty { return "missing" }
    return texts.prefix(10).map { JSON.text(String(decoding: $0.utf8.prefix(200), as: UTF8.self)) }
      .joined(separator: ", ")
  }

  private static func date(_ seconds: Int64) -> String {
    let (nanoseconds, overflows) = seconds.multipliedReportingOverflow(by: 1_000_000_000)
    return overflows || seconds <= 0 ? "Unix time \(seconds)" : "\(Timestamp(nanoseconds: nanoseconds))"
  }
}
