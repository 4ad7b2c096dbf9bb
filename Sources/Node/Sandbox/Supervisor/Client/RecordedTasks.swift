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
}
