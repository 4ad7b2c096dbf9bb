internal import ClusterTrust
public import Codec
internal import Log
public import Model
internal import State
internal import Transport

/// The `client_introduction` block: what a node must show when it first registers.
public struct IntroductionConfiguration: Record {
  /// What happens to a node without a valid token: `none` admits it, `warn` also logs it, `strict` refuses it. Empty is
  /// `warn` for a node that shows a token, which is then meant to be valid, and `none` for others. A closed cluster refuses a
  /// node of another machine in any case.
  public var enforcement: String = ""
  /// The lifetime of a token for which none is asked.
  public var defaultLifetime: Nanoseconds = .minutes(5)
  /// A longer lifetime is cut to this one.
  public var maximumLifetime: Nanoseconds = .minutes(30)

  /// The defaults.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Enforcement", &enforcement)
    v.field(2, "DefaultIdentityTTL", &defaultLifetime)
    v.field(3, "MaxIdentityTTL", &maximumLifetime)
  }

  /// What is wrong with the block.
  public var problems: [String] {
    [
      (
        ["", "none", "warn", "strict"].contains(enforcement),
        "enforcement must be none, warn or strict, not \"\(enforcement)\""
      ),
      (defaultLifetime >= .seconds(1), "default_identity_ttl must be at least 1s"),
      (maximumLifetime >= defaultLifetime, "max_identity_ttl must not be shorter than default_identity_ttl"),
    ].filter { !$0.0 }.map { "server.client_introduction.\($0.1)" }
  }
}

/// Introduction tokens: JWTs, signed by the cluster's key, that let new nodes join.
extension IdentityEndpoints {
  private static let audience: String = "nomadproject.io"
  /// Workload identities have the same key and audience; this subject, and the lack of an allocation, tell the two apart.
  private static let subjectPrefix: String = "node-introduction:"

  /// Signs a token. Any number of nodes can use it until it expires.
  public func createIntroductionToken(_ request: IntroductionTokenRequest) async throws(ServerError) -> String {
    guard request.ttl == .zero || request.ttl >= .seconds(1) else {
      throw ServerError(.invalid, "the TTL must be at least 1s, not \(request.ttl)")
    }
    guard request.nodeName.utf8.count <= 1024, request.nodePool.utf8.count <= 128 else {
      throw ServerError(.invalid, "a node's name has at most 1024 bytes, and a node pool's 128")
    }
    let settings: IntroductionConfiguration = configuration.introduction
    let lifetime: Nanoseconds = min(
      request.ttl == .zero ? settings.defaultLifetime : request.ttl, settings.maximumLifetime)
    let pool: String = request.nodePool.isEmpty ? "default" : request.nodePool
    let issued: Int64 = now.nanoseconds / 1_000_000_000
    return try await sign([
      "aud": .string(Self.audience), "exp": .int(issued + lifetime.count / 1_000_000_000), "iat": .int(issued),
      "jti": .string("\(Identifier.random())"), "nbf": .int(issued),
      "nomad_node_name": .string(request.nodeName),
      "nomad_node_pool": .string(pool),
      "sub": .string("\(Self.subjectPrefix)\(configuration.region):\(pool):\(request.nodeName):default"),
    ])
  }

  /// Throws if the node needs an introduction and has none. A registered node needs one only to enter another pool.
  /// - Parameter isVouchedFor: the node runs on a server's machine, and an operator has started it.
  func requireIntroduction(_ request: NodeRegisterRequest, isVouchedFor: Bool) async throws(RPCError) {
    let enforcement: String = configuration.introduction.enforcement
    let isRequired: Bool = enforcement == "strict" || configuration.gate?.mode == .closed && !isVouchedFor
    if !isRequired, enforcement == "none" || enforcement.isEmpty && request.introductionToken.isEmpty { return }
    let node: Node = request.node
    let known: Node? = await core.node(node.id)
    // The secret counts here too: the node may be collected before the entry is applied, which would then admit a stranger.
    if let known, known.secretID.isSameSecret(as: request.secretID), Self.pool(of: known) == Self.pool(of: node) {
      return
    }
    // It is told that it is unknown here.
    if known == nil, request.onlyIfKnown { return }
    guard var problem = problem(with: request.introductionToken, for: node) else { return }
    if !request.joinToken.isEmpty {
      guard let other = problemWithJoinToken(of: request) else { return }
      problem += ", and \(other)"
    }
    guard isRequired else {
      // An agent that is both server and client has nobody to be introduced by.
      if "\(node.name).\(configuration.region)" == configuration.name { return }
      logger.warn(
        "admitted a node without a valid introduction: set client_introduction { enforcement = \"strict\" } to refuse it",
        ["node_id": "\(node.id)", "node_name": node.name, "reason": problem])
      return
    }
    logger.warn(
      "refused a node without a valid introduction",
      ["node_id": "\(node.id)", "node_name": node.name, "reason": problem])
    throw RPCError(.unauthenticated, "the node is not introduced: \(problem)")
  }

  private func problem(with token: String, for node: Node) -> String? {
    guard !token.isEmpty else { return "it has no introduction token" }
    let claims: JSONObject
    do { claims = try verifySigned(token, audience: Self.audience) } catch { return "\(error)" }
    guard claims["sub"]?.stringValue?.hasPrefix(Self.subjectPrefix) == true, claims["nomad_allocation_id"] == nil,
      let pool = claims["nomad_node_pool"]?.stringValue, let name = claims["nomad_node_name"]?.stringValue
    else { return "its token is not an introduction token" }
    guard Name(pool) == Self.pool(of: node) else {
      return "its token is for node pool \"\(pool)\", not \"\(Self.pool(of: node))\""
    }
    return name.isEmpty || Name(name) == Name(node.name)
      ? nil : "its token is for the node \"\(name)\", not \"\(node.name)\""
  }

  static func pool(of node: Node) -> Name { Name(node.nodePool.isEmpty ? "default" : node.nodePool) }
}
