import Codec
import Model
package import State

// A disk with `required = false` is given up rather than awaited, and so is the data of a version of edition 0. These sentences
// say so. Only the servers can, because the API does not show a version's edition.

extension PlanResult {
  /// The instances that it moves away from a disk that is only `sticky`.
  func stickyDiskWarnings(of job: Job, _ state: StateReader) -> [String] {
    placements.compactMap { placement in
      guard !placement.canary, let old = state.allocation(placement.previous)?.value,
        old.nodeID != nodes[placement.node],
        old.group?.ephemeralDisk?.keepsData == true, let disk = job.group(named: old.groupName)?.ephemeralDisk,
        disk.keepsData, disk.migrate != true
      else { return nil }

      return "\(old.name) leaves node \"\(old.nodeName)\" and starts with an empty disk; "
        + "set migrate = true in ephemeral_disk to take the data along"
    }
  }
}

extension StoredJob {
  private static let mostNamedDisks: Int = 5
  private static let fateOfLostDisks: String =
    "Later instances start empty. The next garbage collection deletes the data; until then "
    + "`serai alloc fs <allocation>` can read it"

  /// Names the disks that a stop gives up; nil if there are none.
  package func warning(aboutStopping purges: Bool, _ state: StateReader) -> String? {
    let lost: [InstanceDisk] = state.disks(ofJob: key).filter { purges || !state.isKeptIdle($0) }
    if lost.isEmpty { return nil }

    var places: [String] = lost.prefix(Self.mostNamedDisks).map {
      "\($0.group)[\($0.index)] in allocation \($0.allocID.description.prefix(8))"
    }
    if lost.count > places.count { places.append("\(lost.count - places.count) more") }
    return "job \"\(key.id)\" gives up its sticky disks: \(listed(places)). "
      + (purges ? "Their data is deleted now" : Self.fateOfLostDisks)
  }

  /// The scheduler chooses the instances that go, so none is named.
  package func diskWarning(aboutScaling group: String, to count: Int, _ state: StateReader) -> String? {
    guard count < spec.value.group(named: group)?.count ?? 1, !spec.value.keepsIdleDisks(ofGroup: group),
      state.disks(ofJob: key).contains(where: { $0.group == group })
    else { return nil }
    return "the instances of group \"\(group)\" that are scaled away give up their sticky disks. "
      + Self.fateOfLostDisks
  }
}

extension InstanceDisk {
  /// Why `job recover-disk -empty` cannot give it up yet, and what to do; nil if it can.
  package func obstacleToGivingUp(_ state: StateReader) -> String? {
    let holder: StoredAllocation? = state.allocation(allocID)?.value
    if holder?.isTerminal != false, movingTo.isNone { return nil }

    // Stopping the job would take its other instances down too.
    if holder?.clientStatus == .unknown {
      return "the disk of \(instanceName) may still be in use on the disconnected node \"\(nodeName)\": "
        + "if that node is gone for good, run `serai operator api -X PUT /v1/node/\(nodeID)/purge`, and try again"
    }
    return "the disk of \(instanceName) is in use or being handed over: stop the job, and try again"
  }
}

extension StoredAllocation {
  /// The data that its replacement on another node would start without.
  package func warningsAboutLeaving(_ state: StateReader) -> [String] {
    guard let current = state.job(jobKey)?.spec.value, !current.runsOnEveryNode,
      let group = current.group(named: groupName)
    else { return [] }

    var warnings: [String] = []
    if diskOrder?.action == .use, group.keepsData, group.ephemeralDisk?.migrate != true,
      !current.requiresDisks(of: group)
    {
      warnings.append(
        "a sticky disk stays on its node, so on another node \(name) starts with an empty one. "
          + "To take the data along, first set migrate = true in its ephemeral_disk")
    }
    if current.hasSafeDefaults || current.type != .service { return warnings }

    let claimed: [String] = state.bindingClaims(of: jobKey, group: group, index: Int(nameIndex)).map(\.volumeName)
    let unclaimed: [String] = current.twinVolumes(of: group, state).map { $0.source(forAllocation: Int(nameIndex)) }
      .filter { !claimed.contains($0) }
    return warnings
      + unclaimed.map {
        "\(name) can start on another node's host volume \"\($0)\", without its data. "
          + "To keep it with its own, first set sticky = true in its volume block"
      }
  }
}
