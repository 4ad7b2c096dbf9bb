import Codec
import Model

/// Jobs with their versions, by namespace and id, indexed by parent. `State.put` writes them, together with their summaries.
enum JobTable: StateTable {
  typealias Row = StoredJob
  typealias Item = JobItem

  static let id: Table = .jobs
  static let name: String = "Jobs"
  static let snapshotTag: Int = 6
  static let eventTopic: StaticString? = "Job"
  static var rows: WritableKeyPath<StateTables, OrderedTable<JobKey, Row>> { \.jobs }

  static func key(of row: Row) -> JobKey { row.key }

  static func item(for job: Row, in snapshot: inout SnapshotWriter) -> JobItem {
    var payload = JobItem()
    for version in job.versions {
      var item = JobItem.Version()
      item.specification = snapshot.number(of: version.spec)
      item.stable = version.stable
      item.isPromoted = version.isPromoted
      item.tag = version.tag
      item.images = version.images
      item.submission = version.submission?.value
      payload.versions.append(item)
    }
    payload.status = job.status
    payload.queued = job.queued
    payload.rollouts = job.format6.groups
    payload.valueRollouts = job.format6.values
    payload.instances = job.format6.instances
    if snapshot.logFormat >= JobRecords.logFormat { payload.records = job.records?.whole }
    payload.dependencies = job.dependencies?.value
    payload.modifyIndex = job.modifyIndex
    payload.summaryIndex = job.summaryIndex
    payload.lastLaunch = job.lastLaunch
    if job.keptVersions != State.keptJobVersions { payload.keptVersions = job.keptVersions }
    payload.scalingEvents = job.scalingEvents.mapValues { events in
      var item = JobItem.ScalingEvents()
      item.events = events
      return item
    }
    return payload
  }

  static func row(from item: JobItem, _ shared: SharedValues) throws(CodecError) -> Row {
    var versions: [StoredJob.Version] = []
    for version in item.versions {
      versions.append(
        StoredJob.Version(
          spec: try shared.specification(version.specification), stable: version.stable,
          isPromoted: version.isPromoted, tag: version.tag,
          submission: version.submission.map { Shared($0) }, images: version.images))
    }
    guard !versions.isEmpty else { throw CodecError(offset: 0, problem: "a snapshot's job has no version") }

    return StoredJob(
      versions: versions, status: item.status, queued: item.queued, lastLaunch: item.lastLaunch,
      scalingEvents: item.scalingEvents.mapValues(\.events), modifyIndex: item.modifyIndex,
      summaryIndex: item.summaryIndex, keptVersions: item.keptVersions ?? State.keptJobVersions,
      dependencies: item.dependencies.map { Shared($0) }, records: item.records?.applied(to: nil, at: 0),
      format6: Format6Rollouts(groups: item.rollouts, values: item.valueRollouts, instances: item.instances))
  }

  static func index(_ row: Row, in state: inout State) {
    state.setParent(of: row.key, from: nil, to: row.spec.value.parentID)
    state.indexJob(row.key, from: nil, to: row)
  }

  /// Removes the HCL variables that each version was submitted with. The jobs themselves stay as they are.
  static func withoutSecrets(_ row: Row) -> Row? {
    var job: StoredJob = row
    for index in job.versions.indices {
      guard var submission = job.versions[index].submission?.value else { continue }
      submission.variableFlags = [:]
      submission.variables = ""
      job.versions[index].submission = Shared(submission)
    }
    return job
  }

  static func printed(_ row: Row) -> any FieldValue { row.job }

  static func addWatchKeys(of row: Row, to keys: inout Set<WatchKey>) {
    keys.insert(.job(row.key))
    // A child job is counted in its parent's summary.
    if let parent = row.spec.value.parentID { keys.insert(.job(JobKey(row.key.namespace, parent))) }
  }

  static func eventSubject(of row: Row) -> EventSubject? {
    EventSubject(key: row.key.id, namespace: row.key.namespace, record: row.job)
  }
}

/// A job in a snapshot.
struct JobItem: Record {
  struct Version: Record {
    var specification = 0
    var stable = false
    var tag: JobVersionTag?
    var submission: JobSubmission?
    var images: [ResolvedImage] = []
    var isPromoted: Bool = false
    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Specification", &specification)
      v.field(2, "Stable", &stable)
      v.field(3, "Tag", &tag)
      v.field(4, "Submission", &submission)
      v.field(5, "Images", &images)
      v.field(6, "Promoted", &isPromoted)
    }
  }

  var versions: [Version] = []
  var status: JobStatus = ""
  var queued: [String: Int] = [:]
  var modifyIndex: UInt64 = 0
  var lastLaunch: Timestamp = .zeroValue
  var scalingEvents: [String: ScalingEvents] = [:]
  /// Nil for the usual number.
  var keptVersions: Int?
  var summaryIndex: UInt64 = 0
  var dependencies: DependencyProgress?
  var rollouts: [String: Format6Rollouts.Group] = [:]
  var valueRollouts: [ValueRollout] = []
  var instances: [Format6Rollouts.GoodVersion] = []
  var records: RecordChanges?

  /// A list in a map needs a record of its own in the binary format.
  struct ScalingEvents: Record {
    var events: [ScalingEvent] = []
    mutating func visit<V: FieldVisitor>(_ v: inout V) { v.field(1, "Events", &events) }
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Versions", &versions)
    v.field(2, "Status", &status)
    v.field(3, "Queued", &queued)
    v.field(4, "ModifyIndex", &modifyIndex)
    v.field(5, "LastLaunch", &lastLaunch)
    v.field(6, "ScalingEvents", &scalingEvents)
    v.field(7, "KeptVersions", &keptVersions)
    v.field(8, "SummaryIndex", &summaryIndex)
    v.field(9, "Dependencies", &dependencies)
    v.field(10, "Rollouts", &rollouts)
    v.field(11, "ValueRollouts", &valueRollouts)
    v.field(12, "Instances", &instances)
    v.field(180, "Records", &records)
  }
}
