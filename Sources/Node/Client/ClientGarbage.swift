internal import Async
internal import ClientConfig
public import Codec
internal import Fingerprint
internal import Log
internal import Runner
internal import ServerConnection
public import Workload

/// Deletes the directories of allocations that have ended.
extension Client {
  /// Deletes an ended allocation's directory.
  public func collectGarbage(allocation id: Identifier) async throws(ClientError) {
    guard await (try runner(id)).isFinished else {
      throw ClientError(.conflict, "allocation \(id) has not ended: stop its job first")
    }
    await remove(id)
  }

  /// Deletes the directories of all ended allocations.
  public func collectGarbage() async {
    for candidate in await endedAllocations() { await remove(candidate.id) }
  }

  private func endedAllocations() async -> [GarbageCollection.Candidate] {
    var ended: [GarbageCollection.Candidate] = []
    for (id, runner) in runners where !destroying.contains(id) {
      if await runner.isFinished {
        ended.append(GarbageCollection.Candidate(id: id, finishedAt: await runner.finishedAt))
      }
    }
    return ended
  }

  /// Looks for what is too much now, as it has become more, without keeping anybody waiting.
  func collectBecauseOfNewAllocations() {
    if runners.count - destroying.count <= configuration.garbageCollection.maxAllocations { return }
    Task { await collectByThresholds() }
  }

  func collectByThresholds() async {
    let directory = configuration.allocationDirectory
    let storage = await BlockingPool.node.run { StorageInfo(ofDirectory: directory) }
    // One that was forgotten here before the servers know its end would be started again.
    let ended = await endedAllocations().filter { updates.isConfirmed($0.id) }
    let victims = GarbageCollection.victims(
      ended, total: runners.count - destroying.count,
      fullness: storage.map { .init(diskPercent: $0.usedPercent, inodePercent: $0.inodesUsedPercent) },
      limits: configuration.garbageCollection)
    for id in victims {
      log.info("deleting an ended allocation's directory to free space", ["alloc_id": id.description])
      await remove(id)
    }
  }
}
