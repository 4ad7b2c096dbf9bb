internal import Model
internal import State

extension NodeRPC {
  /// Stores the runs that a client reports.
  func recordRuns(_ request: NodeRecordRunsRequest) async throws -> NodeRecordRunsResponse {
    let applied = try await core.propose { state throws(ServerError) in
      _ = try NodeAuthentication.node(request.nodeID, request.secretID, in: state)
      return .runRecording(RunRecording.with { ($0.nodeID, $0.runs) = (request.nodeID, request.runs) })
    }
    return .with { $0.index = applied.index }
  }
}
