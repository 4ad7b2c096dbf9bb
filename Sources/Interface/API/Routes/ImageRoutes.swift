internal import ACL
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
    try request.json(try await context.theClient().pruneImages(includingLoaded: try request.flag("all")))
  },
  Route([.put, .post], "/v1/client/images/load", .node, changesWhatJobsRun) { request, context in
    let part: ArchivePart = ArchivePart(
      upload: request.query["upload"] ?? "", offset: try request.integer("offset", in: 0...(1 << 62)) ?? 0,
      bytes: request.http.body,
      isLast: try !request.flag("more"))
    guard part.isLast || !part.upload.isEmpty else {
      throw APIError.badRequest("an archive in parts needs upload=<id>")
    }
    let store: ImageStore = try context.theClient().images
    let images: [ImageSummary] = try await answering { () throws(ImageError) in
      try await store.load(part, name: request.query["name"])
    }
    return images.isEmpty ? try request.json(JSONValue.array([])) : try request.json(images)
  },
  Route([.put, .post], "/v1/client/images/import-volume", .node, changesWhatJobsRun) { request, context in
    let order: VolumeImportOrder = try request.requiredBody(VolumeImportOrder.self)
    let client: Client = try context.theClient()
    try await answering { () throws(ImageError) in try await client.importVolume(order) }
    return try request.json(JSONValue.object(JSONObject()))
  },
]

/// A loaded image or an imported volume reaches the jobs of every namespace, which `node:write` alone does not.
private let changesWhatJobsRun: Right = .checked(.nodeWrite) { request, _ in try request.require(.operatorWrite) }

/// Tells the caller's mistakes from the node's failures.
private func answering<Value>(_ body: () async throws(ImageError) -> Value) async throws(APIError) -> Value {
  do throws(ImageError) { return try await body() } catch {
    let isMistake: Bool = [.invalid, .notFound, .refused, .corrupt].contains(error.kind)
    throw APIError(isMistake ? .badRequest : .internalServerError, error.message)
  }
}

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
