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
      let old = try hostVolume(prefix, .changing, namespace: volume.namespace.isEmpty ? nil : volume.namespace)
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
    let volume: DynamicHostVolume = try hostVolume(nameOrID, .changing)
    let _: JSONValue = try client.delete(
      "/v1/volume/host/\(volume.id)", has("force") ? ["force": "true"] : [:], namespace: volume.namespace)
    terminal.print("Successfully deleted volume \"\(volume.id)\"!")
  }

  /// The list of `volume status`, as the API has it.
  func hostVolumeList() throws -> [UInt8] {
    var query: [String: String] = ["type": "host"]
    query["node_id"] = try parsed.value("node").map { try node($0, .reading).id.description }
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
    let found: DynamicHostVolume = try hostVolume(prefix, .reading)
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

  /// What `-node` names for a command that changes or copies a volume.
  func volumeNode() throws -> Identifier? { try parsed.value("node").map { try nodeID($0, .changing) } }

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
