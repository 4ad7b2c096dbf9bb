internal import Codec
internal import HTTP
internal import Model
internal import State

/// Run records, which Nomad does not have.
let runRoutes: [Route] = [
  Route([.get], "/v1/job/:id*/runs", .server, .namespace(.readLogs)) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.runs)]) { max($0.index(of: .runs), 1) }
    let runs: [TaskRun] = state.runs(ofJob: request.jobKey).map(\.value)
    if runs.isEmpty, state.job(request.jobKey) == nil { return request.missing("job not found", index: index) }
    let withLogs: Bool = try request.query["logs"] == nil || request.flag("logs")
    return try request.json(withLogs ? runs : runs.map(\.withoutLogs), headers: request.indexHeaders(index))
  }
]
