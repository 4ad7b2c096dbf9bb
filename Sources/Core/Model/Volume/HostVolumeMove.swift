public import Codec

/// A dynamic host volume on its way to another node.
///
/// The one log entry that begins `finishing` also changes the volume's node. Before it only the target's copy may be deleted, and
/// after it only the source's.
public struct HostVolumeMove: Record {
  /// How far a move has got.
  public enum Phase: String, ClosedText {
    /// The target copies while the tasks run.
    case copying
    /// The allocations that use the volume may not be stopped yet.
    case waiting
    /// The allocations stop, the source withdraws the volume, and the target copies what has changed.
    case switching
    /// The target offers the volume, and then the source deletes its copy.
    case finishing
    /// The move was given up: the source offers the volume again, and the target deletes its copy.
    case undoing

    /// Whether the move can still be given up.
    public var isReversible: Bool { self != .finishing && self != .undoing }
  }

  /// By it a node tells a late call about an earlier move. Volumes that move together have the same id.
  public var id: Identifier = .none
  /// The node that the volume leaves.
  public var source: Identifier = .none
  /// The node that it goes to.
  public var target: Identifier = .none
  /// How far it has got.
  public var phase: Phase = .copying
  /// It waits for no disruption budget and no batch work.
  public var isForced: Bool = false
  /// What the volume's files took when the move began; 0 if that is not known.
  public var sizeMB: Int = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Of a server to the source or the target, with the `DynamicHostVolume` → `HostVolumeOutcome`: the node does its part of the
  /// phase. It may be repeated. The code `invalid` says that this cannot help.
  public static let method: String = "HostVolume.Move"

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "ID", &id)
    v.field(2, "SourceNodeID", &source)
    v.field(3, "TargetNodeID", &target)
    v.field(4, "Phase", &phase)
    v.field(5, "Forced", &isForced)
    v.field(6, "SizeMB", &sizeMB, .omitEmpty)
  }
}

/// Opens the stream over which the target of a move, a backup or a restore copies the data.
public struct HostVolumeDataRequest: Record {
  /// Of the target to a server.
  public static let method: String = "HostVolume.Data"
  /// Of a server to the source.
  public static let methodOfNode: String = "HostVolume.DataOfNode"

  /// Who asks.
  public var nodeID: Identifier = .none
  /// Its secret; a call with another one is refused.
  public var secretID: Identifier = .none
  /// The volume's id.
  public var volume: Identifier = .none
  /// The id of the move or the transfer.
  public var move: Identifier = .none
  /// The source is to refuse unless it has withdrawn the volume. For a backup it freezes the writers instead.
  public var isFinal: Bool = false
  /// The volume's record if this is for its `transfer`. The server fills it in.
  public var transferring: DynamicHostVolume?

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "Volume", &volume)
    v.field(4, "Move", &move)
    v.field(5, "IsFinal", &isFinal)
    v.field(200, "Transferring", &transferring)
  }
}

extension DynamicHostVolume {
  /// Whether the built-in plugin has made it. A registered path can name that plugin too.
  public var isMovable: Bool {
    pluginID == "mkdir" && (hostPath.hasSuffix("/\(id)") || hostPath.hasSuffix("/\(id)/data"))
  }

  /// The disk that holds a volume of `mkdir` to its capacity; nil if it has none.
  package var geometry: DiskGeometry? {
    guard pluginID == "mkdir", parameters[Self.enforceCapacity] == "true" else { return nil }
    return DiskGeometry(limitBytes: UInt64(clamping: max(requestedCapacityMaxBytes, requestedCapacityMinBytes)))
  }
}
