internal import Async
internal import Linux
internal import Log
internal import Workload

/// Writes the files of allocations to disk: one by one where they are few, else their file system, once for all who ask meanwhile.
actor DiskSync {
  /// A sync also writes what tasks would have deleted in time, so it is not repeated sooner.
  private static let interval: Duration = .seconds(5)
  /// In a burst of starts, the others share one sync of the file system.
  private static let mostSingleSyncs: Int = 4

  private let directory: String
  private let log: Logger
  /// The sync that has not begun yet.
  private var next: Task<Bool, Never>?
  private var pause: Task<Void, Never>?
  private var singleSyncs: Int = 0

  init(directory: String, log: Logger) { (self.directory, self.log) = (directory, log) }

  /// - Returns: whether all that was written before the call is on the disk.
  func flush(_ allocation: AllocationDirectory, volumes: [String]) async -> Bool {
    if volumes.isEmpty, singleSyncs < Self.mostSingleSyncs {
      singleSyncs += 1
      let isSynced: Bool = await BlockingPool.shared.run { allocation.synchronizeFiles() }
      singleSyncs -= 1
      if isSynced { return true }
    }

    // The allocation may have a file system of its own.
    guard await flush(volumes: volumes + [allocation.path]) else { return false }
    return await flushFileSystem()
  }

  private func flushFileSystem() async -> Bool {
    if let next { return await next.value }
    let sync: Task<Bool, Never> = Task { [pause] in
      await pause?.value
      return await run()
    }
    next = sync
    pause = Task {
      _ = await sync.value
      await sleep(for: Self.interval)
    }
    return await sync.value
  }

  /// Syncs the other file systems that these paths lie on. One that hangs holds up only those who have written to it.
  private func flush(volumes paths: [String]) async -> Bool {
    await attempt { [directory] () throws(SystemError) in
      var done: Set<UInt64> = [try FileStatus.of(directory).device]
      for path in paths {
        // A volume can be a single file.
        guard let file = try? FileDescriptor.open(path, .path), let kind = try? file.status().kind,
          kind == .directory || kind == .regular, done.insert(try file.status().device).inserted
        else { continue }
        try FileDescriptor.open("/proc/self/fd/\(file.number)", .readOnly).synchronizeFileSystem()
        _ = consume file
      }
    }
  }

  private func run() async -> Bool {
    next = nil
    return await attempt { [directory] () throws(SystemError) in
      try FileDescriptor.open(directory, .directory).synchronizeFileSystem()
    }
  }

  private func attempt(_ sync: @escaping @Sendable () throws(SystemError) -> Void) async -> Bool {
    do throws(SystemError) {
      try await BlockingPool.shared.run(sync)
      return true
    } catch {
      log.warn("failed to sync the files of tasks: they are made again after a reboot", ["error": "\(error)"])
      return false
    }
  }
}
