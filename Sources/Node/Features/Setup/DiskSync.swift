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

  /// Syncs the other file systems that these paths lie on. One that hangs holds up only those who have written to it.
  func flush(volumes paths: [String]) async -> Bool {
    if paths.isEmpty { return true }
    return await attempt { [directory] () throws(SystemError) in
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
