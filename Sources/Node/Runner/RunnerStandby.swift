internal import Async
internal import Codec
internal import Drivers
internal import Hooks
internal import Lifecycle
internal import Linux
internal import Log
internal import Model
internal import Workload

/// The preparation of a standby's tasks.
struct Preparation {
  /// Of the tasks that are not ready yet.
  var work: [String: Task<Void, Never>] = [:]
  var deadline: Task<Void, Never>?
  /// Ends a wait for the next attempt.
  let release: Signal = Signal()

  func cancel() {
    deadline?.cancel()
    for task in work.values { task.cancel() }
  }
}

/// A standby is prepared while the allocation that it replaces still runs, and begins when the servers release it. A new agent
/// prepares it again, which costs little for what is there already.
extension AllocationRunner {
  func standBy() {
    if machine.isStopping { return handle(.stop) }
    var preparation: Preparation = Preparation()
    for name in machine.order where machine.members[name]?.stage != .poststop {
      preparation.work[name] = enqueue(for: name) { await $0.prepare(name) }
    }
    preparation.deadline = Task { [limit = plan.preparationDeadline] in
      if await sleep(for: .nanoseconds(limit.count)) { missDeadline(limit) }
    }
    self.preparation = preparation
    store()
    report()
  }

  /// Whether the servers have released it, and `release` is to be called.
  package var isReleased: Bool { machine.isStandby && !allocation.isStandby && !machine.isStopping }

  /// Begins as a new allocation does, after the downloads that are under way.
  package func release(after previous: AllocationRunner?, awaiting awaited: [Predecessor]) {
    guard isReleased, !isBeingReleased else { return }
    isBeingReleased = true
    preparation?.release.notify()
    Task {
      for work in preparation?.work.values.map(\.self) ?? [] { await work.value }
      preparation.take()?.cancel()
      guard !machine.isStopping, !isDestroyed else { return }
      machine.isStandby = false
      holdPorts()
      await begin(after: previous, awaiting: awaited)
    }
  }

  /// Tries as often as the task's restart policy would.
  private func prepare(_ name: String) async {
    var tracker: RestartTracker? = machine.members[name]?.machine.tracker
    repeat {
      do throws(HookFailure) {
        try await prepareOnce(name)
        break
      } catch {
        if Task.isCancelled || isBeingReleased { break }
        guard error.isTemporary,
          case .restart(let delay, _)? = tracker?.startFailed(now: Moment.now.steady, jitter: .random(in: 0 ... .max))
        else { return handle(.task(name, .kill(event: error.event, fails: true))) }
        report(error.event, of: name)
        await preparation?.release.wait(for: max(.nanoseconds(delay.count), .milliseconds(250))) { isBeingReleased }
      }
    } while !Task.isCancelled && !isBeingReleased
    if Task.isCancelled { return }
    preparation?.work[name] = nil
    hookStateChanged()
  }

  private func prepareOnce(_ name: String) async throws(HookFailure) {
    let task: HookTask = try requiredTask(name)
    hooks.tasks[name]?.hasAttempt = true
    for hook in hooks.of(name) {
      if let failure = interruption { throw failure }
      trace("running a hook", hook, "prepare", name)
      try await hook.prepare(task, in: self)
      trace("finished a hook", hook, "prepare", name)
    }
    if results(of: name).lacksVariables { return }
    var request: TaskStart = startRequest(of: task.spec, environment(of: task, templates: true), attempt: 1)
    // The job may bring accounts of its own, or create the user on the host.
    let places: [String?] = task.spec.templates.map(\.destPath) + task.spec.volumeMounts.map(\.destination)
    if places.contains(where: { $0?.contains("etc") == true }) || results(of: name).lacksArtifacts
      || plan.tasks(before: task.spec).contains(where: { $0.driver == "raw_exec" })
    {
      request.user = ""
    }
    do throws(DriverError) { try await task.driver.checkStart(request) } catch {
      throw HookFailure(event: .driverFailure(error.message, at: Moment.now.wall), isTemporary: error.isRecoverable)
    }
  }

  private func missDeadline(_ limit: Nanoseconds) {
    guard !isBeingReleased else { return preparation?.cancel() ?? () }
    guard let (name, event) = unprepared.first else { return }
    let problem: String =
      "not prepared within the healthy_deadline of \(limit)" + (event.map { ": \(Self.step($0))" } ?? "")
    handle(.task(name, .kill(event: .hookFailure(problem, at: Moment.now.wall), fails: true)))
  }

  /// The tasks that are not ready, with what each has said last.
  private var unprepared: [(name: String, event: TaskEvent?)] {
    machine.order.filter { preparation?.work[$0] != nil }.map { name in
      (name, machine.members[name]?.machine.state.events.last { $0.type != .received })
    }
  }

  private static func step(_ event: TaskEvent) -> String { event.details["wait_reason"] ?? event.displayMessage }

  func addPreparation(to update: inout AllocationClientUpdate) {
    guard preparation != nil, !machine.finished else { return }
    guard let (name, event) = unprepared.max(by: { $0.event?.time ?? 0 < $1.event?.time ?? 0 }) else {
      return (update.condition.preparation, update.clientDescription) = (.ready, "Prepared, and about to take over")
    }
    if unprepared.allSatisfy({ [.template, .vault, .identity].contains($0.event?.type) }) {
      update.condition.preparation = .waiting
    }
    update.clientDescription = "Preparing task \"\(name)\"" + (event.map { ": \(Self.step($0))" } ?? "")
  }

  /// Nothing of a standby that has ended is worth looking at. Its image goes like any other that is not used.
  func discardPreparedFiles() async {
    do throws(SystemError) {
      try await BlockingPool.node.run { [directory] () throws(SystemError) in
        try directory.remove()
        try directory.ensure()
      }
    } catch {
      log.warn("failed to delete what was prepared, leaving it to garbage collection", ["error": "\(error)"])
    }
  }

  /// Runs `bring`, which fetches the predecessor's data, with what was prepared out of its way.
  func underPreparedFiles(_ bring: () async -> Void) async {
    do throws(SystemError) {
      let (directory, tasks): (AllocationDirectory, [String]) = (directory, machine.order)
      if try await BlockingPool.node.run({ () throws(SystemError) in try directory.setPreparedFilesAside(tasks: tasks) }
      ) {
        await bring()
      }
      if !isDestroyed {
        try await BlockingPool.node.run { () throws(SystemError) in try directory.returnPreparedFiles() }
      }
    } catch {
      handle(.setUpFailed("lay the artifacts over the previous allocation's data: \(error)"))
    }
  }
}
