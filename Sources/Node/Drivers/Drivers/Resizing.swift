internal import Async
internal import Codec
internal import Isolation
internal import Linux
internal import Supervisor

extension TaskDriver {
  /// See `TaskDriver`.
  public func resize(_ handle: TaskHandle, to task: TaskStart) async throws(DriverError) -> TaskHandle {
    throw DriverError(.unsupported, "driver \"\(name)\" cannot resize a running task")
  }
}

extension SupervisedTasks {
  /// Marks a handle whose `memoryBytes` is newer than the limit in the supervisor's record.
  static let resizedKey: String = "resized"

  /// The agent writes the limits itself, as it does a task's cores, so that it works with a supervisor of any release.
  func resize(_ handle: TaskHandle, to limits: CgroupLimits) async throws(DriverError) -> TaskHandle {
    try await BlockingPool.shared.run { [directory = link.directory] () throws(DriverError) in
      try Self.write(limits, to: handle.id, among: RecordedCgroups(runtimeDirectory: directory))
    }

    var resized: TaskHandle = handle
    resized.memoryBytes = Int(clamping: limits.memoryBytes ?? 0)
    resized.state[Self.resizedKey] = "true"
    await link.noteMemoryLimit(resized.memoryBytes, of: handle.id)
    return resized
  }

  private static func write(_ wanted: CgroupLimits, to id: String, among recorded: RecordedCgroups) throws(DriverError)
  {
    do throws(SystemError) {
      guard let path = try recorded.path(ofTask: id) else {
        throw SystemError("find the cgroup of", id, .noSuchProcess)
      }

      let cgroups: any CgroupDriver = try CgroupLayout.ofThisHost().driver
      var limits: CgroupLimits = wanted.without(cgroups.unavailable(in: Files.parent(of: path)).keys)
      // The node has bound the task to its cores.
      limits.cpus = nil

      // Version 2 would accept a lower limit, and kill the task to reach it.
      if let limit = limits.memoryBytes, let used = try cgroups.unreclaimableBytes(of: path), used > limit {
        throw SystemError(
          "lower the memory limit to", "\(limit >> 20) MiB", .busy, advice: "the task uses \(used >> 20) MiB")
      }
      if let limit = limits.memoryBytes { try (cgroups as? CgroupV2)?.reclaim(path, downTo: limit) }
      try cgroups.apply(limits, to: path)
    } catch {
      throw DriverError(.system, "\(error)")
    }
  }
}

extension TaskSize {
  /// The part of a task's limits.
  public init(_ limits: TaskLimits) {
    self.init(
      cpuMHz: limits.cpuMHz, memoryBytes: limits.memoryBytes, memoryReservationBytes: limits.memoryReservationBytes)
  }
}
