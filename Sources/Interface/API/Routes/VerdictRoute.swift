internal import ACL
internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

/// Whether a job works, or is still worth waiting for. Nomad has no such route.
let verdictRoute: Route = Route([.get], "/v1/job/:id*/verdict", .scheduler, .namespace(.readJob)) { request, context in
  let dryRuns = try context.theServer().dryRuns
  let key = request.jobKey
  if request.query["allocation"] != nil {
    return try request.json(dryRuns.verdict(ofAllocation: try request.queriedIdentifier("allocation"), ofJob: key))
  }

  let index = try request.integer("since", in: 0...UInt64.max)
  return try request.json(try await dryRuns.verdict(ofJob: key, since: index))
}
