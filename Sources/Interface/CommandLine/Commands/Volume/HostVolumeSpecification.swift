internal import Codec
internal import HCL
internal import Model

/// A volume specification of type `host`, in HCL or in its JSON form.
enum HostVolumeSpecification {
  /// What `volume init` writes.
  static let example: String = """
    type      = "host"
    name      = "data"
    plugin_id = "mkdir"

    # Without node_id the volume goes to a node of this pool that meets the constraints.
    node_pool = "default"

    constraint {
      attribute = "${attr.kernel.name}"
      value     = "linux"
    }

    # The ways in which jobs may use the volume.
    capability {
      access_mode     = "single-node-writer"
      attachment_mode = "file-system"
    }

    # For the plugin. 65534 is nobody, as whom exec tasks run by default.
    parameters {
      mode = "0750"
      uid  = "65534"
      gid  = "65534"
    }

    """

  /// What `volume init -json` writes.
  static let jsonExample: String = """
    {
      "type": "host",
      "name": "data",
      "plugin_id": "mkdir",
      "node_pool": "default",
      "constraint": [{"attribute": "${attr.kernel.name}", "value": "linux"}],
      "capability": [{"access_mode": "single-node-writer", "attachment_mode": "file-system"}],
      "parameters": {"mode": "0750", "uid": "65534", "gid": "65534"}
    }

    """

  private static let sizes: [(name: String, key: String)] = [
    ("capacity", "CapacityBytes"), ("capacity_min", "RequestedCapacityMinBytes"),
    ("capacity_max", "RequestedCapacityMaxBytes"),
  ]

  private static let schema: BlockSchema = BlockSchema(
    sizes.map { string($0.name, $0.key) } + [
      string("type", "Type"), string("id", "ID"), string("name", "Name"), string("namespace", "Namespace"),
      string("plugin_id", "PluginID"), string("node_id", "NodeID"), string("node_pool", "NodePool"),
      string("host_path", "HostPath"), stringMap("parameters", "Parameters"), bool("migrate", "Migrate"),
      one("backup", "Backup") { BlockSchema([duration("every", "Every"), int("keep", "Keep"), string("to", "To")]) },
      many("capability", "RequestedCapabilities") {
        BlockSchema([string("access_mode", "AccessMode"), string("attachment_mode", "AttachmentMode")])
      },
      many("constraint", "Constraints") {
        BlockSchema([string("attribute", "LTarget"), string("value", "RTarget"), string("operator", "Operand")])
      },
    ])

  /// - Throws: `CommandFailure` with the place of a mistake.
  static func parse(_ bytes: [UInt8], name: String) throws -> DynamicHostVolume {
    let source: SourceFile = SourceFile(name: name, bytes: bytes)
    let parsed: Parsed<JSONObject> = BodyDecoder.decodeVersion1(source, schema: schema)
    guard !parsed.diagnostics.hasErrors else {
      throw CommandFailure(DiagnosticRenderer([source]).render(parsed.diagnostics.filter { $0.severity == .error }))
    }
    var object: JSONObject = parsed.result
    for (attribute, key) in sizes {
      guard let text = object[key]?.stringValue else { continue }
      guard let size = ByteSize.parse(text) else {
        throw CommandFailure("\(name): \(attribute) \"\(text)\" is not a size such as 10GiB or 500MB")
      }
      object[key] = .int(size)
    }
    return try CommandFailure.wrapping("\(name) is not a host volume specification") {
      try JSON.decode(DynamicHostVolume.self, from: JSON.encode(object))
    }
  }
}
