import Codec

/// What a volume specification may say, and what it may change.
extension CSIVolume {
  /// The most bytes that the id of a volume or plugin has. Both become names of directories.
  public static let longestID: Int = 128
  /// The most bytes that a whole specification has.
  public static let largestSpecification: Int = 64 << 10

  /// What is wrong with the specification; empty if nothing is.
  /// - Parameter isCreation: the storage provider is to create the volume. Otherwise it exists there already.
  public func problems(isCreation: Bool) -> [String] {
    var found: [String] = []
    func require(_ holds: Bool, _ problem: String) { if !holds { found.append(problem) } }
    require(!id.isEmpty, "id is missing")
    require(id.utf8.count <= Self.longestID, "id has more than \(Self.longestID) bytes")
    require(!id.utf8.contains { $0 < 0x20 } && id != "." && id != "..", "id must be printable, and not \".\" or \"..\"")
    require(!pluginID.isEmpty, "plugin_id is missing")
    require(isCreation || !externalID.isEmpty, "external_id is missing: name the storage provider's volume")
    require(cloneID.isEmpty || snapshotID.isEmpty, "clone_id and snapshot_id exclude each other")
    require(requestedCapacityMin >= 0 && requestedCapacityMax >= 0, "a capacity must not be negative")
    require(
      requestedCapacityMax == 0 || requestedCapacityMin <= requestedCapacityMax,
      "the requested capacity_min is above capacity_max")
    require(!requestedCapabilities.isEmpty, "at least one capability block is needed")
    let (accessModes, attachmentModes) = (CSIAccessMode.allCases.map(\.rawValue), CSIVolumeCapability.attachmentModes)
    for capability in requestedCapabilities {
      require(
        accessModes.contains(capability.accessMode),
        "access_mode \"\(capability.accessMode)\" is not one of \(accessModes.joined(separator: ", "))")
      require(
        attachmentModes.contains(capability.attachmentMode),
        "attachment_mode \"\(capability.attachmentMode)\" is not one of \(attachmentModes.joined(separator: ", "))")
    }
    let places: [CSITopology] = (requestedTopologies?.required ?? []) + (requestedTopologies?.preferred ?? [])
    require(!places.contains { $0.segments.isEmpty }, "a topology has no segments")
    require(
      Binary.encode(self).count <= Self.largestSpecification,
      "the specification has more than \(Self.largestSpecification) bytes")
    return found
  }

  /// Why the specification cannot replace that of a registered volume; empty if it can.
  public func problems(replacing old: CSIVolume) -> [String] {
    let fixed: [(name: String, differs: Bool)] = [
      ("plugin_id", pluginID != old.pluginID), ("external_id", !externalID.isEmpty && externalID != old.externalID),
      ("clone_id", !cloneID.isEmpty && cloneID != old.cloneID),
      ("snapshot_id", !snapshotID.isEmpty && snapshotID != old.snapshotID),
      ("parameters", !parameters.isEmpty && parameters != old.parameters),
      ("topology_request", requestedTopologies != nil && requestedTopologies != old.requestedTopologies),
    ]
    var found: [String] = fixed.filter(\.differs).map { "\($0.name) cannot be updated" }
    if requestedCapacityMax > 0, requestedCapacityMax < old.capacity {
      found.append(
        "the requested capacity_max is below the \(old.capacity) bytes that it has, and a volume cannot shrink")
    }
    return found
  }
}
