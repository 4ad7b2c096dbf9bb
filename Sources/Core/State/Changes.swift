public import Codec
public import Model

/// What one log entry changed, in the order of the changes. A record may appear more than once.
public struct Changes: Sendable {
  /// One changed record, as it is now.
  public enum Change: Sendable {
    case node(Shared<Node>)
    case nodeRemoved(Shared<Node>)
    case job(JobKey, StoredJob)
    case jobRemoved(JobKey)
    case evaluation(Shared<Evaluation>)
    case evaluationRemoved(Identifier)
    case allocation(Shared<StoredAllocation>)
    case allocationRemoved(Shared<StoredAllocation>)
    case deployment(Shared<Deployment>)
    case deploymentRemoved(Identifier)
    case schedulerConfiguration
    /// A row of a table that has no case of its own.
    indirect case row(ChangedRow)
    /// Registered, or changed.
    indirect case service(ServiceRegistration)
    indirect case serviceRemoved(ServiceRegistration)
  }

  /// The log index of the entry.
  public let index: UInt64
  /// The kind of the entry (`LogEntry.kind`).
  public let entryKind: UInt8
  /// The records.
  public internal(set) var records: [Change] = []
  /// Nodes on which room became free or which began to take allocations: evaluations that are blocked for nodes of their
  /// classes can be tried again. No node twice.
  public internal(set) var freedNodes: [Identifier] = []
  /// The quotas of which less is used now.
  public internal(set) var freedQuotas: Set<String> = []
  /// Whether the `service_names` of a namespace have changed.
  public internal(set) var hasNewServiceOwners: Bool = false
  /// The jobs of the `jobRemoved` records, as they were last.
  public internal(set) var removedJobs: [StoredJob] = []
  /// The services of the catalog that changed.
  var catalogNames: [String] = []
  /// The services of provider `nomad` that may have changed without a record.
  var serviceKeys: [ServiceKey] = []
  /// The jobs with an allocation on a node whose `NodeContact` has changed; perhaps repeatedly.
  var jobsWithChangedContact: [JobKey] = []
  /// The allocations whose first report after a reboot has said nothing new. They have no record, but their health is known again.
  public internal(set) var confirmed: [Shared<StoredAllocation>] = []
  /// What a plan has changed in its job's rollouts and instances.
  public internal(set) var instances: (job: JobKey, changes: RecordChanges)?
  /// The tables that changed.
  public internal(set) var tables: TableSet = []

  /// Everything is different: the state of a snapshot has taken the place of the one before.
  public internal(set) var isRestoration = false

  /// Jobs whose health has changed. Such a `Changes` is no entry's and has no records.
  public private(set) var jobHealth: [JobHealth] = []

  init(index: UInt64, entryKind: UInt8) {
    self.index = index
    self.entryKind = entryKind
  }

  /// The health that some jobs were found to have in the state at `index`.
  public init(index: UInt64, jobHealth: [JobHealth]) {
    self.init(index: index, entryKind: 0)
    self.jobHealth = jobHealth
  }

  /// The namespaces that were written.
  public var namespaces: [Namespace] {
    guard tables.contains(.namespaces) else { return [] }
    return records.compactMap {
      if case .row(let row) = $0, !row.isRemoval { row.row(of: NamespaceTable.self)?.value } else { nil }
    }
  }

  /// The names of the namespaces that were deleted.
  public var deletedNamespaces: [String] {
    guard tables.contains(.namespaces) else { return [] }
    return records.compactMap { record -> String? in
      guard case .row(let row) = record, row.isRemoval else { return nil }
      return row.row(of: NamespaceTable.self)?.value.name
    }
  }

  /// The names of the node pools that were written or deleted.
  public var nodePoolNames: [String] {
    guard tables.contains(.nodePools) else { return [] }
    return records.compactMap {
      if case .row(let row) = $0 { row.row(of: NodePoolTable.self)?.value.name } else { nil }
    }
  }

  /// Calls `body` with each job that has changed, or whose allocations, nodes, evaluations or deployments have; perhaps repeatedly.
  public func forEachJob(_ body: (JobKey) -> Void) {
    for key in jobsWithChangedContact { body(key) }
    // The allocations of a plan are mostly of one job.
    var last: Shared<Job>?
    for record in records {
      switch record {
      case .job(let key, _), .jobRemoved(let key): body(key)
      case .evaluation(let row): body(JobKey(row.value.namespace, row.value.jobID))
      case .deployment(let row): body(JobKey(row.value.namespace, row.value.jobID))
      case .allocation(let row), .allocationRemoved(let row):
        if last !== row.value.job { body(row.value.jobKey) }
        last = row.value.job
      default: break
      }
    }
  }

  /// A job as the entry left it; nil when it changed no such job.
  public func job(_ key: JobKey) -> StoredJob? {
    for case .job(key, let job) in records.reversed() { return job }
    return nil
  }

  /// A variable as the entry left it; nil when it set no such variable.
  public func variable(_ key: VariableKey) -> Shared<StoredVariable>? {
    for case .row(let changed) in records.reversed() {
      guard let variable = changed.row(of: VariableTable.self), VariableTable.key(of: variable) == key else { continue }
      return changed.isRemoval ? nil : variable
    }
    return nil
  }

  mutating func freed(_ node: Identifier) {
    if freedNodes.last != node, !freedNodes.contains(node) { freedNodes.append(node) }
  }
}
