import Codec
import Model

/// Deployments by id, indexed by job.
enum DeploymentTable: RecordTable {
  typealias Row = Shared<Deployment>
  typealias Item = Deployment

  static let id: Table = .deployments
  static let name: String = "Deployments"
  static let snapshotTag: Int = 8
  static let eventTopic: StaticString? = "Deployment"
  static var rows: WritableKeyPath<StateTables, OrderedTable<Identifier, Row>> { \.deployments }

  static func key(of row: Row) -> Identifier { row.value.id }

  static func row(from item: Deployment, _ shared: SharedValues) throws(CodecError) -> Row {
    var deployment = item
    deployment.convertSentences()
    return Shared(deployment)
  }

  private static func job(of row: Row) -> JobKey { JobKey(row.value.namespace, row.value.jobID) }

  static func index(_ row: Row, in state: inout State) {
    state.reader.deploymentsByCreation.set(CreationKey(row.value.createIndex, row.value.id), StateReader.Nothing())
    State.insert(row.value.id, &state.reader.deploymentsByJob, job(of: row))
  }

  static func unindex(_ row: Row, in state: inout State) {
    state.reader.deploymentsByCreation.remove(CreationKey(row.value.createIndex, row.value.id))
    State.remove(row.value.id, &state.reader.deploymentsByJob, job(of: row))
  }

  static func change(of row: Row, isRemoval: Bool) -> Changes.Change {
    isRemoval ? .deploymentRemoved(row.value.id) : .deployment(row)
  }

  static func withoutSecrets(_ row: Row) -> Row? { row }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {
    keys.insert(.deployment(row.value.id))
    keys.insert(.jobDeployments(job(of: row)))
  }

  static func eventSubject(of row: Row) -> EventSubject? {
    let value = row.value
    return EventSubject(key: value.id.description, namespace: value.namespace, filterKeys: [value.jobID], record: value)
  }
}
