internal import Codec
internal import HCL
internal import HTTP
internal import Model
internal import Net

/// An object other than a job that has to be created or updated.
struct SettingChange {
  /// Such as `Namespace: "shop"`.
  let title: String
  let path: String
  let difference: ObjectChange
  let apply: () throws -> Void
}

/// Compares a folder's quotas, node pools, namespaces, policies and volumes with the cluster's.
struct SettingsPlanner {
  let folder: ApplyFolder
  let invocation: Invocation

  /// What the servers maintain.
  private static let bookkeeping: Set<String> = ["CreateIndex", "ModifyIndex", "CreateTime", "ModifyTime", "Hash"]

  private var client: APIClient { invocation.client }

  /// In an order in which each finds what it refers to.
  func settings(_ problems: inout Problems) throws -> [SettingChange] {
    var changes: [SettingChange] = try problems.collect(folder.quotas, quota)
    changes += try problems.collect(folder.pools, pool)
    changes += try problems.collect(folder.namespaces, namespace)
    changes += try problems.collect(folder.policies, policy)
    return changes
  }

  func volumes(_ problems: inout Problems) throws -> [SettingChange] {
    try problems.collect(folder.hostVolumes, hostVolume) + problems.collect(folder.csiVolumes, csiVolume)
  }

  private func quota(_ entry: ApplyFolder.Entry<QuotaSpec>) throws -> SettingChange? {
    let name: String = entry.value.name
    if let problem = entry.value.problem(regions: try client.get("/v1/regions")) { throw CommandFailure(problem) }
    var new: QuotaSpec = entry.value.asStored
    var old: QuotaSpec? = try client.optional("/v1/quota/\(name.pathEncoded)")
    for place in new.limits.indices { new.limits[place].hash = "" }
    for place in (old?.limits ?? []).indices { old?.limits[place].hash = "" }
    return try change("Quota: \"\(name)\"", entry.path, from: old, to: new) { try run(quotaApply, on: entry.path) }
  }

  private func pool(_ entry: ApplyFolder.Entry<NodePool>) throws -> SettingChange? {
    var new: NodePool = entry.value
    if let problem = new.problem { throw CommandFailure(problem) }
    let old: NodePool? = try client.optional("/v1/node/pool/\(new.name.pathEncoded)")
    // JSON has the default in the place of zero.
    if new.nodeIdentityTTL == .zero, old?.nodeIdentityTTL == NodePool.defaultIdentityTTL {
      new.nodeIdentityTTL = NodePool.defaultIdentityTTL
    }
    return try change("Node Pool: \"\(new.name)\"", entry.path, from: old, to: new, isStoredAsWritten: true) {
      try run(nodePoolApply, on: entry.path)
    }
  }

  private func namespace(_ entry: ApplyFolder.Entry<NamespaceSpecification>) throws -> SettingChange? {
    let old: Namespace? = try client.optional("/v1/namespace/\(entry.value.written.name.pathEncoded)")
    let new: Namespace = entry.value.applied(to: old).namespace
    if let problem = new.problem(isEgressRule: { EgressRule($0) != nil }) { throw CommandFailure(problem) }
    if !new.quota.isEmpty { try require(.quota, new.quota) }
    if let pool = new.nodePoolConfiguration?.defaultPool, !pool.isEmpty { try require(.nodePool, pool) }

    return try change("Namespace: \"\(new.name)\"", entry.path, from: old, to: new, isStoredAsWritten: true) {
      try run(namespaceApply, on: entry.path)
    }
  }

  private func policy(_ entry: ApplyFolder.Entry<ACLPolicy>) throws -> SettingChange? {
    if let problem = entry.value.problemWithLabels { throw CommandFailure(problem) }
    let path: String = "/v1/acl/policy/\(entry.value.name.pathEncoded)"
    let old: ACLPolicy? = try client.optional(path)

    // The file has only the rules, so the description and the attached job stay.
    var new: ACLPolicy = old ?? entry.value
    new.rules = entry.value.rules
    guard let difference = Self.lineDifference(from: old?.rules, to: new.rules) else { return nil }
    return SettingChange(title: "Policy: \"\(new.name)\"", path: entry.path, difference: difference) {
      try client.send(path, body: new)
      invocation.terminal.print("Successfully wrote \"\(new.name)\" ACL policy!")
    }
  }

  private func hostVolume(_ entry: ApplyFolder.Entry<DynamicHostVolume>) throws -> SettingChange? {
    var new: DynamicHostVolume = entry.value
    try require(.namespace, new.namespace)
    let isRegistration: Bool = !new.hostPath.isEmpty
    let old: DynamicHostVolume? = try existing(new)

    new.canonicalize(updating: old)
    var problems: [String] = new.problems(updating: old)
    if isRegistration, new.nodeID.isNone { problems.append("host_path needs the node_id of the node that has it") }
    if !isRegistration, new.pluginID.isEmpty { problems.append("plugin_id is missing: name one, such as \"mkdir\"") }
    guard problems.isEmpty else { throw CommandFailure(problems.joined(separator: "; ")) }

    // A volume whose creation was interrupted is created again under the same id. Any other state is not the file's business.
    var before: DynamicHostVolume? = old?.comparable(isRegistration: isRegistration)
    var after: DynamicHostVolume = new.comparable(isRegistration: isRegistration)
    if old?.state == DynamicHostVolume.pending {
      before?.state = DynamicHostVolume.pending
      after.state = DynamicHostVolume.ready
    }

    var flags: [String: String] = ["namespace": new.namespace, "detach": "true"]
    flags["id"] = old?.id.description
    return try change("Host Volume: \"\(new.name)\"", entry.path, from: before, to: after) {
      try run(isRegistration ? volumeRegister : volumeCreate, on: entry.path, flags)
    }
  }

  /// Finds the volume that a file means, which is updated by its id.
  private func existing(_ volume: DynamicHostVolume) throws -> DynamicHostVolume? {
    let files = folder.hostVolumes.map(\.value).filter { $0.name == volume.name && $0.namespace == volume.namespace }
    let onOwnNodes = Set(files.map(\.nodeID))
    let candidates = try invocation.hostVolumes(matching: volume.name, namespace: volume.namespace)
      .sorted { $0.createIndex < $1.createIndex }

    let found = candidates.first { other in
      guard volume.id.isNone else { return other.id == volume.id }
      let isOnItsNode: Bool =
        volume.nodeID.isNone
        ? !onOwnNodes.contains(other.firstNodeID.isNone ? other.nodeID : other.firstNodeID)
        : [other.nodeID, other.firstNodeID].contains(volume.nodeID)
      return other.name == volume.name && isOnItsNode
    }
    if let found { return try client.get("/v1/volume/host/\(found.id)", namespace: found.namespace) }
    guard volume.id.isNone else { throw CommandFailure("there is no host volume \(volume.id): remove id") }

    // A volume records only its first node and its present one. The file may name a node that it was on in between.
    for other in candidates where other.name == volume.name && !other.firstNodeID.isNone {
      let matchingNodes = [Identifier.none, other.firstNodeID, other.nodeID]
      if files.contains(where: { $0.id == other.id || matchingNodes.contains($0.nodeID) }) { continue }

      throw CommandFailure(
        "volume \"\(other.name)\" has moved to node \(other.nodeID), and this file would create an empty one "
          + "on node \(volume.nodeID): remove node_id, or name the new node. "
          + "To get a second volume of that name, run `serai volume create <file>` once")
    }
    return nil
  }

  private func csiVolume(_ entry: ApplyFolder.Entry<CSIVolume>) throws -> SettingChange? {
    let written: CSIVolume = entry.value
    try require(.namespace, written.namespace)
    let isCreation: Bool = written.externalID.isEmpty
    let old: CSIVolume? = try client.optional(csiPath(written.id), namespace: written.namespace)

    let problems: [String] = written.problems(isCreation: isCreation || old != nil)
    guard problems.isEmpty else { throw CommandFailure(problems.joined(separator: "; ")) }
    let plugin: String = "/v1/plugin/csi/\(written.pluginID.pathEncoded)"
    let isPluginOfFolder: Bool = folder.jobs.contains { $0.value.job.csiPluginIDs.contains(written.pluginID) }
    if old == nil, !isPluginOfFolder, try client.optional(plugin) as CSIPlugin? == nil {
      throw CommandFailure("CSI plugin \"\(written.pluginID)\" is neither in the folder nor in the cluster")
    }

    let title: String = "CSI Volume: \"\(written.id)\""
    return try change(title, entry.path, from: old?.comparable(with: written), to: written.comparable(with: written)) {
      // If the plugin does not come, the next request says so.
      if isPluginOfFolder { _ = try client.waitForPlugin(written.pluginID, upTo: .minutes(1)) }
      try run(isCreation ? volumeCreate : volumeRegister, on: entry.path, ["namespace": written.namespace])
    }
  }

  /// Refuses a reference to what will not exist.
  func require(_ kind: SpecificationKind, _ name: String) throws {
    let own: [String]
    let path: String
    switch kind {
    case .quota:
      own = folder.quotas.map(\.value.name)
      path = "/v1/quota/"
    case .nodePool:
      own = folder.pools.map(\.value.name)
      path = "/v1/node/pool/"
    case .namespace:
      own = folder.namespaces.map(\.value.written.name)
      path = "/v1/namespace/"
    case .policy, .volume, .job:
      return
    }

    do {
      if try own.contains(name) || client.optional(path + name.pathEncoded) as JSONValue? != nil { return }
    } catch let error as APIError where error.status == .forbidden {
      // A token may use what it may not read.
      return
    }
    throw CommandFailure("\(kind.rawValue) \"\(name)\" is neither in the folder nor in the cluster")
  }

  /// Has a file applied by its own command.
  private func run(_ command: Command, on path: String, _ flags: [String: String] = [:]) throws {
    var own: Invocation = invocation.selecting(command).replacing(flags)
    own.parsed = own.parsed.replacing(arguments: [path])
    if try SourceFile(name: path, bytes: LocalFile.read(path)).isJSON { own = own.replacing(["json": "true"]) }
    _ = try command.run(own)
  }

  /// Nil if nothing differs.
  /// - Parameter isStoredAsWritten: the servers neither fill in nor reorder anything, so every difference counts.
  private func change<Value: FieldValue>(
    _ title: String, _ path: String, from old: Value?, to new: Value, isStoredAsWritten: Bool = false,
    apply: @escaping () throws -> Void
  ) throws -> SettingChange? {
    var difference: ObjectChange = StructuralDiff().compare(
      title, old?.tree, new.tree, contextual: false, skipping: Self.bookkeeping)

    // The diff takes an empty value for an absent value. But `allowed = []` forbids the pools that its absence allows.
    if difference.kind == .none, isStoredAsWritten, let old {
      difference.fields = try FieldChange.exactChanges(from: old, to: new, skipping: Self.bookkeeping)
      if !difference.fields.isEmpty { difference.kind = .edited }
    }

    return difference.kind == .none
      ? nil : SettingChange(title: title, path: path, difference: difference, apply: apply)
  }

  /// The lines that go and come. Line ends alone are no difference.
  private static func lineDifference(from old: String?, to new: String) -> ObjectChange? {
    func lines(_ text: String) -> [String] { text.split(whereSeparator: \.isNewline).map(String.init) }

    var difference: ObjectChange = StructuralDiff().compare("", old?.tree, new.tree, contextual: false)
    difference.kind = old == nil ? .added : .edited
    difference.fields = lines(new).difference(from: lines(old ?? "")).map { step in
      switch step {
      case .remove(_, let line, _): FieldChange(name: "Rules", old: line, new: "")
      case .insert(_, let line, _): FieldChange(name: "Rules", old: "", new: line)
      }
    }
    return difference.fields.isEmpty ? nil : difference
  }
}

extension DynamicHostVolume {
  /// The fields that a file sets.
  fileprivate func comparable(isRegistration: Bool) -> DynamicHostVolume {
    var part: DynamicHostVolume = .init()
    part.name = name
    part.namespace = namespace
    part.pluginID = pluginID
    part.nodeID = nodeID
    part.constraints = constraints
    part.requestedCapacityMinBytes = requestedCapacityMinBytes
    part.requestedCapacityMaxBytes = requestedCapacityMaxBytes
    part.requestedCapabilities = requestedCapabilities
    part.parameters = parameters
    part.migrate = migrate
    part.backup = backup

    // Otherwise the plugin chooses these.
    if isRegistration {
      part.hostPath = hostPath
      part.capacityBytes = capacityBytes
    }
    return part
  }
}

extension CSIVolume {
  /// The fields that a file sets and the API shows: secrets and mount flags cannot be read back.
  fileprivate func comparable(with written: CSIVolume) -> CSIVolume {
    var part: CSIVolume = .init()
    part.pluginID = pluginID
    part.requestedCapabilities = requestedCapabilities
    if !written.externalID.isEmpty { part.externalID = externalID }
    if !written.parameters.isEmpty { part.parameters = parameters }
    if written.requestedCapacityMin != 0 { part.requestedCapacityMin = requestedCapacityMin }
    if written.requestedCapacityMax != 0 { part.requestedCapacityMax = requestedCapacityMax }
    if written.mountOptions != nil { part.mountOptions = mountOptions }
    part.mountOptions?.mountFlags = []
    part.context = context.filter { written.context[$0.key] != nil }
    return part
  }
}

extension Problems {
  /// What `plan` makes of each entry. Its mistakes are noted; only the loss of the agent ends the search for more.
  mutating func collect<Value, Planned>(
    _ entries: [ApplyFolder.Entry<Value>], _ plan: (ApplyFolder.Entry<Value>) throws -> Planned?
  ) throws -> [Planned] {
    var planned: [Planned] = []
    for entry in entries {
      do {
        if let one = try plan(entry) { planned.append(one) }
      } catch let error where !(error is HTTPClientError) {
        add(error, in: entry.path)
      }
    }
    return planned
  }
}
