import Codec
import Model

/// Evaluations by id, indexed and counted by job.
enum EvaluationTable: RecordTable {
  typealias Row = Shared<Evaluation>
  typealias Item = Evaluation

  static let id: Table = .evaluations
  static let name: String = "Evals"
  static let snapshotTag: Int = 7
  static let eventTopic: StaticString? = "Evaluation"
  static var rows: WritableKeyPath<StateTables, OrderedTable<Identifier, Row>> { \.evaluations }

  static func key(of row: Row) -> Identifier { row.value.id }

  private static func job(of row: Row) -> JobKey { JobKey(row.value.namespace, row.value.jobID) }

  static func index(_ row: Row, in state: inout State) {
    state.meter(row.value, 1)
    State.insert(row.value.id, &state.reader.evaluationsByJob, job(of: row))
    state.reader.evaluationsByCreation.set(CreationKey(row.value.createIndex, row.value.id), StateReader.Nothing())
    state.reader.activity.modify(job(of: row), initial: JobActivity()) { activity in
      activity.count(row.value, 1)
      return true
    }
  }

  static func restore(_ bytes: [UInt8], _ range: Range<Int>, _ shared: SharedValues, into state: inout State)
    throws(CodecError)
  {
    var evaluation: Evaluation = try Binary.decode(Item.self, from: bytes, range: range)
    state.recentFigures.share(with: &evaluation)

    let row: Row = .init(evaluation)
    state.reader.evaluations.set(evaluation.id, row)
    index(row, in: &state)
  }

  static func unindex(_ row: Row, in state: inout State) {
    state.meter(row.value, -1)
    State.remove(row.value.id, &state.reader.evaluationsByJob, job(of: row))
    state.reader.evaluationsByCreation.remove(CreationKey(row.value.createIndex, row.value.id))
    state.reader.activity.modify(job(of: row), initial: JobActivity()) { activity in
      activity.count(row.value, -1)
      return !activity.isEmpty
    }
    state.touchedJobs.append(job(of: row))
  }

  static func change(of row: Row, isRemoval: Bool) -> Changes.Change {
    isRemoval ? .evaluationRemoved(row.value.id) : .evaluation(row)
  }

  static func withoutSecrets(_ row: Row) -> Row? { row }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {
    keys.insert(.evaluation(row.value.id))
    keys.insert(.jobEvaluations(job(of: row)))
  }

  static func eventSubject(of row: Row) -> EventSubject? {
    let value = row.value
    return EventSubject(
      key: value.id.description, namespace: value.namespace, filterKeys: [value.jobID, value.deploymentID.description],
      record: value)
  }
}
