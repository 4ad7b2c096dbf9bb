public import Codec
import Model

/// The rollouts and instances of one job. A job that is stopped has none, and nor has one that no leader has adopted yet.
public struct JobRecords: Sendable {
  /// The first log format that stores them. Until all servers read it, only the leader has them, in its memory.
  public static let logFormat: UInt8 = 7

  /// The records of one group.
  public struct Group: Sendable {
    /// Its way to the target version.
    public var rollout: GroupRollout = .init()
    /// By place.
    public var instances: OrderedTable<Instance.Place, Shared<Instance>> = .init()

    /// A group without instances.
    public init() {}
  }

  /// By name.
  public var groups: [String: Group] = [:]
  /// The log index at which all of them were last written at once. What was derived from them before is void.
  public internal(set) var since: UInt64 = 0

  /// No group.
  public init() {}

  /// All of them, as the change that makes them.
  public var whole: RecordChanges {
    var changes = RecordChanges()
    changes.isWhole = true
    changes.groups = groups.sorted { $0.key < $1.key }.map { name, group in
      var change = RecordChanges.Group(name)
      change.rollout = group.rollout
      change.instances = group.instances.map(\.value.value)
      return change
    }
    return changes
  }
}

/// What a plan changes in its job's records.
public struct RecordChanges: Record {
  /// The changes in one group.
  public struct Group: Record {
    /// The group's name.
    public var name: String = ""
    /// Nil leaves it as it is.
    public var rollout: GroupRollout?
    /// These are added or replaced.
    public var instances: [Instance] = []
    /// These are deleted.
    public var removed: [Instance.Place] = []

    /// Every field at its default: zero, empty or absent.
    public init() {}

    /// No change in this group.
    public init(_ name: String) { self.name = name }

    /// Each field once, with the tag of the binary format and the name in JSON.
    public mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "Name", &name)
      v.field(2, "Rollout", &rollout)
      v.field(3, "Instances", &instances)
      v.field(4, "Removed", &removed)
    }
  }

  /// Whether these groups take the place of all earlier records.
  public var isWhole: Bool = false
  /// The groups that change.
  public var groups: [Group] = []

  /// No change.
  public init() {}

  /// Each field once, with the tag of the binary format and the name in JSON.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Whole", &isWhole)
    v.field(2, "Groups", &groups)
  }

  /// The records after these changes. Changes of records that have been forgotten leave none, and the job is adopted again.
  func applied(to earlier: JobRecords?, at index: UInt64) -> JobRecords? {
    guard var records = isWhole ? JobRecords() : earlier else { return nil }
    if isWhole { records.since = index }

    for change in groups {
      var group = records.groups.removeValue(forKey: change.name) ?? JobRecords.Group()
      group.rollout = change.rollout ?? group.rollout
      for place in change.removed { group.instances.remove(place) }
      for instance in change.instances { group.instances.set(instance.place, Shared(instance)) }
      records.groups[change.name] = group
    }
    return records.groups.isEmpty ? nil : records
  }
}

// The API does not show these records, so their job gets no event.
extension State {
  /// A plan that places allocations and has no records is from a leader or a rehearsal that keeps none. It outdates the others.
  mutating func storeRecords(of plan: PlanResult, _ key: JobKey, _ changes: inout Changes) {
    guard var job = reader.jobs[key] else { return }
    guard let written = plan.records else {
      guard !plan.rollouts.isEmpty || job.records != nil && !plan.placements.isEmpty else { return }
      job.records = nil
      if !plan.rollouts.isEmpty { job.format6.groups = plan.rollouts }
      reader.jobs.set(key, job)
      return
    }

    job.records = written.applied(to: job.records, at: reader.index)
    job.format6 = Format6Rollouts()
    reader.jobs.set(key, job)
    changes.instances = (key, written)

    guard var deployment = reader.deployments[plan.deploymentID]?.value else { return }
    let shown = deployment
    for group in written.groups {
      guard let deadline = group.rollout?.progressBy, !deadline.isZero else { continue }
      deployment.taskGroups[group.name]?.requireProgressBy = deadline
    }
    if deployment != shown { put(deployment, &changes) }
  }

  /// Gives the leader's own state the records of the plan that it has just applied without them.
  /// - Parameter earlier: the job's records before that plan.
  package mutating func remember(
    _ written: RecordChanges, over earlier: JobRecords?, of key: JobKey, _ changes: inout Changes
  ) {
    guard var job = reader.jobs[key] else { return }
    job.records = written.applied(to: earlier, at: reader.index)
    reader.jobs.set(key, job)
    changes.instances = (key, written)
  }

  /// Drops the records that the log does not have. Other servers have never seen them.
  package mutating func forgetUnloggedRecords() {
    guard reader.logFormat < JobRecords.logFormat else { return }
    for (key, var job) in reader.jobs where job.records != nil {
      job.records = nil
      reader.jobs.set(key, job)
    }
  }
}
