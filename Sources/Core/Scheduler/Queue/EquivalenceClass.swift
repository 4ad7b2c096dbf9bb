import Codec
import Model
import State

/// Parked jobs that differ in nothing that placement looks at. If the first does not fit, none does, so a class costs the same
/// however many jobs it has.
struct EquivalenceClass: Sendable {
  struct Key: Hashable, Sendable {
    let tenant: String
    let priority: Int
    let type: JobType
    private let isGang: Bool
    private let parent: JobKey?
    /// Set where the job's own allocations or claims matter, which gives it a class to itself.
    private var owner: JobKey?
    private var requirements: [UInt8] = []

    /// A job that runs on every node has no queue position, and no reservation.
    var hasPosition: Bool { type != .system && type != .sysbatch }

    init(_ stored: StoredJob, blocked evaluation: Evaluation, tenant: String, _ state: StateReader) {
      let job: Job = stored.spec.value
      self.tenant = tenant
      priority = job.effectivePriority
      type = job.type ?? .service
      isGang = job.gang == true
      parent = job.parentKey

      let groups: [TaskGroup] = job.taskGroups.filter { evaluation.queuedAllocations[$0.name] ?? 0 > 0 }
      let hasOwnVolumes: Bool =
        groups.contains { $0.volumes.values.contains(where: \.perAlloc) }
        || !state.hostVolumeClaims(of: stored.key).isEmpty
      let runsCurrentVersion: Bool = !stored.isHeldByDependency && job.multiregion == nil

      // The ended allocations of plain batch work have no say in where the next one goes. One that is still stopping has: it
      // keeps the job's place within `max_running`.
      let activity: JobActivity? = state.activity[stored.key]
      let hasHistory: Bool =
        if type == .batch && !job.isAllAtOnce {
          activity?.liveAllocations != 0 || state.allocations(ofJob: stored.key).contains(where: \.value.holdsResources)
        } else {
          activity?.allocations != 0
        }

      if hasPosition, runsCurrentVersion, !hasHistory, !hasOwnVolumes, state.disks(ofJob: stored.key).isEmpty,
        !groups.isEmpty
      {
        requirements = Binary.encode(Self.essentials(of: job, groups))
      } else {
        owner = stored.key
      }
    }

    /// The job without what often differs and is known not to matter.
    private static func essentials(of job: Job, _ groups: [TaskGroup]) -> Job {
      var bare: Job = .init()
      bare.namespace = job.namespace
      bare.datacenters = job.datacenters
      bare.nodePool = job.nodePool
      bare.constraints = job.constraints
      bare.allAtOnce = job.allAtOnce

      for var group in groups {
        group.name = ""
        group.meta = [:]
        group.dependency = nil
        group.tasks = group.tasks.map(essentials)
        if !job.isAllAtOnce { group.count = nil }
        bare.taskGroups.append(group)
      }
      return bare
    }

    private static func essentials(of task: JobTask) -> JobTask {
      var bare: JobTask = task
      bare.name = ""
      bare.env = [:]
      bare.meta = [:]
      bare.artifacts = []
      for option in ["command", "args", "image"] { bare.config[option] = nil }
      return bare
    }
  }

  let key: Key
  var filter: NodeFilter
  /// From the reasons of the last attempt.
  var conditions: WakeConditions = .init(Waits())
  /// Whether its jobs are to be tried until one stays blocked.
  var isWoken: Bool = true
  /// The blocked evaluation of each job.
  var jobs: OrderedTable<SortKey, Identifier> = .init()
  /// Where `ParkedJobs` has it in its order.
  var rank: QueueRank?

  var head: SortKey? { rank?.sortKey }

  func mayFit(onAnyOf slots: Set<Int>, _ columns: NodeColumns) -> Bool {
    if conditions.requests.isEmpty { return false }

    return slots.contains { slot in
      conditions.nodes?.contains(columns.ids[slot]) != false && filter.admits(conditions.requests, on: slot, columns)
    }
  }
}
