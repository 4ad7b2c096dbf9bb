internal import Codec
internal import Model

/// `volume status` for CSI volumes.
struct CSIVolumeStatus {
  private let invocation: Invocation

  init(_ invocation: Invocation) { self.invocation = invocation }

  func run() throws {
    guard let prefix = invocation.arguments.first else { return try list() }
    let stub: CSIVolumeListStub = try invocation.csiVolume(prefix, .reading)
    let bytes: [UInt8] = try invocation.client.raw(csiPath(stub.id), namespace: stub.namespace)
    if try !invocation.printedRaw(bytes) { show(try JSON.decode(CSIVolume.self, from: bytes)) }
  }

  private func list() throws {
    let bytes: [UInt8] = try invocation.client.raw("/v1/volumes", ["type": "csi"])
    if try invocation.printedRaw(bytes) { return }
    let volumes: [CSIVolumeListStub] = try JSON.decode([CSIVolumeListStub].self, from: bytes)
    invocation.terminal.print(invocation.terminal.bold("Container Storage Interface"))
    invocation.terminal.print(volumes.isEmpty ? "No CSI volumes" : csiVolumeTable(volumes))
    guard invocation.has("verbose") else { return }
    for stub in try invocation.client.get("/v1/plugins", ["type": "csi"]) as [CSIPlugin] {
      let plugin: CSIPlugin = try invocation.client.get("/v1/plugin/csi/\(stub.id.pathEncoded)")
      guard plugin.controllers.values.contains(where: { $0.healthy && $0.controllerInfo?.supportsListVolumes == true })
      else { continue }
      try listExternal(of: plugin.id)
    }
  }

  private func listExternal(of plugin: String) throws {
    var (rows, tokens, token): ([[String]], Set<String>, String) = ([], [], "")
    // The last page has the first one's token, the empty one.
    while tokens.insert(token).inserted {
      let page: CSIExternalVolumes = try invocation.client.get(
        "/v1/volumes/external", ["plugin_id": plugin, "next_token": token])
      rows += page.volumes.map { volume in
        [
          volume.externalID, volume.isAbnormal ? "Abnormal (\(volume.status))" : "OK",
          volume.publishedExternalNodeIDs.joined(separator: ","),
        ]
      }
      token = page.nextToken
    }
    if rows.isEmpty { return }
    invocation.section("Volumes of plugin \(plugin)", Table.columns(["External ID", "Condition", "Nodes"], rows))
  }

  private func show(_ volume: CSIVolume) {
    invocation.terminal.print(
      Table.keyValues([
        ("ID", volume.id), ("Name", volume.name), ("Namespace", volume.namespace), ("External ID", volume.externalID),
        ("Plugin ID", volume.pluginID), ("Provider", volume.provider), ("Version", volume.providerVersion),
        ("Capacity", bytesText(Int(volume.capacity))), ("Schedulable", "\(volume.schedulable)"),
        ("Controllers Healthy", "\(volume.controllersHealthy)"),
        ("Controllers Expected", "\(volume.controllersExpected)"),
        ("Nodes Healthy", "\(volume.nodesHealthy)"), ("Nodes Expected", "\(volume.nodesExpected)"),
        ("Access Mode", volume.accessMode), ("Attachment Mode", volume.attachmentMode),
        ("Mount Options", volume.mountOptions?.text ?? ""),
      ]))
    if invocation.has("short") { return }
    if !volume.topologies.isEmpty {
      let rows: [[String]] = volume.topologies.enumerated().map {
        ["\($0.offset < 10 ? "0" : "")\($0.offset)", $0.element.text]
      }
      invocation.section("Topologies", Table.columns(["Topology", "Segments"], rows))
    }
    let capabilities: [[String]] = volume.requestedCapabilities.map { [$0.accessMode, $0.attachmentMode] }
    invocation.section("Capabilities", Table.columns(["Access Mode", "Attachment Mode"], capabilities))
    if !volume.claims.isEmpty {
      let rows: [[String]] = volume.claims.map { claim in
        [
          invocation.shown(claim.allocationID), invocation.shown(claim.nodeID), claim.readOnly ? "read" : "write",
          claim.state.rawValue, claim.problem,
        ]
      }
      invocation.section("Claims", Table.columns(["Alloc ID", "Node ID", "Mode", "State", "Problem"], rows))
    }
    invocation.printAllocations(volume.allocations)
  }
}

let pluginStatus = Command(
  path: ["plugin", "status"], arguments: "[plugin]", summary: "List CSI plugins, or show one",
  flags: readFlags + [
    .value("type", "type", "The type to list. Only csi exists.", completion: .oneOf(["csi"])),
    .bool("short", "Show only the plugin's own fields."), verboseFlag,
  ]
) { invocation in
  try invocation.expectArguments(0...1)
  let type: String = invocation.parsed.value("type") ?? "csi"
  guard type == "csi" else { throw UsageError("-type is csi, not \"\(type)\"") }
  guard let prefix = invocation.arguments.first else {
    let bytes: [UInt8] = try invocation.client.raw("/v1/plugins", ["type": type])
    guard let plugins = try invocation.decode([CSIPlugin].self, bytes) else { return 0 }
    invocation.terminal.print(invocation.terminal.bold("Container Storage Interface"))
    invocation.terminal.print(plugins.isEmpty ? "No CSI plugins" : csiPluginTable(plugins))
    return 0
  }
  let bytes = try invocation.client.raw("/v1/plugin/csi/\(invocation.csiPlugin(prefix, .reading).pathEncoded)")
  if try !invocation.printedRaw(bytes) { show(try JSON.decode(CSIPlugin.self, from: bytes), invocation) }
  return 0
}

private func show(_ plugin: CSIPlugin, _ invocation: Invocation) {
  invocation.terminal.print(
    Table.keyValues([
      ("ID", plugin.id), ("Provider", plugin.provider), ("Version", plugin.version),
      ("Controllers Healthy", "\(plugin.controllersHealthy)"),
      ("Controllers Expected", "\(plugin.controllersExpected)"),
      ("Nodes Healthy", "\(plugin.nodesHealthy)"), ("Nodes Expected", "\(plugin.nodesExpected)"),
    ]))
  if invocation.has("short") { return }
  let (controllers, nodes) = (plugin.controllers.sorted { $0.key < $1.key }, plugin.nodes.sorted { $0.key < $1.key })
  let unhealthy: [[String]] = (controllers + nodes).filter { !$0.value.healthy }.map {
    [String($0.key.prefix(8)), $0.value.controllerInfo == nil ? "node" : "controller", $0.value.healthDescription]
  }
  if !unhealthy.isEmpty { invocation.section("Unhealthy", Table.columns(["Node ID", "Type", "Problem"], unhealthy)) }
  if invocation.has("verbose") {
    for (title, info) in [("Controller", controllers.first?.value), ("Node", nodes.first?.value)] {
      guard let info else { continue }
      invocation.section("\(title) Capabilities", Printed(list: info.capabilityNames.map { "  " + $0 }))
    }
    let places: [[String]] = nodes.compactMap { id, info in
      info.nodeInfo?.accessibleTopology.map { [String(id.prefix(8)), $0.text] }
    }
    if !places.isEmpty {
      invocation.section("Accessible Topologies", Table.columns(["Node ID", "Accessible Topology"], places))
    }
  }
  invocation.printAllocations(plugin.allocations)
}

func csiVolumeTable(_ volumes: [CSIVolumeListStub]) -> Printed {
  Table.columns(
    ["ID", "Name", "Namespace", "Plugin ID", "Schedulable", "Access Mode"],
    volumes.map { [$0.id, $0.name, $0.namespace, $0.pluginID, "\($0.schedulable)", $0.accessMode] })
}

func csiPluginTable(_ plugins: [CSIPlugin]) -> Printed {
  Table.columns(
    ["ID", "Provider", "Controllers Healthy/Expected", "Nodes Healthy/Expected"],
    plugins.map {
      [
        $0.id, $0.provider, "\($0.controllersHealthy)/\($0.controllersExpected)",
        "\($0.nodesHealthy)/\($0.nodesExpected)",
      ]
    })
}

/// The section of `alloc status` about the allocation's CSI volumes.
func printCSIVolumes(of allocation: Allocation, _ invocation: Invocation) {
  guard let group = allocation.job?.taskGroups.first(where: { $0.name == allocation.taskGroup }), group.hasCSIVolumes
  else { return }
  let index: Int = allocation.name.split(atASCII: "[").last.flatMap { Int($0.dropLast()) } ?? 0
  let rows: [[String]] = group.volumes.sorted { $0.key < $1.key }.filter { $0.value.type == "csi" }.map {
    name, request in
    let id: String = request.source(forAllocation: index)
    // The caller may lack the right, or the volume may be gone.
    let volume: CSIVolume? = try? invocation.client.get(csiPath(id), namespace: allocation.namespace)
    let claim: CSIClaim? = volume?.claims.first { $0.allocationID == allocation.id }
    return [name, id, volume?.pluginID ?? "", "\(request.readOnly)", claim?.state.rawValue ?? ""]
  }
  invocation.section("CSI Volumes", Table.columns(["Name", "ID", "Plugin", "Read Only", "Claim"], rows))
}

extension Invocation {
  fileprivate func section(_ title: String, _ text: Printed) {
    terminal.print("\n" + terminal.bold(Printed(title)) + "\n" + text)
  }

  fileprivate func printAllocations(_ allocations: [AllocationListStub]) {
    section("Allocations", allocations.isEmpty ? "No allocations placed" : allocationTable(allocations, self))
  }
}

extension CSITopology {
  fileprivate var text: String {
    segments.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }.joined(separator: ", ")
  }
}

extension CSIMountOptions {
  fileprivate var text: String {
    let parts: [String?] = [
      fsType.isEmpty ? nil : "fs_type: \(fsType)", mountFlags.isEmpty ? nil : "flags: [REDACTED]",
    ]
    return parts.compactMap { $0 }.joined(separator: " ")
  }
}

extension CSIInfo {
  /// In the specification's words.
  fileprivate var capabilityNames: [String] {
    let (controller, node) = (controllerInfo ?? CSIControllerInfo(), nodeInfo ?? CSINodeInfo())
    let all: KeyValuePairs<String, Bool> = [
      "CLONE_VOLUME": controller.supportsClone, "CREATE_DELETE_SNAPSHOT": controller.supportsCreateDeleteSnapshot,
      "CREATE_DELETE_VOLUME": controller.supportsCreateDelete,
      "EXPAND_VOLUME": controller.supportsExpand || node.supportsExpand, "GET_CAPACITY": controller.supportsGetCapacity,
      "GET_VOLUME": controller.supportsGet, "GET_VOLUME_STATS": node.supportsStats,
      "LIST_SNAPSHOTS": controller.supportsListSnapshots, "LIST_VOLUMES": controller.supportsListVolumes,
      "LIST_VOLUMES_PUBLISHED_NODES": controller.supportsListVolumesAttachedNodes,
      "PUBLISH_READONLY": controller.supportsReadOnlyAttach,
      "PUBLISH_UNPUBLISH_VOLUME": controller.supportsAttachDetach,
      "STAGE_UNSTAGE_VOLUME": node.requiresNodeStageVolume, "VOLUME_ACCESSIBILITY_CONSTRAINTS": requiresTopologies,
      "VOLUME_CONDITION": controller.supportsCondition || node.supportsCondition,
    ]
    return all.filter(\.value).map(\.key)
  }
}
