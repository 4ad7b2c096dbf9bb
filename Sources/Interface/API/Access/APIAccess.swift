internal import ACL
internal import Client
internal import HTTP
internal import Server
internal import TLS

/// Who needs a token, as the `acl` block says.
public enum APIAccess: Sendable {
  /// `enabled = false`: nobody.
  case open
  /// No `enabled`: everybody but an operator.
  case operators
  /// `enabled = true`: everybody.
  case tokens

  /// The meaning of `acl.enabled`.
  public init(aclEnabled: Bool?) { self = aclEnabled.map { $0 ? .tokens : .open } ?? .operators }

  init(_ acl: ACLConfiguration) { self = acl.isEnabled ? .tokens : acl.isOpen ? .open : .operators }
}

extension APIContext {
  /// The access in force. A client follows what its servers said last, but never weakens a written `enabled = true`.
  var access: APIAccess {
    get async {
      guard server == nil, configuredAccess != .tokens, let client else { return configuredAccess }
      if await client.serversEnforceACLs { return .tokens }
      return await client.serversHaveOpenAPI.map { $0 ? .open : .operators } ?? configuredAccess
    }
  }

  /// Whether this agent is only a client, and no server has said that it asks for tokens.
  var serversMayBeOpen: Bool {
    get async {
      guard server == nil, let client, await !client.serversEnforceACLs else { return false }
      return await client.serversHaveOpenAPI != false
    }
  }

  /// Whether a request's rights are checked. A bearer always decides, also an operator's.
  func requiresRights(of request: HTTPRequest) async -> Bool {
    switch await access {
    case .open: false
    case .operators: request.vouch != .operator || !request.bearer.isEmpty
    case .tokens: true
    }
  }

  /// The request with its `vouch`, where that matters: asking the kernel takes longer than most answers.
  func vouched(_ request: HTTPRequest, for route: Route) async -> HTTPRequest {
    let isBootstrap = route.path == Route.bootstrapPath
    if !isBootstrap {
      guard request.peer != nil, request.bearer.isEmpty, !route.right.isPublic, await access == .operators else {
        return request
      }
    }

    var request = request
    let certificateNames = request.clientCertificate?.dnsNames ?? []
    if await request.peer?.isOperator(sending: request) == true {
      request.vouch = .operator
    } else if certificateNames.contains(where: { $0.hasPrefix("cli.\(agent.region).") }) {
      request.vouch = .certificate
    }
    return request
  }

  /// Refuses a bootstrap by a stranger, who would own the cluster.
  func requireVouchForBootstrap(_ request: HTTPRequest) throws(APIError) {
    let isForAnybody = try theServer().configuration.introduction.enforcement == "none"
    if isForAnybody || request.vouch != .nobody { return }
    throw .denied(
      "only an operator may bootstrap: run `serai acl bootstrap` on a server as root or in the group serai, or show a "
        + "server the CLI's certificate")
  }

  /// The same failure, which says how to get a credential if it refuses a request for want of one.
  func advising(_ failure: APIError, to outcome: RequestOutcome) async -> APIError {
    guard failure.status == .forbidden, failure.message.hasPrefix("Permission denied") else { return failure }

    // An open agent ignores tokens, so scripts that were written for one may send any.
    let access: APIAccess = await access
    let hasUnknownToken: Bool = access == .operators && failure.message.hasSuffix("ACL token not found")
    guard outcome.caller?.isIdentified == false || hasUnknownToken else { return failure }

    // Root is refused too if the kernel cannot vouch for it, so the advice names what else that takes.
    let condition: String =
      hasUnknownToken
      ? "with NOMAD_TOKEN unset" : "outside containers (other programs must use 127.0.0.1 and be no system service)"
    let advice: String =
      access == .tokens
      ? "Send a token (NOMAD_TOKEN): `serai acl bootstrap` on a server makes the first, `serai acl token create` others"
      : "Run serai on a server as root or in the group serai, \(condition), or send a token (NOMAD_TOKEN) from "
        + "`serai acl token create` there. A task sends its workload identity"
    return APIError(.forbidden, "\(failure.message). \(advice)")
  }
}

extension Route {
  static let bootstrapPath: String = "/v1/acl/bootstrap"
}
