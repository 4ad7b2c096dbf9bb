internal import Codec
internal import Model
internal import State

/// What nodes ask of the leader about their claims.
extension CSIEndpoints {
  /// Gives a node the volume of one of its claims, once no other claim is in the way and the controller has attached it.
  func claimCSIVolume(_ request: CSIClaimRequest) async throws -> CSIClaimResponse {
    try await confirmRead(isConsistent: false)
    // Well within the time for which a forwarding server waits.
    let deadline: Timestamp = now + .seconds(3)
    while true {
      let state: StateReader = reader
      let node: Node = try NodeAuthentication.node(request.nodeID, request.secretID, in: state).value
      guard var claim = state.claim(of: request), claim.state != .detaching, !state.hasEnded(claim),
        let stored = state.csiVolumes[claim.key.volume]?.value
      else { return CSIClaimResponse(problem: "the allocation has no claim on it any more", isRefused: true) }
      if claim.hasFailed { return CSIClaimResponse(problem: claim.problem, isRefused: true) }
      let problem: String
      if claim.state == .attached {
        var response = CSIClaimResponse()
        response.volume = try await unsealed(stored, for: claim, in: state)
        (response.publishContext, response.needsNodeExpansion) = (claim.publishContext, stored.needsNodeExpansion)
        return response
      } else if claim.state == .attaching {
        problem = claim.problem.isEmpty ? "the controller is attaching it" : claim.problem
      } else if let other = state.csiClaim(inTheWayOf: claim) {
        problem = state.describe(inTheWay: other)
      } else if let info = node.csiNodePlugins[stored.volume.pluginID]?.nodeInfo {
        claim.externalNodeID = info.id
        do throws(ServerError) {
          _ = try await core.propose(.csiClaimChange(CSIClaimChange(.requested, claim)))
          continue
        } catch {
          guard error.kind == .conflict else { throw error }
          problem = error.message
        }
      } else {
        problem = "CSI plugin \"\(stored.volume.pluginID)\" is not running on this node"
      }
      if now >= deadline || Task.isCancelled { return CSIClaimResponse(problem: problem, isRefused: false) }
      _ = await reader(watching: [.csiVolume(claim.key.volume), .node(node.id)], deadline: deadline) {
        $0.index > state.index
      }
    }
  }

  func releaseCSIVolume(_ request: CSIClaimRequest) async throws -> CSIClaimResponse {
    _ = try await core.propose { state throws(ServerError) in
      _ = try NodeAuthentication.node(request.nodeID, request.secretID, in: state)
      return state.claim(of: request).map { .csiClaimChange(CSIClaimChange(.unpublished, $0)) } ?? .noOperation
    }
    return CSIClaimResponse()
  }

  func endedCSIClaims(_ request: CSIClaimRequest) throws -> CSIEndedClaims {
    let state: StateReader = reader
    _ = try NodeAuthentication.node(request.nodeID, request.secretID, in: state)
    var response = CSIEndedClaims()
    response.claims = state.csiClaims(onNode: request.nodeID).filter { $0.state == .detaching || state.hasEnded($0) }
    return response
  }
}

extension StateReader {
  /// Nil unless the claim is one of the node that asks.
  fileprivate func claim(of request: CSIClaimRequest) -> CSIClaim? {
    let key = CSIClaimKey(CSIVolumeKey(request.namespace, request.volumeID), request.allocationID)
    return csiClaims[key].flatMap { $0.value.nodeID == request.nodeID ? $0.value : nil }
  }
}

extension CSIClaimResponse {
  fileprivate init(problem: String, isRefused: Bool) {
    self.init()
    (self.problem, self.isRefused) = (problem, isRefused)
  }
}
