public import Linux

/// Finds the cgroups of a supervisor's tasks. Calls block, and work while no supervisor runs.
///
/// A cgroup's path does not follow from the task's id. Most tasks start in the group of a spare, which was made before the task
/// was known, and cgroup v2 cannot rename a group. The supervisor writes the path into the task's record
/// before the task runs, and that record is the only place to learn it.
public struct RecordedCgroups: Sendable {
  private let runtime: RuntimeDirectory

  /// Reads the records in a supervisor's runtime directory.
  public init(runtimeDirectory: String) { runtime = RuntimeDirectory(path: runtimeDirectory) }

  /// Returns the ids of all recorded tasks, including those that have ended.
  public func taskIDs() throws(SystemError) -> [String] { Files.exists(runtime.tasksPath) ? try runtime.taskIDs() : [] }

  /// Returns the path of a task's cgroup below the mount points, or nil if the task has not begun or has ended.
  public func path(ofTask id: String) throws(SystemError) -> String? {
    let directory = runtime.task(id)
    return directory.readExit() == nil ? try directory.readRecord()?.cgroup : nil
  }

  /// Returns the cgroup of every task that has one, by the task's id.
  public func paths(where isWanted: (String) -> Bool = { _ in true }) throws(SystemError) -> [String: String] {
    var paths: [String: String] = [:]
    for id in try taskIDs() where isWanted(id) { paths[id] = try path(ofTask: id) }
    return paths
  }
}
