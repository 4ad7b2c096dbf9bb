import Codec
import Model
import State

/// Waiting jobs that differ in nothing that placement looks at. If the first does not fit, none does, so a line costs the
/// same however long it is.
struct QueueLine: Sendable {
  struct Shape: Hashable, Sendable {
    let tenant: String
    let priority: Int
    let isBatch: Bool
    let isGang: Bool
    let parent: JobKey?
    /// Set where the job's own allocations or claims matter, which gives it a line to itself.
    private var owner: JobKey?
    private var requirements: [UInt8] = []

    init(_ stored: StoredJob, _ evaluation: Evaluation, tenant: String, _ state: StateReader) {
      let job: Job = stored.spec.value
      (self.tenant, priority, isBatch, parent) = (tenant, job.priority ?? 50, job.type == .batch, job.parentKey)
      isGang = job.gang == true
      let groups: [TaskGroup] = job.taskGroups.filter { evaluation.queuedAllocations[$0.name] ?? 0 > 0 }
      guard isBatch, !stored.isHeldByDependency, state.activity[stored.key]?.liveAllocations == 0,
        !job.isAllAtOnce || state.activity[stored.key]?.allocations == 0,
        !groups.contains(where: { $0.volumes.values.contains { $0.sticky || $0.perAlloc } })
      else {
        owner = stored.key
        return
      }
      var bare: Job = Job()
      (bare.namespace, bare.datacenters, bare.nodePool) = (job.namespace, job.datacenters, job.nodePool)
      (bare.constraints, bare.allAtOnce) = (job.constraints, job.allAtOnce)
      bare.taskGroups = groups.map { Self.bare($0, keepsCount: job.isAllAtOnce) }
      requirements = Binary.encode(bare)
    }

    /// Without what often differs between jobs and is known not to matter.
    private static func bare(_ group: TaskGroup, keepsCount: Bool) -> TaskGroup {
      var group: TaskGroup = group
      (group.name, group.meta, group.dependency) = ("", [:], nil)
      if !keepsCount { group.count = nil }
      group.tasks = group.tasks.map { task in
        var task: JobTask = task
        (task.name, task.env, task.meta, task.artifacts) = ("", [:], [:], [])
        for key in ["command", "args", "image"] { task.config[key] = nil }
        return task
      }
      return group
    }
  }

  /// A job's place among those of its tenant and priority.
  struct Turn: Comparable, Sendable {
    /// Its size against its age, where size has a weight.
    let handicap: Double
    /// The log index of its submission.
    let index: UInt64
    let job: JobKey

    static func < (left: Turn, right: Turn) -> Bool {
      (left.handicap, left.index, left.job) < (right.handicap, right.index, right.job)
    }
  }

  let shape: Shape
  var need: RoomNeed
  /// The blocked evaluation of each job. Never empty.
  var turns: OrderedTable<Turn, Identifier> = OrderedTable()

  var first: (key: Turn, value: Identifier)? { turns.first { _ in true } }
}

/// A job's place in the whole queue.
struct QueueRank: Comparable, Sendable {
  let priority: Int
  /// Jobs for which room is held keep their order, or the room would have stood empty for nothing. `max` for the others.
  let heldSince: Int
  let score: Double
  let turn: QueueLine.Turn
  let line: Int

  static func < (left: QueueRank, right: QueueRank) -> Bool {
    (right.priority, left.heldSince, right.score, left.turn) < (left.priority, right.heldSince, left.score, right.turn)
  }
}
