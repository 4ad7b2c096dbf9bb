internal import ClusterTrust
public import Codec
internal import Log
internal import Model
internal import State
internal import Transport

/// What servers do with join tokens: they admit servers and nodes by them, give nodes their passes, and revoke them.
extension IdentityEndpoints {
  /// A younger pass is not renewed, so that most registrations cost no signature and no write on the node.
  private static let passRenewalAge: Nanoseconds = .hours(30 * 24)

  /// Makes a token useless from now on. The machines that it has admitted stay.
  public func revokeJoinToken(_ id: Identifier) async throws(ServerError) -> UInt64 {
    guard configuration.gate?.hasMadeToken(id) == true else {
      throw ServerError(
        .notFound,
        "nothing was revoked: region \"\(configuration.region)\" has made no join token with the ID \(id). "
          + "Check the ID, or name the -region of the server that made it")
    }
    return try await core.propose(.trustChange(TrustChange.with { $0.revoked = id })).index
  }

  /// Why a node's join token does not admit it; nil if it does.
  func problemWithJoinToken(of request: NodeRegisterRequest) -> String? {
    guard let gate = configuration.gate, let token = JoinToken(request.joinToken) else {
      return "its join token cannot be used here"
    }
    if let problem = gate.problem(with: token, nodeSecret: request.secretID, at: now) { return problem }

    let fields = token.fields
    guard token.role == .client || token.role == .pass && fields.id == request.node.id else {
      return "its join token is for another machine"
    }
    if reader.isRevoked(fields.id) { return token.role == .pass ? "it was purged" : "its join token was revoked" }
    guard fields.region == configuration.region else { return "its join token is for region \"\(fields.region)\"" }
    guard Name(fields.nodePool) == Self.pool(of: request.node) else {
      return "its join token is for node pool \"\(fields.nodePool)\", not \"\(Self.pool(of: request.node))\""
    }
    return nil
  }

  /// The pass for a node whose registration has been accepted. Empty if it needs none, or its own is still good.
  /// - Parameter servers: those that the node is told of. It registers again while its pass lacks any of them.
  func pass(for request: NodeRegisterRequest, naming servers: [String]) throws -> String {
    guard request.keepsPass, let gate = configuration.gate, gate.mode == .closed, let ca = gate.ca else { return "" }

    var fields = JoinToken.Fields()
    fields.id = request.node.id
    fields.region = configuration.region
    fields.nodePool = "\(Self.pool(of: request.node))"
    fields.servers = Set(peerAddresses + servers).sorted()
    fields.expiry = now + Node.passLifetime

    if let held = JoinToken(request.joinToken), held.role == .pass, held.isSigned(by: ca, nodeSecret: request.secretID),
      held.fields.nodePool == fields.nodePool, held.fields.servers == fields.servers,
      let expiry = held.fields.expiry, expiry + Self.passRenewalAge > now + Node.passLifetime
    {
      return ""
    }
    return try JoinToken(.pass, fields, nodeSecret: request.secretID, signedBy: ca).text
  }

  /// Gives a new server the cluster's keys for its token.
  func enrol(_ call: RPCRequest) async throws -> Enrolment.Answer {
    func refusal(_ reason: String) -> RPCError {
      logger.warn("refused a new server", ["peer": call.connection.remoteAddress, "reason": reason])
      return RPCError(.permissionDenied, "the server is not admitted: \(reason)")
    }

    guard call.connection.isEncrypted else { throw refusal("it did not connect over TLS") }
    let request: Enrolment.Request = try call.decoded()
    if request.isCheck {
      guard let token = JoinToken(request.token), reader.isRevoked(token.fields.id) else { return Enrolment.Answer() }
      throw RPCError(.permissionDenied, Enrolment.revocation)
    }
    guard let gate = configuration.gate, let token = JoinToken(request.token), token.role == .server,
      !request.attempt.isNone
    else { throw refusal("it has no server's join token") }
    if let problem = gate.problem(with: token, at: now) { throw refusal(problem) }
    guard token.fields.invitation?.issuer == id else { throw refusal("its join token was made by another server") }
    if reader.isRevoked(token.fields.id) { throw refusal("its join token was revoked") }
    guard let answer = try await gate.redeem(token, for: request.attempt) else {
      throw refusal("its join token was used before")
    }

    logger.info("admitted a new server", ["peer": call.connection.remoteAddress, "token_id": "\(token.fields.id)"])
    return answer
  }

  /// Gives the CA to another region while the regions close. Until they have, any server could join the cluster and read it.
  func shareCA() throws(RPCError) -> Enrolment.Answer {
    guard let gate = configuration.gate, gate.mode == .closing, let ca = gate.ca else {
      throw RPCError(.permissionDenied, "this server has no CA to share: \(ServerGate.adviceForServers)")
    }
    return Enrolment.Answer.with { $0.caKey = Blob(ca.key) }
  }
}
