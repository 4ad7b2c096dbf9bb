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

/// The volume whose data a command is to delete. A script, or a command that is repeated, may name a volume that is gone, and
/// mean none of those that begin like it.
private func csiVolumeToDelete(_ invocation: Invocation) throws -> CSIVolumeListStub {
  let given = try invocation.onlyArgument()
  let volume = try invocation.client.csiVolume(prefix: given)
  if volume.id == given { return volume }

  let question = "Are you sure you want to delete volume \"\(volume.id)\"? [y/N] "
  guard invocation.terminal.isInteractive, confirm(question, invocation.terminal) else {
    throw CommandFailure("No volume \"\(given)\" found; to delete \"\(volume.id)\", give its whole id")
  }
  return volume
}

func deleteCSIVolume(_ invocation: Invocation) throws {
  let volume = try csiVolumeToDelete(invocation)
  _ = try invocation.withSecrets(.delete, csiPath(volume.id) + "/delete", ["namespace": volume.namespace])
  invocation.terminal.print("Successfully deleted volume \"\(volume.id)\"!")
}

let volumeDeregister = Command(
  path: ["volume", "deregister"], arguments: "<volume>", summary: "Forget an unused CSI volume and keep its data",
  flags: [.bool("force", "Drop the claims of allocations that have ended, without detaching the volume.")]
) { invocation in
  let volume = try invocation.client.csiVolume(prefix: invocation.onlyArgument())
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
  let stub: CSIVolumeListStub = try invocation.client.csiVolume(prefix: invocation.arguments[0])
  let volume: CSIVolume = try invocation.client.get(csiPath(stub.id), namespace: stub.namespace)
  let prefix: String = invocation.arguments[1]

  // The nodes are asked first, because a name such as "db" may begin the id of the claiming node.
  let node: Identifier
  do {
    node = try invocation.client.node(prefixOrName: prefix).id
  } catch {
    // The node may be known only to the claim by now.
    let claiming = Set(volume.claims.map(\.nodeID).filter { !prefix.isEmpty && $0.description.hasPrefix(prefix) })
    guard claiming.count == 1, let claimant = claiming.first else { throw error }
    node = claimant
  }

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
  let volume: CSIVolumeListStub = try invocation.client.csiVolume(prefix: invocation.arguments[0])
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
  query["plugin_id"] = try invocation.client.csiPlugin(prefix: prefix)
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

extension APIClient {
  /// The CSI volume of exactly that id, or the only one that begins with it.
  func csiVolume(prefix: String) throws -> CSIVolumeListStub {
    guard !prefix.isEmpty else { throw CommandFailure("The volume's id is empty") }
    let found: [CSIVolumeListStub] = try get("/v1/volumes", ["type": "csi", "prefix": prefix])
    let exact: [CSIVolumeListStub] = found.filter { $0.id == prefix }
    let candidates: [CSIVolumeListStub] = exact.isEmpty ? found : exact
    guard let first = candidates.first else { throw CommandFailure("No volumes with prefix or ID \"\(prefix)\" found") }
    guard candidates.count == 1 else {
      throw CommandFailure("Prefix matched multiple volumes\n\n" + csiVolumeTable(candidates))
    }
    return first
  }

  /// The same for the id of a plugin.
  func csiPlugin(prefix: String) throws -> String {
    let found: [CSIPlugin] = try get("/v1/plugins", ["type": "csi", "prefix": prefix])
    if found.contains(where: { $0.id == prefix }) { return prefix }
    guard let first = found.first else { throw CommandFailure("No plugins with prefix or ID \"\(prefix)\" found") }
    guard found.count == 1 else { throw CommandFailure("Prefix matched multiple plugins\n\n" + csiPluginTable(found)) }
    return first.id
  }
}
