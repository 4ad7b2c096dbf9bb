package import Codec
package import DriverValues
package import Model

// What the client's database holds of an allocation beside the servers' record, so that the next agent goes on where
// this one stopped. Users see none of it; what they see is in `TaskState`.

/// The machine's own view of a task.
package struct TaskLocalState: Record {
  package var phase = ""
  package var attempt = 0
  var restartCount = 0
  var intervalStart = Timestamp(nanoseconds: 0)
  var killAsked = false
  var killFails = false
  var restartAsked = false
  var backOffSince = Timestamp(nanoseconds: 0)
  var backOffDelay = Nanoseconds.zero
  var isUnhealthy = false
  var groupHasWaited = false
  var isPausing: Bool = false
  var finishedBeforeKill: Bool = false
  /// The driver's handle of the attempt that runs.
  package var handle: TaskHandle?
  /// By the hook's name.
  package var hookStates: [String: Blob] = [:]

  package init() {}

  /// As much as follows from what was reported. Where the driver knows of a later attempt, that one counts.
  package init(reported state: TaskState) {
    let waiting: TaskMachine.Phase = state.startedAt.isZero ? .waiting : .backingOff
    phase = (state.state == .dead ? .dead : state.state == .running ? .running : waiting).rawValue
    attempt = state.startedAt.isZero ? 0 : 1

    // A task that ended by itself has its exit as the last step of its life.
    let steps: [TaskEventType] = [.terminated, .killed, .restarting]
    let lastStep: TaskEventType? = state.events.last { steps.contains($0.type) }?.type
    killAsked =
      state.state == .dead && !state.failed && (lastStep == .killed || lastStep == .restarting || attempt == 0)
  }

  package init(_ machine: TaskMachine) {
    // What a preparation has found is in memory, so the next agent prepares again.
    let isOfStandby: Bool = machine.phase == .preparing || machine.phase == .prepared
    phase = (isOfStandby ? .waiting : machine.phase).rawValue
    attempt = machine.attempt
    restartCount = machine.tracker.count
    intervalStart = machine.tracker.intervalStart
    killAsked = machine.killAsked
    killFails = machine.killFails
    restartAsked = machine.restartAsked
    backOffSince = machine.backOffSince
    backOffDelay = machine.backOffDelay
    isUnhealthy = machine.isUnhealthy
    groupHasWaited = machine.groupHasWaited
    isPausing = machine.isPausing
    finishedBeforeKill = machine.finishedBeforeKill
  }

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Phase", &phase)
    v.field(2, "Attempt", &attempt)
    v.field(3, "RestartCount", &restartCount)
    v.field(4, "IntervalStart", &intervalStart)
    v.field(5, "KillAsked", &killAsked)
    v.field(6, "KillFails", &killFails)
    v.field(7, "RestartAsked", &restartAsked)
    // 8 is retired.
    v.field(9, "BackOffSince", &backOffSince)
    v.field(10, "BackOffDelay", &backOffDelay)
    v.field(11, "IsUnhealthy", &isUnhealthy)
    v.field(12, "GroupHasWaited", &groupHasWaited)
    v.field(14, "IsPausing", &isPausing)
    v.field(16, "HookStates", &hookStates)
    v.field(20, "FinishedBeforeKill", &finishedBeforeKill)
    v.field(30, "Handle", &handle)
  }

  /// Puts a new machine where the stored one was. A phase of a newer version counts as waiting: the supervisor's word
  /// about the task decides anyway.
  package func restore(_ machine: inout TaskMachine, state: TaskState) {
    machine.phase = TaskMachine.Phase(rawValue: phase) ?? .waiting
    machine.attempt = attempt
    machine.tracker.count = restartCount
    machine.tracker.intervalStart = intervalStart
    machine.killAsked = killAsked
    machine.killFails = killFails
    machine.restartAsked = restartAsked
    machine.backOffSince = backOffSince
    machine.backOffDelay = backOffDelay
    machine.isUnhealthy = isUnhealthy
    machine.groupHasWaited = groupHasWaited
    machine.isPausing = isPausing
    machine.finishedBeforeKill = finishedBeforeKill
    machine.state = state
  }
}

/// The machine's own view of an allocation.
package struct AllocationLocalState: Record {
  package var stopAsked = false
  package var finished = false
  /// The deployment that the health is about.
  package var deploymentID: Identifier = .none
  package var healthy: Bool?
  package var healthDecidedAt = Timestamp(nanoseconds: 0)
  /// On the steady clock.
  package var healthDeadline = Timestamp(nanoseconds: 0)
  /// The first of the host ids that the allocation's users are; 0 for none.
  package var firstUserID = 0
  /// The first host id of its high range; 0 for none.
  package var firstHighUserID: Int = 0
  package var runClock: RunClock = .init()
  package var ranOutOfTime: Bool = false
  package var disk: DiskProgress?
  /// The allocation on this node whose data it has moved, or has begun to move.
  package var diskMovedFrom: Identifier = .none
  /// By the hook's name.
  package var hookStates: [String: Blob] = [:]

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "StopAsked", &stopAsked)
    v.field(2, "Finished", &finished)
    v.field(3, "DeploymentID", &deploymentID)
    v.field(4, "Healthy", &healthy)
    v.field(5, "HealthDecidedAt", &healthDecidedAt)
    v.field(6, "HealthDeadline", &healthDeadline)
    v.field(7, "FirstUserID", &firstUserID)
    // 8 is retired.
    v.field(9, "BegunAt", &runClock.wallBegin)
    v.field(10, "RanOutOfTime", &ranOutOfTime)
    v.field(11, "HookStates", &hookStates)
    v.field(20, "FirstHighUserID", &firstHighUserID)
    v.field(30, "Disk", &disk)
    v.field(31, "DiskMovedFrom", &diskMovedFrom)
    v.field(32, "SteadyBegin", &runClock.steadyBegin)
    v.field(33, "BootID", &runClock.bootID)
  }
}

/// The state of the artifact hook.
package struct ArtifactState: Record {
  package static let key: String = "artifacts"

  package var isDownloaded: Bool = false
  /// How many of the artifacts were fetched while the allocation was a standby.
  package var prepared: Int = 0
  /// The task's secrets directory is a new one, so the artifacts that were fetched into the old one are gone.
  package var lacksSecrets: Bool = false

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "IsDownloaded", &isDownloaded)
    v.field(2, "Prepared", &prepared)
    v.field(3, "LacksSecrets", &lacksSecrets)
  }
}
