internal import Codec

extension DynamicHostVolume {
  private static let accessModes: [String] = [
    "single-node-writer", "single-node-reader-only", "single-node-single-writer", "single-node-multi-writer",
  ]

  /// Fills in what a specification leaves out: from the volume that it updates, or else with the defaults.
  public mutating func canonicalize(updating old: DynamicHostVolume?) {
    allocations = []
    move = old?.move
    moveProblem = old?.moveProblem ?? ""
    firstNodeID = old?.firstNodeID ?? Identifier.none
    backups = old?.backups ?? []
    transfer = old?.transfer
    transferProblem = old?.transferProblem ?? ""
    backup?.canonicalize()
    if let old {
      if name.isEmpty { name = old.name }
      if pluginID.isEmpty { pluginID = old.pluginID }
      if nodeID.isNone || nodeID == old.firstNodeID { nodeID = old.nodeID }
      if requestedCapabilities.isEmpty { requestedCapabilities = old.requestedCapabilities }
      if parameters.isEmpty { parameters = old.parameters }
      if constraints.isEmpty { constraints = old.constraints }
    }
    if requestedCapabilities.isEmpty { requestedCapabilities = [HostVolumeCapability()] }
    for index in requestedCapabilities.indices {
      if requestedCapabilities[index].accessMode.isEmpty {
        requestedCapabilities[index].accessMode = Self.accessModes[0]
      }
      if requestedCapabilities[index].attachmentMode.isEmpty {
        requestedCapabilities[index].attachmentMode = "file-system"
      }
    }
  }

  /// What is wrong with a specification, one sentence each.
  public func problems(updating old: DynamicHostVolume?) -> [String] {
    var found: [String] = []
    func require(_ holds: Bool, _ problem: @autoclosure () -> String) { if !holds { found.append(problem()) } }
    require(!name.isEmpty, "missing name")
    require(name.utf8.count <= 256, "name is longer than 256 bytes")
    // These go into a plugin's environment.
    let texts: [String] = [name, pluginID, hostPath]
    require(
      !texts.contains { $0.utf8.contains { $0 < 0x20 } },
      "name, plugin_id and host_path must not have control characters")
    require(JSON.encode(parameters).count <= 64 << 10, "parameters have more than 64 KiB")
    let (least, most): (Int64, Int64) = (requestedCapacityMinBytes, requestedCapacityMaxBytes)
    require(least >= 0 && most >= 0 && capacityBytes >= 0, "a capacity must not be negative")
    require(most == 0 || most >= least, "capacity_max (\(most)) must not be less than capacity_min (\(least))")
    for capability in requestedCapabilities {
      require(
        Self.accessModes.contains(capability.accessMode),
        "invalid access mode \"\(capability.accessMode)\": use one of \(Self.accessModes.joined(separator: ", "))")
      require(
        ["file-system", "block-device"].contains(capability.attachmentMode),
        "invalid attachment mode \"\(capability.attachmentMode)\": use file-system or block-device")
    }
    for constraint in constraints where constraint.operand.hasPrefix("distinct_") {
      found.append(
        "invalid constraint \(constraint.operand): volumes of one name are always on distinct hosts; remove it")
    }
    require(!migrate || pluginID == "mkdir" && hostPath.isEmpty, "migrate is for volumes that the plugin mkdir creates")
    require(
      backup == nil || pluginID == "mkdir" && hostPath.isEmpty, "backup is for volumes that the plugin mkdir creates")
    found += backup?.problems ?? []
    guard let old else { return found }
    require(name == old.name, "the name of a volume cannot be changed from \"\(old.name)\"")
    require(
      nodeID == old.nodeID,
      "a volume cannot be moved from node \(old.nodeID) by its file: use "
        + "`serai volume move -node \(nodeID) \(commandTarget(old.id.description, in: old.namespace))`")
    require(
      nodePool.isEmpty || nodePool == "all" || nodePool == old.nodePool,
      "a volume cannot leave node pool \"\(old.nodePool)\"")
    require(
      old.pluginID.isEmpty || pluginID == old.pluginID,
      "the plugin of a volume cannot be changed from \"\(old.pluginID)\"")
    require(
      most == 0 || most >= old.capacityBytes,
      "capacity_max (\(most)) cannot be less than the volume's capacity (\(old.capacityBytes))")

    // A size of 0 keeps the old one. A stored size may differ from the enforced one, so both of the old figures pass.
    if let disk = old.geometry, old.capacityBytes > 0 {
      let unchangedSizes = [0, old.capacityBytes, Int64(clamping: disk.limitBytes)]
      require(
        unchangedSizes.contains(max(least, most)),
        "its enforced size of \(old.capacityBytes) bytes cannot be changed: "
          + "create a volume of the new size, and import an export of this one")
    }
    return found
  }
}
