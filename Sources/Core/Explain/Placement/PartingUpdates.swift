import Codec
package import Model
package import State

/// Disks and claims belong to an index of a named group. Updates that would part an instance from them are refused.
extension Job {
  /// One sentence for each disk or volume that a group or a task would leave behind under a new name.
  package func renamingProblems(in state: StateReader) -> [String] {
    let key = JobKey(namespace ?? "default", id)
    guard let current = state.job(key)?.spec.value else { return [] }

    let added = taskGroups.filter { current.group(named: $0.name) == nil }
    let gone = current.taskGroups.filter { group(named: $0.name) == nil }
    let ofGroups = gone.flatMap { old in added.flatMap { problems(renaming: old, to: $0, of: key, state) } }

    let withDisks = Set(state.disks(ofJob: key).map(\.group))
    return ofGroups + current.taskGroups.filter { withDisks.contains($0.name) }.flatMap(problems(renamingTasksOf:))
  }

  private func problems(renamingTasksOf old: TaskGroup) -> [String] {
    guard let new = group(named: old.name), old.wantsItsDisks, new.wantsItsDisks else { return [] }

    let before = old.tasks.filter(\.kind.isEmpty).map(\.name)
    let after = new.tasks.filter(\.kind.isEmpty).map(\.name)
    guard let added = after.first(where: { !before.contains($0) }) else { return [] }

    return before.filter { !after.contains($0) }.map { gone in
      "group \"\(old.name)\": task \"\(added)\" takes the place of task \"\(gone)\", whose local/ on the sticky disk does "
        + "not follow a new name. Keep the line task \"\(gone)\", or if those files may go, set required = false in "
        + "ephemeral_disk for one version"
    }
  }

  private func problems(renaming old: TaskGroup, to new: TaskGroup, of key: JobKey, _ state: StateReader) -> [String] {
    let start = "group \"\(new.name)\" takes the place of group \"\(old.name)\""
    let remedy = "Keep the line group \"\(old.name)\", or to start without the data, set"
    var problems: [String] = []

    if old.wantsItsDisks, new.wantsItsDisks, state.disks(ofJob: key).contains(where: { $0.group == old.name }) {
      problems.append(
        "\(start), whose sticky disks do not follow a new name. \(remedy) required = false in ephemeral_disk")
    }

    let written = old.claimableVolumes.map(\.source)
    for request in twinVolumes(of: new, state) where written.contains(request.source) {
      problems.append(
        "\(start), and could get another node's host volume \"\(request.source)\". "
          + "\(remedy) interchangeable = true in the volume block")
    }
    return problems
  }

  /// A lower count may have kept an index above it, in place of one that was down. With data, that instance would be lost at the
  /// next stop or scaling, which go by the lowest indexes.
  package func highIndexProblems(in state: StateReader) -> [String] {
    guard type == .service, let stored = state.job(JobKey(namespace ?? "default", id)) else { return [] }
    let current = stored.spec.value

    return taskGroups.filter(hasDataForEachIndex).compactMap { group in
      guard let old = current.group(named: group.name), !current.hasDataForEachIndex(in: old) else { return nil }

      let count = max(group.count ?? 1, 0)
      let instances = stored.records?.groups[group.name]?.instances.map(\.value.value) ?? []
      let kept = instances.filter { !$0.isRetired && !$0.place.isCanary }.prefix(count)
      guard let highest = kept.last?.place.index, highest >= count else { return nil }

      return
        "group \"\(group.name)\": a lower count has kept \(group.name)[\(highest)], but disks and volumes "
        + "belong to the indexes below the count. Run this version with count = \(highest + 1), and then lower the count"
    }
  }

  /// The data that the current version keeps, and that this one would give up at once if it were stored in edition 0.
  package func firstEditionProblems(in state: StateReader) -> [String] {
    let key = JobKey(namespace ?? "default", id)
    func isClosed(_ node: Node?) -> Bool { node?.status != .ready || node?.schedulingEligibility != .eligible }
    let start = "this version is from before jobs waited for their data, and would give up"

    return taskGroups.flatMap { group in
      let disks = state.disks(ofJob: key).filter { disk in
        disk.group == group.name && group.requiresDisksByDefault
          && state.allocation(disk.allocID)?.value.isTerminal == true
          && (disk.index >= group.count ?? 1 || isClosed(state.node(disk.nodeID)?.value))
      }
      let claims = state.bindingClaims(of: key, group: group).filter { claim in
        let isSticky =
          !claim.volumeID.isNone && group.volumes.values.contains { $0.sticky && $0.source == claim.volumeName }
        return !isSticky && claim.allocIndex < group.count ?? 1 && isClosed(state.node(with: claim))
          && state.allocation(claim.allocID)?.value.isTerminal != false
      }

      let data = disks.map { "the disk of \($0.instanceName)" } + claims.map { "host volume \"\($0.volumeName)\"" }
      return data.prefix(1).map {
        "group \"\(group.name)\": \(start) \($0). To keep that, run its job file with any change, such as another priority"
      }
    }
  }

  /// A canary stays with its instance's volume, where it would be a second writer. Another node's volume has other data.
  package func canaryVolumeProblems(in state: StateReader) -> [String] {
    guard type == .service else { return [] }

    return taskGroups.filter { rollingUpdate(of: $0)?.canary ?? 0 > 0 }.flatMap { group in
      twinVolumes(of: group, state).filter { $0.accessMode != "single-node-multi-writer" }.map { request in
        "group \"\(group.name)\": its canary would write to host volume \"\(request.source)\" beside the old version, or "
          + "start on another node's without the data. Remove canary, or if any volume of that name will do, set "
          + "interchangeable = true in the volume block"
      }
    }
  }

  /// Names the host volumes that a new version stays with although other nodes have one of that name, unless the job says so.
  package func volumeWaitNotes(in state: StateReader) -> [String] {
    taskGroups.flatMap { group in
      twinVolumes(of: group, state).filter { !$0.sticky }.map { request in
        "group \"\(group.name)\": several nodes have a host volume \"\(request.source)\". An instance stays with the one that it "
          + "gets first, and waits for its node. If any will do, as in Nomad, set interchangeable = true in the volume block"
      }
    }
  }

  /// The volumes that a group claims, and that several nodes have, each with its own data.
  func twinVolumes(of group: TaskGroup, _ state: StateReader) -> [VolumeRequest] {
    guard !runsOnEveryNode else { return [] }

    return group.claimableVolumes.filter { request in
      let name = request.source(forAllocation: 0)
      let nodes = state.nodes.map(\.value.value).filter { node in
        guard let offered = node.hostVolumes[name] else { return false }
        return offered.id.isEmpty || offered.access?.namespace == namespace ?? "default"
      }
      return nodes.count > 1 && !nodes.allSatisfy { state.isOnNetwork(volume: name, of: $0) }
    }
  }
}

extension TaskGroup {
  /// Whether it has sticky or migrating disks, and does not say that they may go.
  fileprivate var wantsItsDisks: Bool { keepsData && ephemeralDisk?.required != false }
}
