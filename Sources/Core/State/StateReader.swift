public import Codec
public import Model

/// The state at one log index, for reading.
///
/// A copy costs one reference, never changes, and can be walked on any thread while the state goes on. Everything is
/// in order: identifiers by their bits, names by their bytes, so a list can be cut into pages by its keys.
public struct StateReader: Sendable {
  @usableFromInline var storage: StateTables.Storage

  /// The index of the last log entry applied.
  public internal(set) var index: UInt64 = 0
  /// The leader's clock in that entry.
  public internal(set) var time: Timestamp = .zeroValue
  var tableIndexes: [UInt64] {
    get { storage.tables.tableIndexes }
    _modify { yield &tables.tableIndexes }
  }

  /// By id; so are the others.
  public internal(set) var nodes: OrderedTable<Identifier, Shared<Node>> {
    @inlinable get { storage.tables.nodes }
    _modify { yield &tables.nodes }
  }
  /// By namespace and id.
  public internal(set) var jobs: OrderedTable<JobKey, StoredJob> {
    @inlinable get { storage.tables.jobs }
    _modify { yield &tables.jobs }
  }
  /// By id.
  public internal(set) var evaluations: OrderedTable<Identifier, Shared<Evaluation>> {
    @inlinable get { storage.tables.evaluations }
    _modify { yield &tables.evaluations }
  }
  /// By id, ended ones included until they are collected.
  public internal(set) var allocations: OrderedTable<Identifier, Shared<StoredAllocation>> {
    @inlinable get { storage.tables.allocations }
    _modify { yield &tables.allocations }
  }
  /// By instance.
  public internal(set) var disks: OrderedTable<DiskKey, Shared<InstanceDisk>> {
    @inlinable get { storage.tables.disks }
    _modify { yield &tables.disks }
  }
  /// By job and time; see `runs(ofJob:)`.
  var runs: OrderedTable<RunKey, Shared<TaskRun>> {
    get { storage.tables.runs }
    _modify { yield &tables.runs }
  }
  var runIndexes: RunIndexes {
    get { storage.tables.runIndexes }
    _modify { yield &tables.runIndexes }
  }
  /// What the autoscaler has done to pools of nodes, by policy.
  public internal(set) var clusterScalings: OrderedTable<Name, Shared<ClusterScaling>> {
    @inlinable get { storage.tables.clusterScalings }
    _modify { yield &tables.clusterScalings }
  }
  /// By id.
  public internal(set) var deployments: OrderedTable<Identifier, Shared<Deployment>> {
    @inlinable get { storage.tables.deployments }
    _modify { yield &tables.deployments }
  }
  /// By namespace and id.
  public internal(set) var csiVolumes: OrderedTable<CSIVolumeKey, Shared<StoredCSIVolume>> {
    @inlinable get { storage.tables.csiVolumes }
    _modify { yield &tables.csiVolumes }
  }
  /// By volume and allocation.
  public internal(set) var csiClaims: OrderedTable<CSIClaimKey, Shared<CSIClaim>> {
    @inlinable get { storage.tables.csiClaims }
    _modify { yield &tables.csiClaims }
  }
  /// By id.
  public internal(set) var csiPlugins: OrderedTable<Name, Shared<StoredCSIPlugin>> {
    @inlinable get { storage.tables.csiPlugins }
    _modify { yield &tables.csiPlugins }
  }
  var csiPluginUsers: OrderedTable<Name, CSIPluginUsers> {
    get { storage.tables.csiPluginUsers }
    _modify { yield &tables.csiPluginUsers }
  }
  /// The job of each scaling policy, by the policy's id.
  public internal(set) var scaledJobs: OrderedTable<Identifier, JobKey> {
    @inlinable get { storage.tables.scaledJobs }
    _modify { yield &tables.scaledJobs }
  }
  var csiClaimsByNode: OrderedTable<Identifier, OrderedTable<CSIClaimKey, Nothing>> {
    get { storage.tables.csiClaimsByNode }
    _modify { yield &tables.csiClaimsByNode }
  }
  /// By name.
  public internal(set) var namespaces: OrderedTable<Name, Shared<Namespace>> {
    @inlinable get { storage.tables.namespaces }
    _modify { yield &tables.namespaces }
  }
  /// By name.
  public internal(set) var quotas: OrderedTable<Name, Shared<QuotaSpec>> {
    @inlinable get { storage.tables.quotas }
    _modify { yield &tables.quotas }
  }
  /// By namespace.
  var quotaUse: OrderedTable<Name, QuotaUse> {
    get { storage.tables.quotaUse }
    _modify { yield &tables.quotaUse }
  }
  /// The `service_names` of the namespaces.
  var listedNames: ListedNames {
    get { storage.tables.listedNames }
    _modify { yield &tables.listedNames }
  }
  /// The allocations that have `unlistedNames`, by service.
  var unlistedServices: OrderedTable<Name, IdentifierSet> {
    get { storage.tables.unlistedServices }
    _modify { yield &tables.unlistedServices }
  }
  /// By a name of the mesh in lower case, how many jobs of each namespace have it.
  var meshNames: OrderedTable<Name, [String: Int]> {
    get { storage.tables.meshNames }
    _modify { yield &tables.meshNames }
  }
  /// By name.
  public internal(set) var nodePools: OrderedTable<Name, Shared<NodePool>> {
    @inlinable get { storage.tables.nodePools }
    _modify { yield &tables.nodePools }
  }
  /// By name.
  public internal(set) var aclPolicies: OrderedTable<Name, Shared<ACLPolicy>> {
    @inlinable get { storage.tables.aclPolicies }
    _modify { yield &tables.aclPolicies }
  }
  /// By id.
  public internal(set) var aclRoles: OrderedTable<Identifier, Shared<ACLRole>> {
    @inlinable get { storage.tables.aclRoles }
    _modify { yield &tables.aclRoles }
  }
  /// By accessor, expired ones included until they are collected.
  public internal(set) var aclTokens: OrderedTable<Identifier, Shared<ACLToken>> {
    @inlinable get { storage.tables.aclTokens }
    _modify { yield &tables.aclTokens }
  }
  var aclTokensBySecret: OrderedTable<SecretKey, Shared<ACLToken>> {
    get { storage.tables.aclTokensBySecret }
    _modify { yield &tables.aclTokensBySecret }
  }
  /// By the accessor of their token.
  public internal(set) var oneTimeTokens: OrderedTable<Identifier, Shared<OneTimeToken>> {
    @inlinable get { storage.tables.oneTimeTokens }
    _modify { yield &tables.oneTimeTokens }
  }
  /// The index of the last bootstrap of ACLs; 0 for never.
  public internal(set) var aclBootstrapIndex: UInt64 = 0
  /// By name.
  public internal(set) var authMethods: OrderedTable<Name, Shared<AuthMethod>> {
    @inlinable get { storage.tables.authMethods }
    _modify { yield &tables.authMethods }
  }
  /// By id.
  public internal(set) var bindingRules: OrderedTable<Identifier, Shared<BindingRule>> {
    @inlinable get { storage.tables.bindingRules }
    _modify { yield &tables.bindingRules }
  }
  /// The dynamic ones, by id.
  public internal(set) var hostVolumes: OrderedTable<Identifier, Shared<DynamicHostVolume>> {
    @inlinable get { storage.tables.hostVolumes }
    _modify { yield &tables.hostVolumes }
  }
  /// By id.
  public internal(set) var hostVolumeClaims: OrderedTable<Identifier, Shared<HostVolumeClaim>> {
    @inlinable get { storage.tables.hostVolumeClaims }
    _modify { yield &tables.hostVolumeClaims }
  }
  /// By `DynamicHostVolume.destination`.
  var hostVolumesByDestination: OrderedTable<Identifier, IdentifierSet> {
    get { storage.tables.hostVolumesByDestination }
    _modify { yield &tables.hostVolumesByDestination }
  }
  var hostVolumeClaimsByInstance: OrderedTable<DiskKey, IdentifierSet> {
    get { storage.tables.hostVolumeClaimsByInstance }
    _modify { yield &tables.hostVolumeClaimsByInstance }
  }
  /// By namespace and path.
  public internal(set) var variables: OrderedTable<VariableKey, Shared<StoredVariable>> {
    @inlinable get { storage.tables.variables }
    _modify { yield &tables.variables }
  }
  /// The keys of workload identities, by id.
  public internal(set) var signingKeys: OrderedTable<Identifier, Shared<StoredSigningKey>> {
    @inlinable get { storage.tables.signingKeys }
    _modify { yield &tables.signingKeys }
  }
  /// The mesh's certificate authorities, by id.
  public internal(set) var meshAuthorities: OrderedTable<Identifier, Shared<MeshAuthority>> {
    @inlinable get { storage.tables.meshAuthorities }
    _modify { yield &tables.meshAuthorities }
  }
  /// At most one row; see `clusterCA`.
  var clusterCAs: OrderedTable<Identifier, Shared<StoredClusterCA>> {
    get { storage.tables.clusterCAs }
    _modify { yield &tables.clusterCAs }
  }
  /// By the id of the join token or of the node.
  var revocations: OrderedTable<Identifier, Shared<Revocation>> {
    get { storage.tables.revocations }
    _modify { yield &tables.revocations }
  }
  /// By destination and source.
  public internal(set) var intentions: OrderedTable<Name, Shared<Intention>> {
    @inlinable get { storage.tables.intentions }
    _modify { yield &tables.intentions }
  }
  /// The region's.
  public internal(set) var schedulerConfiguration: SchedulerConfiguration {
    @inlinable get { storage.tables.schedulerConfiguration }
    _modify { yield &tables.schedulerConfiguration }
  }
  /// By how much the index of the state is ahead of that of the log's entry: 0 until a snapshot whose indexes were higher
  /// was restored.
  public internal(set) var indexOffset: UInt64 = 0
  /// The index at which a saved state last took the place of the one before; 0 for never. Its records keep their older indexes,
  /// and yet each may have changed then: no blocking query has an index below this one.
  public internal(set) var restoredAt: UInt64 = 0
  /// Tells this cluster from one that was founded at the same addresses. A restored snapshot brings its own. It is `none` until a
  /// node has reported to servers that can all store it.
  public internal(set) var clusterID: Identifier = .none
  /// The newest `LogEntry.format` among the entries that built this state. A server must read it to join the cluster.
  public internal(set) var logFormat: UInt8 = 1
  /// A restoration that is going on.
  var staged: StagedRestore? {
    get { storage.tables.staged }
    _modify { yield &tables.staged }
  }
  /// Which restoration is going on, or was broken off and has left its pieces here; `none` where they were cleared away.
  public var restoration: Identifier? { staged?.id }
  /// Nil until somebody has changed it.
  var changedAutopilotConfiguration: AutopilotConfiguration? {
    get { storage.tables.changedAutopilotConfiguration }
    _modify { yield &tables.changedAutopilotConfiguration }
  }
  /// How the leader looks after the members of the cluster.
  public var autopilotConfiguration: AutopilotConfiguration {
    changedAutopilotConfiguration ?? AutopilotConfiguration()
  }

  /// A set of identifiers: an index holds keys only, so an update of a record leaves its indexes alone.
  public typealias IdentifierSet = OrderedTable<Identifier, Nothing>
  /// The value of a table that is used as a set.
  public struct Nothing: Hashable, Sendable {}

  /// Also of nodes that are gone, as long as they have allocations.
  public internal(set) var allocationsByNode: OrderedTable<Identifier, IdentifierSet> {
    @inlinable get { storage.tables.allocationsByNode }
    _modify { yield &tables.allocationsByNode }
  }
  /// Also of jobs that were purged, as long as they have allocations.
  public internal(set) var allocationsByJob: OrderedTable<JobKey, IdentifierSet> {
    @inlinable get { storage.tables.allocationsByJob }
    _modify { yield &tables.allocationsByJob }
  }
  /// By the evaluation that placed or changed them last.
  public internal(set) var allocationsByEvaluation: OrderedTable<Identifier, IdentifierSet> {
    @inlinable get { storage.tables.allocationsByEvaluation }
    _modify { yield &tables.allocationsByEvaluation }
  }
  /// Of those that belong to one.
  public internal(set) var allocationsByDeployment: OrderedTable<Identifier, IdentifierSet> {
    @inlinable get { storage.tables.allocationsByDeployment }
    _modify { yield &tables.allocationsByDeployment }
  }
  /// All allocations, oldest first.
  public internal(set) var allocationsByCreation: CreationOrder {
    @inlinable get { storage.tables.allocationsByCreation }
    _modify { yield &tables.allocationsByCreation }
  }
  /// All evaluations, oldest first.
  public internal(set) var evaluationsByCreation: CreationOrder {
    @inlinable get { storage.tables.evaluationsByCreation }
    _modify { yield &tables.evaluationsByCreation }
  }
  /// All deployments, oldest first.
  public internal(set) var deploymentsByCreation: CreationOrder {
    @inlinable get { storage.tables.deploymentsByCreation }
    _modify { yield &tables.deploymentsByCreation }
  }
  /// All tokens, oldest first.
  public internal(set) var aclTokensByCreation: CreationOrder {
    @inlinable get { storage.tables.aclTokensByCreation }
    _modify { yield &tables.aclTokensByCreation }
  }
  /// All jobs, the last changed first.
  public internal(set) var jobsByChange: JobChangeOrder {
    @inlinable get { storage.tables.jobsByChange }
    _modify { yield &tables.jobsByChange }
  }
  /// The same without those that were launched from another.
  public internal(set) var topJobsByChange: JobChangeOrder {
    @inlinable get { storage.tables.topJobsByChange }
    _modify { yield &tables.topJobsByChange }
  }
  /// By the job that they look at.
  public internal(set) var evaluationsByJob: OrderedTable<JobKey, IdentifierSet> {
    @inlinable get { storage.tables.evaluationsByJob }
    _modify { yield &tables.evaluationsByJob }
  }
  /// By the job that they roll out.
  public internal(set) var deploymentsByJob: OrderedTable<JobKey, IdentifierSet> {
    @inlinable get { storage.tables.deploymentsByJob }
    _modify { yield &tables.deploymentsByJob }
  }
  /// The jobs that were launched from a periodic or parameterized one.
  public internal(set) var jobsByParent: OrderedTable<JobKey, OrderedTable<Name, Nothing>> {
    @inlinable get { storage.tables.jobsByParent }
    _modify { yield &tables.jobsByParent }
  }
  /// The system and sysbatch jobs.
  public internal(set) var jobsOnEveryNode: OrderedTable<JobKey, Nothing> {
    @inlinable get { storage.tables.jobsOnEveryNode }
    _modify { yield &tables.jobsOnEveryNode }
  }
  /// Counts and idempotency tokens of those jobs, by parent.
  var childIndexes: OrderedTable<JobKey, ChildIndex> {
    get { storage.tables.childIndexes }
    _modify { yield &tables.childIndexes }
  }
  /// By parent, the dispatched jobs with the number of their allocations that have not ended.
  var runningChildren: OrderedTable<JobKey, OrderedTable<Name, Int>> {
    get { storage.tables.runningChildren }
    _modify { yield &tables.runningChildren }
  }
  /// Who offers which service, by namespace and name; a view of the allocations.
  public internal(set) var services: OrderedTable<ServiceKey, ServiceOffers> {
    @inlinable get { storage.tables.services }
    _modify { yield &tables.services }
  }
  /// Who offers which service of provider `consul`, by its name in lower case; a view of the allocations.
  public internal(set) var catalog: OrderedTable<Name, ServiceOffers> {
    @inlinable get { storage.tables.catalog }
    _modify { yield &tables.catalog }
  }
  /// The allocations that accept the mesh's calls, by the service that is called.
  var meshEndpoints: OrderedTable<Name, IdentifierSet> {
    get { storage.tables.meshEndpoints }
    _modify { yield &tables.meshEndpoints }
  }
  /// By their name in lower case.
  var nodesByName: OrderedTable<Name, IdentifierSet> {
    get { storage.tables.nodesByName }
    _modify { yield &tables.nodesByName }
  }
  /// Counts by job; also of jobs that were purged, as long as something of them is left.
  public internal(set) var activity: OrderedTable<JobKey, JobActivity> {
    @inlinable get { storage.tables.activity }
    _modify { yield &tables.activity }
  }

  init(schedulerConfiguration: SchedulerConfiguration) {
    storage = StateTables.Storage(StateTables(schedulerConfiguration: schedulerConfiguration))
  }

  /// The first change after a copy takes a storage of its own, in which each table still shares its rows. Later ones are in place.
  var tables: StateTables {
    _read { yield storage.tables }
    _modify {
      if !isKnownUniquelyReferenced(&storage) { storage = StateTables.Storage(storage.tables) }
      yield &storage.tables
    }
  }

  // MARK: Looking up

  /// The index of the last change in a table, at least 1: what a blocking query on its list waits to move.
  public func index(of table: Table) -> UInt64 { max(1, lastChange(of: table)) }

  /// The same, but 0 before the first change, as Nomad's lists of allocations and evaluations have it.
  public func lastChange(of table: Table) -> UInt64 {
    let at: Int = Int(table.rawValue)
    return tableIndexes.indices.contains(at) ? tableIndexes[at] : 0
  }

  /// The log format that every server must read before `entry` may be applied to this state. Completing a restore needs that of
  /// the snapshot, too.
  public func logFormat(neededBy entry: LogEntry) -> UInt8 {
    guard case .restoreEnd = entry, let staged else { return entry.format }
    return max(entry.format, staged.logFormat)
  }

  /// A node.
  public func node(_ id: Identifier) -> Shared<Node>? { nodes[id] }
  /// A job.
  public func job(_ key: JobKey) -> StoredJob? { jobs[key] }
  /// An evaluation.
  public func evaluation(_ id: Identifier) -> Shared<Evaluation>? { evaluations[id] }
  /// An allocation.
  public func allocation(_ id: Identifier) -> Shared<StoredAllocation>? { allocations[id] }
  /// A deployment.
  public func deployment(_ id: Identifier) -> Shared<Deployment>? { deployments[id] }
  /// A namespace.
  public func namespace(_ name: String) -> Shared<Namespace>? { namespaces[Name(name)] }
  /// A node pool.
  public func nodePool(_ name: String) -> Shared<NodePool>? { nodePools[Name(name)] }

  /// Whether tasks in a node pool may use more memory than is reserved for them: as the pool says, else the region.
  public func memoryOversubscription(inPool name: String) -> Bool {
    nodePool(name)?.value.schedulerConfiguration?.memoryOversubscriptionEnabled
      ?? schedulerConfiguration.memoryOversubscriptionEnabled
  }

  // MARK: Indexes

  private func gather<Record>(
    _ ids: IdentifierSet?, from table: OrderedTable<Identifier, Shared<Record>>
  ) -> [Shared<Record>] {
    guard let ids else { return [] }
    var result: [Shared<Record>] = []
    result.reserveCapacity(ids.count)
    for (id, _) in ids { if let record = table[id] { result.append(record) } }
    return result
  }

  /// The allocations of a node, by id.
  public func allocations(onNode id: Identifier) -> [Shared<StoredAllocation>] {
    gather(allocationsByNode[id], from: allocations)
  }
  /// The allocations of a job, of any version, by id.
  public func allocations(ofJob key: JobKey) -> [Shared<StoredAllocation>] {
    gather(allocationsByJob[key], from: allocations)
  }
  /// The allocations that an evaluation placed or changed last, by id.
  public func allocations(ofEvaluation id: Identifier) -> [Shared<StoredAllocation>] {
    gather(allocationsByEvaluation[id], from: allocations)
  }
  /// The allocations of a deployment, by id.
  public func allocations(ofDeployment id: Identifier) -> [Shared<StoredAllocation>] {
    gather(allocationsByDeployment[id], from: allocations)
  }
  /// The evaluations of a job, by id.
  public func evaluations(ofJob key: JobKey) -> [Shared<Evaluation>] {
    gather(evaluationsByJob[key], from: evaluations)
  }
  /// Its blocked evaluations. This costs the same however many others it has.
  public func blockedEvaluations(ofJob key: JobKey) -> [Shared<Evaluation>] {
    activity[key]?.blockedEvaluations.compactMap(evaluation) ?? []
  }
  /// Its pending evaluations, by id. This costs the same however many others it has.
  public func pendingEvaluations(ofJob key: JobKey) -> [Shared<Evaluation>] {
    gather(activity[key]?.pendingEvaluations, from: evaluations)
  }
  /// A version of a job. Allocations know their version, also when the job's history has dropped it.
  public func version(_ number: UInt64, ofJob key: JobKey) -> Shared<Job>? {
    if let kept = jobs[key]?.version(number)?.spec { return kept }

    let createIndex = jobs[key]?.spec.value.createIndex
    return allocations(ofJob: key).lazy.map(\.value.job).first {
      $0.value.version == number && $0.value.createIndex == createIndex
    }
  }
  /// The deployments of a job, by id.
  public func deployments(ofJob key: JobKey) -> [Shared<Deployment>] {
    gather(deploymentsByJob[key], from: deployments)
  }
  /// The job's newest deployment.
  public func latestDeployment(ofJob key: JobKey) -> Shared<Deployment>? {
    deployments(ofJob: key).max { $0.value.createIndex < $1.value.createIndex }
  }
  /// The jobs of a namespace whose id begins with `prefix`, by id.
  public func jobs(inNamespace namespace: String, prefix: String = "") -> [StoredJob] {
    var result: [StoredJob] = []
    for (key, job) in jobs.from(JobKey(namespace, prefix)) {
      guard key.namespace == namespace, key.id.utf8.starts(with: prefix.utf8) else { break }
      result.append(job)
    }
    return result
  }
  /// The records whose identifier begins with a text, by id; empty for a text that no identifier begins with.
  public func matches<Record>(_ prefix: String, in table: OrderedTable<Identifier, Shared<Record>>) -> [Shared<Record>]
  {
    guard let range = IdentifierPrefix(prefix) else { return [] }
    return table.from(range.lower).prefix { $0.key <= range.upper }.map(\.value)
  }

  // MARK: Summaries

  /// How many of a job's allocations are in which state, by group; nil if there is no such job.
  public func summary(ofJob key: JobKey) -> JobSummary? { jobs[key].map { summary(of: $0, key: key) } }

  /// A job of this state as lists show it. The stub is filled from the shared specification, without copying that.
  public func listStub(of stored: StoredJob, withMeta: Bool) -> JobListStub {
    var stub = JobListStub(stored.spec.value, summary: summary(of: stored, key: stored.key), meta: withMeta)
    stub.status = stored.status.rawValue
    stub.modifyIndex = stored.modifyIndex
    stub.versionTag = stored.versions[0].tag
    return stub
  }

  private func summary(of stored: StoredJob, key: JobKey) -> JobSummary {
    var summary = JobSummary()
    summary.jobID = key.id
    summary.namespace = key.namespace
    // By index, because iterating would copy each group.
    let groups: [TaskGroup] = stored.spec.value.taskGroups
    for index in groups.indices { summary.summary[groups[index].name] = TaskGroupSummary() }
    let createIndex = stored.spec.value.createIndex ?? 0
    for group in activity[key]?.groups ?? [] where group.jobCreateIndex == createIndex {
      var counts = TaskGroupSummary()
      counts.starting = Int(group.starting)
      counts.running = Int(group.running)
      counts.complete = Int(group.complete)
      counts.failed = Int(group.failed)
      counts.lost = Int(group.lost)
      counts.unknown = Int(group.unknown)
      summary.summary[group.name] = counts
    }
    for (group, count) in stored.queued { summary.summary[group]?.queued = count }
    summary.children = childIndexes[key]?.counts ?? JobChildrenSummary()
    summary.createIndex = createIndex
    summary.modifyIndex = max(stored.modifyIndex, stored.summaryIndex)
    return summary
  }
}
