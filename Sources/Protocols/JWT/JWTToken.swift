internal import BaseEncoding
public import Codec

/// A signed token in the compact form (RFC 7519), parsed but not yet trusted.
public struct JWTToken: Sendable {
  /// The longest token that is parsed.
  public static let maximumBytes: Int = 64 << 10

  /// The JOSE header. Keys that it carries or points to (`jwk`, `jku`, `x5c`) are never used.
  public let header: JSONObject
  /// What the header says it is signed with.
  public let algorithm: JWTAlgorithm
  /// The claims, which anybody may have written until `verify` has passed.
  public let unverifiedClaims: JSONObject
  private let message: [UInt8]
  private let signature: [UInt8]

  /// The header's `kid`.
  public var keyID: String? { header["kid"]?.stringValue }

  /// Parses a token.
  public init(parsing text: String) throws(JWTError) {
    guard text.utf8.count <= Self.maximumBytes else { throw .malformed("it is longer than \(Self.maximumBytes) bytes") }
    let bytes = Array(text.utf8)
    let parts = bytes.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
    guard parts.count == 3 else { throw .malformed("it must have 3 parts separated by dots, and has \(parts.count)") }
    header = try Self.object(parts[0], "header")
    guard let name = header["alg"]?.stringValue else { throw .malformed("its header names no algorithm (alg)") }
    guard let algorithm = JWTAlgorithm(rawValue: name) else { throw .unsupportedAlgorithm(name) }
    // RFC 7515 §4.1.11: an extension that is marked critical must be understood, and none is.
    guard header["crit"] == nil else { throw .malformed("its header has critical extensions (crit)") }
    self.algorithm = algorithm
    unverifiedClaims = try Self.object(parts[1], "payload")
    signature = try Self.decoded(parts[2], "signature")
    message = Array(bytes[..<parts[1].endIndex])
  }

  /// Checks the signature and then the claims, which it returns.
  /// - Parameter keys: one with an id is tried only if the token names that id or none.
  public func verify(
    keys: [JWTPublicKey], algorithms: [JWTAlgorithm] = JWTAlgorithm.allCases, expecting: JWTExpectations
  ) throws(JWTError) -> JSONObject {
    guard algorithms.contains(algorithm) else { throw .algorithmNotAllowed(algorithm, allowed: algorithms) }
    let candidates = keys.filter { $0.suits(algorithm) && ($0.id == nil || keyID == nil || $0.id == keyID) }
    guard !candidates.isEmpty else { throw .unknownKey(id: keyID) }
    for key in candidates where try key.verifies(signature, of: message, by: algorithm) {
      try expecting.check(unverifiedClaims)
      return unverifiedClaims
    }
    throw .badSignature
  }

  /// Only the canonical encoding is accepted, so that one token has one spelling.
  private static func decoded(_ part: ArraySlice<UInt8>, _ name: String) throws(JWTError) -> [UInt8] {
    guard let bytes = try? Base64.decode(part, .url, padded: false),
      Base64.encode(bytes, .url, padded: false).elementsEqual(part)
    else { throw .malformed("its \(name) is not base64url") }
    return bytes
  }

  /// Of members with the same name the last counts, as RFC 7519 §4 allows.
  private static func object(_ part: ArraySlice<UInt8>, _ name: String) throws(JWTError) -> JSONObject {
    let text = try decoded(part, name)
    guard let object = (try? JSON.decode(JSONValue.self, from: text))?.objectValue else {
      throw .malformed("its \(name) is not a JSON object")
    }
    return object
  }
}
