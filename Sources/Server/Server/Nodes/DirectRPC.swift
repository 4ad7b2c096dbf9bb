internal import Codec
internal import Model
internal import State
internal import Telemetry
internal import Transport

/// Calls of clients that come by the thousand a second, answered by the leader without a task for each: the thread that
/// read a call gives it to the core, and the core answers all calls of a turn together.
extension NodeRPC {
  typealias Call<Body> = (RPCRequest, RPCReply, Body) -> (@Sendable (isolated ServerCore) -> Void)?

  /// Queues a call for the core. Returns false if it needs the ordinary handler. Never blocks.
  func take<Body: Record>(_ request: RPCRequest, _ reply: RPCReply, _ call: Call<Body>) -> Bool {
    // What can't be read is refused where everything else is.
    guard core.raftStatus.isLeading, let body = try? Binary.decode(Body.self, fromPeer: request.body),
      let work = call(request, reply, body)
    else { return false }
    // Nobody waits for the answer to a heartbeat.
    core.inbox.give(
      canBeBatched: request.method != ClientRPC.updateAllocations, runsInline: request.connection.isFollowedUp, work)
    return true
  }

  func directHeartbeat(
    _ request: RPCRequest, _ reply: RPCReply, _ beat: NodeUpdateStatusRequest
  ) -> (@Sendable (isolated ServerCore) -> Void)? {
    { [self, began = Metrics.now] core in
      do throws(RPCError) {
        // A status that is new is for the log.
        guard let timeToLive = try core.heartbeat(beat) else { return reply.hand(request) }
        let isForwarded: Bool = request.method == ServerRPC.forward
        if !isForwarded { clients.remember(request.connection, for: beat.nodeID) }
        // The forwarding server waits until it has this index, and needs nothing but the node.
        let index: UInt64 = isForwarded ? reader.index(of: .nodes) : reader.index
        let answer = response(timeToLive, index: index, status: beat.status, of: beat.nodeID)
        core.answer(reply, .success(Binary.encode(answer)))
        request.metrics?.record(since: began, by: self)
      } catch {
        if error.code == .noLeader { reply.hand(request) } else { core.answer(reply, .failure(error)) }
      }
    }
  }

  /// Most clients are connected to followers. Nil for any other call that one forwards.
  func forwardedHeartbeat(_ request: RPCRequest, _ reply: RPCReply, _ call: ForwardedCall) -> (
    @Sendable (isolated ServerCore) -> Void
  )? {
    guard call.method == ClientRPC.updateStatus,
      let beat = try? Binary.decode(NodeUpdateStatusRequest.self, fromPeer: call.body.bytes)
    else { return nil }
    return directHeartbeat(request, reply, beat)
  }

  func directAllocationUpdates(
    _ request: RPCRequest, _ reply: RPCReply, _ updates: NodeUpdateAllocationsRequest
  ) -> (@Sendable (isolated ServerCore) -> Void)? {
    { [self, began = Metrics.now] core in
      core.take(.allocations(updates)) { core, result in
        core.answer(reply, request, result) { applied in
          request.metrics?.record(since: began, by: self)
          return Binary.encode(updates.response(after: applied))
        }
      }
    }
  }
}

extension ServerCore {
  /// Answers with what became of a proposal. One that a change of leaders overtook goes to the ordinary handler, which retries.
  fileprivate func answer(
    _ reply: RPCReply, _ request: RPCRequest, _ result: Result<Applied, ServerError>, _ body: (Applied) -> [UInt8]
  ) {
    switch result {
    case .success(let applied): answer(reply, .success(body(applied)))
    case .failure(let error) where error.kind == .notLeader || error.kind == .uncertain: reply.hand(request)
    case .failure(let error): answer(reply, .failure(RPCError(error)))
    }
  }
}
