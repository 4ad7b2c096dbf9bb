/// What a standby does about an input that is missing (`update { prepare }`).
public enum PreparationMode: String, CaseIterable, Sendable {
  /// It is deferred if the job's structure allows that it appears before the task starts, and is a failure otherwise.
  case auto
  /// The job says that neither its other tasks nor its kept disk supply any input.
  case strict
  /// Whatever fails is tried again at the task's start.
  case lenient
}

extension Job {
  /// How a group's standbys are prepared.
  public func preparationMode(of group: TaskGroup) -> PreparationMode {
    (group.update?.prepare ?? update?.prepare).flatMap(PreparationMode.init) ?? .auto
  }
}

extension TaskGroup {
  /// The job's own tasks that start before this one. The mesh's proxies supply nothing, and are left out.
  public func tasks(before task: JobTask) -> [JobTask] {
    tasks.filter { $0.startRank < task.startRank && $0.kind.isEmpty }
  }

  /// The job's own tasks that start together with this one.
  public func tasks(beside task: JobTask) -> [JobTask] {
    tasks.filter { $0.startRank == task.startRank && $0.name != task.name && $0.kind.isEmpty }
  }
}

extension JobTask {
  fileprivate var startRank: Int {
    switch lifecycle?.hook {
    case "prestart": 0
    case "poststart": 2
    case "poststop": 3
    default: 1
    }
  }
}
