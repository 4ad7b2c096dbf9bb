internal import Codec
internal import Workload

/// The hooks of one allocation and its tasks, and how far the runner has got with them.
struct HookSet {
  /// The hooks of one task.
  struct Entry {
    let hooks: [any TaskHook]
    /// The same hooks. Every event of an allocation visits those of all its tasks, and converting an array casts each element.
    fileprivate let asHooks: [any Hook]
    /// The step that was queued last; each waits for the one before.
    var lastStep: Task<Void, Never>?
    /// The latest set-up.
    var setUp: Task<Void, Never>?
    /// Whether `exited` is still to be run for an attempt.
    var hasAttempt: Bool = false
  }

  let allocation: [any AllocationHook]
  var tasks: [String: Entry] = [:]
  /// The run of the allocation hooks; nil before it and after a failure.
  var prerun: Task<HookFailure?, Never>?
  /// The allocation has ended and every `postrun` has been run.
  var isUndone: Bool = false
  /// Garbage collection is to run them again.
  var hasFailedToUndo: Bool = false

  init(_ order: HookOrder, tasks names: [String]) {
    allocation = order.allocation
    for name in names {
      let hooks: [any TaskHook] = order.task()
      tasks[name] = Entry(hooks: hooks, asHooks: hooks)
    }
  }

  func of(_ task: String) -> [any TaskHook] { tasks[task]?.hooks ?? [] }

  /// The allocation's hooks, then those of the tasks.
  func all(with names: [String]) -> [any Hook] {
    var all: [any Hook] = allocation
    for name in names { all += tasks[name]?.asHooks ?? [] }
    return all
  }

  var checksPass: Bool { allocation.allSatisfy { $0.checksPass } }

  func isOnTrial(_ task: String) -> Bool { allocation.contains { $0.tasksOnTrial.contains(task) } }

  /// Cancels all that is under way and undoes nothing.
  func detach() {
    prerun?.cancel()
    for entry in tasks.values { entry.setUp?.cancel() }
    for hook in all(with: Array(tasks.keys)) { hook.detach() }
  }

  func states(ofTask task: String) -> [String: Blob] { Self.states(of: tasks[task]?.asHooks ?? []) }

  /// What is stored of hooks, by their names.
  static func states(of hooks: [any Hook]) -> [String: Blob] {
    var states: [String: Blob] = [:]
    for hook in hooks { if let state = hook.encodedState { states[hook.name] = state } }
    return states
  }
}
