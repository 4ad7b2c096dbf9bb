internal import Codec
internal import Model

/// A deleted volume leaves no record. That a job has run with a volume of its name shows that the volume is not new.
extension PlannedJob {
  /// Refuses to create an empty volume in the place of one that this job has written to.
  func requireNoEarlierData(in volume: DynamicHostVolume) throws {
    guard let current, job.identity.namespace == volume.namespace, volume.hostPath.isEmpty else { return }
    guard !job.writers(of: volume).isEmpty, !current.writers(of: volume).isEmpty else { return }

    // Beside other volumes of its name, this one is for a further replica.
    let namesakes = try invocation.hostVolumes(matching: volume.name, namespace: volume.namespace)
    guard !namesakes.contains(where: { $0.name == volume.name }), try hasRun(with: volume) else { return }

    throw CommandFailure(
      "job \"\(job.id)\" has run with host volume \"\(volume.name)\", which no longer exists, and would start on an empty "
        + "one. To restore an export, stop the job, and run `serai volume create <this file>` and import it. "
        + "To start empty, run only that command. Then apply again")
  }

  private func hasRun(with volume: DynamicHostVolume) throws -> Bool {
    let path = "/v1/job/\(job.id.pathEncoded)"
    let history: JobVersionsResponse = try invocation.client.get(path + "/versions")
    let allocations: [AllocationListStub] = try invocation.client.get(path + "/allocations")

    return history.versions.contains { version in
      let groups = version.writers(of: volume)

      // Allocations are collected after a while, but a version stays stable.
      if version.stable == true, !groups.isEmpty { return true }
      return allocations.contains { allocation in
        allocation.jobVersion == version.version
          && groups.contains { $0.name == allocation.taskGroup && allocation.name.hasSuffix($0.instanceSuffix) }
      }
    }
  }
}

extension Invocation {
  /// Refuses to create an empty volume in the place of one that has left backups, perhaps in an earlier cluster.
  func requireNoBackups(of volume: DynamicHostVolume) throws {
    guard let policy = volume.backup else { return }

    // Beside other volumes of its name, this one is for a further replica.
    let namesakes = try hostVolumes(matching: volume.name, namespace: volume.namespace)
    guard !namesakes.contains(where: { $0.name == volume.name }) else { return }

    let query = ["volume": volume.name, "from": policy.bucket]
    let backups: [VolumeBackup] = try client.get("/v1/volumes/backups", query, namespace: volume.namespace)
    guard let newest = backups.last else { return }

    let asCommandTarget = commandTarget(volume.name, in: volume.namespace)
    let restore =
      policy.bucket.isEmpty
      ? "`serai volume restore \(asCommandTarget)`" : "`serai volume restore -from \(policy.bucket) \(asCommandTarget)`"
    throw CommandFailure(
      "host volume \"\(volume.name)\" does not exist, but has a backup of \(newest.time). Restore it with "
        + "\(restore), or start empty with `serai volume create <this file>`. Then apply again")
  }
}

extension Job {
  /// The groups whose instances write to the volume. With `per_alloc` only one instance does, whose name has that suffix.
  fileprivate func writers(of volume: DynamicHostVolume) -> [(name: String, instanceSuffix: String)] {
    let index: Int? = volume.name.split(separator: "[").last.flatMap { Int($0.dropLast()) }

    return taskGroups.filter { $0.count != 0 }.flatMap { group in
      group.volumes.values.compactMap { request -> (name: String, instanceSuffix: String)? in
        guard request.type != "csi", !request.onlyReads else { return nil }
        guard request.perAlloc else { return request.source == volume.name ? (group.name, "") : nil }

        guard let index, index < group.count ?? .max, request.source(forAllocation: index) == volume.name else {
          return nil
        }
        return (group.name, "[\(index)]")
      }
    }
  }
}
