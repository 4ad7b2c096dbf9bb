public import Codec
internal import Explain
public import Model
internal import Scheduler
public import State
internal import Transport

/// Finds an instance's disk after a restore.
///
/// The allocations that have had the disk since the snapshot are forgotten, and the last one's node has set the data aside. The
/// record keeps naming the allocation that the snapshot knows. When the next allocation asks for that data, it gets the copy that
/// the `HandOverTrail` leads to, and so becomes the holder by the ordinary rules.
extension ConnectedClients {
  private static let noteTimeout: Duration = .seconds(30)

  /// The copy that stands for the data of `previous`; nil if no restore can have outdated the record.
  func currentCopy(ofDataOf previous: StoredAllocation, for heir: Identifier) async throws(RPCError) -> DataCopy? {
    guard previous.createIndex < reader.restoredAt else { return nil }
    guard let disk = reader.disks[DiskKey(previous)]?.value, disk.allocID == previous.id else { return nil }

    let trail = await follow(HandOverTrail(of: disk, for: heir, restoredAt: reader.restoredAt))
    switch trail.diskSource(isRequired: reader.isRequired(disk), reader) {
    case .copy(let copy): return copy
    case .awaited(let node): throw RPCError(.unavailable, "it is on node \"\(node)\", which cannot send it yet")
    case .gone(let node): throw RPCError(.notFound, "it was handed to node \"\(node)\", which no longer has it")
    }
  }

  /// The disks of a job's instances that nodes have set aside.
  public func rescuedDisks(ofJob job: JobKey) async -> [DataCopy] {
    let nodes = reader.nodes.filter { $0.value.value.attributes[DataCopyRequest.rescuedDisksAttribute] != nil }

    return await withTaskGroup(of: [DataCopy].self) { group in
      for (node, _) in nodes { group.addTask { await self.copies(on: node, measuring: false) } }

      var found: [DataCopy] = []
      for await copies in group { found += copies.filter { $0.disk.map { DiskKey($0).job } == job } }
      return found.sorted { ($0.nodeName, $0.id) < ($1.nodeName, $1.id) }
    }
  }

  /// Lets an instance that waits for its disk continue from a rescued copy.
  public func recoverDisk(ofJob job: JobKey, from id: Identifier) async throws(ServerError) -> UInt64 {
    guard let copy = await rescuedDisks(ofJob: job).first(where: { $0.id == id }) else {
      throw ServerError(.notFound, "no ready node has a rescued disk \(id) of job \"\(job.id)\"")
    }
    let awaited = try Self.awaitedDisk(for: copy, reader)

    var note = HandOver(of: awaited.allocID, to: copy.id, on: copy.nodeID)
    note.isChosen = true
    do throws(RPCError) {
      let _: HandOver = try await call(node: copy.nodeID, HandOver.method, note, timeout: Self.noteTimeout)
    } catch {
      throw ServerError(.unavailable, "node \"\(copy.nodeName)\" has not stored the choice: \(error.message)")
    }

    return try await core.propose { state throws(ServerError) in
      var disk = try Self.awaitedDisk(for: copy, state)
      disk.nodeID = copy.nodeID
      disk.nodeName = copy.nodeName
      disk.isMissing = false

      // With a new generation, the waiting allocation's report that the data is missing no longer counts.
      disk.generation &+= 1

      return .diskChange(DiskChange(storing: disk))
    }.index
  }

  /// Gives up the disk that an ended allocation holds, so that its instance starts empty.
  public func giveUpDisk(ofJob job: JobKey, heldBy id: Identifier) async throws(ServerError) -> UInt64 {
    try await core.propose { state throws(ServerError) in
      guard let disk = state.disks(ofJob: job).first(where: { $0.allocID == id }) else {
        throw ServerError(.notFound, "allocation \(id) has no disk of job \"\(job.id)\"")
      }
      if let obstacle = disk.obstacleToGivingUp(state) { throw ServerError(.conflict, obstacle) }
      return .diskChange(DiskChange(givingUp: disk))
    }.index
  }

  private static func awaitedDisk(for copy: DataCopy, _ state: StateReader) throws(ServerError) -> InstanceDisk {
    guard let rescued = copy.disk, let disk = state.disks[DiskKey(rescued)]?.value,
      let holder = state.allocation(disk.allocID)?.value, holder.isTerminal, holder.createIndex < state.restoredAt
    else {
      throw ServerError(
        .conflict,
        "its instance does not wait for a disk from before a restore. "
          + "The rescued files are in \(copy.path) on node \"\(copy.nodeName)\"")
    }
    return disk
  }
}
