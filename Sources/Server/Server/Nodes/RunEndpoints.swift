internal import Codec
internal import Model
internal import State
internal import Transport

extension NodeRPC {
  /// Stores the runs that a client reports.
  func recordRuns(_ request: NodeRecordRunsRequest) async throws -> NodeRecordRunsResponse {
    let applied = try await core.propose { state throws(ServerError) in
      _ = try NodeAuthentication.node(request.nodeID, request.secretID, in: state)
      var payload = RunRecording()
      (payload.nodeID, payload.runs) = (request.nodeID, request.runs)
      return .runRecording(payload)
    }
    var response = NodeRecordRunsResponse()
    response.index = applied.index
    return response
  }
}
