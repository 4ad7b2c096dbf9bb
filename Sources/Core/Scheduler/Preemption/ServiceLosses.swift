import Codec
import Model
import State

/// How much of each service is missing already, so that preemption spreads its victims and takes no service down needlessly.
struct ServiceLosses {
  private struct Group: Hashable {
    let job: JobKey
    let name: String
  }

  /// A node is searched again whenever the level of one of its services rises, so there are only a few.
  private static let levels: Int = 4

  /// How many instances the plan has preempted.
  private var preempted: [Group: Int] = [:]

  mutating func add(_ victim: StoredAllocation) {
    guard victim.job.value.type ?? .service == .service else { return }
    preempted[Group(job: victim.jobKey, name: victim.groupName), default: 0] += 1
  }

  /// 5 for the last instance of a service's group, otherwise 0 to 4 by the quarters that the group lacks. 0 for other jobs.
  func level(of allocation: StoredAllocation, _ state: StateReader) -> Int {
    guard allocation.job.value.type ?? .service == .service, let job = state.job(allocation.jobKey) else { return 0 }

    let name = allocation.groupName
    let count = job.spec.value.taskGroups.first { $0.name == name }?.count ?? 1
    let groups = state.activity[allocation.jobKey]?.groups ?? []
    let up = groups.filter { $0.name == name }.reduce(0) { $0 + Int($1.running + $1.starting) }

    // The victims of earlier plans are queued while they still run. A crashed instance is not queued during its delay.
    let absent = max(job.queued[name, default: 0], count - up)
    let missing = preempted[Group(job: allocation.jobKey, name: name), default: 0] + absent
    return missing >= count - 1 ? Self.levels + 1 : (missing * Self.levels + count - 1) / count
  }
}
