import Codec
import Model
import State

extension StoredJob {
  /// The versions that an instance may be placed with. While a rollout is held, an instance goes back to the version that has
  /// worked for it. The history may have dropped that one, so that only allocations still have it.
  func placeableVersions(_ state: StateReader) -> [Job] {
    var placeable: [Job] = versions.map(\.spec.value)
    let hasDroppedVersions: Bool = placeable.count <= spec.value.version ?? 0
    guard hasDroppedVersions, mayHoldRollout(state) else { return placeable }

    var known: Set<UInt64?> = Set(placeable.map(\.version))
    for job in state.allocations(ofJob: key).lazy.map(\.value.job) where job.value.createIndex == spec.value.createIndex
    {
      if known.insert(job.value.version).inserted { placeable.append(job.value) }
    }
    return placeable
  }

  /// This spares the evaluations of a rolling or settled job a look at all its allocations.
  private func mayHoldRollout(_ state: StateReader) -> Bool {
    if records?.groups.values.allSatisfy({ $0.rollout.proven == spec.value.version }) == true { return false }
    guard let deployment = state.currentDeployment(ofJob: key) else { return true }
    return deployment.status != .running || deployment.taskGroups.values.contains(where: \.awaitsPromotion)
  }
}
