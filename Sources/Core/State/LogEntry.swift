public import Codec
import Model

/// A change of the replicated state, as it stands in the Raft log.
///
/// Entries carry differences: a plan names allocations by ids, places and numbers, never whole jobs. In the log an entry
/// is its kind (`LogRecord.kind`), the leader's clock as eight little-endian bytes, and the `Binary` of its payload; new
/// fields take new tags, which older servers pass over. A server stops at a kind that it does not know, so a leader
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
  ///
  /// - 1: entry kinds 0 to 28.
  /// - 2: a Raft configuration can name servers that were removed. Release 0.1 reads up to this format.
  /// - 3: a stopped job keeps its source; a transition can have `migrateDisablePlacement`. Release 0.2 reads up to this format.
  /// - 4: all that release 0.2 cannot store. Release 0.3 reads up to this format.
  /// - 5: codes for why allocations and deployments end, the order of reports, clock corrections, disks, and when a dependency was tried again.
  ///   Release 0.4 reads up to this format.
  /// - 6: all that release 0.4 cannot store.
  /// - 7: all that release 0.5 cannot store.
  public static let newestFormat: UInt8 = 7

  /// The number that the log stores for this case.
  public var kind: UInt8 { identity.kind }

  /// The oldest log format whose readers can apply this entry.
  public var format: UInt8 { identity.format }

  /// A kind's number is never reused. A new kind needs a format that no release has read before: raise `newestFormat`. So does
  /// a new field that an older server must not ignore: name the newer format when the payload has that field.
  private var identity: (kind: UInt8, format: UInt8) {
    switch self {
    case .noOperation: (kind: 0, format: 1)
    case .jobRegistration(let value) where value.job.usesLeaderOrCheckpoints: (kind: 1, format: 5)
    case .jobRegistration(let value) where value.job.setsPreparationMode: (kind: 1, format: 5)
    case .jobRegistration(let value) where value.job.usesReplacementOptions: (kind: 1, format: 5)
    case .jobRegistration(let value)
    where value.forcesVersion || value.job.hasPinnedImages || value.job.usesBatchOptions: (kind: 1, format: 4)
    case .jobRegistration(let value) where value.job.multiregion != nil: (kind: 1, format: 3)
    case .jobRegistration(let value):
      (kind: 1, format: value.job.usesCSI || value.job.taskGroups.contains(where: \.needsConsulServices) ? 3 : 1)
    case .jobDeregistration(let value): (kind: 2, format: value.keepsSubmission ? 3 : 1)
    case .jobStability: (kind: 3, format: 1)
    case .jobVersionTagging: (kind: 4, format: 1)
    case .nodeRegistration: (kind: 5, format: 1)
    case .nodeDeregistration(let value): (kind: 6, format: value.revokedUntil == nil ? 1 : 7)
    case .nodeStatusUpdate: (kind: 7, format: 1)
    case .nodeEligibilityUpdate: (kind: 8, format: 1)
    case .nodeDrainUpdate: (kind: 9, format: 1)
    case .evaluationUpdate: (kind: 10, format: 1)
    case .planResult(let value) where value.booksDiskOverhead: (kind: 11, format: 6)
    case .planResult(let value) where !value.rollouts.isEmpty: (kind: 11, format: 6)
    case .planResult(let value) where value.needsFormat5: (kind: 11, format: 5)
    case .planResult(let value) where value.dependencies != nil || !value.gangVariables.isEmpty: (kind: 11, format: 4)
    case .planResult(let value): (kind: 11, format: value.placements.contains(where: \.isStandby) ? 4 : 1)
    case .templateOrders(let value) where value.keepsDecisions || !value.triedWhileDown.isEmpty: (kind: 79, format: 6)
    case .templateOrders(let value): (kind: 79, format: value.needsFormat5 ? 5 : 4)
    case .diskChange: (kind: 86, format: 5)
    case .allocationClientUpdates(let value) where value.updates.contains(where: \.needsFormat5): (kind: 12, format: 5)
    case .allocationClientUpdates(let value): (kind: 12, format: value.updates.contains { $0.condition != nil } ? 4 : 1)
    case .allocationTransitions(let value) where value.grantsRestart != nil: (kind: 13, format: 6)
    case .allocationTransitions(let value)
    where value.transition.maxParallel != nil || value.transition.targetNodeID != nil: (kind: 13, format: 5)
    case .allocationTransitions(let value) where value.transition.prepare != nil: (kind: 13, format: 4)
    case .allocationTransitions(let value): (kind: 13, format: value.transition.migrateDisablePlacement == nil ? 1 : 3)
    case .deploymentStatusUpdates(let value) where value.updates.contains(where: \.needsFormat5): (kind: 14, format: 5)
    case .deploymentStatusUpdates(let value): (kind: 14, format: value.updates.allSatisfy(\.failures.isEmpty) ? 1 : 4)
    case .deploymentPromotion: (kind: 15, format: 1)
    case .deploymentHealth(let value) where value.update?.needsFormat5 == true: (kind: 16, format: 5)
    case .deploymentHealth(let value): (kind: 16, format: value.update?.failures.isEmpty == false ? 4 : 1)
    case .hostVolumeChange(let value) where value.volume?.move?.sizeMB ?? 0 != 0: (kind: 66, format: 6)
    case .hostVolumeChange(let value): (kind: 66, format: value.volume?.needsFormat5 == true ? 5 : 3)
    case .namespaceUpsert(let value) where value.namespaces.contains(where: \.needsFormat5): (kind: 17, format: 5)
    case .namespaceUpsert(let value): (kind: 17, format: value.namespaces.contains(where: \.hasLimits) ? 4 : 1)
    case .quotaChange(let value): (kind: 80, format: value.quota.needsFormat5 ? 5 : 4)
    case .namespaceDeletion: (kind: 18, format: 1)
    case .aclChange: (kind: 29, format: 3)
    case .replication(let value)
    where value.upserts.namespaces.contains(where: \.needsFormat5)
      || value.upserts.quotas.contains(where: \.needsFormat5):
      (kind: 78, format: 5)
    // An older server drops a pool's `nodeIdentityTTL`, which the next leader that knows it copies again.
    case .replication(let value):
      (kind: 78, format: !value.upserts.quotas.isEmpty || value.upserts.namespaces.contains(where: \.hasLimits) ? 4 : 3)
    case .nodePoolUpsert(let value):
      (kind: 19, format: value.pools.contains { $0.nodeIdentityTTL != .zero } ? 4 : 1)
    case .nodePoolDeletion: (kind: 20, format: 1)
    case .authMethodUpsert: (kind: 40, format: 3)
    case .authMethodDeletion: (kind: 41, format: 3)
    case .bindingRuleUpsert: (kind: 42, format: 3)
    case .bindingRuleDeletion: (kind: 43, format: 3)
    case .schedulerConfiguration(let value): (kind: 21, format: value.configuration.batchQueue == nil ? 1 : 4)
    case .reaping: (kind: 22, format: 1)
    case .childJobLaunch: (kind: 23, format: 1)
    case .jobScaling: (kind: 24, format: 1)
    case .clusterScaling: (kind: 67, format: 3)
    case .csiVolumeUpsert: (kind: 53, format: 3)
    case .csiVolumeRemoval: (kind: 54, format: 3)
    case .csiClaimChange: (kind: 55, format: 3)
    case .runRecording: (kind: 63, format: 3)
    case .variableChange(let value) where value.needsFormat5: (kind: 25, format: 5)
    case .variableChange(let value): (kind: 25, format: value.keepsModifyIndex ? 4 : 1)
    case .signingKeyChange: (kind: 47, format: 3)
    case .trustChange: (kind: 165, format: 7)
    case .meshAuthorityChange: (kind: 71, format: 3)
    case .intentionChange: (kind: 72, format: 3)
    case .autopilotConfiguration: (kind: 26, format: 1)
    case .clockCorrection: (kind: 85, format: 5)
    case .clusterNaming: (kind: 170, format: 7)
    case .restorePiece: (kind: 27, format: 1)
    case .restoreEnd: (kind: 28, format: 1)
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
