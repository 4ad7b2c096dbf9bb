internal import Async
internal import Codec
internal import Drivers
internal import Lifecycle
internal import Linux
internal import Log
internal import Model
internal import Workload

/// Carries out the steps of a standby's preparation. `Lifecycle` decides about retries, the deadline and the release. A new
/// agent prepares a standby again, which costs little for what is there already.
extension AllocationRunner {
  func standBy() { handle(.prepare(within: plan.preparationDeadline)) }

  /// Whether the servers have released it, and `release` is to be called.
  package var isReleased: Bool { machine.isStandby && !allocation.isStandby && !machine.isStopping }

  /// Begins as a new allocation does, after the downloads that are under way.
  package func release(after previous: AllocationRunner?, awaiting awaited: [Predecessor]) {
    guard isReleased, !machine.isReleased else { return }
    predecessorsAtRelease = (previous, awaited)
    handle(.release)
    handle(.verify(plan.releaseWatch(now: .now)))
  }

  func beginAfterRelease() {
    guard let (previous, awaited) = predecessorsAtRelease.take() else { return }
    holdPorts()
    Task { await begin(after: previous, awaiting: awaited) }
  }

  func beginPreparation(of name: String) {
    let attempt: Task<Void, Never> = enqueue(for: name) { runner in
      do throws(HookFailure) {
        try await runner.prepare(name)
        runner.handle(.task(name, .preparation(.ready)))
      } catch {
        runner.preparationFailed(error, of: name)
      }
      runner.hooks.tasks[name]?.setUp = nil
    }
    hooks.tasks[name]?.setUp = attempt
  }

  private func preparationFailed(_ failure: HookFailure, of name: String) {
    guard plan.preparationMode == .lenient, interruption == nil else {
      return handle(.task(name, .preparation(.failed(failure.event, isTemporary: failure.isTemporary))))
    }
    announce([Deferral(failure.event.displayMessage, because: .lenient)], of: name)
    handle(.task(name, .preparation(.ready)))
  }

  private func prepare(_ name: String) async throws(HookFailure) {
    let task: HookTask = try requiredTask(name)
    hooks.tasks[name]?.hasAttempt = true

    for hook in hooks.of(name) {
      if let failure = interruption { throw failure }
      trace("running a hook", hook, "prepare", name)
      let readiness: Readiness = try await hook.prepare(task, in: self)
      trace("finished a hook", hook, "prepare", name)
      if case .deferred(let deferrals) = readiness { announce(deferrals, of: name) }
    }
    announce(try await checkStart(of: task), of: name)
  }

  /// One event for each cause, because a task keeps only its last few events.
  private func announce(_ deferrals: [Deferral], of name: String) {
    guard let cause = deferrals.first?.cause else { return }

    let subjects: String = deferrals.filter { $0.cause == cause }.map(\.subject).joined(separator: "; ")
    report(.deferred(Deferral(subjects, because: cause).description, at: Moment.now.wall), of: name)
    announce(deferrals.filter { $0.cause != cause }, of: name)
  }

  /// Nothing of a standby that has ended is worth looking at. Its image goes like any other that is not used.
  func discardPreparedFiles() async {
    do throws(SystemError) {
      try await BlockingPool.node.run { [directory] () throws(SystemError) in
        try directory.remove()
        // Without a disk, which nothing would write to.
        try AllocationDirectory(directory.path).ensure()
      }
    } catch {
      log.warn("failed to delete what was prepared, leaving it to garbage collection", ["error": "\(error)"])
    }
  }
}
