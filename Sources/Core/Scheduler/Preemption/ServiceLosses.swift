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

  /// 0 if an allocation's group is whole or no service, 1 to 4 by the quarters that it lacks, and 5 for its last instance.
  func level(of allocation: StoredAllocation, _ state: StateReader) -> Int {
    guard allocation.job.value.type ?? .service == .service, let job = state.job(allocation.jobKey) else { return 0 }

    // The victims of earlier plans are queued, unless they have found another node.
    let name = allocation.groupName
    let missing = preempted[Group(job: allocation.jobKey, name: name), default: 0] + job.queued[name, default: 0]
    guard missing > 0 else { return 0 }

    let count = job.spec.value.taskGroups.first { $0.name == name }?.count ?? 1
    return missing >= count - 1 ? Self.levels + 1 : (missing * Self.levels + count - 1) / count
  }
}
