internal import Codec

/// A provider's description of itself (OpenID Connect Discovery 1.0 §3).
struct Discovery: Record {
  var issuer: String = ""
  var authorizationEndpoint: String = ""
  var tokenEndpoint: String = ""
  var userInfoEndpoint: String = ""
  var jwksURI: String = ""
  var clientAuthentications: [String] = []

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "issuer", &issuer)
    v.field(2, "authorization_endpoint", &authorizationEndpoint)
    v.field(3, "token_endpoint", &tokenEndpoint)
    v.field(4, "userinfo_endpoint", &userInfoEndpoint)
    v.field(5, "jwks_uri", &jwksURI)
    v.field(6, "token_endpoint_auth_methods_supported", &clientAuthentications)
  }
}

extension Discovery {
  static func url(of issuer: String) -> String { withoutFinalSlash(issuer) + "/.well-known/openid-configuration" }

  /// Reads the document of an issuer.
  init(_ bytes: [UInt8], of expected: String) throws(LoginError) {
    let url: String = Self.url(of: expected)
    do { self = try JSON.decode(Discovery.self, from: bytes) } catch {
      throw LoginError(.provider, "\(url) is not an OIDC discovery document: \(error)")
    }
    guard Self.withoutFinalSlash(issuer).utf8.elementsEqual(Self.withoutFinalSlash(expected).utf8) else {
      throw LoginError(.provider, "\(url) names the issuer \(JSON.text(issuer)): set OIDCDiscoveryURL to the issuer")
    }
    guard !jwksURI.isEmpty else { throw LoginError(.provider, "\(url) has no jwks_uri") }
    for endpoint in [authorizationEndpoint, tokenEndpoint, userInfoEndpoint, jwksURI]
    where !endpoint.isEmpty && !ProviderClient.isWebURL(endpoint) {
      throw LoginError(.provider, "\(url) names the endpoint \(JSON.text(endpoint)), which is not an http or https URL")
    }
  }

  private static func withoutFinalSlash(_ url: String) -> String { url.hasSuffix("/") ? String(url.dropLast()) : url }
}
