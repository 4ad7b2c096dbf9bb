internal import Codec
internal import Model
internal import Transport

/// How a client reaches the servers in its node's name.
struct NodeCredentials: Sendable {
  let servers: ServerLink
  let node: Identifier
  let secretID: Identifier
}

/// Has the servers sign the identities of one allocation. Each call makes a new token.
struct AllocationIdentities: Sendable {
  let allocation: Identifier
  let credentials: NodeCredentials?

  /// One attempt.
  /// - Throws: `.system` if a later attempt may succeed, and `.forbidden` if the servers refuse.
  func signOnce(_ selector: IdentitySelector) async throws(ClientError) -> SignedIdentity {
    guard let credentials else { throw ClientError(.forbidden, "there is no server to sign an identity") }
    var request = NodeSignIdentityRequest()
    (request.nodeID, request.secretID) = (credentials.node, credentials.secretID)
    (request.allocationID, request.selector) = (allocation, selector)
    do {
      return try await credentials.servers.blockingCall(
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
    var backoff = RetryBackoff(limit: .seconds(5))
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

extension AllocationRunner {
  nonisolated var identities: AllocationIdentities {
    AllocationIdentities(allocation: id, credentials: context.credentials)
  }

  func variableReader(_ task: HookTask) -> VariableReader {
    var reader = VariableReader()
    (reader.namespace, reader.jobID) = (allocation.namespace, plan.job.id)
    (reader.group, reader.task) = (plan.group.name, task.name)
    return reader
  }
}
