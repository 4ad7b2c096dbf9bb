internal import Codec
internal import HTTP
internal import Model
internal import Server
internal import State

/// Volumes, and the CSI plugins and snapshots that belong to them.
let volumeRoutes: [Route] = csiVolumeRoutes + csiProviderRoutes + csiPluginRoutes

private let csiVolumeRoutes: [Route] = [
  Route([.get], "/v1/volumes", .server, listingVolumes) { request, context in
    switch request.query["type"] ?? "" {
    case "", "csi": return try await listCSIVolumes(request.listing(by: csiListCapabilities), context)
    case "host": return try await request.listing(by: [.hostVolumeRead]).hostVolumeList(context)
    case let other: throw APIError.badRequest("the query's type is csi or host, not \"\(other)\"")
    }
  }.measured("volume.list", "csi_volume.list").filtered(),
  Route([.put, .post], "/v1/volume/csi/:id*/create", .server, writingVolumes) { request, context in
    try await putCSIVolumes(request, context, isCreation: true)
  }.measured("volume.create", "csi_volume.write")
    .about(CSIVolumes.self, volumeSubjects),
  Route([.delete], "/v1/volume/csi/:id*/delete", .server, withPlugins(.csiWriteVolume)) { request, context in
    let server: Server = try context.theServer()
    return request.empty(
      index: try await server.csi.deleteCSIVolume(request.csiVolumeKey, secrets: request.csiSecrets()))
  }.measured("volume.delete", "csi_volume.write"),
  Route([.delete], "/v1/volume/csi/:id*/detach", .server, withPlugins(.csiMountVolume, .csiWriteVolume)) {
    request, context in
    guard let node = Identifier(request.query["node"] ?? "") else {
      throw APIError.badRequest("the query's node must be the full id of a node")
    }
    return request.empty(index: try await context.theServer().csi.detachCSIVolume(request.csiVolumeKey, from: node))
  }.measured("volume.unpublish", "csi_volume.write"),
  Route([.get], "/v1/volume/csi/:id*", .server, .namespace(.csiReadVolume, .csiMountVolume, .readJob)) {
    request, context in
    let key: CSIVolumeKey = request.csiVolumeKey
    let (state, index) = try await request.read(context, watching: volumeKeys, index: indexOfVolumes)
    guard let stored = state.csiVolumes[key]?.value else { return request.missing("volume not found", index: index) }
    let volume = state.view(of: stored, plugin: state.csiPlugin(stored.volume.pluginID), withAllocations: true)
    return try request.json(volume, headers: request.indexHeaders(index))
  }.measured("volume.get", "csi_volume.read"),
  Route([.put, .post], "/v1/volume/csi/:id*", .server, writingVolumes) { request, context in
    try await putCSIVolumes(request, context, isCreation: false)
  }.measured("volume.register", "csi_volume.write")
    .about(CSIVolumes.self, volumeSubjects),
  Route([.delete], "/v1/volume/csi/:id*", .server, .namespace(.csiWriteVolume)) { request, context in
    let server: Server = try context.theServer()
    return request.empty(
      index: try await server.csi.deregisterCSIVolume(request.csiVolumeKey, isForced: try request.flag("force")))
  }.measured("volume.deregister", "csi_volume.write"),
]

/// What only the storage provider knows.
private let csiProviderRoutes: [Route] = [
  Route([.get], "/v1/volumes/external", .server, .namespace(.csiListVolume, .csiReadVolume, .csiMountVolume, .listJobs))
  {
    request, context in
    let server: Server = try context.theServer()
    let page: CSIExternalVolumes = try await server.csi.externalCSIVolumes(
      plugin: request.pluginID(), size: try request.pageSize ?? 0, token: request.query["next_token"] ?? "")
    return try request.json(page, headers: request.indexHeaders(server.reader.index))
  },
  Route([.get], "/v1/volumes/snapshot", .server, .namespace(.csiListVolume, .csiReadVolume, .csiMountVolume, .listJobs))
  {
    request, context in
    let server: Server = try context.theServer()
    let page: CSISnapshots = try await server.csi.csiSnapshots(
      plugin: request.pluginID(), secrets: request.csiSecrets(), size: try request.pageSize ?? 0,
      token: request.query["next_token"] ?? "")
    return try request.json(page, headers: request.indexHeaders(server.reader.index))
  },
  Route([.put, .post], "/v1/volumes/snapshot", .server, withPlugins(.csiWriteVolume)) { request, context in
    let server: Server = try context.theServer()
    let wanted: [CSISnapshot] = try request.requiredBody(CSISnapshots.self).snapshots
    guard !wanted.isEmpty else { throw APIError.badRequest("the request has no snapshots") }
    var created = CSISnapshots()
    for var snapshot in wanted {
      snapshot.secrets.merge(try request.csiSecrets()) { _, header in header }
      created.snapshots.append(try await server.csi.createCSISnapshot(snapshot, namespace: request.singleNamespace))
    }
    return try request.json(created, headers: request.indexHeaders(server.reader.index))
  }
  .about(CSISnapshots.self) { body, _ in body.snapshots.map { AuditSubject(name: $0.sourceVolumeID) } },
  Route([.delete], "/v1/volumes/snapshot", .server, withPlugins(.csiWriteVolume)) { request, context in
    let server: Server = try context.theServer()
    try await server.csi.deleteCSISnapshot(
      request.query["snapshot_id"] ?? "", plugin: request.pluginID(), secrets: request.csiSecrets())
    return request.empty(index: server.reader.index)
  },
]

private let csiPluginRoutes: [Route] = [
  Route([.get], "/v1/plugins", .server, .cluster(.pluginList)) { request, context in
    if let type = request.query["type"], !["", "csi"].contains(type) {
      throw APIError.badRequest("the query's type is csi, not \"\(type)\"")
    }
    let (state, index) = try await request.read(context, watching: pluginKeys, index: indexOfPlugins)
    return try request.page(of: state.csiPlugins, within: request.nameRange, index: index) {
      state.shownCSIPlugin($0.plugin.id, withInstances: false)
    }
  }.measured("plugin.list", "csi_plugin.list").filtered(),
  Route([.get], "/v1/plugin/csi/:id*", .server, .cluster(.pluginRead)) { request, context in
    let (state, index) = try await request.read(context, watching: pluginKeys, index: indexOfPlugins)
    guard var plugin = state.shownCSIPlugin(request.parameter("id"), withInstances: true) else {
      return request.missing("plugin not found", index: index)
    }
    plugin.allocations.removeAll { !request.allows(.readJob, on: $0.namespace) }
    return try request.json(plugin, headers: request.indexHeaders(index))
  }.measured("plugin.get", "csi_plugin.read"),
]

/// A plugin's health is read from nodes, and its expected counts from the summaries of its jobs.
private let pluginTables: [Table] = [.csiPlugins, .nodes, .jobSummaries]
private let volumeTables: [Table] = pluginTables + [.csiVolumes, .csiClaims]
private let pluginKeys: [WatchKey] = pluginTables.map(WatchKey.table)
private let volumeKeys: [WatchKey] = volumeTables.map(WatchKey.table)

@Sendable private func indexOfPlugins(_ state: StateReader) -> UInt64 {
  (state.csiPlugins.isEmpty ? [.csiPlugins] : pluginTables).map(state.index).max() ?? 1
}

@Sendable private func indexOfVolumes(_ state: StateReader) -> UInt64 {
  (state.csiVolumes.isEmpty ? [.csiVolumes] : volumeTables).map(state.index).max() ?? 1
}

extension StateReader {
  /// The record of a plugin that nothing uses waits for garbage collection.
  fileprivate func shownCSIPlugin(_ id: String, withInstances: Bool) -> CSIPlugin? {
    isInUse(csiPlugin: id) ? csiPlugin(id, withInstances: withInstances) : nil
  }
}

private func listCSIVolumes(_ request: APIRequest, _ context: APIContext) async throws -> HTTPResponse {
  let (state, index) = try await request.read(context, watching: volumeKeys, index: indexOfVolumes)
  var plugins: [String: CSIPlugin] = [:]
  let (plugin, node) = (request.query["plugin_id"] ?? "", request.query["node_id"] ?? "")
  func listed(_ key: CSIVolumeKey, _ stored: Shared<StoredCSIVolume>) -> CSIVolume? {
    let pluginID: String = stored.value.volume.pluginID
    guard request.includes(key.namespace), request.hasPrefix(key.id), plugin.isEmpty || plugin == pluginID else {
      return nil
    }
    plugins[pluginID] = plugins[pluginID] ?? state.csiPlugin(pluginID)
    let volume: CSIVolume = state.view(of: stored.value, plugin: plugins[pluginID], withAllocations: false)
    return node.isEmpty || volume.claims.contains { $0.nodeID == Identifier(node) } ? volume : nil
  }
  return try request.page(
    of: state.csiVolumes, within: request.namespaceRange(CSIVolumeKey.init), index: index, select: listed,
    record: { $0 }, show: CSIVolumeListStub.init)
}

private func putCSIVolumes(_ request: APIRequest, _ context: APIContext, isCreation: Bool) async throws -> HTTPResponse
{
  var answer = CSIVolumes()
  answer.volumes = try await context.theServer().csi.putCSIVolumes(request.csiVolumes(), isCreation: isCreation)
  return try request.json(answer, headers: request.indexHeaders(answer.volumes.map(\.modifyIndex).max() ?? 1))
}

private let csiListCapabilities: [Capability] = [.csiListVolume, .csiReadVolume, .csiMountVolume, .listJobs]

/// The handler narrows it to the type of volume that is asked for.
private let listingVolumes: Right = Right(kind: .listing, capabilities: csiListCapabilities + [.hostVolumeRead])

/// Each volume of the body may name a namespace of its own.
private let writingVolumes: Right = .checked(.csiWriteVolume) { request, _ in
  try request.require(.pluginRead)
  for volume in try request.csiVolumes() { try request.require(.csiWriteVolume, on: volume.namespace) }
}

/// What has a plugin do something also needs the right to read plugins.
private func withPlugins(_ capabilities: Capability...) -> Right {
  let check: Right.Check = { request, _ in
    try request.require(anyOf: capabilities, on: request.singleNamespace)
    try request.require(.pluginRead)
  }
  return Right(kind: .checked(check), capabilities: capabilities)
}

extension APIRequest {
  /// The request with `includes` following these capabilities. Throws a 403 if the caller has none of them.
  fileprivate func listing(by capabilities: [Capability]) throws(APIError) -> APIRequest {
    try requireToList(anyOf: capabilities)
    var narrowed: APIRequest = self
    narrowed.listedCapabilities = capabilities
    return narrowed
  }

  fileprivate var csiVolumeKey: CSIVolumeKey { CSIVolumeKey(singleNamespace, parameter("id")) }

  fileprivate func pluginID() throws(APIError) -> String {
    guard let id = query["plugin_id"], !id.isEmpty else { throw .badRequest("the query's plugin_id is missing") }
    return id
  }

  fileprivate func csiVolumes() throws(APIError) -> [CSIVolume] {
    try requiredBody(CSIVolumes.self).volumes.map { volume in
      var volume: CSIVolume = volume
      if volume.namespace.isEmpty { volume.namespace = singleNamespace }
      return volume
    }
  }

  /// `X-Nomad-CSI-Secrets: key=value,key=value`.
  fileprivate func csiSecrets() throws(APIError) -> [String: String] {
    var secrets: [String: String] = [:]
    for pair in (http.headers["X-Nomad-CSI-Secrets"] ?? "").split(atASCII: ",") {
      guard let (key, value) = pair.cut(atFirst: "=") else {
        throw .badRequest("X-Nomad-CSI-Secrets must have key=value pairs with commas between them")
      }
      secrets[key] = value
    }
    return secrets
  }
}

@Sendable private func volumeSubjects(_: CSIVolumes, _ request: APIRequest) throws -> [AuditSubject] {
  try request.csiVolumes().map { AuditSubject(name: $0.id, namespace: $0.namespace) }
}
