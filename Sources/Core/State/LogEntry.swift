public import Codec
import Model

/// A change of the replicated state, as it stands in the Raft log.
///
/// Entries carry differences: a plan names allocations by ids, places and numbers, never whole jobs. In the log an entry
/// is its kind (`LogRecord.kind`), the leader's clock as eight little-endian bytes, and the `Binary` of its payload; new
/// fields take new tags, which a server passes over if it does not know them. A server stops at a kind that it does not know, so a leader
/// proposes an entry only when all servers read its `format`.
///
/// What comes often is small and lies in the entry itself; the large payloads lie behind a reference, as every entry would
/// be moved about with room for them.
public enum LogEntry: Sendable, Equatable {
  /// Changes nothing: a new leader's first entry, a barrier.
  case noOperation
  indirect case jobRegistration(JobRegistration)
  indirect case jobDeregistration(JobDeregistration)
  indirect case jobStability(JobStability)
  indirect case jobVersionTagging(JobVersionTagging)
  indirect case nodeRegistration(NodeRegistration)
  indirect case nodeDeregistration(NodeDeregistration)
  case nodeStatusUpdate(NodeStatusUpdate)
  indirect case nodeEligibilityUpdate(NodeEligibilityUpdate)
  indirect case nodeDrainUpdate(NodeDrainUpdate)
  case evaluationUpdate(EvaluationUpdate)
  indirect case planResult(PlanResult)
  case allocationClientUpdates(AllocationClientUpdates)
  case allocationTransitions(AllocationTransitions)
  indirect case templateOrders(TemplateOrders)
  indirect case diskChange(DiskChange)
  indirect case deploymentStatusUpdates(DeploymentStatusUpdates)
  indirect case deploymentPromotion(DeploymentPromotion)
  indirect case deploymentHealth(DeploymentHealth)
  indirect case hostVolumeChange(HostVolumeChange)
  indirect case namespaceUpsert(NamespaceUpsert)
  indirect case namespaceDeletion(NamespaceDeletion)
  indirect case quotaChange(QuotaChange)
  indirect case aclChange(ACLChange)
  indirect case replication(ReplicationChange)
  indirect case nodePoolUpsert(NodePoolUpsert)
  indirect case nodePoolDeletion(NodePoolDeletion)
  indirect case authMethodUpsert(AuthMethodUpsert)
  indirect case authMethodDeletion(AuthMethodDeletion)
  indirect case bindingRuleUpsert(BindingRuleUpsert)
  indirect case bindingRuleDeletion(BindingRuleDeletion)
  indirect case schedulerConfiguration(SchedulerConfigurationUpdate)
  indirect case reaping(Reaping)
  indirect case childJobLaunch(ChildJobLaunch)
  indirect case jobScaling(JobScaling)
  indirect case clusterScaling(ClusterScalingUpdate)
  indirect case csiVolumeUpsert(CSIVolumeUpsert)
  indirect case csiVolumeRemoval(CSIVolumeRemoval)
  indirect case csiClaimChange(CSIClaimChange)
  indirect case runRecording(RunRecording)
  indirect case variableChange(VariableChange)
  indirect case signingKeyChange(SigningKeyChange)
  indirect case trustChange(TrustChange)
  indirect case meshAuthorityChange(MeshAuthorityChange)
  indirect case intentionChange(IntentionChange)
  indirect case autopilotConfiguration(AutopilotConfigurationUpdate)
  indirect case clockCorrection(ClockCorrection)
  case clusterNaming(ClusterNaming)
  indirect case restorePiece(RestorePiece)
  indirect case restoreEnd(RestoreEnd)

  /// The newest log format that this version reads and writes.
  public static let newestFormat: UInt8 = 7

  /// The oldest log format whose readers can apply this entry.
  ///
  /// A new kind needs a format that no release has read before, and so does a new field that a server must not ignore. Raise
  /// `newestFormat`, and return it here for the entries that have the kind or the field.
  public var format: UInt8 {
    switch self {
    case .trustChange, .clusterNaming: 7
    case .nodeDeregistration(let value) where value.revokedUntil != nil: 7
    case .planResult(let plan) where plan.records != nil || plan.templateOrders != nil: JobRecords.logFormat
    case .jobRegistration(let value) where value.job.needsFormat7: 7
    case .hostVolumeChange(let value) where value.volume?.usesBackups == true: 7
    default: releasedFormat
    }
  }

  /// The number that the log stores for this case. It is never reused.
  public var kind: UInt8 {
    switch self {
    case .noOperation: 0
    case .jobRegistration: 1
    case .jobDeregistration: 2
    case .jobStability: 3
    case .jobVersionTagging: 4
    case .nodeRegistration: 5
    case .nodeDeregistration: 6
    case .nodeStatusUpdate: 7
    case .nodeEligibilityUpdate: 8
    case .nodeDrainUpdate: 9
    case .evaluationUpdate: 10
    case .planResult: 11
    case .templateOrders: 79
    case .diskChange: 86
    case .allocationClientUpdates: 12
    case .allocationTransitions: 13
    case .deploymentStatusUpdates: 14
    case .deploymentPromotion: 15
    case .deploymentHealth: 16
    case .hostVolumeChange: 66
    case .namespaceUpsert: 17
    case .quotaChange: 80
    case .namespaceDeletion: 18
    case .aclChange: 29
    case .replication: 78
    case .nodePoolUpsert: 19
    case .nodePoolDeletion: 20
    case .authMethodUpsert: 40
    case .authMethodDeletion: 41
    case .bindingRuleUpsert: 42
    case .bindingRuleDeletion: 43
    case .schedulerConfiguration: 21
    case .reaping: 22
    case .childJobLaunch: 23
    case .jobScaling: 24
    case .clusterScaling: 67
    case .csiVolumeUpsert: 53
    case .csiVolumeRemoval: 54
    case .csiClaimChange: 55
    case .runRecording: 63
    case .variableChange: 25
    case .signingKeyChange: 47
    case .meshAuthorityChange: 71
    case .intentionChange: 72
    case .autopilotConfiguration: 26
    case .clockCorrection: 85
    case .restorePiece: 27
    case .restoreEnd: 28
    case .trustChange: 165
    case .clusterNaming: 170
    }
  }

  /// The bytes for the log.
  /// - Parameter time: the leader's clock, which every server then applies the entry with.
  public func encoded(at time: Timestamp) -> [UInt8] {
    // Room for most: an array that is full is copied to one of twice its size, which stays in the log's cache.
    var writer = BinaryWriter(reserve: 384)
    writer.fixed64(UInt64(bitPattern: time.nanoseconds))
    func payload<Payload: Record>(_ value: Payload) -> [UInt8] {
      var copy = value
      copy.visit(&writer)
      return writer.bytes
    }
    return switch self {
    case .noOperation: writer.bytes
    case .jobRegistration(let value): payload(value)
    case .jobDeregistration(let value): payload(value)
    case .jobStability(let value): payload(value)
    case .jobVersionTagging(let value): payload(value)
    case .nodeRegistration(let value): payload(value)
    case .nodeDeregistration(let value): payload(value)
    case .nodeStatusUpdate(let value): payload(value)
    case .nodeEligibilityUpdate(let value): payload(value)
    case .nodeDrainUpdate(let value): payload(value)
    case .evaluationUpdate(let value): payload(value)
    case .planResult(let value): payload(value)
    case .templateOrders(let value): payload(value)
    case .diskChange(let value): payload(value)
    case .allocationClientUpdates(let value): payload(value)
    case .allocationTransitions(let value): payload(value)
    case .deploymentStatusUpdates(let value): payload(value)
    case .deploymentPromotion(let value): payload(value)
    case .deploymentHealth(let value): payload(value)
    case .hostVolumeChange(let value): payload(value)
    case .namespaceUpsert(let value): payload(value)
    case .namespaceDeletion(let value): payload(value)
    case .quotaChange(let value): payload(value)
    case .aclChange(let value): payload(value)
    case .replication(let value): payload(value)
    case .nodePoolUpsert(let value): payload(value)
    case .nodePoolDeletion(let value): payload(value)
    case .authMethodUpsert(let value): payload(value)
    case .authMethodDeletion(let value): payload(value)
    case .bindingRuleUpsert(let value): payload(value)
    case .bindingRuleDeletion(let value): payload(value)
    case .schedulerConfiguration(let value): payload(value)
    case .reaping(let value): payload(value)
    case .childJobLaunch(let value): payload(value)
    case .jobScaling(let value): payload(value)
    case .clusterScaling(let value): payload(value)
    case .csiVolumeUpsert(let value): payload(value)
    case .csiVolumeRemoval(let value): payload(value)
    case .csiClaimChange(let value): payload(value)
    case .runRecording(let value): payload(value)
    case .variableChange(let value): payload(value)
    case .signingKeyChange(let value): payload(value)
    case .trustChange(let value): payload(value)
    case .meshAuthorityChange(let value): payload(value)
    case .intentionChange(let value): payload(value)
    case .autopilotConfiguration(let value): payload(value)
    case .clockCorrection(let value): payload(value)
    case .clusterNaming(let value): payload(value)
    case .restorePiece(let value): payload(value)
    case .restoreEnd(let value): payload(value)
    }
  }

  /// Reads what `encoded` wrote. Throws for bytes that are none and for a kind that this version does not know.
  public static func decode(kind: UInt8, bytes: [UInt8]) throws(CodecError) -> (entry: LogEntry, time: Timestamp) {
    guard bytes.count >= 8 else { throw CodecError(offset: 0, problem: "a log entry of \(bytes.count) bytes") }
    let bits = (0..<8).reduce(UInt64(0)) { $0 | UInt64(bytes[$1]) << UInt64(8 * $1) }
    let time = Timestamp(nanoseconds: Int64(bitPattern: bits))
    func payload<Payload: Record>(_ make: (Payload) -> LogEntry) throws(CodecError) -> LogEntry {
      make(try Binary.decode(Payload.self, from: bytes, range: 8..<bytes.count))
    }
    let entry: LogEntry =
      switch kind {
      case 0: .noOperation
      case 1: try payload(LogEntry.jobRegistration)
      case 2: try payload(LogEntry.jobDeregistration)
      case 3: try payload(LogEntry.jobStability)
      case 4: try payload(LogEntry.jobVersionTagging)
      case 5: try payload(LogEntry.nodeRegistration)
      case 6: try payload(LogEntry.nodeDeregistration)
      case 7: try payload(LogEntry.nodeStatusUpdate)
      case 8: try payload(LogEntry.nodeEligibilityUpdate)
      case 9: try payload(LogEntry.nodeDrainUpdate)
      case 10: try payload(LogEntry.evaluationUpdate)
      case 11: try payload(LogEntry.planResult)
      case 12: try payload(LogEntry.allocationClientUpdates)
      case 13: try payload(LogEntry.allocationTransitions)
      case 79: try payload(LogEntry.templateOrders)
      case 86: try payload(LogEntry.diskChange)
      case 14: try payload(LogEntry.deploymentStatusUpdates)
      case 15: try payload(LogEntry.deploymentPromotion)
      case 16: try payload(LogEntry.deploymentHealth)
      case 66: try payload(LogEntry.hostVolumeChange)
      case 17: try payload(LogEntry.namespaceUpsert)
      case 18: try payload(LogEntry.namespaceDeletion)
      case 80: try payload(LogEntry.quotaChange)
      case 29: try payload(LogEntry.aclChange)
      case 78: try payload(LogEntry.replication)
      case 19: try payload(LogEntry.nodePoolUpsert)
      case 20: try payload(LogEntry.nodePoolDeletion)
      case 40: try payload(LogEntry.authMethodUpsert)
      case 41: try payload(LogEntry.authMethodDeletion)
      case 42: try payload(LogEntry.bindingRuleUpsert)
      case 43: try payload(LogEntry.bindingRuleDeletion)
      case 21: try payload(LogEntry.schedulerConfiguration)
      case 22: try payload(LogEntry.reaping)
      case 23: try payload(LogEntry.childJobLaunch)
      case 24: try payload(LogEntry.jobScaling)
      case 67: try payload(LogEntry.clusterScaling)
      case 53: try payload(LogEntry.csiVolumeUpsert)
      case 54: try payload(LogEntry.csiVolumeRemoval)
      case 55: try payload(LogEntry.csiClaimChange)
      case 63: try payload(LogEntry.runRecording)
      case 25: try payload(LogEntry.variableChange)
      case 47: try payload(LogEntry.signingKeyChange)
      case 165: try payload(LogEntry.trustChange)
      case 71: try payload(LogEntry.meshAuthorityChange)
      case 72: try payload(LogEntry.intentionChange)
      case 26: try payload(LogEntry.autopilotConfiguration)
      case 85: try payload(LogEntry.clockCorrection)
      case 170: try payload(LogEntry.clusterNaming)
      case 27: try payload(LogEntry.restorePiece)
      case 28: try payload(LogEntry.restoreEnd)
      default:
        throw CodecError(
          offset: 0, problem: "log entry kind \(kind) is unknown: a newer serai wrote it; start that version")
      }
    return (entry, time)
  }
}
