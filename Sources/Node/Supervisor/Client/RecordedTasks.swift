/// What a supervisor has written down about its tasks, for a caller that must not start or disturb one.
public enum RecordedTasks {
  /// Each task's id and cgroup; none where the runtime directory cannot be read. Blocks.
  public static func cgroups(in runtimeDirectory: String) -> [(id: String, cgroup: String)] {
    let runtime: RuntimeDirectory = RuntimeDirectory(path: runtimeDirectory)
    return ((try? runtime.taskIDs()) ?? []).compactMap { id in runtime.task(id).readRecord().map { (id, $0.cgroup) } }
  }
}
