internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

/// Where the data of volumes and disks is, and the choice of a copy after a loss or a restore. The answers come from the nodes, so
/// these routes have no blocking queries.
let dataRoutes: [Route] = [
  Route([.get], "/v1/node/:id/data", .server, .cluster(.nodeRead)) { request, context in
    let id = try request.identifier("id", "node")
    let server = try context.theServer()
    guard server.reader.node(id) != nil else { throw APIError.notFound("node not found") }

    return try request.json(request.redacting(await server.clients.data(onNode: id)))
  },
  Route([.get], "/v1/volume/host/:id/copies", .server, .namespace(.hostVolumeRead)) { request, context in
    let id = try request.identifier("id", "volume")
    return try request.json(try await context.theServer().hostVolumes.inspect(id, namespace: request.singleNamespace))
  },
  Route([.put, .post], "/v1/volume/host/:id/recover", .server, .namespace(.hostVolumeWrite)) { request, context in
    let id = try request.identifier("id", "volume")
    let volumes = try context.theServer().hostVolumes

    switch (request.query["node_id"].map { Identifier($0) }, try request.flag("empty")) {
    case (let node??, false):
      return try request.answer(try await volumes.recover(id, namespace: request.singleNamespace, from: node))
    case (nil, true):
      return try request.answer(try await volumes.startAfresh(id, namespace: request.singleNamespace))
    default:
      throw APIError.badRequest("give either node_id, the whole id of the node with the copy to use, or empty=true")
    }
  },
  Route([.get], "/v1/job/:id*/rescued-disks", .server, .namespace(.readJob)) { request, context in
    try request.json(await context.theServer().clients.rescuedDisks(ofJob: request.jobKey))
  },
  Route([.put, .post], "/v1/job/:id*/recover-disk", .server, .namespace(.submitJob)) { request, context in
    let allocation = try request.queriedIdentifier("alloc_id")
    let clients = try context.theServer().clients
    if try request.flag("empty") {
      return try request.answer(index: try await clients.giveUpDisk(ofJob: request.jobKey, heldBy: allocation))
    }
    return try request.answer(index: try await clients.recoverDisk(ofJob: request.jobKey, from: allocation))
  },
]

extension APIRequest {
  /// Hides the details of the data in namespaces that the caller may not read.
  func redacting(_ items: [NodeData]) -> [NodeData] {
    items.map { item in
      // Without a namespace, the item says no more than the node's own record does.
      if item.namespace.isEmpty { return item }
      return allows(item.kind == .disk ? .readJob : .hostVolumeRead, on: item.namespace) ? item : item.redacted
    }
  }
}
