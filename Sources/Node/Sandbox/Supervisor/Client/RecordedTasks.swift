public import Isolation
public import Linux

/// What a supervisor has written down about its tasks, for a caller that must not start or disturb one.
public enum RecordedTasks {
  /// Each task's sandbox, by its id. Blocks.
  ///
  /// - Throws: if a record is there but is damaged or cannot be read, so that no task is overlooked.
  public static func sandboxes(in runtimeDirectory: String) throws(SystemError) -> [String: Sandbox] {
    let runtime: RuntimeDirectory = .init(path: runtimeDirectory)
    var sandboxes: [String: Sandbox] = [:]

    for id in try runtime.taskIDs() { sandboxes[id] = try runtime.task(id).readRecord()?.spec.sandbox }
    return sandboxes
  }

  /// A task's root; nil unless the task runs in one. Blocks.
  public static func root(ofTask id: String, in runtimeDirectory: String) throws(SystemError) -> RunningRoot? {
    let runtime: RuntimeDirectory = .init(path: runtimeDirectory)
    guard try !runtime.isOfEarlierBoot(), let record = try runtime.task(id).readRecord() else { return nil }
    return RunningRoot(of: record.spec.sandbox, pid: record.pid, templates: runtime.templatesPath)
  }
}
