import BaseEncoding
import Codec
import JWT
import Linux
import TestKit
import Testing

@Suite struct JWTTests {
  private let now = JWTExpectations(now: 1_000_000)

  /// Public keys, and a token for each algorithm that PyJWT signed with their private halves.
  private func fixture() throws -> (bytes: [UInt8], json: JSONValue) {
    let text = try Files.readText(Programs.packageFolder + "/Tests/Support/JWT/pyjwt.json")
    return (Array(text.utf8), try JSON.decode(JSONValue.self, from: text))
  }

  private func key(_ algorithm: JWTAlgorithm = .edDSA, id: String? = "one") throws -> JWTSigningKey {
    try JWTSigningKey(pem: try JWTSigningKey.generatePEM(for: algorithm), algorithm: algorithm, id: id)
  }

  private func part(_ text: String) -> String { Base64.text(text.utf8, .url, padded: false) }

  @Test(arguments: JWTAlgorithm.allCases) func tokensOfPyJWTAreVerified(algorithm: JWTAlgorithm) throws {
    let (bytes, json) = try fixture()
    let text = try #require(json["tokens"]?[algorithm.rawValue]?.stringValue)
    let token = try JWTToken(parsing: text)
    let pem = try JWTPublicKey(pem: try #require(json["pem"]?[token.keyID ?? ""]?.stringValue))
    let parts = text.split(separator: ".")
    let forged = try JWTToken(parsing: "\(parts[0]).\(part(#"{"sub":"root"}"#)).\(parts[2])")
    for keys in [try JWTPublicKey.set(fromJWKS: bytes), [pem]] {
      #expect(try token.verify(keys: keys, expecting: now) == ["sub": .string(algorithm.rawValue)])
      #expect(throws: JWTError.badSignature) { try forged.verify(keys: keys, expecting: now) }
    }
  }

  @Test(arguments: [JWTAlgorithm.rs256, .ps384, .es256, .es384, .es512, .edDSA])
  func ownTokensAreVerifiedThroughTheKeySet(algorithm: JWTAlgorithm) throws {
    let key = try key(algorithm)
    let keys = try JWTPublicKey.set(fromJWKS: JSON.encode(["keys": [.object(key.publicKey.jwk)]] as JSONObject))
    #expect(keys == [key.publicKey])
    // Half of all numbers on P-521 begin with a zero byte.
    for number: Int64 in 0..<10 {
      let token = try JWTToken(parsing: try key.sign(["n": .int(number)]))
      #expect(try token.verify(keys: keys, expecting: now)["n"] == .int(number))
    }
  }

  @Test(arguments: ["none", "None", "HS256", ""]) func unsignedAndSymmetricTokensAreRefused(name: String) {
    #expect(throws: JWTError.unsupportedAlgorithm(name)) {
      try JWTToken(parsing: part("{\"alg\":\"\(name)\"}") + "." + part("{}") + ".")
    }
  }

  @Test func malformedTokensNameThePart() {
    let header = part(#"{"alg":"EdDSA"}"#)
    let cases = [
      ("a.b", "3 parts"), ("!.e30.", "header is not base64url"), (part("[]") + ".e30.", "header is not a JSON object"),
      ("e30.e30.", "no algorithm"), (header + "." + part("null") + ".", "payload"),
      (header + ".e30.AB", "signature"),
      (part(#"{"alg":"EdDSA","crit":["b64"]}"#) + ".e30.", "crit"), (String(repeating: "a", count: 70_000), "longer"),
    ]
    for (text, cause) in cases {
      let error = #expect(throws: JWTError.self) { try JWTToken(parsing: text) }
      #expect(error?.description.contains(cause) == true, "\(cause)")
    }
  }

  @Test func onlyAFittingKeyAndAnAllowedAlgorithmCount() throws {
    let signer = try key()
    let token = try JWTToken(parsing: try signer.sign([:]))
    #expect(throws: JWTError.badSignature) { try token.verify(keys: [try key().publicKey], expecting: now) }
    for other in [try key(id: "two"), try key(.es256)] {
      #expect(throws: JWTError.unknownKey(id: "one")) { try token.verify(keys: [other.publicKey], expecting: now) }
    }
    #expect(throws: JWTError.algorithmNotAllowed(.edDSA, allowed: [.rs256])) {
      try token.verify(keys: [signer.publicKey], algorithms: [.rs256], expecting: now)
    }
  }

  @Test func claimsAreChecked() throws {
    var expected = JWTExpectations(now: 100)
    (expected.issuers, expected.audiences, expected.requiresExpiry) = (["us"], ["a", "b"], true)
    let good: JSONObject = ["iss": "us", "aud": ["z", "b"], "exp": 101, "nbf": 100, "iat": 100.5]
    try expected.check(good)
    let cases: [(String, JSONValue?, JWTError)] = [
      ("exp", 100, .expired(at: 100)), ("exp", nil, .missingClaim("exp")), ("exp", -1e300, .expired(at: .min)),
      ("exp", "soon", .malformed("its \"exp\" claim is not a number")), ("nbf", 101, .notYetValid(until: 101)),
      ("iat", 1e300, .issuedInFuture(at: .max)), ("iss", nil, .wrongIssuer(nil, expected: ["us"])),
      ("aud", "z", .wrongAudience(["z"], expected: ["a", "b"])),
      ("aud", nil, .wrongAudience([], expected: ["a", "b"])),
    ]
    for (name, value, error) in cases {
      var claims = good
      claims[name] = value
      #expect(throws: error) { try expected.check(claims) }
      #expect(!error.description.isEmpty)
    }
    (expected.now, expected.expiryLeeway, expected.clockSkewLeeway) = (110, 5, 5)
    try expected.check(good)
    expected.now = 111
    #expect(throws: JWTError.expired(at: 101)) { try expected.check(good) }
  }

  @Test func unusableKeysAreSkippedOrRefused() throws {
    let weak: JSONValue = ["kty": "RSA", "n": "AQAB", "e": "AQAB"]
    let good = JSONValue.object(try key().publicKey.jwk)
    let mixed: JSONValue = ["keys": [weak, ["kty": "oct", "k": "AA"], good]]
    #expect(try JWTPublicKey.set(fromJWKS: JSON.encode(mixed)).map(\.id) == ["one"])
    #expect(throws: JWTError.self) { try JWTPublicKey.set(fromJWKS: JSON.encode(["keys": [weak]] as JSONValue)) }
    #expect(throws: JWTError.self) { try JWTPublicKey.set(fromJWKS: Array("<html>".utf8)) }
    #expect(throws: JWTError.self) { try JWTPublicKey(pem: "") }
    #expect(throws: JWTError.badKey("it is of the wrong type for RS256")) {
      try JWTSigningKey(pem: try JWTSigningKey.generatePEM(for: .edDSA), algorithm: .rs256)
    }
  }
}
