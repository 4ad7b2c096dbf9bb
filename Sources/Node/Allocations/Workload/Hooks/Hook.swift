package import Codec
package import Drivers
package import Model
package import Net

/// One step of setting up an allocation or a task, and of undoing that.
///
/// Each allocation and task has its own hook objects, which are used only on the actor of their `HookContext`. The agent may be killed
/// at any point, so every method must be idempotent. All requirements but `name` have defaults that do nothing.
package protocol Hook: AnyObject {
  associatedtype State: Record = NoState

  /// The key of its state in the client's database; it must not change between releases.
  static var name: String { get }
  /// What the next agent needs. It is stored with the runner's state.
  var state: State { get set }

  /// Adds to what environments are built from.
  func apply(to input: inout TaskEnvironmentInput)
  /// Adds to the request that starts a task.
  func apply(to start: inout TaskStart, _ task: HookTask, in context: isolated any HookContext) throws(ClientError)
  /// Adds to the report to the servers.
  func apply(to update: inout AllocationClientUpdate)
  /// The job is new to this runner, or has changed.
  func update(in context: isolated any HookContext)
  /// A task may have started or ended.
  func tasksChanged(in context: isolated any HookContext)
  /// The agent is ending and the tasks keep running: cancels background work and undoes nothing.
  func detach()
}

/// Sets up something that all tasks of an allocation share.
package protocol AllocationHook: Hook {
  /// Whether the checks that it runs let the allocation count as healthy.
  var checksPass: Bool { get }
  /// The tasks whose next failure it mends, so that their restart policy does not count it.
  var tasksOnTrial: Set<String> { get }

  /// Passes on what it has set up.
  func apply(to results: inout AllocationResults)
  /// Runs before the first task is set up. Each later agent runs it again before it sets up a task, possibly while other
  /// tasks are running. It is cancelled when the allocation ends.
  func prerun(in context: isolated any HookContext) async throws(HookFailure)
  /// A new agent takes over an allocation that has not ended. The agent's start waits for it.
  func restore(in context: isolated any HookContext) async
  /// Every few seconds: the addresses at which the allocation is published, and which the host lacks.
  func noteMissing(_ addresses: Set<IPAddress>, in context: isolated any HookContext)

  /// A task's process has ended. The task still takes events.
  func taskIsExiting(in context: isolated any HookContext) async
  /// Undoes `prerun` after the last task has ended, in reverse order. It also runs if `prerun` failed or never ran, and
  /// again in each later agent until the allocation is garbage collected.
  func postrun(in context: isolated any HookContext) async throws(HookFailure)
}

/// Sets up something for one task.
package protocol TaskHook: Hook {
  /// Variables that override the task's own. Of two hooks, the earlier one wins.
  var variables: [String: String] { get }
  var variableOrigin: VariableOrigin { get }

  /// Passes on what it has set up.
  func apply(to results: inout TaskResults)
  /// Does what can be done while the allocation is a standby: without its network, devices or claims, and before any task.
  /// `exited` and `prerun` follow. A failure keeps the allocation that it was to replace running.
  func prepare(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) -> Readiness

  /// Runs before every start of the task. It is cancelled when the task is killed.
  func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure)
  /// A new agent has found the task running. The agent's start waits for it.
  func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async
  /// The task is running.
  /// - Parameter isRecovered: an earlier agent started it.
  func poststart(_ task: HookTask, isRecovered: Bool, in context: isolated any HookContext)
  /// The task's process has ended, and its restart policy has not been asked yet.
  func isExiting(_ task: HookTask, with outcome: TaskOutcome, in context: isolated any HookContext) async
  /// Undoes what belongs to one attempt, in reverse order: the attempt has ended, or its set-up was given up. It always
  /// runs before the next `prerun`.
  func exited(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure)
  /// Undoes the rest, in reverse order, before the allocation hooks' `postrun` and under the same rules.
  func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure)
}

/// A hook whose `prerun` needs nothing that a standby lacks, and so is its `prepare` too.
package protocol EarlyTaskHook: TaskHook {}

extension EarlyTaskHook {
  package func prepare(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) -> Readiness {
    try await prerun(task, in: context)
    return .ready
  }
}

/// What has come of a step of a preparation that has not failed.
package enum Readiness {
  case ready
  case deferred([Deferral])

  package init(deferring deferrals: [Deferral]) { self = deferrals.isEmpty ? .ready : .deferred(deferrals) }

  package static func deferred(_ subject: String, because cause: Deferral.Cause) -> Readiness {
    .deferred([Deferral(subject, because: cause)])
  }
}

/// Where a hook's variables come from. Those of devices are no secrets, and those of templates are not there for the set-up.
package enum VariableOrigin { case credentials, devices, templates }

/// The hooks of an allocation and what makes those of each task, in the order in which they run. They are undone in reverse.
package struct HookOrder {
  package let allocation: [any AllocationHook]
  package let task: () -> [any TaskHook]

  package init(allocation: [any AllocationHook], task: @escaping () -> [any TaskHook]) {
    (self.allocation, self.task) = (allocation, task)
  }

}

/// The task that a hook works for.
package struct HookTask: Sendable {
  /// As the job's current version has it.
  package let spec: JobTask
  package let driver: any TaskDriver

  package init(spec: JobTask, driver: any TaskDriver) { (self.spec, self.driver) = (spec, driver) }

  package var name: String { spec.name }
  /// Whether it has a root file system of its own.
  package var isIsolated: Bool { driver.capabilities.isolation != .none }
}

/// The state of a hook that stores nothing.
package struct NoState: Record {
  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {}
}

extension Hook where State == NoState {
  package var state: NoState {
    get { NoState() }
    set {}
  }
}

extension Hook {
  package func apply(to input: inout TaskEnvironmentInput) {}
  package func apply(to start: inout TaskStart, _ task: HookTask, in context: isolated any HookContext)
    throws(ClientError)
  {}
  package func apply(to update: inout AllocationClientUpdate) {}
  package func update(in context: isolated any HookContext) {}
  package func tasksChanged(in context: isolated any HookContext) {}
  package func detach() {}

  package var name: String { Self.name }

  /// Nil while the state is the initial one.
  package var encodedState: Blob? { state == State() ? nil : Blob(Binary.encode(state)) }

  package func decodeState(_ encoded: Blob) throws { state = try Binary.decode(State.self, from: encoded.bytes) }
}

extension AllocationHook {
  package var checksPass: Bool { true }
  package var tasksOnTrial: Set<String> { [] }
  package func prerun(in context: isolated any HookContext) async throws(HookFailure) {}
  package func restore(in context: isolated any HookContext) async {}
  package func noteMissing(_ addresses: Set<IPAddress>, in context: isolated any HookContext) {}
  package func apply(to results: inout AllocationResults) {}
  package func taskIsExiting(in context: isolated any HookContext) async {}
  package func postrun(in context: isolated any HookContext) async throws(HookFailure) {}
}

extension TaskHook {
  package var variables: [String: String] { [:] }
  package var variableOrigin: VariableOrigin { .credentials }
  package func apply(to results: inout TaskResults) {}
  package func isExiting(_ task: HookTask, with outcome: TaskOutcome, in context: isolated any HookContext) async {}
  package func prepare(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) -> Readiness {
    .ready
  }
  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {}
  package func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {}
  package func poststart(_ task: HookTask, isRecovered: Bool, in context: isolated any HookContext) {}
  package func exited(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {}
  package func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {}
}
