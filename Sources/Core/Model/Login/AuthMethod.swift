public import Codec

/// A way to exchange an identity from another system for an ACL token.
public struct AuthMethod: Record {
  /// Letters, digits and hyphens.
  public var name: String = ""
  /// `OIDC` or `JWT`.
  public var type: String = ""
  /// `local` or `global`: the `Global` field of its tokens.
  public var tokenLocality: String = ""
  /// The name of its tokens, with `${…}` variables.
  public var tokenNameFormat: String = ""
  /// The lifetime of its tokens.
  public var maxTokenTTL: Nanoseconds = .zero
  /// Whether `login` uses it when no method is named.
  public var isDefault: Bool = false
  /// How identities are verified.
  public var config: AuthMethodConfig?
  /// A checksum of what users can change, without secrets.
  public var hash: Blob = Blob()
  /// When it was created.
  public var createTime: Timestamp = .zeroValue
  /// When it was last changed.
  public var modifyTime: Timestamp = .zeroValue
  /// Log index at which it was created.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0
  /// Authenticates the OIDC logins that are under way, so that servers need not remember them.
  public var stateKey: Blob = Blob()

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// What the API shows in place of a secret. In an update it stands for the stored one.
  public static let redaction: String = "redacted"

  /// The method as the API shows it.
  public var redacted: AuthMethod {
    var shown = self
    shown.stateKey = Blob()
    if config?.clientSecret.isEmpty == false { shown.config?.clientSecret = Self.redaction }
    if config?.clientAssertion?.privateKey?.pemKey.isEmpty == false {
      shown.config?.clientAssertion?.privateKey?.pemKey = Self.redaction
    }
    return shown
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Type", &type)
    v.field(3, "TokenLocality", &tokenLocality)
    v.field(4, "TokenNameFormat", &tokenNameFormat)
    v.textDuration(5, "MaxTokenTTL", &maxTokenTTL)
    v.field(6, "Default", &isDefault)
    v.field(7, "Config", &config)
    v.field(8, "Hash", &hash)
    v.field(9, "CreateTime", &createTime)
    v.field(10, "ModifyTime", &modifyTime)
    v.field(11, "CreateIndex", &createIndex)
    v.field(12, "ModifyIndex", &modifyIndex)
    v.field(13, "StateKey", &stateKey, .binaryOnly)
  }
}

/// How an auth method verifies identities and what it takes from them.
public struct AuthMethodConfig: Record {
  /// Public keys or certificates in PEM that verify JWTs.
  public var publicKeys: [String] = []
  /// Where the keys that verify JWTs are published.
  public var jwksURL: String = ""
  /// The provider's issuer, without `/.well-known/…`.
  public var discoveryURL: String = ""
  /// This cluster's name at the provider.
  public var clientID: String = ""
  /// Its password there.
  public var clientSecret: String = ""
  /// A signed JWT in place of that password.
  public var clientAssertion: OIDCClientAssertion?
  /// Whether authorization codes are bound to a verifier (RFC 7636).
  public var enablesPKCE: Bool = false
  /// Whether claims come from the ID token alone.
  public var disablesUserInfo: Bool = false
  /// Scopes to ask for besides `openid`.
  public var scopes: [String] = []
  /// If any, `aud` must contain one of them.
  public var boundAudiences: [String] = []
  /// If any, `iss` must be one of them.
  public var boundIssuers: [String] = []
  /// Where the provider may send the browser back to.
  public var allowedRedirectURIs: [String] = []
  /// CA certificates in PEM for the provider, in place of the system's.
  public var discoveryCAs: [String] = []
  /// The same for `jwksURL`.
  public var jwksCA: String = ""
  /// The accepted values of `alg`; RS256 if empty.
  public var signingAlgorithms: [String] = []
  /// How long a token without `exp` is valid.
  public var expirationLeeway: Nanoseconds = .zero
  /// How long before `exp` a token without `nbf` and `iat` is valid.
  public var notBeforeLeeway: Nanoseconds = .zero
  /// By how much the issuer's clock may differ.
  public var clockSkewLeeway: Nanoseconds = .zero
  /// Claim, or JSON pointer, to its name under `value`.
  public var claimMappings: [String: String] = [:]
  /// Claim, or JSON pointer, to its name under `list`.
  public var listClaimMappings: [String: String] = [:]
  /// Whether the claims of each login are logged.
  public var logsVerbosely: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "JWTValidationPubKeys", &publicKeys)
    v.field(2, "JWKSURL", &jwksURL)
    v.field(3, "OIDCDiscoveryURL", &discoveryURL)
    v.field(4, "OIDCClientID", &clientID)
    v.field(5, "OIDCClientSecret", &clientSecret)
    v.field(6, "OIDCClientAssertion", &clientAssertion)
    v.field(7, "OIDCEnablePKCE", &enablesPKCE)
    v.field(8, "OIDCDisableUserInfo", &disablesUserInfo)
    v.field(9, "OIDCScopes", &scopes)
    v.field(10, "BoundAudiences", &boundAudiences)
    v.field(11, "BoundIssuer", &boundIssuers)
    v.field(12, "AllowedRedirectURIs", &allowedRedirectURIs)
    v.field(13, "DiscoveryCaPem", &discoveryCAs)
    v.field(14, "JWKSCACert", &jwksCA)
    v.field(15, "SigningAlgs", &signingAlgorithms)
    v.textDuration(16, "ExpirationLeeway", &expirationLeeway)
    v.textDuration(17, "NotBeforeLeeway", &notBeforeLeeway)
    v.textDuration(18, "ClockSkewLeeway", &clockSkewLeeway)
    v.field(19, "ClaimMappings", &claimMappings)
    v.field(20, "ListClaimMappings", &listClaimMappings)
    v.field(21, "VerboseLogging", &logsVerbosely)
  }
}

/// How the cluster signs the JWT that authenticates it to a provider (RFC 7523).
public struct OIDCClientAssertion: Record {
  /// `nomad` for the cluster's key, `private_key` or `client_secret`.
  public var keySource: String = ""
  /// The `aud` claim; the discovery URL by default.
  public var audience: [String] = []
  /// The key of the source `private_key`.
  public var privateKey: OIDCClientAssertionKey?
  /// More fields for the JWT's header.
  public var extraHeaders: [String: String] = [:]
  /// The `alg` of the signature.
  public var keyAlgorithm: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "KeySource", &keySource)
    v.field(2, "Audience", &audience)
    v.field(3, "PrivateKey", &privateKey)
    v.field(4, "ExtraHeaders", &extraHeaders)
    v.field(5, "KeyAlgorithm", &keyAlgorithm)
  }
}

/// An operator's key for client assertions, and how the provider finds its public half.
public struct OIDCClientAssertionKey: Record {
  /// The private key.
  public var pemKey: String = ""
  /// Or its path on every server.
  public var pemKeyFile: String = ""
  /// `kid`, `x5t` or `x5t#S256`.
  public var keyIDHeader: String = ""
  /// The certificate whose thumbprint goes into that header.
  public var pemCertificate: String = ""
  /// Or its path on every server.
  public var pemCertificateFile: String = ""
  /// Or the value of `kid`.
  public var keyID: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "PemKey", &pemKey)
    v.field(2, "PemKeyFile", &pemKeyFile)
    v.field(3, "KeyIDHeader", &keyIDHeader)
    v.field(4, "PemCert", &pemCertificate)
    v.field(5, "PemCertFile", &pemCertificateFile)
    v.field(6, "KeyID", &keyID)
  }
}

/// An auth method in the list that anybody may read.
public struct AuthMethodListStub: Record {
  /// Its name.
  public var name: String = ""
  /// `OIDC` or `JWT`.
  public var type: String = ""
  /// Whether `login` uses it when no method is named.
  public var isDefault: Bool = false
  /// A checksum of what users can change, without secrets.
  public var hash: Blob = Blob()
  /// Log index at which it was created.
  public var createIndex: UInt64 = 0
  /// Log index of its last change.
  public var modifyIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// What the list shows of `method`.
  public init(_ method: AuthMethod) {
    (name, type, isDefault, hash) = (method.name, method.type, method.isDefault, method.hash)
    (createIndex, modifyIndex) = (method.createIndex, method.modifyIndex)
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Type", &type)
    v.field(3, "Default", &isDefault)
    v.field(4, "Hash", &hash)
    v.field(5, "CreateIndex", &createIndex)
    v.field(6, "ModifyIndex", &modifyIndex)
  }
}
