internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

/// Dynamic host volumes and the claims on sticky ones. `GET /v1/volumes` is shared with CSI.
let hostVolumeRoutes: [Route] = [
  Route([.put, .post], "/v1/volume/host/create", .server, .hostVolume(.hostVolumeCreate)) { request, context in
    let specification: DynamicHostVolume = try request.hostVolume()
    // A backup in S3 takes the data out of the cluster.
    if specification.backup?.bucket.isEmpty == false {
      try request.require(.hostVolumeExport, on: specification.namespace)
    }
    if let existing = try context.theServer().hostVolumes.existingHostVolume(like: specification) {
      return try request.answer(existing)
    }
    var volume: DynamicHostVolume = try await context.theServer().hostVolumes.createHostVolume(specification)
    // Nomad answers with a new volume as it was first stored, and its clients then wait for it to become ready.
    if specification.id.isNone { (volume.state, volume.modifyIndex) = (DynamicHostVolume.pending, volume.createIndex) }
    return try request.answer(volume)
  }.measured("host_volume.create", "host_volume.write")
    .about(HostVolumeMessage.self, hostVolumeSubject),
  Route([.put, .post], "/v1/volume/host/register", .server, .hostVolume(.hostVolumeRegister)) { request, context in
    try request.answer(try await context.theServer().hostVolumes.registerHostVolume(try request.hostVolume()))
  }.measured("host_volume.register", "host_volume.write")
    .about(HostVolumeMessage.self, hostVolumeSubject),
  Route([.get], "/v1/volume/host/:id", .server, .namespace(.hostVolumeRead)) { request, context in
    let (state, index) = try await request.readHostVolumes(context, also: [.allocations])
    guard let stored = Identifier(request.parameter("id")).flatMap({ state.hostVolumes[$0]?.value }),
      stored.namespace == request.singleNamespace
    else { return request.missing("volume not found", index: index) }
    var volume: DynamicHostVolume = state.shown(stored)
    volume.allocations = request.readable(state.allocations(using: stored)).map { AllocationListStub(of: $0.value) }
    return try request.json(volume, headers: request.indexHeaders(index))
  }.measured("host_volume.get", "host_volume.read"),
  Route([.delete], "/v1/volume/host/:id", .server, .namespace(.hostVolumeDelete)) { request, context in
    let index: UInt64 = try await context.theServer().hostVolumes.deleteHostVolume(
      try request.identifier("id", "volume"), namespace: request.singleNamespace, force: try request.flag("force"))
    return try request.answer(index: index)
  }.measured("host_volume.delete", "host_volume.write"),
  Route([.put, .post], "/v1/volume/host/:id/move", .server, .namespace(.hostVolumeWrite)) { request, context in
    let node: Identifier? = request.query["node_id"] == nil ? nil : try request.queriedIdentifier("node_id")
    let volume: DynamicHostVolume = try await context.theServer().volumeMoves.begin(
      try request.identifier("id", "volume"), namespace: request.singleNamespace, to: node,
      force: try request.flag("force"))
    return try request.answer(volume)
  },
  Route([.delete], "/v1/volume/host/:id/move", .server, .namespace(.hostVolumeWrite)) { request, context in
    let index: UInt64 = try await context.theServer().volumeMoves.cancel(
      try request.identifier("id", "volume"), namespace: request.singleNamespace)
    return try request.answer(index: index)
  },
  Route([.get], "/v1/volumes/claims", .server, .listing(.hostVolumeRead)) { request, context in
    let (state, index) = try await request.read(context, watching: [.table(.hostVolumeClaims)]) {
      $0.index(of: .hostVolumeClaims)
    }
    return try request.page(of: state.hostVolumeClaims, index: index) { claim in
      request.includes(claim.namespace) && claim.id.description.hasPrefix(request.query["prefix"] ?? "")
        && request.selects(claim.id.description, by: "claim_id") && request.selects(claim.jobID, by: "job_id")
        && request.selects(claim.taskGroupName, by: "task_group")
        && request.selects(claim.volumeName, by: "volume_name") ? claim : nil
    }
  }.inline { _, state in state.hostVolumeClaims.count }.filtered(),
  Route([.delete], "/v1/volumes/claim/:id", .server, .namespace(.hostVolumeWrite)) { request, context in
    let index: UInt64 = try await context.theServer().hostVolumes.deleteHostVolumeClaim(
      try request.identifier("id", "claim"), namespace: request.singleNamespace)
    return try request.answer(index: index)
  },
]

@Sendable private func hostVolumeSubject(_: HostVolumeMessage, _ request: APIRequest) throws -> [AuditSubject] {
  let volume: DynamicHostVolume = try request.hostVolume()
  return [AuditSubject(name: volume.id.isNone ? volume.name : "\(volume.id)", namespace: volume.namespace)]
}

extension Right {
  /// A capability in the namespace of the host volume in the body.
  fileprivate static func hostVolume(_ capability: Capability) -> Right {
    checked(capability) { request, _ in try request.require(capability, on: try request.hostVolume().namespace) }
  }
}

extension APIRequest {
  /// The answer to `GET /v1/volumes?type=host`.
  func hostVolumeList(_ context: APIContext) async throws -> HTTPResponse {
    let (state, index) = try await readHostVolumes(context, also: [])
    return try page(of: state.hostVolumes, index: index) { stored -> DynamicHostVolume? in
      let volume: DynamicHostVolume = state.shown(stored)
      let prefix: String = query["prefix"] ?? ""
      return includes(volume.namespace) && (volume.id.description.hasPrefix(prefix) || volume.name.hasPrefix(prefix))
        && selects(volume.nodeID.description, by: "node_id") && selects(volume.nodePool, by: "node_pool") ? volume : nil
    }
  }

  /// A volume's state also depends on its node.
  fileprivate func readHostVolumes(_ context: APIContext, also more: [Table]) async throws -> (StateReader, UInt64) {
    let tables: [Table] = [.hostVolumes, .nodes] + more
    return try await read(context, watching: tables.map(WatchKey.table)) { tables.map($0.index).max() ?? 1 }
  }

  fileprivate func selects(_ value: String, by item: String) -> Bool { ["", value].contains(query[item] ?? "") }

  /// The volume in the body. Its own namespace counts before that of the request.
  fileprivate func hostVolume() throws(APIError) -> DynamicHostVolume {
    guard var volume = try requiredBody(HostVolumeMessage.self).volume else {
      throw .badRequest("missing volume definition: send it as Volume")
    }
    if volume.namespace.isEmpty { volume.namespace = singleNamespace }
    return volume
  }

  func answer(_ volume: DynamicHostVolume) throws(APIError) -> HTTPResponse {
    var message: HostVolumeMessage = HostVolumeMessage()
    (message.volume, message.index) = (volume, volume.modifyIndex)
    return try json(message, headers: indexHeaders(volume.modifyIndex))
  }

  func answer(index: UInt64) throws(APIError) -> HTTPResponse {
    try json(["Index": .int(Int64(clamping: index))] as JSONValue, headers: indexHeaders(index))
  }
}
