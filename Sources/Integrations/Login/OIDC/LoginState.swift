internal import BaseEncoding
internal import Codec
internal import Digests
internal import Linux
internal import Model

/// An OIDC login between its two steps.
///
/// Servers remember nothing of it. The `state` parameter holds random bytes and an expiry time, authenticated together with the
/// caller's nonce and redirect URI by the method's key; the ID token's nonce and the PKCE verifier are derived from it by the same
/// key. So a login survives a change of leaders, and callers without a token cannot fill a server's memory. The provider sees to
/// it that a code is used once.
struct LoginState: Sendable {
  /// How long a user may take at the provider, in seconds.
  static let lifetime: Int64 = 600
  private static let randomBytes: Int = 16
  private static let contentBytes: Int = randomBytes + 8

  /// The `state` parameter.
  let text: String
  /// What the ID token must repeat. It is not the caller's nonce, which so stays out of the browser's history.
  let nonce: String
  /// RFC 7636 §4.1.
  let verifier: String

  /// Begins a login.
  init(beginning request: OIDCRequest, key: Blob, now: Int64) throws(LoginError) {
    let expiry: [UInt8] = withUnsafeBytes(of: (now + Self.lifetime).bigEndian) { Array($0) }
    try self.init(content: try primitive { try Randomness.bytes(Self.randomBytes) } + expiry, request, key)
  }

  /// Continues the login that `request.state` belongs to.
  init(continuing request: OIDCRequest, key: Blob, now: Int64) throws(LoginError) {
    let given: [UInt8] = (try? Base64.decode(request.state.utf8, .url, padded: false)) ?? []
    let content = Array(given.prefix(Self.contentBytes))
    try self.init(content: content, request, key)
    // In constant time.
    let difference: UInt8 = zip(text.utf8, request.state.utf8).reduce(0) { $0 | ($1.0 ^ $1.1) }
    guard difference == 0, text.utf8.count == request.state.utf8.count, content.count == Self.contentBytes else {
      throw LoginError(
        .refused,
        "the state does not belong to this client nonce and redirect URI, or the auth method has changed: log in again")
    }
    guard now < content.dropFirst(Self.randomBytes).reduce(Int64(0), { $0 << 8 | Int64($1) }) else {
      throw LoginError(.refused, "the login took longer than \(Self.lifetime / 60) minutes: log in again")
    }
  }

  private init(content: [UInt8], _ request: OIDCRequest, _ key: Blob) throws(LoginError) {
    guard !key.bytes.isEmpty else {
      throw LoginError(.invalid, "the auth method comes from a redacted snapshot: update it with its secrets")
    }
    func derived(_ purpose: String) throws(LoginError) -> [UInt8] {
      let parts: [[UInt8]] = [purpose, request.clientNonce, request.redirectURI].map { Array($0.utf8) } + [content]
      return try primitive {
        try Digest.hmac(Binary.encode(Parts(values: parts.map(Blob.init))), key: key.bytes, .sha256)
      }
    }
    text = base64URL(content + (try derived("state")))
    nonce = base64URL(try derived("nonce"))
    verifier = base64URL(try derived("verifier"))
  }

  /// The `code_challenge` of the method S256.
  var challenge: String {
    get throws(LoginError) { base64URL(try primitive { try Digest.of(Array(verifier.utf8), .sha256) }) }
  }

  /// Encodes several values so that their boundaries are part of the message.
  private struct Parts: Record {
    var values: [Blob] = []

    mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Values", &values) }
  }
}
