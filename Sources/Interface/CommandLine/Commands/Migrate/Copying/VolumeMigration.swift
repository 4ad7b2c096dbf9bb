internal import Codec
internal import HTTP
internal import Model

/// Dynamic host volumes and CSI volumes in a migration. They are registered where they are; no data is made or moved.
extension Migration {
  /// How long a plugin whose job was just copied may take to become healthy.
  private static let pluginTimeout: Nanoseconds = .seconds(30)

  /// The name of a dynamic host volume's result.
  func title(of volume: DynamicHostVolume) -> String {
    "\(volume.name) on \(node(of: volume)?.name ?? "\(volume.nodeID)")"
  }

  private func node(of volume: DynamicHostVolume) -> SourceNode? {
    inventory.nodes.first { $0.id == "\(volume.nodeID)" }
  }

  func copy(_ source: SourceVolume<DynamicHostVolume>) throws {
    let given: DynamicHostVolume = source.volume
    try record("host volume", title(of: given), in: given.namespace, canWait: true) { result in
      result.notes.append("its data is in \(given.hostPath)")
      guard let node = node(of: given) else {
        return result.leave(
          "Nomad does not show <its node|their nodes>. Find the data, and use `serai volume register <file>` for it.")
      }
      func leave(_ result: inout MigrationResult, _ reason: String) {
        result.leave(
          reason
            + " Migrating again registers <it|them> once the node is here and has the data at that path, and so does this.",
          [command(registering: given, on: name(of: node))])
      }
      guard let here = successor(of: node) else {
        return leave(&result, "<Its node has|Their nodes have> not moved yet.")
      }
      let present: [DynamicHostVolume] = try target.get(
        "/v1/volumes", ["type": "host", "node_id": "\(here.id)"], namespace: "*")
      if let old = present.first(where: { $0.name == given.name && $0.namespace == given.namespace }) {
        guard old.hostPath == given.hostPath else {
          // Moving the data out of Nomad's directory is what the operator is asked to do.
          result.notes = ["it is in \(old.hostPath) here, and in \(given.hostPath) in Nomad; no data is copied"]
          return result.status = .unchanged
        }
        result.status = .unchanged
      } else {
        if try leaveWhileWritten(by: source.writers, &result) { return }
        // With a plugin, the node would have it make the volume again, under the new id and so at another path.
        var volume = DynamicHostVolume()
        (volume.name, volume.namespace, volume.nodeID) = (given.name, given.namespace, here.id)
        (volume.hostPath, volume.capacityBytes) = (given.hostPath, given.capacityBytes)
        volume.requestedCapabilities = given.requestedCapabilities
        var message = HostVolumeMessage()
        message.volume = volume
        do {
          try settle(&result, isSame: nil) {
            try target.send("/v1/volume/host/register", body: message, namespace: given.namespace)
          }
        } catch let error as APIError where error.status != .forbidden && error.status.rawValue < 500 {
          result.refuse(error)
          return leave(&result, "<Its node|Their nodes> did not take <it|them>, for the reasons above.")
        }
      }
      guard !given.pluginID.isEmpty else { return }
      result.ask(
        "<It is|They are> registered at the <path|paths> that Nomad's plugin made, and no plugin looks after <it|them> here. "
          + "Do not delete <it|them> in Nomad, keep <that path|those paths> when you remove Nomad's data_dir, and mount at boot "
          + "what the plugin mounted.")
    }
  }

  private func command(registering volume: DynamicHostVolume, on node: String) -> String {
    let specification: JSONValue = [
      "type": "host", "name": .string(volume.name), "host_path": .string(volume.hostPath), "node_id": "<node>",
      "capacity": .string("\(volume.capacityBytes)"),
      "capability": .array(volume.requestedCapabilities.map { Self.capability($0.accessMode, $0.attachmentMode) }),
    ]
    let lookup: String = commands.serai(
      "node status", "-quiet", "-verbose", "-filter", "Name == \(JSON.text(node)) and Status != \"down\"")
    return MigrationCommands.piping(
      specification, expanding: ["<node>": MigrationCommands.string(of: "$(\(lookup))")],
      into: commands.serai("volume register", in: volume.namespace, "-"))
  }

  private static func capability(_ access: String, _ attachment: String) -> JSONValue {
    ["access_mode": .string(access), "attachment_mode": .string(attachment)]
  }

  /// Leaves a volume out while a job writes to it in Nomad whose copy would begin to write to it here.
  /// - Returns: whether it did.
  private func leaveWhileWritten(by writers: [String], _ result: inout MigrationResult) throws -> Bool {
    let namespace: String = result.namespace
    let doubled: [String] = try writers.filter { id in
      let parent: String = inventory.jobs.first { $0.launches.contains { $0.text("ID") == id } }?.id ?? id
      let here: Job? = try target.optional("/v1/job/\(parent.pathEncoded)", namespace: namespace)
      return here.map { $0.stop != true } ?? !options.stopsJobs
    }
    guard !doubled.isEmpty else { return false }
    result.leave(
      "Jobs use <it|them> in Nomad, and their copies here would write to <it|them> at the same time. Stop those jobs there, and "
        + "migrate again.", doubled.map { commands.nomad("job stop", in: namespace, "-detach", $0) } + [commands.again])
    return true
  }

  func copy(_ source: SourceVolume<CSIVolume>) throws {
    let given: CSIVolume = source.volume
    let path: String = "/v1/volume/csi/\(given.id.pathEncoded)"
    let secrets: String = "set CSI_SECRETS='\"key\":\"value\",…' to the volume's secrets, if it has any"
    try record("CSI volume", given.id, in: given.namespace, canWait: true) { result in
      let old: CSIVolume? = try target.optional(path, namespace: given.namespace)
      if let old {
        // Registering again would drop the secrets, and cannot change these two.
        guard old.externalID == given.externalID, old.pluginID == given.pluginID else {
          result.obstacles.append(
            "it is volume \(old.externalID) of plugin \(old.pluginID) here: deregister that first")
          return result.status = .kept
        }
        result.status = .unchanged
      } else {
        let isShared: Bool = given.accessMode == "multi-node-multi-writer"
        if !isShared, try leaveWhileWritten(by: source.writers, &result) { return }
        guard try hasPlugin(given.pluginID) else {
          result.obstacles.append("plugin \(given.pluginID) is not healthy here")
          return result.leave("Run the jobs of <its plugin|their plugins> here, and migrate again.", [commands.again])
        }
        guard given.mountOptions?.mountFlags.isEmpty ?? true else {
          return result.leave(
            "Nomad does not show <its|their> mount flags. <Set|For each in turn set> MOUNT_FLAGS='\"flag\",…', and \(secrets).",
            [command(registering: given)])
        }
        var request = CSIVolumes()
        request.volumes = [Self.registration(of: given)]
        do {
          try settle(&result, isSame: nil) { try target.send(path, body: request, namespace: given.namespace) }
        } catch let error as APIError where error.status != .forbidden {
          result.refuse(error)
          return result.leave(
            "<It was|They were> not accepted, for the reasons above. Nomad does not show secrets: <|for each in turn >\(secrets).",
            [command(registering: given)])
        }
      }
      guard old?.createIndex == old?.modifyIndex else { return }
      result.ask(
        "Nomad does not show whether <it has|they have> secrets, and none were copied. <If it|For each that> needs them, \(secrets).",
        [command(registering: given)])
    }
  }

  /// Whether a plugin can take volumes. Waits for one that this run has started, once.
  private func hasPlugin(_ id: String) throws -> Bool {
    if options.isDryRun, startingPlugins.contains(id) { return true }
    return try target.waitForPlugin(id, upTo: startingPlugins.remove(id) == nil ? .zero : Self.pluginTimeout)
  }

  private static func registration(of given: CSIVolume) -> CSIVolume {
    var volume = CSIVolume()
    (volume.id, volume.namespace, volume.name) = (given.id, given.namespace, given.name)
    (volume.pluginID, volume.externalID, volume.capacity) = (given.pluginID, given.externalID, given.capacity)
    (volume.parameters, volume.context, volume.mountOptions) = (given.parameters, given.context, given.mountOptions)
    (volume.requestedCapacityMin, volume.requestedCapacityMax) = (
      given.requestedCapacityMin, given.requestedCapacityMax
    )
    volume.requestedCapabilities = given.requestedCapabilities
    // Where the volume is counts, not where it was asked for.
    var places = CSITopologyRequest()
    places.required = given.topologies.filter { !$0.segments.isEmpty }
    volume.requestedTopologies = places.required.isEmpty ? nil : places
    return volume
  }

  private func command(registering given: CSIVolume) -> String {
    func map(_ pairs: [String: String]) -> JSONValue {
      .object(pairs.sorted { $0.key < $1.key }.reduce(into: JSONObject()) { $0[$1.key] = .string($1.value) })
    }
    let volume: CSIVolume = Self.registration(of: given)
    var specification: JSONObject = [
      "type": "csi", "id": .string(volume.id), "name": .string(volume.name), "plugin_id": .string(volume.pluginID),
      "external_id": .string(volume.externalID), "capacity_min": .string("\(volume.requestedCapacityMin)"),
      "capacity_max": .string("\(volume.requestedCapacityMax)"), "parameters": map(volume.parameters),
      "context": map(volume.context), "secrets": "<secrets>",
      "capability": .array(volume.requestedCapabilities.map { Self.capability($0.accessMode, $0.attachmentMode) }),
    ]
    if let mount = volume.mountOptions, mount != CSIMountOptions() {
      specification["mount_options"] = [
        "fs_type": .string(mount.fsType), "mount_flags": mount.mountFlags.isEmpty ? [] : ["<flags>"],
      ]
    }
    if let places = volume.requestedTopologies?.required {
      specification["topology_request"] = [
        "required": ["topology": .array(places.map { ["segments": map($0.segments)] })]
      ]
    }
    return MigrationCommands.piping(
      specification,
      expanding: [
        "<secrets>": "\"{${CSI_SECRETS-}}\"",
        "<flags>": "\"${MOUNT_FLAGS:?}\"",
      ], into: commands.serai("volume register", in: volume.namespace, "-"))
  }
}
