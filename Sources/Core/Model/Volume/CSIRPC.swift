public import Codec

/// The RPC methods between servers and clients that are about CSI volumes.
public enum CSIRPC {
  /// Client to server: `CSIClaimRequest` → `CSIClaimResponse`. Repeated until the volume is attached.
  public static let claim: String = "CSI.Claim"
  /// Client to server: `CSIClaimRequest` → `CSIClaimResponse`. The node has nothing of the claim mounted.
  public static let release: String = "CSI.Release"
  /// Client to server: `CSIClaimRequest` without a claim → `CSIEndedClaims`.
  public static let endedClaims: String = "CSI.EndedClaims"
  /// Server to client: `CSIPluginRequest` → `CSIPluginResponse`.
  public static let callPlugin: String = "CSI.CallPlugin"
}

/// Names a claim of the node that asks.
public struct CSIClaimRequest: Record {
  /// Who asks.
  public var nodeID: Identifier = .none
  /// Its secret.
  public var secretID: Identifier = .none
  /// The volume's namespace.
  public var namespace: String = ""
  /// The volume.
  public var volumeID: String = ""
  /// The allocation that claims it.
  public var allocationID: Identifier = .none

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "NodeID", &nodeID)
    v.field(2, "SecretID", &secretID)
    v.field(3, "Namespace", &namespace)
    v.field(4, "VolumeID", &volumeID)
    v.field(5, "AllocationID", &allocationID)
  }
}

/// What a node needs to mount a volume, or why it may not.
public struct CSIClaimResponse: Record {
  /// With its secrets and mount options; nil unless the volume is attached.
  public var volume: CSIVolume?
  /// What the controller told the node plugin.
  public var publishContext: [String: String] = [:]
  /// The volume has grown, and its file system may not have.
  public var needsNodeExpansion: Bool = false
  /// Why `volume` is nil.
  public var problem: String = ""
  /// Asking again will not help.
  public var isRefused: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Volume", &volume)
    v.field(2, "PublishContext", &publishContext)
    v.field(3, "NeedsNodeExpansion", &needsNodeExpansion)
    v.field(4, "Problem", &problem)
    v.field(5, "IsRefused", &isRefused)
  }
}

/// The claims that a node holds for allocations that have ended.
public struct CSIEndedClaims: Record {
  /// In no particular order.
  public var claims: [CSIClaim] = []

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Claims", &claims)
  }
}

/// The calls of the CSI specification that servers have a client make.
public enum CSIOperation: String, ClosedText {
  case createVolume = "CreateVolume"
  case deleteVolume = "DeleteVolume"
  case validateVolume = "ValidateVolumeCapabilities"
  case listVolumes = "ListVolumes"
  case expandVolume = "ControllerExpandVolume"
  case attachVolume = "ControllerPublishVolume"
  case detachVolume = "ControllerUnpublishVolume"
  case createSnapshot = "CreateSnapshot"
  case deleteSnapshot = "DeleteSnapshot"
  case listSnapshots = "ListSnapshots"
  case expandOnNode = "NodeExpandVolume"
}

/// A call for a plugin that runs on the client. Each operation reads the fields that it needs.
public struct CSIPluginRequest: Record {
  /// What to call.
  public var operation: CSIOperation = .createVolume
  /// Always names the plugin and has the secrets to pass.
  public var volume: CSIVolume = CSIVolume()
  /// What to attach, detach or expand.
  public var claim: CSIClaim = CSIClaim()
  /// The log index at which an attach or detach was decided. A client refuses one older than it has seen.
  public var index: UInt64 = 0
  /// What to create or delete.
  public var snapshot: CSISnapshot = CSISnapshot()
  /// For lists; 0 for the plugin's choice.
  public var pageSize: Int = 0
  /// For lists.
  public var pageToken: String = ""

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// A call about `volume`.
  public init(_ operation: CSIOperation, _ volume: CSIVolume) { (self.operation, self.volume) = (operation, volume) }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Operation", &operation)
    v.field(2, "Volume", &volume)
    v.field(3, "Claim", &claim)
    v.field(4, "Index", &index)
    v.field(5, "Snapshot", &snapshot)
    v.field(6, "PageSize", &pageSize)
    v.field(7, "PageToken", &pageToken)
  }
}

/// A plugin's answer to a `CSIPluginRequest`.
public struct CSIPluginResponse: Record {
  /// Set if the call failed.
  public var failure: CSIFailure?
  /// The listed volumes, or the one that was created or expanded.
  public var volumes: [CSIExternalVolume] = []
  /// The listed snapshots, or the one that was created.
  public var snapshots: [CSISnapshot] = []
  /// Where the next page starts.
  public var nextToken: String = ""
  /// Of an attached volume.
  public var publishContext: [String: String] = [:]
  /// Of an expanded volume.
  public var needsNodeExpansion: Bool = false

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// The answer to a call that failed.
  public init(failure: CSIFailure) { self.failure = failure }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Failure", &failure)
    v.field(2, "Volumes", &volumes)
    v.field(3, "Snapshots", &snapshots)
    v.field(4, "NextToken", &nextToken)
    v.field(5, "PublishContext", &publishContext)
    v.field(6, "NeedsNodeExpansion", &needsNodeExpansion)
  }
}

/// A call to a plugin that failed.
public struct CSIFailure: Record {
  /// The call, the status and the plugin's own words.
  public var message: String = ""
  /// What the caller is to do.
  public var kind: Kind = .transient

  /// Every field at its default: zero, empty or absent.
  public init() {}

  /// A failure of one kind.
  public init(_ kind: Kind, _ message: String) { (self.kind, self.message) = (kind, message) }

  /// The status codes, grouped by the specification's recovery rules.
  public enum Kind: String, ClosedText {
    /// The plugin is away or busy, or the volume is not free yet: try again.
    case transient
    /// An error inside the plugin, which may not recur: try a few times.
    case unknown
    /// The volume or node does not exist.
    case notFound
    /// The same request will fail again.
    case permanent
  }

  /// Whether setting a volume up is given up after so many failures like this one. Undoing is never given up.
  public func isFinal(afterAttempts attempts: Int) -> Bool {
    switch kind {
    case .transient: false
    case .unknown: attempts >= 5
    case .notFound, .permanent: true
    }
  }

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Message", &message)
    v.field(2, "Kind", &kind)
  }
}

extension CSIFailure: Error {}
