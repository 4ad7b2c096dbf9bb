// The libFuzzer target of tokens, their claims and key sets. `make fuzz NAME=jwt`.

import BaseEncoding
import Codec
import JWT

/// Nobody else has their private halves, so no input may be accepted.
private let keys: [JWTPublicKey] = [JWTAlgorithm.rs256, .es256, .edDSA].compactMap { algorithm in
  try? JWTSigningKey(pem: JWTSigningKey.generatePEM(for: algorithm), algorithm: algorithm).publicKey
}

/// What libFuzzer calls with every input; 0 keeps the input for further mutation.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
  let bytes = Array(UnsafeBufferPointer(start: data, count: size))
  var expected = JWTExpectations(now: 1_700_000_000)
  // Mutations seldom get through base 64, so the input is also taken for a token's decoded parts, one on each line.
  let parts = bytes.split(separator: UInt8(ascii: "\n"), maxSplits: 2, omittingEmptySubsequences: false)
  let encoded = parts.map { Base64.text($0, .url, padded: false) }.joined(separator: ".")
  for text in [String(decoding: bytes, as: UTF8.self), encoded] {
    do throws(JWTError) {
      let token = try JWTToken(parsing: text)
      precondition((try? token.verify(keys: keys, expecting: expected)) == nil, "a forged token was accepted")
      (expected.issuers, expected.audiences) = (["a"], ["a"])
      try expected.check(token.unverifiedClaims)
    } catch {
      _ = error.description
    }
  }
  for key in (try? JWTPublicKey.set(fromJWKS: bytes)) ?? [] {
    precondition((try? JWTPublicKey(jwk: key.jwk)) == key, "a key changed when it was published")
  }
  return 0
}
