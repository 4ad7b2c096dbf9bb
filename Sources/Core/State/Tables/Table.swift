/// The tables whose last change is tracked, for blocking queries on lists. The numbers are stored in snapshots.
public enum Table: UInt8, CaseIterable, Sendable {
  case nodes = 1, jobs, jobVersions, evaluations, allocations, deployments, namespaces, nodePools
  case schedulerConfiguration, jobSummaries, variables, services
  case aclPolicies = 20, aclRoles, aclTokens, oneTimeTokens
  case authMethods = 27, bindingRules
  case signingKeys = 32
  case clusterCAs = 60, revocations
  case meshAuthorities = 48, intentions
  case quotas = 52
  case disks = 53
  case catalog = 35
  case csiVolumes = 36, csiClaims, csiPlugins
  case runs = 41
  case clusterScalings = 45
  case hostVolumes = 43, hostVolumeClaims
}

extension Table {
  /// The tables that have rows of their own, in snapshot order: a table comes after those that its indexes depend on.
  static let stored: [any StateTable.Type] = [
    HostVolumeTable.self, HostVolumeClaimTable.self,
    NamespaceTable.self, NodePoolTable.self, NodeTable.self, JobTable.self, EvaluationTable.self, DeploymentTable.self,
    CSIVolumeTable.self, CSIClaimTable.self, CSIPluginTable.self,
    VariableTable.self, AllocationTable.self,
    ClusterScalingTable.self,
    ACLPolicyTable.self, ACLRoleTable.self, ACLTokenTable.self, OneTimeTokenTable.self,
    AuthMethodTable.self, BindingRuleTable.self,
    ClusterCATable.self, RevocationTable.self,
    SigningKeyTable.self, MeshAuthorityTable.self, IntentionTable.self,
    RunTable.self, QuotaTable.self, DiskTable.self,
  ]
}

extension StateReader {
  /// The number of rows in each stored table, sorted by the table's name.
  public var rowCounts: [(kind: String, count: Int)] {
    Table.stored.map { (kind: $0.name, count: $0.count(in: self)) }.sorted { $0.kind < $1.kind }
  }
}
