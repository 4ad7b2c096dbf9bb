import Codec
package import Model
package import State

/// Uses of volumes that lose a database's rows. Released jobs may rely on them, so they are not refused.
extension Job {
  /// One sentence for each host volume that can get two writers.
  package func volumeWarnings(in state: StateReader) -> [String] {
    taskGroups.flatMap { group in
      sharedVolumeWarnings(of: group, state).map { "group \"\(group.name)\": \($0)" }
    }
  }

  private func sharedVolumeWarnings(of group: TaskGroup, _ state: StateReader) -> [String] {
    // Batch work shares directories as a matter of course, and a system job has one instance on a node.
    guard type == .service, !group.volumes.isEmpty else { return [] }

    return group.volumes.values.sorted { $0.name < $1.name }.compactMap { request in
      guard request.writesWithoutChoosing, let writer = secondWriter(of: request, in: group, state) else { return nil }
      guard !request.isExclusiveEverywhere(state) else { return nil }

      return "\(writer) can write to host volume \"\(request.source)\" at the same time, which corrupts a database. "
        + "For one writer, set access_mode = \"single-node-single-writer\", and use no canary. To share on purpose, "
        + "set \"single-node-multi-writer\". A dynamic volume needs that mode in a capability block"
    }
  }

  private func secondWriter(of request: VolumeRequest, in group: TaskGroup, _ state: StateReader) -> String? {
    let isAloneOnNode = (constraints + group.constraints).contains(where: \.separatesHosts)

    if !isAloneOnNode, group.count ?? 1 > 1, !request.perAlloc { return "several of its allocations" }

    let name = request.source(forAllocation: 0)
    let sibling = taskGroups.first { $0.name != group.name && $0.writes(toHostVolume: name) }
    if let sibling, !constraints.contains(where: \.separatesHosts) { return "it and group \"\(sibling.name)\"" }

    // The other job is not named, because the submitter may not be allowed to read it.
    let volumes = state.hostVolumes.lazy.map(\.value.value).filter {
      $0.name == name && $0.namespace == namespace ?? "default"
    }
    let hasOtherService = volumes.flatMap { state.allocations(using: $0) }.contains { record in
      let user = record.value
      let isOtherService = user.jobKey.id != id && user.job.value.type == .service
      return isOtherService && !user.isTerminal && user.group?.writes(toHostVolume: name) == true
    }
    return hasOtherService ? "it and another job" : nil
  }
}

extension Constraint {
  var separatesHosts: Bool { operand == "distinct_hosts" && booleanValue != false }
}

extension TaskGroup {
  fileprivate func writes(toHostVolume name: String) -> Bool {
    volumes.values.contains { $0.type != "csi" && !$0.onlyReads && $0.source(forAllocation: 0) == name }
  }
}

extension VolumeRequest {
  /// Whether it writes to a host volume, and says neither that it wants one writer nor that it wants several.
  var writesWithoutChoosing: Bool {
    type != "csi" && !readOnly && (accessMode.isEmpty || accessMode == "single-node-writer")
  }

  /// Whether some node has the volume, and the scheduler admits only one writer on each such node.
  func isExclusiveEverywhere(_ state: StateReader) -> Bool {
    guard let claim = VolumeClaim(self, index: 0), claim.isExclusive else { return false }

    let nodes = state.nodes.map(\.value.value).filter { $0.hostVolumes[claim.volume.text] != nil }
    return !nodes.isEmpty && nodes.allSatisfy(claim.excludesWriters)
  }
}
