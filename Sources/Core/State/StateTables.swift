public import Codec
public import Model

/// The fields of `StateReader` that hold references, which it documents. Inline, each copy of a reader would retain them all.
///
/// A key path for writing must begin here. One through the reader's accessors would change a copy of the table.
@usableFromInline struct StateTables: Sendable {
  /// `@unchecked Sendable`: only `StateReader.tables` changes it, and only while it has the one reference. That also makes checks
  /// of exclusive access needless.
  @usableFromInline final class Storage: @unchecked Sendable {
    @exclusivity(unchecked) @usableFromInline var tables: StateTables

    init(_ tables: StateTables) { self.tables = tables }
  }

  @usableFromInline typealias IdentifierSet = StateReader.IdentifierSet
  @usableFromInline typealias Nothing = StateReader.Nothing

  var tableIndexes: [UInt64] = []
  @usableFromInline var nodes: OrderedTable<Identifier, Shared<Node>> = .init()
  @usableFromInline var jobs: OrderedTable<JobKey, StoredJob> = .init()
  @usableFromInline var evaluations: OrderedTable<Identifier, Shared<Evaluation>> = .init()
  @usableFromInline var allocations: OrderedTable<Identifier, Shared<StoredAllocation>> = .init()
  @usableFromInline var disks: OrderedTable<DiskKey, Shared<InstanceDisk>> = .init()
  var runs: OrderedTable<RunKey, Shared<TaskRun>> = .init()
  var runIndexes: RunIndexes = .init()
  @usableFromInline var clusterScalings: OrderedTable<Name, Shared<ClusterScaling>> = .init()
  @usableFromInline var deployments: OrderedTable<Identifier, Shared<Deployment>> = .init()
  @usableFromInline var csiVolumes: OrderedTable<CSIVolumeKey, Shared<StoredCSIVolume>> = .init()
  @usableFromInline var csiClaims: OrderedTable<CSIClaimKey, Shared<CSIClaim>> = .init()
  @usableFromInline var csiPlugins: OrderedTable<Name, Shared<StoredCSIPlugin>> = .init()
  var csiPluginUsers: OrderedTable<Name, CSIPluginUsers> = .init()
  @usableFromInline var scaledJobs: OrderedTable<Identifier, JobKey> = .init()
  var csiClaimsByNode: OrderedTable<Identifier, OrderedTable<CSIClaimKey, Nothing>> = .init()
  @usableFromInline var namespaces: OrderedTable<Name, Shared<Namespace>> = .init()
  @usableFromInline var quotas: OrderedTable<Name, Shared<QuotaSpec>> = .init()
  var quotaUse: OrderedTable<Name, QuotaUse> = .init()
  var listedNames: ListedNames = .init()
  var unlistedServices: OrderedTable<Name, IdentifierSet> = .init()
  var meshNames: OrderedTable<Name, [String: Int]> = .init()
  @usableFromInline var nodePools: OrderedTable<Name, Shared<NodePool>> = .init()
  @usableFromInline var aclPolicies: OrderedTable<Name, Shared<ACLPolicy>> = .init()
  @usableFromInline var aclRoles: OrderedTable<Identifier, Shared<ACLRole>> = .init()
  @usableFromInline var aclTokens: OrderedTable<Identifier, Shared<ACLToken>> = .init()
  var aclTokensBySecret: OrderedTable<SecretKey, Shared<ACLToken>> = .init()
  @usableFromInline var oneTimeTokens: OrderedTable<Identifier, Shared<OneTimeToken>> = .init()
  @usableFromInline var authMethods: OrderedTable<Name, Shared<AuthMethod>> = .init()
  @usableFromInline var bindingRules: OrderedTable<Identifier, Shared<BindingRule>> = .init()
  @usableFromInline var hostVolumes: OrderedTable<Identifier, Shared<DynamicHostVolume>> = .init()
  @usableFromInline var hostVolumeClaims: OrderedTable<Identifier, Shared<HostVolumeClaim>> = .init()
  var hostVolumesByDestination: OrderedTable<Identifier, IdentifierSet> = .init()
  var hostVolumeClaimsByInstance: OrderedTable<DiskKey, IdentifierSet> = .init()
  @usableFromInline var variables: OrderedTable<VariableKey, Shared<StoredVariable>> = .init()
  @usableFromInline var signingKeys: OrderedTable<Identifier, Shared<StoredSigningKey>> = .init()
  @usableFromInline var meshAuthorities: OrderedTable<Identifier, Shared<MeshAuthority>> = .init()
  var clusterCAs: OrderedTable<Identifier, Shared<StoredClusterCA>> = .init()
  var revocations: OrderedTable<Identifier, Shared<Revocation>> = .init()
  @usableFromInline var intentions: OrderedTable<Name, Shared<Intention>> = .init()
  @usableFromInline var schedulerConfiguration: SchedulerConfiguration
  var staged: StagedRestore?
  var changedAutopilotConfiguration: AutopilotConfiguration?
  @usableFromInline var allocationsByNode: OrderedTable<Identifier, IdentifierSet> = .init()
  @usableFromInline var allocationsByJob: OrderedTable<JobKey, IdentifierSet> = .init()
  @usableFromInline var allocationsByEvaluation: OrderedTable<Identifier, IdentifierSet> = .init()
  @usableFromInline var allocationsByDeployment: OrderedTable<Identifier, IdentifierSet> = .init()
  @usableFromInline var allocationsByCreation: CreationOrder = .init()
  @usableFromInline var evaluationsByCreation: CreationOrder = .init()
  @usableFromInline var deploymentsByCreation: CreationOrder = .init()
  @usableFromInline var aclTokensByCreation: CreationOrder = .init()
  @usableFromInline var jobsByChange: JobChangeOrder = .init()
  @usableFromInline var topJobsByChange: JobChangeOrder = .init()
  @usableFromInline var evaluationsByJob: OrderedTable<JobKey, IdentifierSet> = .init()
  @usableFromInline var deploymentsByJob: OrderedTable<JobKey, IdentifierSet> = .init()
  @usableFromInline var jobsByParent: OrderedTable<JobKey, OrderedTable<Name, Nothing>> = .init()
  @usableFromInline var jobsOnEveryNode: OrderedTable<JobKey, Nothing> = .init()
  var childIndexes: OrderedTable<JobKey, ChildIndex> = .init()
  var runningChildren: OrderedTable<JobKey, OrderedTable<Name, Int>> = .init()
  @usableFromInline var services: OrderedTable<ServiceKey, ServiceOffers> = .init()
  @usableFromInline var catalog: OrderedTable<Name, ServiceOffers> = .init()
  var meshEndpoints: OrderedTable<Name, IdentifierSet> = .init()
  var nodesByName: OrderedTable<Name, IdentifierSet> = .init()
  @usableFromInline var activity: OrderedTable<JobKey, JobActivity> = .init()
}
