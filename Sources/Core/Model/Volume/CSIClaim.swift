public import Codec

/// Who may use a CSI volume at the same time.
public enum CSIAccessMode: String, CaseIterable, Sendable {
  case singleNodeReaderOnly = "single-node-reader-only"
  case singleNodeWriter = "single-node-writer"
  case multiNodeReaderOnly = "multi-node-reader-only"
  case multiNodeSingleWriter = "multi-node-single-writer"
  case multiNodeMultiWriter = "multi-node-multi-writer"

  /// Whether nobody may write.
  public var isReadOnly: Bool { self == .singleNodeReaderOnly || self == .multiNodeReaderOnly }
  /// Whether a writer relies on being the only one.
  public var isSingleWriter: Bool { self == .singleNodeWriter || self == .multiNodeSingleWriter }
}

/// How far a claim has got. It only moves forward, and is removed at the end.
public enum CSIClaimState: String, ClosedText {
  /// The allocation is placed, and its node has not been given the volume.
  case reserved
  /// The controller is to attach the volume to the node.
  case attaching
  /// The node may mount the volume.
  case attached
  /// The node has unmounted the volume or is lost, and the controller is to detach it.
  case detaching
}

/// An allocation's use of a CSI volume, from its placement until the volume is detached.
public struct CSIClaim: Record {
  /// That of the volume and of the job.
  public var namespace: String = ""
  /// The volume.
  public var volumeID: String = ""
  /// The allocation, which may be gone before the claim.
  public var allocationID: Identifier = .none
  /// The allocation's node.
  public var nodeID: Identifier = .none
  /// The storage provider's id of that node, once the node has asked for the volume.
  public var externalNodeID: String = ""
  /// The modes of the job's `volume` block.
  public var capability: CSIVolumeCapability = CSIVolumeCapability()
  /// Whether the allocation only reads.
  public var readOnly: Bool = false
  /// How far it has got.
  public var state: CSIClaimState = .reserved
  /// Whether a controller attaches and detaches the volume.
  public var needsAttach: Bool = false
  /// What the controller told the node plugin.
  public var publishContext: [String: String] = [:]
  /// Why the controller's last attempt failed. The API also says here that the claim waits for a lost node.
  public var problem: String = ""
  /// The controller will not be asked to attach the volume again.
  public var hasFailed: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Whether the node has, or may have, access to the volume.
  public var isHeld: Bool { state != .reserved }

  /// Whether the access mode of either claim rules the other one out.
  public func conflicts(with other: CSIClaim) -> Bool { excludes(other) || other.excludes(self) }

  private func excludes(_ other: CSIClaim) -> Bool {
    switch CSIAccessMode(rawValue: capability.accessMode) {
    case .multiNodeMultiWriter: false
    case .multiNodeSingleWriter: !readOnly && !other.readOnly
    case .multiNodeReaderOnly: !other.readOnly
    case .singleNodeReaderOnly, .singleNodeWriter, nil: true
    }
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespace", &namespace)
    v.field(2, "VolumeID", &volumeID)
    v.field(3, "AllocationID", &allocationID)
    v.field(4, "NodeID", &nodeID)
    v.field(5, "ExternalNodeID", &externalNodeID)
    v.field(6, "Capability", &capability)
    v.field(7, "ReadOnly", &readOnly)
    v.field(8, "State", &state)
    v.field(9, "NeedsAttach", &needsAttach, .binaryOnly)
    v.field(10, "PublishContext", &publishContext, .binaryOnly)
    v.field(11, "Problem", &problem)
    v.field(12, "HasFailed", &hasFailed)
  }
}

extension VolumeRequest {
  /// The volume that the allocation with this number gets.
  public func source(forAllocation index: Int) -> String { perAlloc ? "\(source)[\(index)]" : source }
}

extension TaskGroup {
  /// The claims of the allocation with this number, by volume id and without allocation and node. Blocks with the same
  /// source share one.
  public func csiClaims(namespace: String, index: Int) -> [CSIClaim] {
    var claims: [String: CSIClaim] = [:]
    for (_, request) in volumes.sorted(by: { $0.key < $1.key }) where request.type == "csi" {
      var claim = CSIClaim()
      claim.namespace = namespace
      claim.volumeID = request.source(forAllocation: index)
      claim.capability = CSIVolumeCapability(accessMode: request.accessMode, attachmentMode: request.attachmentMode)
      let onlyReads: Bool = request.readOnly || CSIAccessMode(rawValue: request.accessMode)?.isReadOnly == true
      claim.readOnly = onlyReads && claims[claim.volumeID]?.readOnly != false
      claims[claim.volumeID] = claim
    }
    return claims.values.sorted { $0.volumeID.utf8.lexicographicallyPrecedes($1.volumeID.utf8) }
  }

  /// The mount options that the allocation with this number gives for a CSI volume.
  public func csiMountOptions(volume: String, index: Int) -> CSIMountOptions? {
    volumes.values.first { $0.type == "csi" && $0.source(forAllocation: index) == volume }?.mountOptions
  }
}
