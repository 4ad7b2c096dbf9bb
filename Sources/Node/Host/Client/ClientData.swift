internal import Async
internal import Codec
internal import Lifecycle
internal import Linux
internal import Log
internal import Model
internal import Runner
internal import ServerConnection
internal import Storage
internal import Telemetry
internal import Transport
internal import Volumes
internal import Workload

/// Tells the servers what this node has of volumes and disks, and where it has sent them.
extension Client {
  static let noteSweepInterval: Duration = .seconds(3600)
  private static let measuringTime: Duration = .seconds(1)
  private static let ageOfMetrics: Duration = .seconds(30)

  private var notes: HandOverNotes { HandOverNotes(in: store) }

  /// Answers `DataCopyRequest.method`.
  func copies(_ request: DataCopyRequest) async throws -> DataCopyList {
    // Until the servers' list has come, the node has not set aside what they have forgotten.
    guard let features, context?.initialSync.hasEnded == true, !isStopping else {
      throw RPCError(.unavailable, "the client is starting or stopping")
    }

    let volumes = await features.hostVolumes.dataCopies
    var list = DataCopyList()
    if request.id.isNone {
      list.copies = volumes + (try await diskCopies())
    } else if let volume = volumes.first(where: { $0.id == request.id }) {
      list.copies = [volume]
    } else {
      var copy = try await diskCopy(of: request.id)
      copy.handOver = try await notes.note(about: request.id)
      list.copies = [copy]
    }

    if request.measures { list.copies = await measure(list.copies, maximumAge: .zero) }
    return list
  }

  func addVolumeMetrics(_ labels: MetricLabels, to readings: inout MetricReadings) async {
    let volumes = await features?.hostVolumes.dataCopies.filter { $0.condition == .complete } ?? []

    for copy in await measure(volumes, maximumAge: Self.ageOfMetrics) {
      guard let volume = copy.volume, let bytes = copy.usedBytes else { continue }
      let own = ["namespace": volume.namespace, "volume": volume.name, "volume_id": volume.id.description]
      readings.gauge("client.host_volume.used_bytes", count: bytes, labels.merging(own) { $1 })
    }
  }

  private func measure(_ copies: [DataCopy], maximumAge: Duration) async -> [DataCopy] {
    let paths = copies.filter { !$0.path.isEmpty && $0.condition != .unusable }.map(\.path)
    let bytes = await sizes.bytes(in: paths, maximumAge: maximumAge, waiting: Self.measuringTime)

    return copies.map { copy in
      var measured = copy
      if copy.condition != .unusable { measured.usedBytes = bytes[copy.path] }
      return measured
    }
  }

  // MARK: Disks

  private func diskCopies() async throws(StorageError) -> [DataCopy] {
    var ids = Set(try await notes.rescuedDisks().map(\.disk.allocID))
    for (id, runner) in runners where await runner.retainsDisk { ids.insert(id) }

    var copies: [DataCopy] = []
    for id in ids.sorted() { copies.append(try await diskCopy(of: id)) }
    return copies
  }

  private func diskCopy(of allocation: Identifier) async throws(StorageError) -> DataCopy {
    // A runner goes only after its disk has been rescued, so in this order the data is found in one of the two places.
    if let runner = runners[allocation] {
      var copy = DataCopy(allocation, await runner.hasReceivedDisk ? .inAllocation : .partial)
      copy.path = runner.directory.path
      return copy
    }

    guard let rescued = try await notes.rescuedDisk(of: allocation) else { return DataCopy(allocation, .absent) }
    guard rescued.hasData else { return DataCopy(allocation, .partial) }
    guard await BlockingPool.node.run({ Files.exists(rescued.path) }) else { return DataCopy(allocation, .absent) }

    var copy = DataCopy(allocation, .complete)
    copy.path = rescued.path
    copy.disk = rescued.disk
    return copy
  }

  /// Answers `ClientRPC.allocationDataOfNode`, once nothing writes to the data any more.
  func sendDisk(_ request: AllocationDataRequest, to stream: RPCStream) async throws {
    let id = request.previous
    let directory: AllocationDirectory
    let tasks: [String]

    switch await context?.disks.settle(id) {
    case .holder(let runner):
      directory = runner.directory
      tasks = await runner.taskOrder

    case .missing where !isStopping:
      guard let rescued = try await notes.rescuedDisk(of: id), rescued.hasData else {
        throw RPCError(.notFound, "allocation \(id) is not on its node any more")
      }
      directory = AllocationDirectory(rescued.path)
      tasks = rescued.tasks
      try await BlockingPool.node.run { try directory.disk.restore() }

    case .missing, .unknown, nil:
      throw RPCError(.unavailable, "the agent that has allocation \(id) is restarting")
    }

    do throws(StorageError) {
      try await keep(HandOver(of: id, to: request.allocation, on: request.nodeID))
    } catch {
      // Data must be able to leave a node whose disk is full.
      log.warn("failed to note the hand-over of a disk, ignoring", ["alloc_id": "\(id)", "error": "\(error)"])
    }
    try await AllocationDataSender.send(directory, tasks: tasks, to: stream)
  }

  // MARK: Notes

  func keep(_ note: HandOver) async throws(StorageError) { try await notes.write(note, at: Moment.now.wall) }

  func noteRestore() async {
    do throws(StorageError) {
      try await notes.setRestoredAt(restoredAt)
    } catch {
      log.error("failed to note that the servers were restored", ["error": "\(error)"])
    }
    Task { await refreshNode() }
  }

  /// The value of `DataCopyRequest.restoreAttribute`.
  func lastRestore() async -> String? {
    // A database that cannot be read must not keep the node from registering.
    let index = (try? await notes.restoredAt()) ?? restoredAt
    return index == 0 ? nil : String(index)
  }

  /// The value of `DataCopyRequest.rescuedDisksAttribute`.
  func rescuedDiskCount() async -> String? {
    // A database that cannot be read must not keep the node from registering.
    let count = (try? await notes.rescuedDisks())?.count(where: \.hasData) ?? 0
    return count == 0 ? nil : String(count)
  }

  /// Removes old notes, rescued disks that have expired, and the records of rescued disks that an operator has deleted.
  func sweepNotes() async {
    let now = Moment.now.wall
    do {
      try await notes.removeExpiredNotes(at: now)

      for rescued in try await notes.rescuedDisks() {
        let hasExpired = rescued.expiry.map { $0 < now } ?? false
        let isGone = try await BlockingPool.node.run {
          guard rescued.hasData else { return hasExpired }
          if hasExpired { try AllocationDirectory(rescued.path).remove() }
          return !Files.exists(rescued.path)
        }
        if isGone { try await notes.remove(rescued) }
      }
    } catch {
      log.warn("failed to remove old notes and rescued disks, trying again later", ["error": "\(error)"])
    }
  }
}
