internal import Codec
internal import State
internal import Telemetry

/// The times that log entries take to apply, under the names of Nomad's entries.
struct EntryMetrics {
  private let all: TimerMetric = Metrics.timer("raft.fsm.apply")
  private var byName: [String: TimerMetric] = [:]

  mutating func record(_ entry: LogEntry, nanoseconds: Int64, at time: Int64) {
    all.record(nanoseconds: nanoseconds, at: time)
    guard let name = Self.name(of: entry) else { return }
    (byName[name] ?? makeTimer(name)).record(nanoseconds: nanoseconds, at: time)
  }

  /// What follows a space in a name is its `op` label.
  private mutating func makeTimer(_ name: String) -> TimerMetric {
    let parts: [Substring] = name.split(separator: " ")
    let timer: TimerMetric = Metrics.timer("nomad.fsm.\(parts[0])", parts.count > 1 ? ["op": String(parts[1])] : [:])
    byName[name] = timer
    return timer
  }

  /// Nil for an entry that Nomad lacks.
  private static func name(of entry: LogEntry) -> String? {
    switch entry {
    case .jobRegistration, .childJobLaunch: "register_job"
    case .jobDeregistration: "deregister_job"
    case .jobStability: "apply_job_stability"
    case .jobVersionTagging: "apply_job_version_tag"
    case .jobScaling: "upsert_scaling_event"
    case .nodeRegistration: "register_node"
    case .nodeDeregistration: "batch_deregister_node"
    case .nodeStatusUpdate: "node_status_update"
    case .nodeEligibilityUpdate: "node_eligibility_update"
    case .nodeDrainUpdate: "node_drain_update"
    case .evaluationUpdate: "update_eval"
    case .planResult: "apply_plan_results"
    case .allocationClientUpdates: "alloc_client_update"
    case .allocationTransitions: "alloc_update_desired_transition"
    case .deploymentStatusUpdates: "apply_deployment_status_update"
    case .deploymentPromotion: "apply_deployment_promotion"
    case .deploymentHealth: "apply_deployment_alloc_health"
    case .namespaceUpsert: "apply_namespace_upsert"
    case .namespaceDeletion: "apply_namespace_delete"
    case .quotaChange(let change): change.isDeletion ? "apply_quota_spec_delete" : "apply_quota_spec_upsert"
    case .nodePoolUpsert: "apply_node_pool_upsert"
    case .nodePoolDeletion: "apply_node_pool_delete"
    case .authMethodUpsert: "apply_acl_auth_method_upsert"
    case .authMethodDeletion: "apply_acl_auth_method_delete"
    case .bindingRuleUpsert: "apply_acl_binding_rule_upsert"
    case .bindingRuleDeletion: "apply_acl_binding_rule_delete"
    case .schedulerConfiguration: "apply_scheduler_config"
    case .autopilotConfiguration: "autopilot"
    case .csiVolumeUpsert: "apply_csi_volume_register"
    case .csiVolumeRemoval: "apply_csi_volume_deregister"
    case .csiClaimChange: "apply_csi_volume_claim"
    case .signingKeyChange: "apply_wrapped_root_key_upsert"
    case .hostVolumeChange(let change): change.volume == nil ? "apply_host_volume_delete" : "apply_host_volume_register"
    case .aclChange(let change): name(of: change)
    case .reaping(let reaping): name(of: reaping)
    case .variableChange(let change):
      switch change.operation {
      case .none: change.sealed == nil ? "apply_sv_operation delete" : "apply_sv_operation set"
      case .acquire: "apply_sv_operation lock-acquire"
      case .renew: "apply_sv_operation lock-renew"
      case .release: "apply_sv_operation lock-release"
      }
    default: nil
    }
  }

  private static func name(of change: ACLChange) -> String? {
    if change.bootstrapReset != nil { return "apply_acl_token_bootstrap" }
    if change.policy != nil { return "apply_acl_policy_upsert" }
    if !change.deletedPolicy.isEmpty { return "apply_acl_policy_delete" }
    if change.role != nil { return "apply_acl_role_upsert" }
    if !change.deletedRole.isNone { return "apply_acl_role_delete_by_id" }
    if change.token != nil { return "apply_acl_token_upsert" }
    return change.deletedToken.isNone && change.expiredBefore == nil ? nil : "apply_acl_token_delete"
  }

  /// One entry may collect several kinds of records. It is counted as the largest.
  private static func name(of reaping: Reaping) -> String {
    if !reaping.jobs.isEmpty { return "batch_deregister_job" }
    if !reaping.nodes.isEmpty { return "batch_deregister_node" }
    if !reaping.deployments.isEmpty { return "apply_deployment_delete" }
    return reaping.csiPlugins.isEmpty ? "delete_eval" : "apply_csi_plugin_delete"
  }
}
