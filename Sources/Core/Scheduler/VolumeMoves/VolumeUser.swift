import Codec
import Model
import Reconciler
import State

/// An instance that has to run wherever a volume is.
struct VolumeUser {
  let spec: Shared<Job>
  let groupIndex: Int
  let index: Int
  /// Nil if it does not run now.
  private(set) var allocation: Shared<StoredAllocation>?

  init?(_ spec: Shared<Job>, group: String, index: Int) {
    guard let position = spec.value.taskGroups.firstIndex(where: { $0.name == group }) else { return nil }
    self.spec = spec
    self.index = index
    groupIndex = position
  }

  init?(_ allocation: Shared<StoredAllocation>, running spec: Shared<Job>) {
    self.init(spec, group: allocation.value.groupName, index: Int(allocation.value.nameIndex))
    self.allocation = allocation
  }

  /// The version that the request names may call the group otherwise.
  init(_ allocation: Shared<StoredAllocation>, replacedBy request: PlacementRequest) {
    spec = request.job
    groupIndex = request.groupIndex
    index = request.nameIndex
    self.allocation = allocation
  }

  var key: JobKey { spec.value.storedKey }
  var group: TaskGroup { spec.value.taskGroups[groupIndex] }

  func isSame(as other: VolumeUser) -> Bool {
    key == other.key && group.name == other.group.name && index == other.index
  }

  func requests(for volume: DynamicHostVolume) -> [VolumeRequest] {
    guard key.namespace == volume.namespace else { return [] }
    return group.volumes.values.filter { $0.type != "csi" && $0.source(forAllocation: index) == volume.name }
  }

  /// Whether another node has a volume of the same name, and no claim ties the instance to this one.
  func couldTakeTwin(of volume: DynamicHostVolume, _ state: StateReader) -> Bool {
    let isClaimed = state.bindingClaims(of: key, group: group, index: index).contains { $0.volumeID == volume.id }
    let isSticky = allocation != nil && requests(for: volume).allSatisfy(\.sticky)
    if isClaimed || isSticky || requests(for: volume).isEmpty { return false }

    return state.nodes.contains { id, node in
      guard id != volume.nodeID, let twin = node.value.hostVolumes[volume.name] else { return false }
      return twin.id.isEmpty || twin.access?.namespace == volume.namespace
    }
  }
}

extension StateReader {
  /// Each costs a dry run.
  private static let mostIdleUsersOfGroup: Int = 8

  /// Returns the instances that need these volumes: first those that run, then those of waiting services, then the others.
  func users(of volumes: [DynamicHostVolume]) -> [VolumeUser] {
    func rank(_ user: VolumeUser) -> Int {
      user.spec.value.type != .service ? 2 : job(user.key)?.isStopped == true ? 1 : 0
    }
    let idle = volumes.flatMap(idleUsers).sorted { rank($0) < rank($1) }

    var users: [VolumeUser] = []
    for user in volumes.flatMap(runningUsers) + idle where !users.contains(where: user.isSame) { users.append(user) }
    return users
  }

  private func runningUsers(of volume: DynamicHostVolume) -> [VolumeUser] {
    allocations(using: volume).compactMap { record in
      let allocation = record.value
      guard allocation.isInstance, allocation.job.value.isLongRunning, let job = job(allocation.jobKey) else {
        return nil
      }
      return VolumeUser(record, running: allocation.specAfterMove(current: job.spec, currentDeployment(ofJob: job.key)))
    }
  }

  private func idleUsers(of volume: DynamicHostVolume) -> [VolumeUser] {
    let ofNamespace = jobs.from(JobKey(volume.namespace, "")).prefix { $0.key.namespace == volume.namespace }
    var users: [VolumeUser] = []

    for (key, job) in ofNamespace where job.spec.value.type == .service || job.spec.value.launchesChildren {
      for group in job.spec.value.taskGroups where group.volumes.values.contains(where: { $0.names(volume) }) {
        let own = allocations(ofJob: key).map(\.value).filter { $0.groupName == group.name && !$0.isStandby }
        let byIndex = Dictionary(grouping: own) { Int($0.nameIndex) }
        let limit = users.count + Self.mostIdleUsersOfGroup

        for index in 0..<max(group.count ?? 1, 1) where users.count < limit {
          let earlier = byIndex[index] ?? []
          if earlier.contains(where: \.isInstance) { continue }

          let last = earlier.max { $0.createIndex < $1.createIndex }
          let spec = last?.specAfterMove(current: job.spec, currentDeployment(ofJob: key)) ?? job.spec
          guard let user = VolumeUser(spec, group: group.name, index: index) else { continue }
          if !user.requests(for: volume).isEmpty, !user.couldTakeTwin(of: volume, self) { users.append(user) }
        }
      }
    }
    return users
  }
}
