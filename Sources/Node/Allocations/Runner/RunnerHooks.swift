internal import Async
internal import Codec
internal import DriverManagement
internal import Drivers
internal import Lifecycle
internal import Log
internal import Model
internal import Storage
package import Workload

/// Runs the hooks: in order, one at a time for each task, and in reverse to undo them.
extension AllocationRunner {
  package func hookTask(_ name: String) -> HookTask? {
    task(name).flatMap { task in context.drivers[task.driver].map { HookTask(spec: task, driver: $0) } }
  }

  package var nodeValues: [String: String] { context.nodeValues }

  package var results: AllocationResults { hooks.allocation.reduce(into: AllocationResults()) { $1.apply(to: &$0) } }

  package func results(of task: String) -> TaskResults {
    hooks.of(task).reduce(into: TaskResults()) { $1.apply(to: &$0) }
  }

  package func updateHooks() {
    for hook in hooks.all(with: machine.order) { hook.update(in: self) }
    checksWerePlanned()
  }

  package func checksWerePlanned() { machine.checksPass = hooks.checksPass }

  package func hookStateChanged() {
    store()
    report()
  }

  package func storeHookStates() async throws(HookFailure) {
    if let failure = interruption { throw failure }

    do throws(StorageError) { try await storeDurably() } catch {
      throw .setup("store the task's state: \(error)", isTemporary: true)
    }
  }

  package func reportChecks() {
    if hooks.checksPass != machine.checksPass { handle(.checks(pass: hooks.checksPass)) }
  }

  package func checksChanged() { if !isDestroyed { report() } }

  // MARK: - Setting up

  /// Runs the allocation hooks, unless that is under way or has succeeded. Returns the first failure.
  func prepareAllocation() async -> HookFailure? {
    let prerun = hooks.prerun ?? Task { await runAllocationHooks() }
    hooks.prerun = prerun
    return await prerun.value
  }

  private func runAllocationHooks() async -> HookFailure? {
    await handOver.work?.value
    for hook in hooks.allocation {
      if let failure = interruption { return failure }
      trace("running a hook", hook, "prerun")
      do throws(HookFailure) {
        try await measuring(hook, isOfTask: false) { () throws(HookFailure) in try await hook.prerun(in: self) }
      } catch {
        hooks.prerun = nil
        return error
      }
      trace("finished a hook", hook, "prerun")
    }
    return nil
  }

  /// Sets a task up for its next start, after undoing the previous attempt.
  func beginSetUp(of name: String) {
    // A step of its own, which a kill does not cancel.
    if hooks.tasks[name]?.hasAttempt == true { enqueue(for: name) { await $0.undoAttempt(of: name) } }
    let setUp = enqueue(for: name) { runner in
      do throws(HookFailure) {
        try await runner.runTaskHooks(of: name)
        runner.handle(.task(name, .setUp))
      } catch {
        runner.handle(.task(name, error.isTemporary ? .setUpFailedForNow(error.event) : .setUpFailed(error.event)))
      }
    }
    hooks.tasks[name]?.setUp = setUp
  }

  func requiredTask(_ name: String) throws(HookFailure) -> HookTask {
    guard let task = hookTask(name) else {
      let known = context.drivers.keys.sorted().joined(separator: ", ")
      throw .setup("driver \"\(task(name)?.driver ?? "")\" of task \"\(name)\" is not on this node: it has \(known)")
    }
    return task
  }

  private func runTaskHooks(of name: String) async throws(HookFailure) {
    let task: HookTask = try requiredTask(name)
    // `begin` has done this, except in a restored allocation and for poststop tasks of one that was stopped early.
    if let failure = await prepareAllocation() {
      throw HookFailure(event: failure.event, isTemporary: failure.isTemporary && !machine.stopAsked)
    }
    hooks.tasks[name]?.hasAttempt = true
    for hook in hooks.of(name) {
      if let failure = interruption { throw failure }
      trace("running a hook", hook, "prerun", name)
      try await measuring(hook, isOfTask: true) { () throws(HookFailure) in try await hook.prerun(task, in: self) }
      trace("finished a hook", hook, "prerun", name)
    }
  }

  /// Why no further hook is to be run. Users don't see it: the task is being killed, or the agent is ending.
  var interruption: HookFailure? {
    isDestroyed || Task.isCancelled ? .setup("the set-up was cancelled") : nil
  }

  func taskIsRunning(_ name: String, isRecovered: Bool) {
    guard !isDestroyed, let task = hookTask(name), machine.members[name]?.machine.isRunning == true else { return }
    followSize(of: name)
    if isRecovered { catchUpOnLostProcesses(of: name) }
    for hook in hooks.of(name) { hook.poststart(task, isRecovered: isRecovered, in: self) }
  }

  func taskIsExiting(_ name: String, with outcome: TaskOutcome) async {
    guard let task = hookTask(name) else { return }
    for hook in hooks.of(name) { await hook.isExiting(task, with: outcome, in: self) }
  }

  /// Gives the hooks what an earlier agent stored and left running.
  func restoreHooks(_ stored: Stored, found: [String: FoundTask]) async {
    load(stored.local.hookStates, into: hooks.allocation)
    for name in machine.order {
      load(stored.tasks[name]?.hookStates ?? [:], into: hooks.of(name))
      hooks.tasks[name]?.hasAttempt = true
    }
    if machine.finished { return }
    for hook in hooks.allocation { await hook.restore(in: self) }
    for (name, process) in found where !process.hasEnded {
      guard let task = hookTask(name) else { continue }
      for hook in hooks.of(name) { await hook.restore(task, pid: process.pid, in: self) }
    }
  }

  private func load(_ states: [String: Blob], into list: [any Hook]) {
    for hook in list {
      guard let encoded = states[hook.name] else { continue }
      do { try hook.decodeState(encoded) } catch {
        log.error("failed to read a hook's state, continuing without it", ["hook": hook.name, "error": "\(error)"])
      }
    }
  }

  // MARK: - Undoing

  /// Undoes the attempts of tasks that have stopped and are not being set up again.
  func undoEndedAttempts() {
    for name in machine.order where hooks.tasks[name]?.hasAttempt == true && handles[name] == nil {
      guard let phase = machine.members[name]?.machine.phase, [.backingOff, .paused, .dead].contains(phase) else {
        continue
      }
      enqueue(for: name) { await $0.undoAttempt(of: name) }
    }
  }

  private func undoAttempt(of name: String) async {
    guard hooks.tasks[name]?.hasAttempt == true, let task = hookTask(name) else { return }
    hooks.tasks[name]?.hasAttempt = false
    for hook in hooks.of(name).reversed() { await undo(.exited(hook, task)) }
  }

  /// Undoes all hooks of an allocation that has ended, and then wakes those who wait for its end.
  func beginPostrun() {
    hooks.prerun?.cancel()
    handOver.work?.cancel()
    Task {
      await handOver.work?.value
      _ = await hooks.prerun?.value
      for name in machine.order { await hooks.tasks[name]?.lastStep?.value }
      await runPostruns()
      if machine.isStandby, !isDestroyed { await discardPreparedFiles() }
      if !isDestroyed { await shrinkDisk() }
      if isDestroyed { return }
      hooks.isUndone = true
      finishing.notify()
    }
  }

  func runPostruns() async {
    hooks.hasFailedToUndo = false
    for name in machine.order.reversed() {
      await undoAttempt(of: name)
      guard let task = hookTask(name) else { continue }
      for hook in hooks.of(name).reversed() { await undo(.postrun(hook, task)) }
    }
    for hook in hooks.allocation.reversed() { await undo(.allocationPostrun(hook)) }
  }

  private enum Undoing {
    case exited(any TaskHook, HookTask)
    case postrun(any TaskHook, HookTask)
    case allocationPostrun(any AllocationHook)

    var parts: (hook: any Hook, step: String, task: String) {
      switch self {
      case .exited(let hook, let task): (hook, "exited", task.name)
      case .postrun(let hook, let task): (hook, "postrun", task.name)
      case .allocationPostrun(let hook): (hook, "postrun", "")
      }
    }
  }

  /// A failure is logged and does not keep the other hooks from being undone.
  private func undo(_ undoing: Undoing) async {
    if isDestroyed { return }
    let (hook, step, name) = undoing.parts
    let before = hook.encodedState
    trace("running a hook", hook, step, name)
    do throws(HookFailure) {
      switch undoing {
      case .exited(let hook, let task): try await hook.exited(task, in: self)
      case .postrun(let hook, let task): try await hook.postrun(task, in: self)
      case .allocationPostrun(let hook): try await hook.postrun(in: self)
      }
    } catch {
      hooks.hasFailedToUndo = true
      let problem = redacted(error.event.displayMessage, of: name)
      log.error("failed to undo a hook", ["hook": hook.name, "task": name, "error": problem])
    }
    trace("finished a hook", hook, step, name)
    if !isDestroyed, hook.encodedState != before { store() }
  }

  /// Runs `body` after the task's earlier steps.
  @discardableResult func enqueue(
    for name: String, _ body: @escaping @Sendable (isolated AllocationRunner) async -> Void
  ) -> Task<Void, Never> {
    let previous = hooks.tasks[name]?.lastStep
    let step = Task {
      await previous?.value
      await body(self)
    }
    hooks.tasks[name]?.lastStep = step
    return step
  }

  func trace(_ message: String, _ hook: any Hook, _ step: String, _ name: String = "") {
    log.trace(message, ["hook": hook.name, "step": step, "task": name])
  }
}
