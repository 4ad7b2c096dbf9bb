public import Codec
public import Model

/// A job as the state keeps it: its versions, each stored once, and what changes without making a version.
public struct StoredJob: Sendable {
  /// One registration of the job.
  public struct Version: Sendable {
    /// The job as registered, with `version`, `createIndex`, `jobModifyIndex` and `submitTime` filled in; status,
    /// `stable` and tag are not in it.
    public let spec: Shared<Job>
    /// A deployment of it succeeded.
    public internal(set) var stable = false
    /// All its canaries were promoted.
    public internal(set) var isPromoted: Bool = false
    /// Keeps the version from being dropped.
    public internal(set) var tag: JobVersionTag?
    /// The text that the version was written as, where whoever registered it sent one.
    public internal(set) var submission: Shared<JobSubmission>?
    /// What its tags stood for in its deployment.
    public internal(set) var images: [ResolvedImage] = []
    /// The size of `spec` in the binary format, so that a reader can tell what encoding it will cost. It is not stored.
    public let specBytes: Int

    init(
      spec: Shared<Job>, stable: Bool = false, isPromoted: Bool = false, tag: JobVersionTag? = nil,
      submission: Shared<JobSubmission>? = nil, images: [ResolvedImage] = []
    ) {
      self.spec = spec
      self.stable = stable
      self.isPromoted = isPromoted
      self.tag = tag
      self.submission = submission
      self.images = images
      specBytes = spec.value.storedBytes
    }

    /// The digests of a group, by image.
    public func images(of group: String) -> [String: String] {
      Dictionary(images.filter { $0.group == group }.map { ($0.image, $0.digest) }) { first, _ in first }
    }

    /// The job to register in order to return to this version and its images.
    public var reverted: Job {
      var job: Job = spec.value
      job.stop = false
      for index in job.taskGroups.indices where !images.isEmpty {
        job.taskGroups[index].pinnedImages.merge(images(of: job.taskGroups[index].name)) { pinned, _ in pinned }
      }
      return job
    }

    /// The version in the API's shape.
    public var job: Job {
      var job = spec.value
      job.stable = stable
      job.versionTag = tag
      job.fillServersFields()
      return job
    }
  }

  /// Newest first; never empty.
  public internal(set) var versions: [Version]
  /// `pending`, `running` or `dead`, derived from evaluations and allocations.
  public internal(set) var status: JobStatus
  /// Instances that the last evaluation could not place, by group.
  public internal(set) var queued: [String: Int] = [:]
  /// The time that the last launch of a periodic job was for; zero for none.
  public internal(set) var lastLaunch: Timestamp = .zeroValue
  /// What was scaled, by group, newest first.
  public internal(set) var scalingEvents: [String: [ScalingEvent]] = [:]
  /// The index of the last change of the job or its status.
  public internal(set) var modifyIndex: UInt64
  /// The index of the last change of what its summary counts: allocations, `queued`, launched jobs; zero for none.
  public internal(set) var summaryIndex: UInt64 = 0
  /// How many versions without a tag are kept.
  public internal(set) var keptVersions = State.keptJobVersions
  /// Nil if the current version waits for nothing.
  public internal(set) var dependencies: Shared<DependencyProgress>?
  /// Its rollouts and instances; nil until a plan has written them.
  public internal(set) var records: JobRecords?
  /// Empty once it has `records` in the log.
  public internal(set) var format6: Format6Rollouts = .init()

  /// The current version's specification.
  public var spec: Shared<Job> { versions[0].spec }
  /// The current version in the API's shape, with status.
  public var job: Job { job(at: 0) }
  /// Namespace and id.
  public var key: JobKey { JobKey(spec.value.namespace ?? "default", spec.value.id) }
  /// It has been stopped.
  public var isStopped: Bool { spec.value.stop ?? false }

  /// A version in the API's shape; all of them show the job's status.
  func job(at position: Int) -> Job {
    var job = versions[position].job
    job.status = status
    job.modifyIndex = modifyIndex
    return job
  }

  /// Every kept version in the API's shape, newest first.
  public var allVersions: [Job] { versions.indices.map { job(at: $0) } }

  /// Whether the current version says the same as another: the job has been gone back to that one.
  public func repeats(_ version: Version) -> Bool {
    State.withoutServersFields(spec.value.withoutPinnedImages)
      == State.withoutServersFields(version.spec.value.withoutPinnedImages)
  }

  /// The newest version that was promoted, and the newest that is stable. They stay in the history however old they are.
  public var provenVersions: [Version] {
    [versions.first(where: \.isPromoted), versions.first(where: \.stable)].compactMap(\.self)
  }

  /// What ran before this version does not come back.
  package var lastStoppedVersion: UInt64? { versions.first { $0.spec.value.stop == true }?.spec.value.version }

  /// The version with this number.
  public func version(_ number: UInt64) -> Version? { versions.first { $0.spec.value.version == number } }
}

/// How many of a job's allocations and evaluations there are in which state, kept current by every apply.
public struct JobActivity: Equatable, Sendable {
  /// Allocations of a group by client status.
  public struct Group: Hashable, Sendable {
    /// Name of the group.
    public let name: String
    /// `createIndex` of the job that they are of: a job that was purged and registered again begins anew.
    public let jobCreateIndex: UInt64
    /// Placed, and not yet running.
    public internal(set) var starting: Int32 = 0
    /// Running.
    public internal(set) var running: Int32 = 0
    /// Ended without a failure. As in Nomad, this includes work that was stopped.
    public internal(set) var complete: Int32 = 0
    /// Ended with failure.
    public internal(set) var failed: Int32 = 0
    /// On nodes that went down.
    public internal(set) var lost: Int32 = 0
    /// On nodes that are out of reach and may come back.
    public internal(set) var unknown: Int32 = 0

    mutating func add(_ status: AllocationClientStatus, _ amount: Int32) {
      switch status {
      case .pending: starting += amount
      case .running: running += amount
      case .complete: complete += amount
      case .failed: failed += amount
      case .lost: lost += amount
      case .unknown: unknown += amount
      }
    }
  }

  private struct GroupKey: Comparable, Sendable {
    let name: Name
    let jobCreateIndex: UInt64

    static func < (left: GroupKey, right: GroupKey) -> Bool {
      left.name == right.name ? left.jobCreateIndex < right.jobCreateIndex : left.name < right.name
    }
  }

  private var groupsByKey: OrderedTable<GroupKey, Group> = OrderedTable()
  /// By name, then by job.
  public var groups: [Group] { groupsByKey.map(\.value) }
  /// Allocations of the job that the state has, ended ones included.
  public internal(set) var allocations = 0
  /// Allocations that neither have ended nor are to end.
  public internal(set) var liveAllocations = 0
  /// Evaluations of the job that the state has, ended ones included.
  public internal(set) var evaluations = 0
  /// Evaluations that are pending or blocked.
  public internal(set) var openEvaluations = 0
  /// The blocked ones, ascending. There is rarely more than one.
  var blockedEvaluations: [Identifier] = []
  var pendingEvaluations: StateReader.IdentifierSet = .init()

  var isEmpty: Bool { allocations == 0 && evaluations == 0 }

  /// Whether all counts are the same.
  public static func == (left: JobActivity, right: JobActivity) -> Bool {
    (left.allocations, left.liveAllocations, left.evaluations, left.openEvaluations, left.groups)
      == (right.allocations, right.liveAllocations, right.evaluations, right.openEvaluations, right.groups)
  }

  mutating func count(_ allocation: StoredAllocation, _ amount: Int32) {
    allocations += Int(amount)
    if !allocation.isTerminal { liveAllocations += Int(amount) }
    let none = Group(name: allocation.groupName, jobCreateIndex: allocation.job.value.createIndex ?? 0)
    groupsByKey.modify(GroupKey(name: Name(none.name), jobCreateIndex: none.jobCreateIndex), initial: none) { group in
      group.add(allocation.clientStatus, amount)
      return group != none
    }
  }

  mutating func count(_ evaluation: Evaluation, _ amount: Int) {
    evaluations += amount
    if evaluation.isOpen { openEvaluations += amount }
    if evaluation.status == .pending, amount > 0 {
      pendingEvaluations.set(evaluation.id, StateReader.Nothing())
    } else if evaluation.status == .pending {
      pendingEvaluations.remove(evaluation.id)
      // An emptied table keeps its storage, and most jobs have no pending evaluation.
      if pendingEvaluations.isEmpty { pendingEvaluations = OrderedTable() }
    }
    guard evaluation.status == .blocked else { return }

    blockedEvaluations.removeAll { $0 == evaluation.id }
    if amount > 0 { blockedEvaluations.insert(evaluation.id, at: blockedEvaluations.position(of: evaluation.id)) }
  }
}

extension Evaluation {
  /// Still to be worked on: pending or blocked.
  public var isOpen: Bool { status == .pending || status == .blocked }
}
