internal import Async
internal import ClientConfig
public import Codec
internal import Fingerprint
internal import Lifecycle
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
    guard await waitUntil(within: Self.confirmationTime, { updates.isConfirmed(id) }) else {
      throw ClientError(
        .conflict, "the servers do not know yet that allocation \(id) has ended: try again when they do")
    }
    guard await !(try runner(id)).retainsDisk else {
      throw ClientError(.conflict, "allocation \(id) has the disk of its instance: purge its job to give that data up")
    }
    await removeAndWait([id])
  }

  /// A clean-up can wait for a plugin that is down. It then goes on after the answer.
  private static let deletionTime: Duration = .seconds(10)

  func removeAndWait(_ ids: [Identifier]) async {
    for id in ids { await remove(id) }
    _ = await waitUntil(within: Self.deletionTime) { destroying.isDisjoint(with: ids) }
  }

  /// A caller may have seen an end at the servers before their answer is here.
  static let confirmationTime: Duration = .seconds(1)

  /// Deletes the directories of all ended allocations that have no wanted disk, and of those that nobody knows.
  public func collectGarbage() async {
    _ = await waitUntil(within: Self.confirmationTime) { runners.keys.allSatisfy(updates.isConfirmed) }
    await removeAndWait(await endedAllocations().map(\.id))
    await sweepOrphans()
  }

  /// Only those whose end the servers have confirmed: one that was forgotten before that would be started again.
  /// A disk that its instance still wants is no garbage, however full the node is.
  func endedAllocations() async -> [GarbageCollection.Candidate] {
    var ended: [GarbageCollection.Candidate] = []
    for (id, runner) in runners where !destroying.contains(id) {
      if await runner.isFinished, updates.isConfirmed(id), await !runner.retainsDisk {
        ended.append(GarbageCollection.Candidate(id: id, finishedAt: await runner.finishedAt))
      }
    }
    return ended
  }

  /// Looks for what is too much once the grace of those that have ended is over, without keeping anybody waiting.
  func collectBecauseOfNewAllocations() {
    let limits: ClientConfiguration.GarbageCollection = configuration.garbageCollection
    guard pendingCollection == nil, runners.count - destroying.count > limits.maxAllocations else { return }
    pendingCollection = Task {
      guard await sleep(for: .nanoseconds(limits.grace.count)) else { return }
      pendingCollection = nil
      await collectByThresholds()
    }
  }

  func collectByThresholds() async {
    let directory = configuration.allocationDirectory
    let storage = await BlockingPool.node.run { StorageInfo(ofDirectory: directory) }
    let ended = await endedAllocations()
    let victims = GarbageCollection.victims(
      ended, total: runners.count - destroying.count,
      fullness: storage.map { .init(diskPercent: $0.usedPercent, inodePercent: $0.inodesUsedPercent) },
      limits: configuration.garbageCollection, now: Moment.now.wall)
    for id in victims {
      log.info("deleting an ended allocation's directory to free space", ["alloc_id": id.description])
    }
    await removeAndWait(victims)

    // One in each interval is too slow for a disk that an allocation has just filled.
    guard let storage, max(storage.usedPercent, storage.inodesUsedPercent) > 85 else { return }
    if victims.contains(where: { runners[$0] == nil }) { await collectByThresholds() }
  }
}
