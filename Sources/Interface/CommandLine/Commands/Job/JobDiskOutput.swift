internal import Codec
internal import Model

extension APIClient {
  /// Empty if the servers do not say: Nomad does not, and the token may not be allowed to read the job.
  func disks(ofJob id: String, namespace: String?) -> [InstanceDisk] {
    (try? get("/v1/job/\(id.pathEncoded)/disks", namespace: namespace)) ?? []
  }
}

/// Where the sticky and migrating disks of a job are.
func printDisks(of job: Job, _ invocation: Invocation) {
  defer { if job.taskGroups.contains(where: \.keepsData) { printRescuedDisks(of: job, invocation) } }

  // A group that has been removed can have disks too.
  let disks: [InstanceDisk] = invocation.client.disks(ofJob: job.id, namespace: job.namespace)
  if disks.isEmpty { return }

  let rows: [[String]] = disks.map { disk in
    let isCanary: Bool = !disk.scope.isNone && disk.scope != disk.nodeID
    let instance: String = "\(disk.group)[\(disk.index)]" + (isCanary ? " (canary)" : "")
    return [
      instance, disk.nodeName, invocation.shown(disk.allocID), "\(disk.generation)", status(of: disk, invocation),
    ]
  }

  let terminal: Terminal = invocation.terminal
  terminal.print("\n" + terminal.bold("Disks"))
  terminal.print(Table.columns(["Instance", "Node", "Allocation", "Generation", "Status"], rows))
}

private func status(of disk: InstanceDisk, _ invocation: Invocation) -> String {
  if disk.isMissing { return "missing" }
  if !disk.movingTo.isNone { return "moving to allocation \(invocation.shown(disk.movingTo))" }

  guard let loss = disk.lastLoss else { return "kept" }
  return "started empty after allocation \(invocation.shown(loss.allocID)): \(loss.clause)"
}
