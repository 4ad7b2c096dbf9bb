import Codec
import Model

/// A launched job in a snapshot: a reference to an earlier specification, and what the launch has of its own.
///
/// The base is the parent's version. If the parent has dropped that, it is the first job that was launched from it.
struct DerivedSpecification: Record {
  /// The first log format whose servers read it.
  static let logFormat: UInt8 = 7

  /// The number of the base in the snapshot.
  var base: Int = 0
  /// Only the fields of `Job.exchangeLaunchFields`, and the entries of `meta` that the base lacks.
  var own: Job = Job()
  /// The base's entries of `meta` that this job lacks.
  var droppedMeta: [String] = []

  init() {}

  /// - Parameter base: must have the same `withoutLaunchFields` as `job`.
  init(_ job: Job, base: Job, number: Int) {
    self.base = number
    var common: Job = job
    common.exchangeLaunchFields(with: &own)
    own.meta = job.meta.filter { !base.hasMeta($0) }
    droppedMeta = base.meta.filter { !job.hasMeta($0) }.keys.sorted()
  }

  /// The whole job, which shares the memory of all that it has from its base.
  func job(_ shared: SharedValues) throws(CodecError) -> Job {
    var job: Job = try shared.specification(base).value
    var fields: Job = own
    job.exchangeLaunchFields(with: &fields)
    for key in droppedMeta { job.meta[key] = nil }
    for (key, value) in own.meta { job.meta[key] = value }
    return job
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Base", &base)
    v.field(2, "Own", &own)
    v.field(3, "DroppedMeta", &droppedMeta)
  }
}

extension Job {
  /// What a parent's version and all jobs launched from it have in common; nil for a job that is neither.
  var withoutLaunchFields: Job? {
    guard periodic != nil || parameterizedJob != nil || parentID?.isEmpty == false else { return nil }

    var common: Job = self
    var none = Job()
    common.exchangeLaunchFields(with: &none)
    common.meta = [:]
    return common
  }

  /// Swaps the fields that a launch, a stop or a registration sets. This list is part of the snapshot's format: a field that is added
  /// to it would be lost from the snapshots that exist.
  fileprivate mutating func exchangeLaunchFields(with other: inout Job) {
    swap(&id, &other.id)
    swap(&name, &other.name)
    swap(&parentID, &other.parentID)
    swap(&priority, &other.priority)
    swap(&periodic, &other.periodic)
    swap(&dispatched, &other.dispatched)
    swap(&dispatchIdempotencyToken, &other.dispatchIdempotencyToken)
    swap(&payload, &other.payload)
    swap(&stop, &other.stop)
    swap(&version, &other.version)
    swap(&submitTime, &other.submitTime)
    swap(&createIndex, &other.createIndex)
    swap(&jobModifyIndex, &other.jobModifyIndex)
  }

  /// Compares bytes: `==` takes texts for equal that differ in Unicode normalization.
  fileprivate func hasMeta(_ entry: (key: String, value: String)) -> Bool {
    guard let index = meta.index(forKey: entry.key) else { return false }
    return Name(meta[index].key) == Name(entry.key) && Name(meta[index].value) == Name(entry.value)
  }
}
