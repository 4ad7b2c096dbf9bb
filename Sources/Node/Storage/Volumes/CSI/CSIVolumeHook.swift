package import Drivers
internal import Isolation
internal import Lifecycle
internal import Model
package import Workload

/// Claims the allocation's CSI volumes before its first task starts, and gives each task those that it mounts.
package final class CSIVolumeHook: AllocationHook {
  package static let name: String = "csi-volumes"

  /// File systems that can show a task's own user ids. Network and FUSE file systems cannot.
  private static let mapsIDs: Set<String> = ["ext2", "ext3", "ext4", "xfs", "btrfs", "f2fs"]

  /// By volume id.
  private var published: [String: PublishedCSIVolume] = [:]

  private let manager: CSIManager

  package init(_ manager: CSIManager) { self.manager = manager }

  package func prerun(in context: isolated any HookContext) async throws(HookFailure) {
    guard context.plan.group.hasCSIVolumes else { return }

    // In the order of their ids, so that two allocations cannot each hold what the other waits for.
    for var claim in context.plan.group.csiClaims(
      namespace: context.plan.allocation.namespace, index: context.plan.index)
    {
      claim.allocationID = context.id
      published[claim.volumeID] = try await wait(for: claim, await manager.mount(claim), in: context)
    }
  }

  private func wait(
    for claim: CSIClaim, _ progress: AsyncStream<CSIMount.Progress>, in context: isolated any HookContext
  ) async throws(HookFailure) -> PublishedCSIVolume {
    func tell(_ text: String) {
      for task in context.machine.order { context.report(.driverMessage(text, at: Moment.now.wall), of: task) }
    }
    var lastReason: String = ""
    for await step in progress {
      switch step {
      case .published(let volume):
        if volume.fileSystem == nil {
          tell("The plugin has mounted nothing for CSI volume \"\(claim.volumeID)\": data stays at \(volume.path)")
        }
        return volume
      case .failed(let problem): throw .setup("CSI volume \"\(claim.volumeID)\": \(problem)")
      case .waiting(let reason):
        // Only poststop tasks are left, and the allocation must be able to end.
        if context.machine.isStopping { throw .setup("CSI volume \"\(claim.volumeID)\": \(reason)") }
        if reason != lastReason { tell("Waiting for CSI volume \"\(claim.volumeID)\": \(reason)") }
        lastReason = reason
      }
    }
    throw .setup("CSI volume \"\(claim.volumeID)\" was given up before it was mounted")
  }

  package func apply(to start: inout TaskStart, _ task: HookTask, in context: isolated any HookContext)
    throws(ClientError)
  {
    if published.isEmpty { return }
    let interpolation: Interpolation = context.environment(of: task, templates: true).interpolation
    let folder: String = task.isIsolated ? "" : context.directory.task(task.name).task
    for mount in task.spec.volumeMounts {
      let name: String = interpolation(mount.volume ?? "")
      guard let request = context.plan.group.volumes[name], request.type == "csi",
        let source = published[request.source(forAllocation: context.plan.index)]
      else { continue }
      var volume = TaskVolume(
        source: source.path,
        target: try TaskVolumes.target(of: mount, in: task.spec, interpolation, relativeTo: folder),
        isReadOnly: request.readOnly || mount.readOnly == true,
        propagation: try TaskVolumes.propagation(of: mount, request, in: task.spec))
      volume.trustedPrefix = source.trustedPrefix
      if request.attachmentMode == "block-device" {
        volume.allowsDevices = true
        start.hostIDsReason = start.hostIDsReason ?? "volume \"\(name)\" is a block device"
        if task.isIsolated, let device = source.device {
          // The task's cgroup allows only the devices that are listed, and those appear below /dev.
          let isInDev: Bool = volume.target.hasPrefix("/dev/")
          let node: String = isInDev ? volume.target : "/dev/csi-\(start.devices.count)"
          start.devices.append(DeviceNode(device, at: node, readOnly: volume.isReadOnly))
          if isInDev { continue }
        }
      } else if let type = source.fileSystem, !Self.mapsIDs.contains(type) {
        start.hostIDsReason = start.hostIDsReason ?? "volume \"\(name)\" is on \(type), which cannot map user ids"
      }
      start.volumes.append(volume)
    }
  }

  /// Does not wait: the release needs plugin and servers, and the claim keeps others away until it is done.
  package func postrun(in context: isolated any HookContext) async throws(HookFailure) {
    guard context.plan.group.hasCSIVolumes else { return }
    await manager.release { [id = context.id] in $0 == id }
  }
}
