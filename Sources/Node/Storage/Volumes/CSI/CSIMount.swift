internal import Codec
internal import Model

/// What the client's database has of a claim: enough to undo it without the servers, and no secrets.
struct CSIMountRecord: Record {
  var claim: CSIClaim = CSIClaim()
  var phase: CSIMountPhase = .claiming
  /// This and `externalID` are known from `staging` on.
  var pluginID: String = ""
  var externalID: String = ""

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Claim", &claim)
    v.field(2, "Phase", &phase)
    v.field(3, "PluginID", &pluginID)
    v.field(4, "ExternalID", &externalID)
  }

  var key: String { "\(claim.allocationID)/\(claim.volumeID)" }
  /// The same for all claims on one volume.
  var volumeKey: String { "\(claim.namespace)/\(claim.volumeID)" }

  private var usage: String {
    "\(claim.readOnly ? "ro" : "rw")-\(claim.capability.attachmentMode)-\(claim.capability.accessMode)"
  }

  /// Below the plugin's base directory, shared by the allocations that use the volume in the same way.
  var stagingPath: String {
    let namespace: String = CSIDirectory.component(claim.namespace)
    return "\(CSIDirectory.stagingName)/\(namespace)/\(CSIDirectory.component(claim.volumeID))/\(usage)"
  }

  /// Below the plugin's base directory.
  var targetPath: String {
    "\(CSIDirectory.targetsName)/\(claim.allocationID)/\(CSIDirectory.component(claim.volumeID))/\(usage)"
  }
}

/// A volume that tasks can mount.
struct PublishedCSIVolume: Sendable {
  /// On the host.
  let path: String
  /// The beginning of `path` that the plugin cannot turn into a link; nil for a plugin that sees the whole host anyway.
  let trustedPrefix: String?
  /// Nil if the plugin has put something there without mounting it.
  let fileSystem: String?
  /// Of a block device, its node in the host's /dev.
  let device: String?
}

/// A claim of this node. Only `CSIManager` uses it.
final class CSIMount {
  /// What the allocation that waits for the volume is told.
  enum Progress: Sendable {
    case waiting(String)
    case published(PublishedCSIVolume)
    case failed(String)
  }

  var record: CSIMountRecord
  /// What this agent has last written to the database.
  var stored: CSIMountRecord?
  /// The allocation has ended.
  var isEnding: Bool
  /// Takes the steps. It is cancelled only when the agent ends: a call that was abandoned might take effect after its
  /// undoing.
  var driver: Task<Void, Never>?
  /// The wait before the next attempt; cancelled by news.
  var pause: Task<Void, Never>?
  var progress: AsyncStream<Progress>.Continuation?

  init(_ record: CSIMountRecord) {
    self.record = record
    isEnding = record.phase.isUndoing
  }
}
