internal import Codec
internal import HTTP
internal import Model
internal import Server

/// The backups of dynamic host volumes. They outlive their volume, so most routes take its name.
let volumeBackupRoutes: [Route] = [
  Route([.put, .post], "/v1/volume/host/:id/backup", .server, .namespace(.hostVolumeWrite)) { request, context in
    let id = try request.identifier("id", "volume")
    return try request.answer(
      try await context.theServer().volumeBackups.backUp(id, namespace: request.singleNamespace))
  },
  Route([.get], "/v1/volumes/backups", .server, .namespace(.hostVolumeRead)) { request, context in
    try request.json(try await context.theServer().volumeBackups.list(try request.backupQuery()))
  },
  Route([.delete], "/v1/volumes/backup/:id", .server, .namespace(.hostVolumeDelete)) { request, context in
    let id = try request.identifier("id", "backup")
    return try request.answer(index: try await context.theServer().volumeBackups.delete(id, try request.backupQuery()))
  },
  Route([.put, .post], "/v1/volumes/restore", .server, .namespace(.hostVolumeImport)) { request, context in
    // It stops the volume's allocations, and may create the volume.
    try request.require(.hostVolumeWrite, on: request.singleNamespace)

    let volume = try await context.theServer().volumeBackups.restore(
      try request.optionalIdentifier("backup_id"), try request.backupQuery(),
      on: try request.optionalIdentifier("node_id"))
    return try request.answer(volume)
  }
  .about(queryItem: "volume"),
]

extension APIRequest {
  fileprivate func backupQuery() throws(APIError) -> VolumeBackupEndpoints.Query {
    guard let volume = query["volume"], !volume.isEmpty else { throw .badRequest("give volume, a name or an ID") }
    return VolumeBackupEndpoints.Query(volume: volume, namespace: singleNamespace, bucket: query["from"] ?? "")
  }

  fileprivate func optionalIdentifier(_ item: String) throws(APIError) -> Identifier? {
    guard let text = query[item] else { return nil }
    guard let id = Identifier(text) else { throw .badRequest("\(item) \"\(text)\" is not a whole ID") }
    return id
  }
}
