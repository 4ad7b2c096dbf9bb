internal import BaseEncoding
public import Codec

// JSON Web Keys and their sets (RFC 7517, RFC 7518 §6, RFC 8037).
extension JWTPublicKey {
  /// Reads one key.
  public init(jwk: JSONObject) throws(JWTError) {
    func bytes(_ name: String) throws(JWTError) -> [UInt8] {
      // Some providers pad, although the RFC says not to.
      guard let text = jwk[name]?.stringValue,
        let bytes = try? Base64.decode(text.utf8, .url, padded: text.utf8.last == UInt8(ascii: "="))
      else { throw .badKey("its \"\(name)\" is missing or not base64url") }
      return bytes
    }
    switch (jwk["kty"]?.stringValue, jwk["crv"]?.stringValue.flatMap(Curve.init(rawValue:))) {
    case ("RSA", _): try self.init(.rsa(modulus: bytes("n").trimmedNumber, exponent: bytes("e").trimmedNumber))
    case ("OKP", .ed25519): try self.init(.point(.ed25519, x: bytes("x"), y: []))
    case ("EC", let curve?) where curve != .ed25519:
      let size = curve.byteCount
      try self.init(.point(curve, x: bytes("x").paddedNumber(to: size), y: bytes("y").paddedNumber(to: size)))
    default: throw .badKey("its \"kty\" and \"crv\" name none of RSA, P-256, P-384, P-521 and Ed25519")
    }
    id = jwk["kid"]?.stringValue
    guard let name = jwk["alg"]?.stringValue, !name.isEmpty else { return }
    guard let named = JWTAlgorithm(rawValue: name), suits(named) else {
      throw .badKey("its \"alg\" is no signing algorithm for such a key")
    }
    algorithm = named
  }

  /// The key as it is published.
  public var jwk: JSONObject {
    func text(_ bytes: [UInt8]) -> JSONValue { .string(Base64.text(bytes, .url, padded: false)) }
    var object: JSONObject = ["use": "sig"]
    object["kid"] = id.map(JSONValue.string)
    object["alg"] = algorithm.map { .string($0.rawValue) }
    switch material {
    case .rsa(let modulus, let exponent):
      object["kty"] = "RSA"
      object["n"] = text(modulus)
      object["e"] = text(exponent)
    case .point(let curve, let x, let y):
      object["kty"] = curve == .ed25519 ? "OKP" : "EC"
      object["crv"] = .string(curve.rawValue)
      object["x"] = text(x)
      if !y.isEmpty { object["y"] = text(y) }
    }
    return object
  }

  /// The signing keys of a key set. Keys for encryption and those that can't be used are skipped (RFC 7517 §5).
  /// - Throws: `.badKey` if the text is no key set, or if it has signing keys and none can be used.
  public static func set(fromJWKS text: [UInt8]) throws(JWTError) -> [JWTPublicKey] {
    guard let entries = (try? JSON.decode(JSONObject.self, from: text, limits: .request))?["keys"]?.arrayValue else {
      throw .badKey("a key set must be a JSON object with a \"keys\" list")
    }
    var keys: [JWTPublicKey] = []
    var problem: JWTError?
    for entry in entries where entry["use"] != "enc" {
      do throws(JWTError) { keys.append(try JWTPublicKey(jwk: entry.objectValue ?? [:])) } catch { problem = error }
    }
    if keys.isEmpty, let problem { throw problem }
    return keys
  }
}
