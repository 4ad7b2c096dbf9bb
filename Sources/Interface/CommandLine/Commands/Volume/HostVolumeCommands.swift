internal import Codec
internal import Model

/// What the `volume` commands do for `type = "host"`.
extension Invocation {
  /// `volume create` or `volume register`. The answer comes when the volume is ready, so there is nothing to monitor.
  func submitHostVolume(_ bytes: [UInt8], name: String, isRegistration: Bool) throws {
    var volume: DynamicHostVolume = try HostVolumeSpecification.parse(bytes, name: name)
    volume.namespace = namespace(or: volume.namespace) ?? ""
    if !isRegistration, !volume.hostPath.isEmpty || volume.capacityBytes != 0 {
      throw CommandFailure("\(name): host_path and capacity are for `volume register`; a plugin chooses them")
    }
    if let prefix = parsed.value("id") {
      let old = try hostVolume(prefix: prefix, namespace: volume.namespace.isEmpty ? nil : volume.namespace)
      (volume.id, volume.namespace) = (old.id, old.namespace)
    }
    var request: HostVolumeMessage = HostVolumeMessage()
    request.volume = volume
    let answer: HostVolumeMessage = try client.put(
      "/v1/volume/host/\(isRegistration ? "register" : "create")", body: request)
    guard let done = answer.volume else { throw CommandFailure("the agent's answer has no volume") }

    // A volume that has just been created is answered as pending. Scripts take the last word for the id.
    let existed = volume.id.isNone && done.state == DynamicHostVolume.ready
    let verb = isRegistration ? "Registered" : existed ? "Found existing" : "Created"
    terminal.print("\(verb) host volume \(done.name) with ID \(done.id)")
    if isRegistration || has("detach") { return }
    // The token may be allowed to create volumes and not to read them.
    let current: DynamicHostVolume? = try? client.get("/v1/volume/host/\(done.id)", namespace: done.namespace)
    terminal.print("\n" + details(of: current ?? done))
  }

  /// `volume delete`.
  func deleteHostVolume(_ nameOrID: String) throws {
    let volume: DynamicHostVolume = try hostVolume(exactly: nameOrID)
    let _: JSONValue = try client.delete(
      "/v1/volume/host/\(volume.id)", has("force") ? ["force": "true"] : [:], namespace: volume.namespace)
    terminal.print("Successfully deleted volume \"\(volume.id)\"!")
  }

  /// The list of `volume status`, as the API has it.
  func hostVolumeList() throws -> [UInt8] {
    var query: [String: String] = ["type": "host"]
    query["node_id"] = try parsed.value("node").map { try client.node(prefixOrName: $0).id.description }
    query["node_pool"] = parsed.value("node-pool")
    return try client.raw("/v1/volumes", query)
  }

  /// `volume status` without an argument.
  func printHostVolumes() throws {
    let bytes: [UInt8] = try hostVolumeList()
    if try printedRaw(bytes) { return }
    let rows: [[String]] = try JSON.decode([DynamicHostVolume].self, from: bytes).sorted { $0.name < $1.name }.map {
      [shown($0.id), $0.name, $0.namespace, $0.pluginID, shown($0.nodeID), $0.nodePool, $0.state]
    }
    let header: [String] = ["ID", "Name", "Namespace", "Plugin ID", "Node ID", "Node Pool", "State"]
    terminal.print(terminal.bold("Dynamic Host Volumes"))
    terminal.print(rows.isEmpty ? "No dynamic host volumes" : Table.columns(header, rows))
  }

  /// `volume status` with an argument.
  func printHostVolume(_ prefix: String) throws {
    let found: DynamicHostVolume = try hostVolume(prefix: prefix)
    let bytes: [UInt8] = try client.raw("/v1/volume/host/\(found.id)", namespace: found.namespace)
    if try printedRaw(bytes) { return }
    let volume: DynamicHostVolume = try JSON.decode(DynamicHostVolume.self, from: bytes)

    // Nomad does not have this route.
    let list: DataCopyList? = try? client.get("/v1/volume/host/\(volume.id)/copies", namespace: volume.namespace)
    terminal.print(details(of: volume, copies: list?.copies ?? []))
    if let advice = list?.advice, !advice.isEmpty {
      terminal.print("\n" + terminal.bold("Why It Is Unavailable"))
      for sentence in advice { terminal.print("\(sentence)") }
    }

    if has("short") { return }
    terminal.print("\n" + terminal.bold("Capabilities"))
    terminal.print(
      Table.columns(
        ["Access Mode", "Attachment Mode"], volume.requestedCapabilities.map { [$0.accessMode, $0.attachmentMode] }))
    terminal.print("\n" + terminal.bold("Allocations"))
    terminal.print(volume.allocations.isEmpty ? "No allocations placed" : allocationTable(volume.allocations, self))
  }

  /// The volumes whose id or name begins with a text.
  func hostVolumes(matching prefix: String, namespace: String? = nil) throws -> [DynamicHostVolume] {
    try client.get("/v1/volumes", ["type": "host", "prefix": prefix], namespace: namespace)
  }

  /// What `-node` names. A whole id needs no right to read nodes.
  func volumeNode() throws -> Identifier? {
    try parsed.value("node").map { try Identifier($0) ?? client.node(prefixOrName: $0).id }
  }

  /// Returns the one volume whose name or id begins with a text.
  func hostVolume(prefix: String, namespace: String? = nil, on node: Identifier? = nil) throws -> DynamicHostVolume {
    let candidates = try hostVolumes(matching: prefix, namespace: namespace).filter { node == nil || $0.nodeID == node }
    return try onlyHostVolume(among: candidates, prefix: prefix)
  }

  /// Returns the volume whose data a command may give up. That takes at least its short id, or its whole name.
  ///
  /// A shorter prefix could mean another volume: once `db` is gone, it also begins the name `db-staging` and the id `db41e07a`.
  func hostVolume(exactly nameOrID: String) throws -> DynamicHostVolume {
    let candidates = try hostVolumes(matching: nameOrID)

    // An id wins, because a copy may be named for the id of its original.
    let byID = candidates.filter { nameOrID.hasPrefix($0.id.short) && $0.id.description.hasPrefix(nameOrID) }
    if !byID.isEmpty { return try onlyHostVolume(among: byID, prefix: nameOrID) }

    let volume = try onlyHostVolume(among: candidates, prefix: nameOrID)
    guard volume.name == nameOrID else {
      throw CommandFailure(
        "No host volume is named \"\(nameOrID)\". If you mean \"\(volume.name)\", "
          + "give its whole name or its ID \(volume.id.short)")
    }
    return volume
  }

  /// A volume with exactly that name wins over the other candidates.
  private func onlyHostVolume(among candidates: [DynamicHostVolume], prefix: String) throws -> DynamicHostVolume {
    let named = candidates.filter { $0.name == prefix }
    let found = named.isEmpty ? candidates : named
    guard let first = found.first, !prefix.isEmpty else {
      throw CommandFailure("No host volume with the ID or prefix \"\(prefix)\" found")
    }

    guard found.count == 1 else {
      let rows: [[String]] = found.map { [$0.id.description, $0.name, $0.namespace, $0.nodeID.short] }
      throw CommandFailure(
        "Prefix matched multiple volumes\n\n" + Table.columns(["ID", "Name", "Namespace", "Node ID"], rows))
    }
    return first
  }

  private func details(of volume: DynamicHostVolume, copies: [DataCopy] = []) -> Printed {
    var rows: [(key: String, value: String)] = [
      ("ID", volume.id.description), ("Name", volume.name), ("Namespace", volume.namespace),
      ("Plugin ID", volume.pluginID),
      ("Node ID", volume.nodeID.description), ("Node Pool", volume.nodePool),
      ("Capacity", bytesText(Int(clamping: volume.capacityBytes))), ("State", volume.state),
      ("Host Path", volume.hostPath),
    ]
    if let used = copies.first?.usedBytes { rows.append(("Used", bytesText(Int(clamping: used)))) }

    for copy in copies.dropFirst() where copy.isWhole || copy.condition == .partial {
      let size = copy.usedBytes.map { ", " + bytesText(Int(clamping: $0)) } ?? ""
      rows.append(("Other Copy", "\(copy.path) on node \(copy.nodeName) (\(copy.condition.rawValue)\(size))"))
    }
    return Table.keyValues(rows + volume.moveDetails + volume.backupDetails)
  }
}
