internal import Async
internal import Linux
internal import Log

/// Writes the file system of the allocations to disk, once for all who ask meanwhile.
actor DiskSync {
  /// A sync also writes what tasks would have deleted in time, so it is not repeated sooner.
  private static let interval: Duration = .seconds(5)

  private let directory: String
  private let log: Logger
  /// The sync that has not begun yet.
  private var next: Task<Bool, Never>?
  private var pause: Task<Void, Never>?

  init(directory: String, log: Logger) { (self.directory, self.log) = (directory, log) }

  /// - Returns: whether all that was written before the call is on the disk.
  func flush() async -> Bool {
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

  private func run() async -> Bool {
    next = nil
    do throws(SystemError) {
      try await BlockingPool.shared.run { [directory] () throws(SystemError) in
        try FileDescriptor.open(directory, .directory).synchronizeFileSystem()
      }
      return true
    } catch {
      log.warn("failed to sync the files of tasks: they are made again after a reboot", ["error": "\(error)"])
      return false
    }
  }
}
