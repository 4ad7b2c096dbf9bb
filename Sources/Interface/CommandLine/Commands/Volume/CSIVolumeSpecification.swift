internal import Codec
internal import HCL
internal import Model

/// A volume specification with `type = "csi"`.
enum CSIVolumeSpecification {
  /// In the file, `required` and `preferred` are blocks around their topologies.
  private struct Places: Record {
    var required: [Group] = []
    var preferred: [Group] = []

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Required", &required)
      v.field(2, "Preferred", &preferred)
    }
  }

  private struct Group: Record {
    var topologies: [CSITopology] = []

    mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Topologies", &topologies) }
  }

  private struct Document: Record {
    var places: Places?

    mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Places", &places) }
  }

  /// - Throws: `CommandFailure` with the place of a mistake.
  static func parse(_ file: VolumeFile) throws -> CSIVolume {
    var volume = try file.decode(
      CSIVolume.self, schema: schema, capacities: ["RequestedCapacityMin", "RequestedCapacityMax"])
    if let places = try file.decode(Document.self, schema: schema, capacities: []).places {
      var request = CSITopologyRequest()
      (request.required, request.preferred) = (
        places.required.flatMap(\.topologies), places.preferred.flatMap(\.topologies)
      )
      volume.requestedTopologies = request
    }
    return volume
  }

  private static let topologies = BlockSchema([
    many("topology", "Topologies") { BlockSchema([stringMap("segments", "Segments")]) }
  ])

  private static let schema = BlockSchema([
    string("type", "Type"), string("id", "ID", required: true), string("namespace", "Namespace"),
    string("name", "Name"),
    string("plugin_id", "PluginID", required: true), string("external_id", "ExternalID"),
    string("snapshot_id", "SnapshotID"), string("clone_id", "CloneID"),
    string("capacity_min", "RequestedCapacityMin"), string("capacity_max", "RequestedCapacityMax"),
    stringMap("secrets", "Secrets"), stringMap("parameters", "Parameters"), stringMap("context", "Context"),
    many("capability", "RequestedCapabilities") {
      BlockSchema([
        string("access_mode", "AccessMode", required: true),
        string("attachment_mode", "AttachmentMode", required: true),
      ])
    },
    one("mount_options", "MountOptions") {
      BlockSchema([string("fs_type", "FSType"), strings("mount_flags", "MountFlags")])
    },
    one("topology_request", "Places") {
      BlockSchema([many("required", "Required") { topologies }, many("preferred", "Preferred") { topologies }])
    },
  ])

  /// What `volume init` writes.
  static let exampleHCL: String = """
    # `serai volume create <file>` has the plugin create this volume. For one that
    # exists already, set external_id and use `serai volume register <file>`.
    type      = "csi"
    id        = "database" # the source of a job's volume block
    name      = "database" # the name at the storage provider
    plugin_id = "example"  # the id of a csi_plugin block

    # external_id = "vol-0123"
    # snapshot_id = "snap-0123"

    capacity_min = "10GiB"
    capacity_max = "20GiB"

    # One block for each way in which jobs may use the volume.
    capability {
      access_mode     = "single-node-writer"
      attachment_mode = "file-system"
    }

    mount_options {
      fs_type     = "ext4"
      mount_flags = ["noatime"]
    }

    # The plugin's documentation says what it expects in these.
    # secrets { password = "example" }
    # parameters { tier = "fast" }
    # topology_request {
    #   required {
    #     topology {
    #       segments { zone = "a" }
    #     }
    #   }
    # }

    """

  static let exampleJSON: String = """
    {
      "type": "csi",
      "id": "database",
      "name": "database",
      "plugin_id": "example",
      "capacity_min": "10GiB",
      "capacity_max": "20GiB",
      "capability": [
        { "access_mode": "single-node-writer", "attachment_mode": "file-system" }
      ],
      "mount_options": { "fs_type": "ext4", "mount_flags": ["noatime"] }
    }

    """
}
