internal import Async
internal import ClientConfig
internal import Codec
internal import DriverManagement
internal import Linux
internal import Log
internal import Runner
internal import ServerConnection
internal import Workload

/// Removes what is left of allocations that this client has no record of: the database was deleted or restored, or could not
/// be written.
extension Client {
  /// Does nothing until the servers have said which allocations belong here.
  func sweepOrphans() async {
    guard context?.initialSync.hasEnded == true, !isStopping else { return }
    let previous: Task<Void, Never>? = sweep
    let next: Task<Void, Never> = Task {
      await previous?.value
      await sweepOnce()
    }
    sweep = next
    await next.value
  }

  private var knownAllocations: Set<Identifier> { unreadable.union(runners.keys).union(arriving) }

  private func sweepOnce() async {
    // A task that is being ended may still use its files.
    for ending in endingOrphans.values { await ending.value }
    let parent: String = configuration.allocationDirectory
    let names: [String] = await BlockingPool.node.run { (try? AllocationDirectory.names(in: parent)) ?? [] }
    let directories: Set<Identifier> = Set(names.compactMap { Identifier($0) }).subtracting(knownAllocations)
    let left: Set<Identifier> = await features?.removeSecrets(of: directories, known: knownAllocations) ?? []
    for (id, tasks) in await drivers.tasks.byAllocation() where !id.isNone && !knownAllocations.contains(id) {
      for ending in drivers.tasks.end(tasks) { await ending.value }
    }
    // The directory stays while a token does: it shows whose the token is.
    for id in directories.subtracting(left) where !isStopping && !knownAllocations.contains(id) {
      log.info("deleting the directory of an unknown allocation", ["alloc_id": id.description])
      do throws(SystemError) {
        try await BlockingPool.node.run { () throws(SystemError) in try AllocationDirectory("\(parent)/\(id)").remove()
        }
      } catch {
        log.warn("failed to delete the directory", ["alloc_id": id.description, "error": "\(error)"])
      }
    }
  }
}
