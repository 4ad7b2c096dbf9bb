internal import Codec
internal import HTTP
internal import Model

/// What belongs to client nodes in a migration. A node of Nomad's has moved when one node here has its name.
extension Migration {
  func copyNodes() throws {
    do {
      let stubs: [NodeListStub] = try target.get("/v1/nodes")
      nodes = try stubs.filter { $0.status != .down }.compactMap { try target.optional("/v1/node/\($0.id)") }
    } catch {
      if !inventory.nodes.isEmpty { try record("nodes", "and their metadata", canWait: true) { _ in throw error } }
      return
    }
    if let unknown = options.nodeNames.keys.sorted().first(where: { name in
      !inventory.nodes.contains { $0.name == name }
    }) {
      try record("node", unknown) { $0.obstacles.append("-node names it, but Nomad has no such node") }
    }
    // A host that was set up again has left an older record of the same name.
    let living: Set<String> = Set(inventory.nodes.filter(\.isUp).map(\.name))
    for node in inventory.nodes where node.isUp || !living.contains(node.name) {
      let here: Node? = successor(of: node)
      try record("node", node.name) { compare(node, with: here, &$0) }
      try copyMetadata(of: node, to: here)
      for (name, volume) in node.configured("HostVolumes") {
        let settings: [String] =
          ["path = \(JSON.text(volume.text("Path")))"] + (volume["ReadOnly"] == true ? ["read_only = true"] : [])
        try require("host_volume", name, settings, on: node, isHere: here?.hostVolumes[name] != nil)
      }
      for (name, network) in node.configured("HostNetworks") {
        let settings: [String] = [("cidr", "CIDR"), ("interface", "Interface"), ("reserved_ports", "ReservedPorts")]
          .filter { !network.text($1).isEmpty }.map { "\($0) = \(JSON.text(network.text($1)))" }
        try require("host_network", name, settings, on: node, isHere: here?.hostNetworks[name] != nil)
      }
    }
  }

  /// The name that a node of Nomad's has or will have here.
  func name(of node: SourceNode) -> String { options.nodeNames[node.name] ?? node.name }

  /// The node here that takes its place; nil if there is none yet, or if the name does not tell which.
  func successor(of node: SourceNode) -> Node? {
    let named: [Node] = (nodes ?? []).filter { $0.name == name(of: node) }
    let isAmbiguous: Bool = inventory.nodes.contains {
      $0.name == node.name && $0.id != node.id && $0.isUp && node.isUp
    }
    return named.count == 1 && !isAmbiguous ? named.first : nil
  }

  private func compare(_ node: SourceNode, with here: Node?, _ result: inout MigrationResult) {
    let places: [(name: String, old: String, new: String?)] = [
      ("datacenter", node.json.text("Datacenter"), here?.datacenter),
      ("node_class", node.json.text("NodeClass"), here?.nodeClass),
      ("node_pool", node.json["NodePool"]?.stringValue ?? "default", here?.nodePool),
    ]
    // Without the node's word on what is dynamic, all its metadata is copied.
    let fixed: [String: String] = node.dynamic.map { dynamic in node.meta.filter { dynamic[$0.key] == nil } } ?? [:]
    let settings: [String] =
      places.filter { $0.old != $0.new ?? "" }.map { "\($0.name) = \(JSON.text($0.old))" }
      + fixed.filter { here?.meta[$0.key] != $0.value }.map { "meta.\($0.key) = \(JSON.text($0.value))" }.sorted()
    if !settings.isEmpty { result.notes.append("in Nomad it has " + settings.joined(separator: ", ")) }
    result.status = here == nil || !settings.isEmpty ? .left : .unchanged
    if here == nil {
      result.ask(
        "No single node here has <its|their> name. When <its|their> jobs can run here, drain <it|each>, stop Nomad on it, and start Serai "
          + "with the same configuration and a new data_dir. Then migrate again, with -node OLD=NEW for another name.",
        (node.isUp ? [commands.nomad("node drain", "-enable", "-yes", node.id)] : []) + [commands.again])
    } else if !settings.isEmpty {
      result.ask("<Its|Their> configuration here lacks the settings named above, by which jobs may choose <it|them>.")
    }
    // A drain for the move makes a node ineligible too.
    let isWithheld: Bool =
      node.json["SchedulingEligibility"] == "ineligible" && node.json["LastDrain"]?.objectValue == nil
    if isWithheld, here?.schedulingEligibility != .ineligible {
      result.ask(
        "<It is|They are> ineligible in Nomad. This makes <it|them> so here, once <it has|they have> joined.",
        [commands.serai("node eligibility", "-disable", name(of: node))])
    }
  }

  private func copyMetadata(of node: SourceNode, to here: Node?) throws {
    let wanted: [String: String?] = node.dynamic ?? node.meta.mapValues { $0 }
    guard !wanted.isEmpty else { return }
    func command(_ meta: [String: String?]) -> String {
      let unset: [String] = meta.filter { $0.value == nil }.keys.sorted()
      let pairs: [String] = meta.compactMap { key, value in value.map { "\(key)=\($0)" } }.sorted()
      return commands.serai(
        "node meta apply",
        ["-node-id", name(of: node)] + (unset.isEmpty ? [] : ["-unset", unset.joined(separator: ",")]) + pairs)
    }
    try record("node metadata", node.name, canWait: true) { result in
      if node.dynamic == nil { result.notes.append("Nomad's node does not answer, so all its keys count as dynamic") }
      guard let here else {
        return result.leave("Migrating again sets it once the node has joined, and so does this.", [command(wanted)])
      }
      let query: [String: String] = ["node_id": "\(here.id)"]
      let old: NodeMetadata = try target.get("/v1/client/metadata", query)
      var request = NodeMetadataRequest()
      request.meta = wanted.filter { old.meta[$0.key] != $0.value }
      // Dynamic metadata overrides the configuration, as it did in Nomad, but not what somebody has set here.
      let conflicts: [String] = request.meta.keys.filter { key in
        old.dynamic[key] != nil || node.dynamic == nil && old.meta[key] != nil
      }
      try settle(&result, isSame: request.meta.isEmpty ? true : conflicts.isEmpty ? nil : false, in: conflicts.sorted())
      {
        let _: NodeMetadata = try target.put("/v1/client/metadata", query, body: request)
      }
      if result.status == .wouldCopy { pendingMetadata[here.id] = request.meta }
      if result.status == .kept {
        result.advise("Some keys have other values here. This takes Nomad's.", [command(request.meta)])
      }
    }
  }

  /// Reports a block of the node's configuration, which no request can write.
  private func require(_ block: String, _ name: String, _ settings: [String], on node: SourceNode, isHere: Bool) throws
  {
    try record(block.replacing("_", with: " "), "\(name) on \(node.name)") { result in
      guard !isHere else { return result.status = .unchanged }
      result.notes.append("client { \(block) \(JSON.text(name)) { \(settings.joined(separator: " ")) } }")
      result.leave(
        "Put the <block|blocks> shown above into the configuration of <its node|their nodes> here. On another machine, copy a volume's data too."
      )
    }
  }
}
