public import Codec
public import Model

/// Scaling policies are views of the `scaling` blocks of jobs that are not stopped.
extension StateReader {
  /// The policy with this id.
  public func scalingPolicy(_ id: Identifier) -> ScalingPolicy? {
    guard let job = scaledJobs[id].flatMap(job) else { return nil }
    return job.scaledGroups.first { job.policyID(of: $0) == id }.flatMap(job.policy)
  }
}

extension StoredJob {
  /// The ids of the policies of its groups.
  public var scalingPolicyIDs: [Identifier] { scaledGroups.map(policyID) }

  fileprivate var scaledGroups: [TaskGroup] { isStopped ? [] : spec.value.taskGroups.filter { $0.scaling != nil } }

  fileprivate func policy(of group: TaskGroup) -> ScalingPolicy? {
    guard var policy = group.scaling else { return nil }
    policy.target = ["Namespace": key.namespace, "Job": key.id, "Group": group.name]
    policy.namespace = key.namespace
    policy.type = policy.type.isEmpty ? "horizontal" : policy.type
    policy.enabled = policy.enabled ?? true
    policy.id = policyID(of: group).description
    policy.createIndex = spec.value.createIndex ?? 0
    policy.modifyIndex = spec.value.jobModifyIndex ?? 0
    return policy
  }

  /// A digest of the target alone, so it outlives versions. None of the names can hold a NUL.
  fileprivate func policyID(of group: TaskGroup) -> Identifier {
    let bytes: [UInt8] = Array("\(key.namespace)\0\(key.id)\0\(group.name)\0horizontal".utf8)
    return Identifier(random: XXHash64.hash(bytes), XXHash64.hash(bytes, seed: 0x5343_414C))
  }
}

extension State {
  mutating func indexScalingPolicies(from old: StoredJob?, to new: StoredJob?) {
    for id in old?.scalingPolicyIDs ?? [] { reader.scaledJobs.remove(id) }
    guard let new else { return }
    for id in new.scalingPolicyIDs { reader.scaledJobs.set(id, new.key) }
  }
}
