import Codec

extension JobValidator {
  mutating func validateCSIVolume(_ volume: VolumeRequest, in group: TaskGroup) {
    require(!volume.accessMode.isEmpty, "access_mode is missing; a CSI volume needs one")
    require(!volume.attachmentMode.isEmpty, "attachment_mode is missing; a CSI volume needs one")
    oneOf("access_mode", volume.accessMode, CSIAccessMode.allCases.map(\.rawValue))
    oneOf("attachment_mode", volume.attachmentMode, CSIVolumeCapability.attachmentModes)
    require(!volume.sticky, "sticky is for host volumes only; remove it")
    require(!volume.isInterchangeable, "interchangeable is for host volumes only; remove it")
    require(
      volume.attachmentMode != "block-device" || volume.mountOptions == nil,
      "a block device is not mounted; remove mount_options")
    require(
      group.volumes.values.allSatisfy { other in
        other.type != "csi" || other.source != volume.source
          || (other.accessMode, other.attachmentMode, other.mountOptions)
            == (volume.accessMode, volume.attachmentMode, volume.mountOptions)
      }, "another volume of the group has the same source; give both the same modes and mount_options")
    guard let mode = CSIAccessMode(rawValue: volume.accessMode) else { return }
    require(volume.readOnly || !mode.isReadOnly, "access_mode \"\(mode.rawValue)\" needs read_only = true")
    let isExclusive: Bool =
      mode == .singleNodeWriter || mode == .singleNodeReaderOnly || (mode == .multiNodeSingleWriter && !volume.readOnly)
    require(
      !isExclusive || volume.perAlloc || (group.count ?? 1) <= 1,
      "access_mode \"\(mode.rawValue)\" lets only one of the group's allocations have the volume; set per_alloc = true "
        + "or count = 1")
  }

  mutating func validateCSIPlugin(_ plugin: TaskCSIPluginConfig) {
    require(!plugin.id.isEmpty, "csi_plugin has no id; give all tasks of one plugin the same")
    require(
      plugin.id.utf8.count <= CSIVolume.longestID, "the id of csi_plugin has more than \(CSIVolume.longestID) bytes")
    oneOf("the type of csi_plugin", plugin.type, ["controller", "node", "monolith"], required: true)
    require(plugin.healthTimeout >= .zero, "health_timeout of csi_plugin must not be negative")
    for (name, path) in [("mount_dir", plugin.mountDir), ("stage_publish_base_dir", plugin.stagePublishBaseDir)]
    where !path.isEmpty {
      let parts = path.split(atASCII: "/")
      require(
        path.utf8.first == UInt8(ascii: "/") && !parts.isEmpty && !parts.contains("..") && !path.utf8.contains(0),
        "\(name) of csi_plugin is \"\(path)\"; it must be an absolute path below /, without \"..\"")
    }
  }
}
