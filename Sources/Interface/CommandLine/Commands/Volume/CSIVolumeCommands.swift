internal import Codec
internal import HTTP
internal import Model

let csiSecretFlag: Flag = .repeated("secret", "key=value", "A secret to pass to the CSI plugin. May be repeated.")

func putCSIVolume(_ file: VolumeFile, isCreation: Bool, _ invocation: Invocation) throws {
  var volume: CSIVolume = try CSIVolumeSpecification.parse(file)
  guard !volume.id.isEmpty else { throw CommandFailure("\(file.name): id is empty") }
  volume.namespace = invocation.namespace(or: volume.namespace) ?? ""
  var request = CSIVolumes()
  request.volumes = [volume]
  let answer: CSIVolumes = try invocation.client.put(csiPath(volume.id) + (isCreation ? "/create" : ""), body: request)
  for stored in answer.volumes {
    invocation.terminal.print(
      isCreation
        ? "Created external volume \(stored.externalID) with ID \(stored.id)" : "Volume \"\(stored.id)\" registered")
  }
}

func deleteCSIVolume(_ invocation: Invocation) throws {
  let volume = try invocation.csiVolume(invocation.onlyArgument(), .changing)
  _ = try invocation.withSecrets(.delete, csiPath(volume.id) + "/delete", ["namespace": volume.namespace])
  invocation.terminal.print("Successfully deleted volume \"\(volume.id)\"!")
}

let volumeDeregister = Command(
  path: ["volume", "deregister"], arguments: "<volume>", summary: "Forget an unused CSI volume and keep its data",
  flags: [.bool("force", "Drop the claims of allocations that have ended, without detaching the volume.")]
) { invocation in
  let volume = try invocation.csiVolume(invocation.onlyArgument(), .changing)
  _ = try invocation.withSecrets(
    .delete, csiPath(volume.id), ["namespace": volume.namespace, "force": "\(invocation.has("force"))"])
  invocation.terminal.print("Successfully deregistered volume \"\(volume.id)\"!")
  return 0
}

let volumeDetach = Command(
  path: ["volume", "detach"], arguments: "<volume> <node>", summary: "Detach a CSI volume from a node",
  details: """
    Releases the claims of the node's ended allocations without waiting for the
    node to unmount the volume. Use it when the node or its plugin is gone for
    good. A plugin that does not attach volumes cannot cut the node off: make sure
    first that the node is off, or the volume may get two writers.
    """
) { invocation in
  try invocation.expectArguments(2...2)
  let stub: CSIVolumeListStub = try invocation.csiVolume(invocation.arguments[0], .changing)
  let volume: CSIVolume = try invocation.client.get(csiPath(stub.id), namespace: stub.namespace)

  // The node may be known only to the claim by now, and the token may not read nodes.
  let given: String = invocation.arguments[1]
  let claimants = Set(volume.claims.map(\.nodeID)).filter { Naming(id: "\($0)").isIdentified(by: given) }
  let node: Identifier =
    try claimants.isEmpty
    ? invocation.nodeID(given, .changing)
    : invocation.resolve(given, .changing, kind: "node", among: Array(claimants)) { Naming(id: "\($0)") }

  _ = try invocation.withSecrets(
    .delete, csiPath(stub.id) + "/detach", ["namespace": stub.namespace, "node": "\(node)"])
  invocation.terminal.print("Volume \"\(stub.id)\" is detached from node \(invocation.shown(node))")
  return 0
}

let volumeSnapshotCreate = Command(
  path: ["volume", "snapshot", "create"], arguments: "<volume> <name>", summary: "Take a snapshot of a CSI volume",
  flags: [
    .repeated("parameter", "key=value", "A parameter to pass to the CSI plugin. May be repeated."), csiSecretFlag,
    verboseFlag,
  ]
) { invocation in
  try invocation.expectArguments(2...2)
  let volume: CSIVolumeListStub = try invocation.csiVolume(invocation.arguments[0], .changing)
  var snapshot = CSISnapshot()
  (snapshot.sourceVolumeID, snapshot.pluginID, snapshot.name) = (volume.id, volume.pluginID, invocation.arguments[1])
  (snapshot.secrets, snapshot.parameters) = (try invocation.pairs("secret"), try invocation.pairs("parameter"))
  var request = CSISnapshots()
  request.snapshots = [snapshot]
  let answer: CSISnapshots = try invocation.client.put(
    "/v1/volumes/snapshot", body: request, namespace: volume.namespace)
  invocation.terminal.print(snapshotTable(answer.snapshots))
  return 0
}

let volumeSnapshotList = Command(
  path: ["volume", "snapshot", "list"], summary: "List the snapshots of a CSI plugin's storage provider",
  flags: readFlags + [.value("plugin", "id", "The plugin to ask. Required."), csiSecretFlag, verboseFlag] + pageFlags
) { invocation in
  guard let prefix = invocation.parsed.value("plugin") else { throw UsageError("-plugin is required") }
  var query: [String: String] = try invocation.page
  query["plugin_id"] = try invocation.csiPlugin(prefix, .reading)
  let bytes: [UInt8] = try invocation.withSecrets(.get, "/v1/volumes/snapshot", query)
  guard let page = try invocation.decode(CSISnapshots.self, bytes) else { return 0 }
  invocation.terminal.print(page.snapshots.isEmpty ? "No snapshots" : snapshotTable(page.snapshots))
  invocation.printNextPage(page.nextToken.isEmpty ? nil : page.nextToken)
  return 0
}

let volumeSnapshotDelete = Command(
  path: ["volume", "snapshot", "delete"], arguments: "<plugin> <snapshot>",
  summary: "Delete a snapshot of a CSI volume",
  flags: [csiSecretFlag]
) { invocation in
  try invocation.expectArguments(2...2)
  let query: [String: String] = ["plugin_id": invocation.arguments[0], "snapshot_id": invocation.arguments[1]]
  _ = try invocation.withSecrets(.delete, "/v1/volumes/snapshot", query)
  return 0
}

private func snapshotTable(_ snapshots: [CSISnapshot]) -> Printed {
  let rows: [[String]] = snapshots.map { snapshot in
    let (created, overflows) = snapshot.createTime.multipliedReportingOverflow(by: 1_000_000_000)
    return [
      snapshot.id, snapshot.externalSourceVolumeID, bytesText(Int(snapshot.sizeBytes)),
      overflows ? "" : TimeText.absolute(nanoseconds: created), "\(snapshot.isReady)",
    ]
  }
  return Table.columns(["Snapshot ID", "Volume ID", "Size", "Create Time", "Ready?"], rows)
}

func csiPath(_ volume: String) -> String { "/v1/volume/csi/\(volume.pathEncoded)" }

extension Invocation {
  /// The values of a repeated `key=value` flag. An error does not repeat the value, which may be a secret.
  fileprivate func pairs(_ flag: String) throws(UsageError) -> [String: String] {
    var pairs: [String: String] = [:]
    for text in parsed.all(flag) {
      guard let (key, value) = text.cut(atFirst: "="), !key.isEmpty else {
        throw UsageError("-\(flag) takes key=value")
      }
      pairs[key] = value
    }
    return pairs
  }

  /// A request with the values of `-secret` in a header.
  fileprivate func withSecrets(_ method: HTTPMethod, _ path: String, _ query: [String: String]) throws -> [UInt8] {
    let secrets: [String] = try pairs("secret").map { "\($0.key)=\($0.value)" }
    guard !secrets.contains(where: { $0.contains(",") }) else { throw UsageError("a -secret cannot have a comma here") }
    var query: [String: String] = query
    let namespace: String? = query.removeValue(forKey: "namespace")
    let headers: HTTPHeaders = secrets.isEmpty ? [:] : ["X-Nomad-CSI-Secrets": secrets.joined(separator: ",")]
    return try client.send(method, path, query, namespace: namespace, headers: headers)
  }
}
