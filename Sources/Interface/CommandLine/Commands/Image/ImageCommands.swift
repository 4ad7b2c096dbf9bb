internal import Codec
internal import Images
internal import Linux
internal import Model

let imageCommands: [Command] = [imageList, imagePull, imageLoad, imagePrune, imageImportVolume]

private let imageList: Command = Command(
  path: ["image", "list"], summary: "List the images of a node",
  flags: readFlags + [nodeFlag, .bool("verbose", "Show full ids and the tasks that use each image.")]
) { invocation in
  let bytes = try invocation.client.raw("/v1/client/images", try nodeQuery(invocation, .reading))
  guard let images = try invocation.decode([ImageSummary].self, bytes) else { return 0 }
  invocation.terminal.print(images.isEmpty ? "No images" : table(of: images, isVerbose: invocation.has("verbose")))
  return 0
}

private let imagePull: Command = Command(
  path: ["image", "pull"], arguments: "<image>", summary: "Pull an image onto a node",
  details: "The image stays until `image prune` removes it or the node's disk is too full.",
  flags: [
    nodeFlag, .value("username", "name", "Log in as this user instead of with the node's credentials."),
    .bool("password-stdin", "Read the user's password from standard input."),
    .value("timeout", "duration", "Give up after this long; 5m when not given."),
  ]
) { invocation in
  var order = ImagePullOrder()
  order.image = try invocation.onlyArgument()
  order.timeout = try invocation.parsed.duration("timeout") ?? .zero
  order.username = invocation.parsed.value("username") ?? ""
  guard order.username.isEmpty != invocation.has("password-stdin") else {
    throw UsageError("give -username and -password-stdin together")
  }
  if !order.username.isEmpty {
    let input = try FileDescriptor.duplicate(of: 0).readAll(limit: 1 << 20)
    order.password = String(decoding: input.prefix { $0 != 0x0A && $0 != 0x0D }, as: UTF8.self)
  }
  var pending: [UInt8] = []
  var last = ImagePullUpdate()
  try invocation.client.stream("/v1/client/images/pull", try nodeQuery(invocation, .changing), body: JSON.encode(order))
  { chunk in
    pending += chunk
    while let end = pending.firstIndex(of: 0x0A) {
      last = (try? JSON.decode(ImagePullUpdate.self, from: Array(pending[..<end]))) ?? ImagePullUpdate()
      pending.removeSubrange(...end)
      if !last.progress.isEmpty { invocation.terminal.print(last.progress) }
    }
  }
  guard let image = last.image else {
    throw ImageError(
      .temporary, last.error.isEmpty ? "the agent ended its answer before the pull was done" : last.error)
  }
  invocation.terminal.print("Pulled \(order.image) as \(shortID(image)) (\(bytesText(Int(image.bytes))))")
  return 0
}

private let imagePrune: Command = Command(
  path: ["image", "prune"], summary: "Remove the images of a node that no task uses",
  flags: [nodeFlag, .bool("all", "Also remove images that were loaded with `image load`.")]
) { invocation in
  var query: [String: String] = try nodeQuery(invocation, .changing)
  if invocation.has("all") { query["all"] = "true" }
  let removed: RemovedImages = try invocation.client.put(
    "/v1/client/images/prune", query, body: JSONObject())
  for image in removed.images {
    invocation.terminal.print((["Removed", shortID(image)] + image.names).joined(separator: " "))
  }
  invocation.terminal.print("Freed \(bytesText(Int(removed.bytes)))")
  return 0
}

func shortID(_ image: ImageSummary) -> String { ContentDigest(parsing: image.id)?.short ?? image.id }

/// A row for each name of each image.
private func table(of images: [ImageSummary], isVerbose: Bool) -> Printed {
  let rows = images.flatMap { image in
    (image.names.isEmpty ? ["<none>"] : image.names).map { name in
      [
        isVerbose ? image.id : shortID(image), name, bytesText(Int(image.bytes)),
        isVerbose && !image.holders.isEmpty ? image.holders.joined(separator: ", ") : String(image.holders.count),
        TimeText.relative(nanoseconds: image.lastUsed.nanoseconds, now: Clock.realtimeNanoseconds),
      ]
    }
  }
  return Table.columns(["ID", "Name", "Size", "Tasks", "Last Used"], rows)
}
