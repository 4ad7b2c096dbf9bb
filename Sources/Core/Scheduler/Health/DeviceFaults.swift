import Codec
import Model
package import State

/// Decides whether the fault of a device is held against the job that was using it.
///
/// A node reports such an allocation as interrupted, which has it replaced without using an attempt. But a program can cause
/// the fault itself, and would then take one GPU after another out of service. A node sees only its own part of that, so the
/// leader decides, before the report enters the log.
///
/// In one job version an instance is excused `mostExcuses` times. The excused allocations are the count, so `Evidence` keeps
/// them from garbage collection. A gang is one instance, because all its members run again after the fault of any.
package enum DeviceFaults {
  static let mostExcuses: Int = 2
  /// A fault that comes later than this after a rescheduling may well be the hardware's.
  private static let relapsePeriod: Nanoseconds = .hours(1)

  /// Returns the report as it is to be stored: with a fault, it is an interruption while the instance has an excuse left,
  /// and then a failure.
  package static func judge(
    _ report: AllocationStatusChange, of allocation: StoredAllocation, in state: StateReader
  ) -> AllocationStatusChange {
    // The peers of a member fail within milliseconds of it, so the gang's stop often overtakes the probe of its device.
    let isOvertaken: Bool = report.endCause == .stopped && allocation.stopReason == .gangBroken
    guard report.endCause == .interrupted || isOvertaken, !allocation.isClientTerminal else { return report }

    // A report leaves out the task states that are stored already.
    let tasks: [String: TaskState] = report.taskStates.isEmpty ? allocation.taskStates : report.taskStates
    guard let problem = fault(among: tasks) else { return report }

    if excuses(before: allocation, in: state) < mostExcuses {
      guard isOvertaken else { return report }

      var interruption: AllocationStatusChange = report
      interruption.clientStatus = .lost
      interruption.clientDescription = StatusText.interrupted
      interruption.endCause = .interrupted
      return interruption
    }

    var failure: AllocationStatusChange = report
    failure.clientStatus = .failed
    failure.endCause = .failed
    failure.clientDescription =
      "the fault follows the job, which has moved off failed devices \(mostExcuses) times before: \(problem)"

    // Its deployment must not wait for a verdict that the node will never give.
    if !allocation.deploymentID.isNone, (report.deploymentStatus ?? allocation.deploymentStatus)?.healthy == nil {
      failure.deploymentStatus = AllocDeploymentStatus()
      failure.deploymentStatus?.healthy = false
    }
    return failure
  }

  /// Whether the allocation has used one of its instance's excuses.
  static func wasExcused(_ allocation: StoredAllocation) -> Bool {
    allocation.endCause == .interrupted && fault(among: allocation.taskStates) != nil
  }

  /// Whether `judge` has failed the allocation, as opposed to one of its tasks.
  static func wasBlamed(_ allocation: StoredAllocation) -> Bool {
    guard allocation.clientStatus == .failed else { return false }

    let tasks: [String: TaskState] = allocation.taskStates
    return fault(among: tasks) != nil && !tasks.values.contains(where: \.failed)
  }

  /// Whether a blamed allocation has left a device in need of a reset, soon after it was rescheduled. Unlimited attempts end
  /// there: such a device does not recover by itself, so they would use up every device of the cluster.
  package static func keepsBreakingDevices(_ allocation: StoredAllocation) -> Bool {
    guard let rescheduling = allocation.rescheduleTracker?.events.last, wasBlamed(allocation) else { return false }

    let lifetime = allocation.failureTime - Timestamp(nanoseconds: rescheduling.rescheduleTime)
    return lifetime < relapsePeriod && suspectEvents(of: allocation.taskStates).contains(where: needsReset)
  }

  private static func needsReset(_ event: TaskEvent) -> Bool {
    let cause = event.details["device_cause"]
    return cause == "reset" || (cause == "xid" && event.details["device_severity"] != "withdrawn")
  }

  /// The problem of a device that a task may have caused.
  private static func fault(among tasks: [String: TaskState]) -> String? {
    suspectEvents(of: tasks).compactMap { $0.details["device_error"] }.min()
  }

  /// A task that never started has caused no problem, and only an operator disables a device.
  private static func suspectEvents(of tasks: [String: TaskState]) -> [TaskEvent] {
    let started: [TaskState] = tasks.values.filter { !$0.startedAt.isZero }
    return started.flatMap(\.events).filter { $0.details["device_cause"] != "disabled" }
  }

  private static func excuses(before allocation: StoredAllocation, in state: StateReader) -> Int {
    let excused: [StoredAllocation] = state.allocations(ofJob: allocation.jobKey).lazy.map(\.value).filter {
      $0.createIndex < allocation.createIndex && isSameInstance($0, allocation) && wasExcused($0)
    }

    // One plan places all members of a gang, so their faults in one attempt count once.
    return Set(excused.map(\.createIndex)).count
  }

  private static func isSameInstance(_ earlier: StoredAllocation, _ later: StoredAllocation) -> Bool {
    let job: Job = later.job.value
    guard earlier.runs(job) else { return false }
    if job.gang == true { return true }

    guard earlier.groupName == later.groupName else { return false }
    return job.runsOnEveryNode ? earlier.nodeID == later.nodeID : earlier.nameIndex == later.nameIndex
  }
}
