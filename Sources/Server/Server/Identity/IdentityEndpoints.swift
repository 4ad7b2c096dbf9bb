internal import Codec
internal import Model
internal import State

/// What the cluster signs: the identities of workloads, and the introductions of nodes.
public struct IdentityEndpoints: Subsystem {
  /// What the parts of a server share.
  public let base: ServerBase
  let keyring: Keyring
  let signingKeyCache: SigningKeyCache = SigningKeyCache()

  /// Signs an identity for the node that runs the allocation.
  func signIdentity(_ request: NodeSignIdentityRequest) async throws -> SignedIdentity {
    // A new leader may not have applied the allocation yet.
    try await confirmRead(isConsistent: false)
    let state = reader
    _ = try NodeAuthentication.node(request.nodeID, request.secretID, in: state)
    guard let allocation = state.allocation(request.allocationID)?.value, allocation.nodeID == request.nodeID,
      !allocation.isClientTerminal, let node = state.node(request.nodeID)?.value
    else { throw ServerError(.conflict, "allocation \(request.allocationID) has ended or is not on this node") }
    guard let claims = IdentityClaims(request.selector, of: allocation) else {
      throw ServerError(.invalid, "the allocation's job declares no identity \"\(request.selector.name)\"")
    }
    // Making the key takes time, which the token's ttl must not include.
    _ = try await activeSigningKey()
    var signed = SignedIdentity()
    signed.token = try await sign(claims.claims(id: .random(), at: now, on: node, configuration))
    signed.lifetime = claims.identity.ttl
    return signed
  }
}
