public import Codec
import Model

/// Something whose change a blocking query waits for.
public enum WatchKey: Hashable, Sendable {
  /// Any row of a table.
  case table(Table)
  /// One row of a table that has no case of its own.
  case row(Table, namespace: String, name: String)
  case job(JobKey)
  case node(Identifier)
  case evaluation(Identifier)
  case allocation(Identifier)
  case deployment(Identifier)
  case service(ServiceKey)
  /// Any allocation, evaluation or deployment of a job.
  case jobAllocations(JobKey)
  case jobEvaluations(JobKey)
  case jobDeployments(JobKey)
  case nodeAllocations(Identifier)
  case evaluationAllocations(Identifier)
  case deploymentAllocations(Identifier)
}

extension Changes {
  /// The keys of all blocking queries that this entry wakes.
  public var watchKeys: Set<WatchKey> {
    var keys = Set(tables.map(WatchKey.table) + catalogNames.map(WatchKey.catalogService))
    keys.formUnion(serviceKeys.map(WatchKey.service))
    keys.formUnion(jobsWithChangedContact.map(WatchKey.jobAllocations))
    for record in records {
      switch record {
      case .row(let row): row.addWatchKeys(to: &keys)
      case .node(let row), .nodeRemoved(let row): NodeTable.addWatchKeys(of: row, to: &keys)
      case .job(_, let row): JobTable.addWatchKeys(of: row, to: &keys)
      case .jobRemoved(let key): keys.insert(.job(key))
      case .evaluation(let row): EvaluationTable.addWatchKeys(of: row, to: &keys)
      case .evaluationRemoved(let id): keys.insert(.evaluation(id))
      case .allocation(let row), .allocationRemoved(let row): AllocationTable.addWatchKeys(of: row, to: &keys)
      case .deployment(let row): DeploymentTable.addWatchKeys(of: row, to: &keys)
      case .deploymentRemoved(let id): keys.insert(.deployment(id))
      case .service(let service), .serviceRemoved(let service):
        keys.insert(.service(ServiceKey(service.namespace, service.serviceName)))
      case .schedulerConfiguration: break
      }
    }
    return keys
  }
}
