internal import Codec
internal import Drivers
internal import Model

/// One step of setting up an allocation or a task, and of undoing that.
///
/// Each allocation and task has its own hook objects, which are used only on the runner's actor. The agent may be killed
/// at any point, so every method must be idempotent. All requirements but `name` have defaults that do nothing.
protocol Hook: AnyObject {
  associatedtype State: Record = NoState

  /// The key of its state in the client's database; it must not change between releases.
  static var name: String { get }
  /// What the next agent needs. It is stored with the runner's state, or at once by `AllocationRunner.saveHookStates`.
  var state: State { get set }

  /// Adds to what environments are built from.
  func apply(to input: inout TaskEnvironmentInput)
  /// Adds to the request that starts a task.
  func apply(to start: inout TaskStart, _ task: HookTask, in runner: isolated AllocationRunner) throws(ClientError)
  /// Adds to the report to the servers.
  func apply(to update: inout AllocationClientUpdate)
  /// The agent is ending and the tasks keep running: cancels background work and undoes nothing.
  func detach()
}

/// Sets up something that all tasks of an allocation share.
protocol AllocationHook: Hook {
  /// Whether the checks that it runs let the allocation count as healthy.
  var checksPass: Bool { get }

  /// Runs before the first task is set up. Each later agent runs it again before it sets up a task, possibly while other
  /// tasks are running. It is cancelled when the allocation ends.
  func prerun(in runner: isolated AllocationRunner) async throws(HookFailure)
  /// A new agent takes over an allocation that has not ended. The agent's start waits for it.
  func restore(in runner: isolated AllocationRunner) async
  /// The job is new to this runner, or has changed.
  func update(in runner: isolated AllocationRunner)
  /// A task may have started or ended.
  func tasksChanged(in runner: isolated AllocationRunner)
  /// Undoes `prerun` after the last task has ended, in reverse order. It also runs if `prerun` failed or never ran, and
  /// again in each later agent until the allocation is garbage collected.
  func postrun(in runner: isolated AllocationRunner) async throws(HookFailure)
}

/// Sets up something for one task.
protocol TaskHook: Hook {
  /// Variables that override the task's own. Of two hooks, the earlier one wins.
  var variables: [String: String] { get }
  /// What answers the task's templates. It is asked for after this hook's `prerun` or `restore`.
  var templateSources: [any TemplateSource] { get }

  /// Runs before every start of the task. It is cancelled when the task is killed.
  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure)
  /// A new agent has found the task running. The agent's start waits for it.
  func restore(_ task: HookTask, pid: Int, in runner: isolated AllocationRunner) async
  /// The task is running.
  /// - Parameter isRecovered: an earlier agent started it.
  func poststart(_ task: HookTask, isRecovered: Bool, in runner: isolated AllocationRunner)
  /// Undoes what belongs to one attempt, in reverse order: the attempt has ended, or its set-up was given up. It always
  /// runs before the next `prerun`.
  func exited(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure)
  /// Undoes the rest, in reverse order, before the allocation hooks' `postrun` and under the same rules.
  func postrun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure)
}

/// The task that a hook works for.
struct HookTask: Sendable {
  /// As the job's current version has it.
  let spec: JobTask
  let driver: any TaskDriver

  var name: String { spec.name }
  /// Whether it has a root file system of its own.
  var isIsolated: Bool { driver.capabilities.isolation != .none }
}

/// Why a hook failed.
struct HookFailure: Error {
  /// What users are told.
  var event: TaskEvent
  /// Whether the restart policy may try again; otherwise the task has failed.
  var isTemporary: Bool

  init(event: TaskEvent, isTemporary: Bool) {
    self.event = event
    self.isTemporary = isTemporary
  }

  /// A "Task hook failed" event.
  /// - Parameter isTemporary: true for what the host refused, such as disk space, and false for mistakes in the job.
  init(_ problem: String, isTemporary: Bool = false) {
    self.init(event: .hookFailure(problem, at: Moment.now.wall), isTemporary: isTemporary)
  }

  /// A "Setup Failure" event.
  static func setup(_ problem: String, isTemporary: Bool = false) -> HookFailure {
    HookFailure(event: .setupFailure(problem, at: Moment.now.wall), isTemporary: isTemporary)
  }
}

/// The state of a hook that stores nothing.
struct NoState: Record {
  mutating func visit<V: FieldVisitor>(_ v: inout V) {}
}

extension Hook where State == NoState {
  var state: NoState {
    get { NoState() }
    set {}
  }
}

extension Hook {
  func apply(to input: inout TaskEnvironmentInput) {}
  func apply(to start: inout TaskStart, _ task: HookTask, in runner: isolated AllocationRunner) throws(ClientError) {}
  func apply(to update: inout AllocationClientUpdate) {}
  func detach() {}

  var name: String { Self.name }

  /// Nil while the state is the initial one.
  var encodedState: Blob? { state == State() ? nil : Blob(Binary.encode(state)) }

  func decodeState(_ encoded: Blob) throws { state = try Binary.decode(State.self, from: encoded.bytes) }
}

extension AllocationHook {
  var checksPass: Bool { true }
  func prerun(in runner: isolated AllocationRunner) async throws(HookFailure) {}
  func restore(in runner: isolated AllocationRunner) async {}
  func update(in runner: isolated AllocationRunner) {}
  func tasksChanged(in runner: isolated AllocationRunner) {}
  func postrun(in runner: isolated AllocationRunner) async throws(HookFailure) {}
}

extension TaskHook {
  var variables: [String: String] { [:] }
  var templateSources: [any TemplateSource] { [] }
  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {}
  func restore(_ task: HookTask, pid: Int, in runner: isolated AllocationRunner) async {}
  func poststart(_ task: HookTask, isRecovered: Bool, in runner: isolated AllocationRunner) {}
  func exited(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {}
  func postrun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {}
}
