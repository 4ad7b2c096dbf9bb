internal import Lifecycle
package import Model

/// Why a hook failed.
package struct HookFailure: Error {
  /// What users are told.
  package var event: TaskEvent
  /// Whether the restart policy may try again; otherwise the task has failed.
  package var isTemporary: Bool

  package init(event: TaskEvent, isTemporary: Bool) {
    self.event = event
    self.isTemporary = isTemporary
  }

  /// A "Task hook failed" event.
  /// - Parameter isTemporary: true for what the host refused, such as disk space, and false for mistakes in the job.
  package init(_ problem: String, isTemporary: Bool = false) {
    self.init(event: .hookFailure(problem, at: Moment.now.wall), isTemporary: isTemporary)
  }

  /// A "Setup Failure" event.
  package static func setup(_ problem: String, isTemporary: Bool = false) -> HookFailure {
    HookFailure(event: .setupFailure(problem, at: Moment.now.wall), isTemporary: isTemporary)
  }
}
