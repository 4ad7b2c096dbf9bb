public import Codec

/// Body of `POST /v1/acl/login`.
public struct LoginRequest: Record {
  /// The method to log in with.
  public var authMethodName: String = ""
  /// A JWT from the method's issuer.
  public var loginToken: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "AuthMethodName", &authMethodName)
    v.field(2, "LoginToken", &loginToken)
  }
}

/// Body of both steps of an OIDC login; `auth-url` reads the first three fields.
public struct OIDCRequest: Record {
  /// The method to log in with.
  public var authMethodName: String = ""
  /// Where the provider sends the browser back to.
  public var redirectURI: String = ""
  /// A random secret of the caller, the same in both steps.
  public var clientNonce: String = ""
  /// From the query of the redirect.
  public var state: String = ""
  /// From the query of the redirect.
  public var code: String = ""
  /// From the query of the redirect, if the provider sends it (RFC 9207).
  public var issuer: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "AuthMethodName", &authMethodName)
    v.field(2, "RedirectURI", &redirectURI)
    v.field(3, "ClientNonce", &clientNonce)
    v.field(4, "State", &state)
    v.field(5, "Code", &code)
    v.field(6, "Iss", &issuer)
  }
}

/// Answer of `POST /v1/acl/oidc/auth-url`.
public struct OIDCAuthURLResponse: Record {
  /// The provider's page to open in a browser.
  public var authURL: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "AuthURL", &authURL)
  }
}

/// Body of `POST /v1/acl/identity/client-introduction-token`.
public struct IntroductionTokenRequest: Record {
  /// The only name that may join with it; empty for any.
  public var nodeName: String = ""
  /// The pool to join; empty for `default`.
  public var nodePool: String = ""
  /// Its lifetime; zero for the servers' default.
  public var ttl: Nanoseconds = .zero

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeName", &nodeName)
    v.field(2, "NodePool", &nodePool)
    v.textDuration(3, "TTL", &ttl)
  }
}

/// Answer of `POST /v1/acl/identity/client-introduction-token`.
public struct IntroductionTokenResponse: Record {
  /// The token.
  public var jwt: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "JWT", &jwt)
  }
}
