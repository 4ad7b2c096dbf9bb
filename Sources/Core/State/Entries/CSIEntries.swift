// Entries about CSI volumes and their claims. Secrets are encrypted before they get here.

public import Codec
public import Model

/// A CSI volume as the state keeps it.
public struct StoredCSIVolume: Record {
  /// Without secrets and mount flags.
  public var volume: CSIVolume = CSIVolume()
  /// The secrets and mount flags, encrypted; nil if there are none.
  public var sealed: Blob?
  /// Whether `sealed` has mount flags.
  public var hasMountFlags: Bool = false
  /// The controller has expanded it, and nodes are to expand its file system when they mount it.
  public var needsNodeExpansion: Bool = false
  /// The storage provider is being asked to delete it, so it takes no claims.
  public var isDeleting: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Its key in the state.
  public var key: CSIVolumeKey { CSIVolumeKey(volume.namespace, volume.id) }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Volume", &volume)
    v.field(2, "Sealed", &sealed)
    v.field(3, "HasMountFlags", &hasMountFlags)
    v.field(4, "NeedsNodeExpansion", &needsNodeExpansion)
    v.field(5, "IsDeleting", &isDeleting)
  }
}

/// Registers a CSI volume, or changes it.
public struct CSIVolumeUpsert: Record {
  /// The volume as it is to be.
  public var stored: StoredCSIVolume = StoredCSIVolume()
  /// The modify index that it must have now; 0 if it must not exist.
  public var expectedIndex: UInt64 = 0

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Replaces the volume that `stored` was copied from.
  public init(_ stored: StoredCSIVolume) { (self.stored, expectedIndex) = (stored, stored.volume.modifyIndex) }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Stored", &stored)
    v.field(2, "ExpectedIndex", &expectedIndex)
  }
}

/// Deregisters a CSI volume that has no claims.
public struct CSIVolumeRemoval: Record {
  /// The volume's namespace.
  public var namespace: String = ""
  /// The volume.
  public var volumeID: String = ""
  /// Drops the claims of allocations that have ended, without detaching anything.
  public var isForced: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Namespace", &namespace)
    v.field(2, "VolumeID", &volumeID)
    v.field(3, "IsForced", &isForced)
  }
}

/// Moves a claim on.
public struct CSIClaimChange: Record {
  /// What has happened.
  public var event: Event = .requested
  /// Names the claim, and has the fields that the event sets.
  public var claim: CSIClaim = CSIClaim()

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// An event of `claim`.
  public init(_ event: Event, _ claim: CSIClaim) { (self.event, self.claim) = (event, claim) }

  /// An event that does not fit the claim's state is late or repeated, and changes nothing.
  public enum Event: String, ClosedText {
    /// The node asks for the volume. Sets `externalNodeID`; refused while another claim is in the way.
    case requested
    /// The controller has attached the volume. Sets `publishContext`.
    case attached
    /// The controller has failed. Sets `problem` and `hasFailed`.
    case failed
    /// The node has nothing mounted, or an operator says so.
    case unpublished
    /// The controller has detached the volume.
    case detached
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Event", &event)
    v.field(2, "Claim", &claim)
  }
}
