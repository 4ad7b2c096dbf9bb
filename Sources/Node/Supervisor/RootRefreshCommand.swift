internal import Isolation
internal import Linux

/// `serai-supervisor -refresh-roots <runtime directory>`: runs `RootRefresh` for every running task, and exits.
///
/// It is a process of its own because it enters mount namespaces and waits for disks.
enum RootRefreshCommand {
  static let flag: String = "-refresh-roots"

  static func run(_ runtime: RuntimeDirectory) -> Int32 {
    do throws(SystemError) {
      // One descriptor for each file that is replaced.
      let openFiles: Int32 = ResourceLimit.Resource.openFiles.rawValue
      let most: UInt64 = try CurrentProcess.limit(openFiles).hard
      try CurrentProcess.setLimit(openFiles, soft: most, hard: most)

      let cgroups: any CgroupDriver = try CgroupLayout.ofThisHost().driver
      for id in try runtime.taskIDs() { refresh(id, runtime, cgroups) }
      return 0
    } catch {
      log("refresh the roots of tasks: \(error)")
      return 1
    }
  }

  private static func refresh(_ id: String, _ runtime: RuntimeDirectory, _ cgroups: any CgroupDriver) {
    guard let record = runtime.task(id).readRecord() else { return }

    do throws(SystemError) {
      let refresh: RootRefresh? = try RootRefresh(
        record.spec.sandbox, pid: record.pid, startTime: record.startTime, cgroups: cgroups,
        templates: runtime.templatesPath)
      try refresh?.run(cgroup: record.cgroup)
    } catch {
      let hasEnded: Bool = error.errno == .noSuchProcess || !Files.exists("/proc/\(record.pid)/ns/mnt")
      if !hasEnded { log("task \(id) may see outdated files of the host until it restarts: \(error)") }
    }
  }
}

extension SupervisorLauncher {
  private static let refreshTimeout: Duration = .seconds(120)

  /// Makes all running tasks see the host's current files. Blocks.
  ///
  /// - Returns: a line for each failure.
  public func refreshRoots() -> String {
    let arguments: [String] = ["serai-refresh", RootRefreshCommand.flag, runtimeDirectory]
    let request = SpawnRequest(path: executable, arguments: arguments, environment: [])

    do throws(SystemError) {
      let result: ProgramResult = try request.run(timeout: Self.refreshTimeout)
      if result.errors.isEmpty && result.status.exitCode != 0 {
        return "refresh the roots of tasks: ended with wait status \(result.status.rawValue)\n"
      }
      return String(decoding: result.errors, as: UTF8.self)
    } catch {
      return "refresh the roots of tasks: \(error)\n"
    }
  }

  /// Adds lines to the supervisor's log, if that can be written. Blocks.
  public func appendToLog(_ lines: String) {
    guard let logFile else { return }
    try? FileDescriptor.open(logFile, [.writeOnly, .create, .append]).writeAll(Array(lines.utf8))
  }
}
