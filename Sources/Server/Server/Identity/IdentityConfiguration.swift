public import JWT
public import Model

/// How a server signs workload identities.
public struct IdentityConfiguration: Sendable {
  /// The `iss` claim, and the base of the discovery document's URLs; empty for neither.
  public var issuer: String = ""
  /// The algorithm of signing keys that are made from now on.
  public var algorithm: JWTAlgorithm = .rs256
  /// The Vault clusters that jobs may use, by name, each with its `default_identity`.
  public var vaultIdentities: [String: WorkloadIdentity] = [:]

  /// RS256, no issuer and no Vault.
  public init() {}
}
