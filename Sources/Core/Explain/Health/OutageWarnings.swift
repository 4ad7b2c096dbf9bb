import Codec
package import Model
import Scheduler
package import State

/// Some changes of a job look harmless, but take serving instances away, as in Nomad.
extension Job {
  /// Returns the warnings about registering this version over the job's current one.
  package func outageWarnings(in state: StateReader) -> [String] {
    guard stop != true, let stored = state.job(JobKey(namespace ?? "default", id)), isLongRunning else { return [] }

    let current = stored.spec.value
    let addsGroup = taskGroups.contains { current.group(named: $0.name) == nil }

    return current.taskGroups.compactMap { old in
      if let new = group(named: old.name) { return stored.warning(aboutLowering: old.name, to: new.count ?? 1, state) }

      guard addsGroup, stored.instances(of: old.name, state).contains(where: { $0.passes(in: state) }) else {
        return nil
      }
      return
        "group \"\(old.name)\" is removed or renamed, so all its instances stop at once, whatever the update block says. "
        + "To avoid an outage, add the new group first and remove this one in a later version"
    }
  }
}

extension StoredJob {
  /// Returns a warning about a change of the count alone.
  package func warning(aboutScaling name: String, to count: Int, _ state: StateReader) -> String? {
    guard count > 0 else { return nil }
    return warningAboutFailedVersion(state) ?? warning(aboutLowering: name, to: count, state)
  }

  /// Returns a warning if a new count would replace running instances with a version that has failed.
  /// As in Nomad, a new count is a new version with a deployment of its own, and that covers every group.
  private func warningAboutFailedVersion(_ state: StateReader) -> String? {
    guard let deployment = state.currentDeployment(ofJob: key), deployment.status == .failed else { return nil }

    let job = spec.value
    let outdated = job.taskGroups.flatMap { instances(of: $0.name, state) }.filter {
      UpdateEffect.needsReplacement(group: $0.groupName, old: $0.job.value, new: job)
    }
    guard !outdated.isEmpty else { return nil }

    let stable = versions.first(where: \.stable)?.spec.value.version
    let remedy = stable.map { "`serai job revert \(key.asCommandTarget) \($0)`" } ?? "a version that works"
    return "version \(deployment.jobVersion): its deployment has failed, and a new count deploys it again. "
      + "To avoid that, run \(remedy), and then scale"
  }

  /// Returns a warning if a lower count stops a healthy instance and keeps one that is sick or still starting.
  fileprivate func warning(aboutLowering name: String, to count: Int, _ state: StateReader) -> String? {
    guard spec.value.type == .service, count > 0, count < spec.value.group(named: name)?.count ?? 1 else { return nil }

    let byIndex = Dictionary(grouping: instances(of: name, state), by: \.nameIndex).sorted { $0.key < $1.key }.map(
      \.value)
    if let warning = warning(aboutDataOf: name, among: Array(byIndex.joined()), scaledTo: count, state) {
      return warning
    }

    let stopsHealthy = byIndex.dropFirst(count).joined().contains { $0.passes(in: state) }
    let notPassing = byIndex.prefix(count).filter { copies in !copies.contains { $0.passes(in: state) } }
    let sick = notPassing.first { copies in
      copies.allSatisfy { AllocationHealth($0, state).problem?.severity == .fault }
    }
    guard stopsHealthy, let kept = (sick ?? notPassing.first)?.first else { return nil }

    let id = String(kept.id.description.prefix(8))
    let lead =
      "group \"\(name)\": a lower count stops the highest indexes, so it stops a healthy instance and keeps "
      + "allocation \(id), which is not healthy"
    if sick == nil { return lead + " yet" }
    return lead + ". Replace that one with `serai alloc stop \(commandTarget(id, in: key.namespace))`"
  }

  private func warning(
    aboutDataOf name: String, among live: [StoredAllocation], scaledTo count: Int, _ state: StateReader
  )
    -> String?
  {
    let present = Set(live.map { Int($0.nameIndex) })
    guard let group = spec.value.group(named: name), group.hasDataForEachIndex,
      live.contains(where: { $0.nameIndex >= count && $0.nameIndex < group.count ?? 1 && $0.passes(in: state) }),
      let missing = (0..<count).first(where: { !present.contains($0) })
    else { return nil }

    return "group \"\(name)\": a lower count stops the highest indexes, so it stops a healthy instance and keeps "
      + "index \(missing), which is down"
  }

  fileprivate func instances(of group: String, _ state: StateReader) -> [StoredAllocation] {
    state.allocations(ofJob: key).map(\.value).filter {
      $0.groupName == group && !$0.isTerminal && !$0.isStandby && $0.deploymentStatus?.canary != true
    }
  }
}
