package import Codec
package import Lifecycle
package import Log

/// All that a hook can see and do of the allocation that it works for. What it needs of the node, it gets when it is made.
package protocol HookContext: Actor {
  nonisolated var id: Identifier { get }
  nonisolated var directory: AllocationDirectory { get }
  nonisolated var log: Logger { get }
  /// What `${node…}`, `${attr…}` and `${meta…}` stand for.
  var nodeValues: [String: String] { get }
  var plan: AllocationPlan { get }
  /// Where the allocation and its tasks stand.
  var machine: AllocationMachine { get }
  /// Nothing happens any more: the allocation is deleted, or the agent ends and leaves its tasks to the next one.
  var isDestroyed: Bool { get }

  /// What the allocation's hooks have set up.
  var results: AllocationResults { get }
  /// What a task's hooks have set up.
  func results(of task: String) -> TaskResults

  /// Nil if this node lacks the task's driver.
  func hookTask(_ name: String) -> HookTask?
  /// - Parameter templates: with the variables that the task's templates hold, which stand above its own.
  func environment(of task: HookTask, templates: Bool) -> TaskEnvironment
  /// The variables that belong to no task, for the group's own blocks.
  var groupEnvironment: TaskEnvironment { get }
  /// A text without a task's secrets and the credentials of URLs. Events get this by themselves, and lines of the log do not.
  /// - Parameter name: empty for the secrets of all tasks.
  func redacted(_ text: String, of name: String) -> String
  /// Nil if the task has not started, or an external driver runs it.
  func processes(of name: String) -> TaskProcesses?
  /// A command that is to run in a running task.
  func session(_ request: ExecRequest) throws(ClientError) -> ExecSession

  /// Records an event, or restarts, signals or kills a task.
  func handle(_ input: AllocationMachine.Input)
  /// Calls every hook's `update`, because a result has changed.
  func updateHooks()
  /// Stores the hooks' states, and tells the servers what has changed.
  func hookStateChanged()
  /// Returns when the hooks' states are on disk. For state that the next agent could not find out from the running task.
  func storeHookStates() async throws(HookFailure)
  /// Has the allocation's health judged again if the checks have begun or ceased to pass.
  func reportChecks()
  /// Tells the servers that a check has another status or output.
  func checksChanged()
  /// Takes note of new checks, which are pending, without judging the allocation's health.
  func checksWerePlanned()
}

/// Brings a hook's background work back to the hook, on its context's actor. It keeps neither of them alive.
///
/// Sendable: the hook is handed out only on the actor on which it is always used.
package struct HookReference<Target: AnyObject>: @unchecked Sendable {
  private weak var hook: Target?
  private weak var context: (any HookContext)?

  package init(_ hook: Target, in context: isolated any HookContext) {
    self.hook = hook
    self.context = context
  }

  /// Nil, and nothing is done, when the context is destroyed.
  @discardableResult package func callAsFunction<Value: Sendable>(
    _ body: @Sendable (Target, isolated any HookContext) async -> Value
  ) async -> Value? {
    guard let context else { return nil }
    return await call(body, in: context)
  }

  private func call<Value: Sendable>(
    _ body: @Sendable (Target, isolated any HookContext) async -> Value, in context: isolated any HookContext
  ) async -> Value? {
    guard let hook, !context.isDestroyed else { return nil }
    return await body(hook, context)
  }
}
