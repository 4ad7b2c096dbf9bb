public import Codec

/// A volume that a group uses (`volume` block).
public struct VolumeRequest: Record {
  /// Name by which tasks refer to it.
  public var name = ""
  /// `host` or `csi`.
  public var type = ""
  /// Name of the host volume, or id of the storage volume.
  public var source = ""
  /// Mount it read-only for every task.
  public var readOnly = false
  /// A replacement gets the same volume back.
  public var sticky = false
  /// How many may use it and how, such as `single-node-writer`.
  public var accessMode = ""
  /// `file-system` or `block-device`.
  public var attachmentMode = ""
  /// How the storage plugin mounts it.
  @Indirect public var mountOptions: CSIMountOptions?
  /// The allocation's index is appended to `source`: one volume for each.
  public var perAlloc = false
  /// A writer may move to any host volume of that name. Nomad's tools send `false` for a `Sticky` that is not set, so that field
  /// cannot say it.
  public var isInterchangeable: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// The name of the volume that the allocation with this number uses.
  public func source(forAllocation index: some BinaryInteger) -> String { perAlloc ? "\(source)[\(index)]" : source }

  /// Whether tasks may only read the volume, by `read_only` or by the access mode.
  public var onlyReads: Bool { readOnly || accessMode.hasSuffix("-reader-only") }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Name", &name)
    v.field(2, "Type", &type)
    v.field(3, "Source", &source)
    v.field(4, "ReadOnly", &readOnly)
    v.field(5, "Sticky", &sticky)
    v.field(6, "AccessMode", &accessMode)
    v.field(7, "AttachmentMode", &attachmentMode)
    v.field(8, "MountOptions", &_mountOptions)
    v.field(9, "PerAlloc", &perAlloc)
    v.field(280, "Interchangeable", &isInterchangeable.absentIfFalse, .omitEmpty)
  }
}

/// How a CSI volume is mounted.
public struct CSIMountOptions: Record {
  /// File system of the volume.
  public var fsType = ""
  /// Options of `mount`.
  public var mountFlags: [String] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "FSType", &fsType)
    v.field(2, "MountFlags", &mountFlags)
  }
}

/// Where a task sees a volume of its group (`volume_mount` block).
public struct VolumeMount: Record {
  /// Name of the group's volume.
  public var volume: String?
  /// Where the task sees it, an absolute path inside its root.
  public var destination: String?
  /// Read-only for this task; false by default.
  public var readOnly: Bool?
  /// `private` (the default), `host-to-task` or `bidirectional`.
  public var propagationMode: String?
  /// SELinux label of the mount, `z` or `Z`.
  public var seLinuxLabel: String?

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Volume", &volume)
    v.field(2, "Destination", &destination)
    v.field(3, "ReadOnly", &readOnly)
    v.field(4, "PropagationMode", &propagationMode)
    v.field(5, "SELinuxLabel", &seLinuxLabel)
  }
}

extension VolumeMount {
  /// Whether what the task mounts below the volume appears on the host.
  public var isBidirectional: Bool { propagationMode == "bidirectional" }

  /// Why a volume that is only read cannot be mounted so.
  public static let bidirectionalNeedsWriting: String =
    "propagation_mode \"bidirectional\" lets the task cover the volume's files on the host, but the volume is read-only; "
    + "use \"host-to-task\", or a volume that can be written"
}

extension TaskGroup {
  /// The volumes that a task or a sidecar mounts with bidirectional propagation.
  public var bidirectionalVolumes: [VolumeRequest] {
    let sidecars: [VolumeMount] = (services + tasks.flatMap(\.services)).flatMap {
      $0.connect?.sidecarTask?.volumeMounts ?? []
    }
    return (tasks.flatMap(\.volumeMounts) + sidecars).filter(\.isBidirectional).compactMap { volumes[$0.volume ?? ""] }
  }
}
