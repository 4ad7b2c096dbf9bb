internal import JWT
internal import Server

extension AgentConfiguration {
  private static let identityAlgorithms: [JWTAlgorithm] = [.rs256, .edDSA]

  /// What the server is told about workload identities.
  var identity: IdentityConfiguration {
    var result = IdentityConfiguration()
    result.issuer = server.oidcIssuer
    result.algorithm = JWTAlgorithm(rawValue: server.identityAlgorithm) ?? .rs256
    result.vaultIdentities = VaultSettings(vaults).identities
    return result
  }

  /// The mistakes in those options.
  var identityProblems: [String] {
    var problems: [String] = VaultSettings(vaults).problems
    if !Self.identityAlgorithms.contains(where: { $0.rawValue == server.identityAlgorithm }) {
      problems.append("server.identity_algorithm is \"\(server.identityAlgorithm)\": set it to RS256 or EdDSA")
    }
    let issuer = server.oidcIssuer
    let isURL = ["https://", "http://"].contains { issuer.hasPrefix($0) && issuer.count > $0.count }
    if !issuer.isEmpty, !isURL || issuer.contains(where: { $0.isWhitespace || $0 == "?" || $0 == "#" }) {
      problems.append(
        "server.oidc_issuer is \"\(issuer)\": it must be a URL without a query, such as https://serai.example.com")
    }
    return problems
  }
}
