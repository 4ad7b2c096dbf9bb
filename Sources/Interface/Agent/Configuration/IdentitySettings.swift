internal import JWT
internal import Model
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

  /// Names the default identities that tasks would hold without a `ttl`. The agent still starts, for the sake of all other jobs.
  var identityWarnings: [String] {
    let ofVault = VaultSettings(vaults).identities.values.map { ("vault.default_identity", $0) }
    let ofConsul = consuls.compactMap(\.identities.task).map { ("consul.task_identity", $0) }

    return (ofVault + ofConsul).filter { $1.isExposed && $1.lacksTTL }.map { option, identity in
      let effect = identity.env ? "jobs that would get it in their environment are refused" : "its file lasts an hour"
      return "\(option) has no ttl, so \(effect): set ttl"
    }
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
