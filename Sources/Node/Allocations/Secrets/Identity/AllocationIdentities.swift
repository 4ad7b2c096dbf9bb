internal import Async
package import Codec
package import Model
package import ServerConnection
internal import Transport
package import Workload

/// Has the servers sign the identities of one allocation. Each call makes a new token.
package struct AllocationIdentities: Sendable {
  package let allocation: Identifier
  package let servers: ServerLink

  package init(allocation: Identifier, servers: ServerLink) { (self.allocation, self.servers) = (allocation, servers) }

  /// One attempt.
  /// - Throws: `.system` if a later attempt may succeed, and `.forbidden` if the servers refuse.
  package func signOnce(_ selector: IdentitySelector) async throws(ClientError) -> SignedIdentity {
    var request = NodeSignIdentityRequest()
    (request.nodeID, request.secretID) = servers.credentials
    (request.allocationID, request.selector) = (allocation, selector)
    do {
      return try await servers.blockingCall(
        ClientRPC.signIdentity, request, timeout: ServerLink.callTimeout)
    } catch let error as RPCError where error.code == .invalid || error.code == .conflict {
      throw ClientError(.forbidden, "the servers refuse to sign an identity: \(error.message)")
    } catch {
      throw ClientError(.system, "no server signs the identity: \(error)")
    }
  }

  /// Retries while no server answers.
  /// - Parameter waiting: is told why, after the first attempt that failed.
  /// - Throws: when the servers refuse, or the task is cancelled.
  func sign(
    _ selector: IdentitySelector, waiting: @Sendable (String) async -> Void = { _ in }
  ) async throws(ClientError) -> SignedIdentity {
    var backoff = Backoff(limit: .seconds(5))
    var hasFailed = false
    while true {
      do throws(ClientError) { return try await signOnce(selector) } catch {
        guard error.code == .system, !Task.isCancelled else { throw error }
        if !hasFailed { await waiting(error.message) }
        hasFailed = true
        guard await backoff.wait() else { throw error }
      }
    }
  }
}
