internal import Client
internal import Codec
internal import HTTP
internal import Images
internal import Model

/// A node's container images.
let imageRoutes: [Route] = [
  Route([.get], "/v1/client/images", .node, .cluster(.nodeRead)) { request, context in
    let images = try await context.theClient().images.list()
    return images.isEmpty ? try request.json(JSONValue.array([])) : try request.json(images)
  },
  Route([.put, .post], "/v1/client/images/pull", .node, .cluster(.nodeWrite)) { request, context in
    let order = try request.requiredBody(ImagePullOrder.self)
    let pull = try Result { () throws(ImageError) in try order.request() }
      .mapError { APIError(.badRequest, $0.message) }.get()
    let store = try context.theClient().images
    return HTTPResponse(
      headers: ["Content-Type": "application/x-ndjson"], body: .stream { try await stream(pull, into: store, to: $0) })
  }
  .about(ImagePullOrder.self, name: \.image),
  Route([.put, .post], "/v1/client/images/prune", .node, .cluster(.nodeWrite)) { request, context in
    try request.json(try await context.theClient().pruneImages())
  },
]

/// Writes a line for each report of progress and one for the result. A caller that disconnects cancels the pull.
private func stream(_ request: PullRequest, into store: ImageStore, to writer: HTTPBodyWriter) async throws {
  let (updates, continuation) = AsyncStream<ImagePullUpdate>.makeStream()
  let pull = Task {
    var last = ImagePullUpdate()
    do throws(ImageError) {
      let image = try await store.pull(request, holder: nil) { progress in
        var update = ImagePullUpdate()
        update.progress = progress.description
        continuation.yield(update)
      }
      last.image = try await store.list().first { $0.id == image.id.description }
      if last.image == nil { last.error = "\(request.reference) was removed right after its pull" }
    } catch {
      last.error = error.message
    }
    continuation.yield(last)
    continuation.finish()
  }
  defer { pull.cancel() }
  for await update in updates { try await writer.write(JSON.encode(update) + [0x0A]) }
}
