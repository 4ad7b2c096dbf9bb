internal import Async
internal import ClientConfig
internal import Codec
internal import Fingerprint
internal import Linux
internal import Log
internal import Model
internal import Runner
internal import ServerConnection
internal import Volumes
internal import Workload

/// The files of an ended allocation count for no quota. So those on an enforced disk give way to new allocations, or one team's
/// finished jobs would keep the others off the node.
extension Client {
  /// How long it waits for the space after that.
  private static let releaseTime: Duration = .seconds(1)
  /// A registration waits for this. An older figure only makes the offer smaller.
  private static let incomingMeasuringTime: Duration = .milliseconds(100)

  /// The used space that the node offers all the same: what the servers have booked, and what can be collected.
  /// The headroom, and space that project quotas have been promised, are free to the file system and are taken off here.
  func offeredBytesInUse() async -> Int {
    let disks: [SizedDisk] = await collectableDisks().map(\.disk)
    let collectable: UInt64 = await BlockingPool.node.run { disks.reduce(0) { $0 + $1.takenBytes } }
    let promised: UInt64 = await BlockingPool.node.run { [directory = configuration.allocationDirectory] in
      DiskSpace.promisedBytes(at: directory)
    }

    var booked: UInt64 = 0
    for runner in runners.values { booked += await runner.bookedBytesInUse() }
    if await separateVolumeBytes() == nil { booked += await bytesOfIncomingVolumes() }
    return Int(clamping: collectable + booked) - Int(clamping: promised + DiskSpace.headroomBytes)
  }

  /// The value of `DiskPolicy.volumeSpaceAttribute`. Like the offer to allocations, it changes only in large steps.
  func volumeSpaceAttribute(isExact: Bool) async -> String? {
    guard let free = await separateVolumeBytes() else { return nil }
    let megabytes = Int64(clamping: (free + (await bytesOfIncomingVolumes())) >> 20)

    guard !isExact, let offered = DiskPolicy.separateVolumeSpaceMB(of: registeredNode) else { return String(megabytes) }
    return NodeFingerprint.differ(diskMB: megabytes, Int64(offered)) ? String(megabytes) : String(offered)
  }

  /// The free space for volumes; nil if the offer to allocations covers it.
  private func separateVolumeBytes() async -> UInt64? {
    guard let directory = features?.hostVolumes.directory else { return nil }

    return await BlockingPool.node.run { [configuration] in
      let space = DiskSpace.unclaimed(at: directory)
      let isShared = space?.device == DiskSpace.unclaimed(at: configuration.allocationDirectory)?.device
      let isOfferConfigured = configuration.diskFreeMB > 0 || configuration.diskTotalMB > 0
      return isShared && !isOfferConfigured ? nil : space?.bytes
    }
  }

  /// What is in use of the space that the servers have booked for the volumes that are moving here.
  private func bytesOfIncomingVolumes() async -> UInt64 {
    guard let policy = DiskPolicy(of: registeredNode) else { return 0 }

    var sum: UInt64 = 0
    for volume in await features?.hostVolumes.incoming ?? [] {
      let booked = UInt64(policy.spaceMB(of: volume)) << 20
      if volume.geometry != nil {
        sum += booked
      } else {
        let used = await sizes.bytes(in: [volume.hostPath], maximumAge: .zero, waiting: Self.incomingMeasuringTime)
        sum += min(UInt64(clamping: used[volume.hostPath] ?? 0), booked)
      }
    }
    return sum
  }

  /// What an allocation with an enforced disk waits for last: its predecessors give back space when they end.
  func garbage(inTheWayOf allocation: Allocation, after predecessors: [Predecessor]) -> [Predecessor] {
    guard let runner = runners[allocation.id], runner.directory.geometry != nil, !allocation.isStandby else {
      return []
    }

    let deletion: Task<Void, Never> = Task {
      for predecessor in predecessors where await !predecessor.hasEnded() { return }
      await freeSpace()
    }
    return [.garbage(deletion)]
  }

  /// Deletes ended allocations, the oldest first, until the node can hold the disks that are about to be created.
  private func freeSpace() async {
    if await hasSpaceForNewDisks() { return }

    _ = await waitUntil(within: Self.confirmationTime) { runners.keys.allSatisfy(updates.isConfirmed) }
    for (id, _) in await collectableDisks() {
      if await hasSpaceForNewDisks() { return }

      log.info("deleting an ended allocation's directory for a new allocation's disk", ["alloc_id": id.description])
      await removeAndWait([id])
    }

    // The kernel frees an image a moment after its deletion, and announces nothing. If that is not enough, the set-up says so.
    _ = await waitUntil(within: Self.releaseTime) { await hasSpaceForNewDisks() }
  }

  private func hasSpaceForNewDisks() async -> Bool {
    var directories: [AllocationDirectory] = []
    var instances: Set<[String]> = []
    var kept: [[String]: SizedDisk] = [:]
    for runner in runners.values where runner.directory.geometry != nil {
      let instance = [await runner.allocation.namespace, runner.name]
      if await runner.isFinished {
        if await runner.allocation.diskOrder?.action == .use { kept[instance] = runner.directory.disk }
      } else if await !runner.allocation.isStandby {
        directories.append(runner.directory)
        instances.insert(instance)
      }
    }

    let inherited = instances.compactMap { kept[$0] }
    return await BlockingPool.node.run { [directories] in
      AllocationDirectory.haveSpace(directories, inheriting: inherited)
    }
  }

  /// Those of ended allocations whose data nobody wants, the longest ended first.
  private func collectableDisks() async -> [(id: Identifier, disk: SizedDisk)] {
    guard runners.values.contains(where: { $0.directory.geometry != nil }) else { return [] }

    let ended: [GarbageCollection.Candidate] = await endedAllocations()
    return ended.sorted { $0.finishedAt < $1.finishedAt }.compactMap { candidate in
      guard let directory = runners[candidate.id]?.directory, directory.geometry != nil else { return nil }
      return (candidate.id, directory.disk)
    }
  }
}
