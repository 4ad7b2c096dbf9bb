internal import Async
internal import ClientConfig
package import Codec
internal import Drivers
internal import Isolation
package import Lifecycle
internal import Linux
package import Log
internal import LogForwarding
package import Model
internal import ServerConnection
internal import Storage
package import Workload

/// Runs one allocation: the shell around `AllocationMachine`. It carries out what the machine asks for (directories,
/// starts, signals, timers), tells the machine what came of it, stores every step and reports it to the servers.
///
/// The machine moves on in `handle` alone, which never waits: no step can slip between two others.
package actor AllocationRunner: HookContext {
  /// What the database has of an allocation.
  package struct Stored: Sendable {
    package var local = AllocationLocalState()
    package var tasks: [String: TaskLocalState] = [:]
    var states: [String: TaskState] = [:]
  }

  package nonisolated let id: Identifier
  /// `job.group[index]`
  package nonisolated let name: String
  package nonisolated let directory: AllocationDirectory
  package let context: RunnerContext
  package nonisolated let log: Logger
  package var allocation: Allocation
  package var plan: AllocationPlan
  package var machine: AllocationMachine
  var handles: [String: TaskHandle] = [:]
  /// By task: the size that an attempt could not be given while it runs.
  var refusedSizes: [String: (attempt: String, size: TaskSize)] = [:]
  /// Of the tasks that wait for a caller, by name.
  let attachments: [String: TaskAttachment]
  var timers: [AllocationMachine.Timer: Task<Void, Never>] = [:]
  /// Which of the timers set for a purpose is the valid one.
  var timerNumbers: [AllocationMachine.Timer: Int] = [:]
  var timerCount = 0
  var watchedDeployment: Identifier = .none
  var lastReport: AllocationClientUpdate?
  /// A write to the database has failed, and will be repeated.
  var isStorePending: Bool = false
  var storeFailures: Int = 0
  /// What the database has last been given about each task. A task without an entry is written at the next chance.
  var storedTasks: [String: (local: TaskLocalState, state: TaskState)] = [:]
  var samples: [String: RunnerMetrics.Usage] = [:]
  var metrics: RunnerMetrics = RunnerMetrics()
  /// The first of the host ids that the allocation's users are; 0 before it has any.
  var userIDs: UserNamespace?
  /// What sets the allocation and its tasks up, and undoes that.
  var hooks: HookSet
  /// What a released standby waits for once its preparation has ended.
  var predecessorsAtRelease: (previous: AllocationRunner?, awaited: [Predecessor])?
  var handOver: DiskHandOver = .init()
  /// What the allocation took of the disk when it was last measured.
  var diskUse: DiskUse?
  /// The size of the directory that it keeps after its end, once that has been measured.
  var keptBytes: UInt64?
  /// The last freeze of its tasks, which may have ended.
  var freeze: Freeze?
  var runClock: RunClock = .init()
  /// Waits for the next change of a task's schedule, or for the end of `max_run_duration`.
  var clockWatch: Task<Void, Never>?
  /// What its tasks left in the host's IPC namespace is being removed.
  var removingObjects: Task<Void, Never>?
  /// Nothing happens here any more: the allocation is deleted, or the agent ends and leaves its tasks to the next one.
  package var isDestroyed = false
  /// Wakes those who wait for its end.
  let finishing: Signal = Signal()

  package init(_ allocation: Allocation, context: RunnerContext) throws(ClientError) {
    id = allocation.id
    name = allocation.name
    self.allocation = allocation
    self.context = context
    let plan: AllocationPlan = try .init(allocation)
    self.plan = plan
    let attached: [JobTask] = plan.group.tasks.filter { $0.meta[JobTask.attachKey] == "true" }
    attachments = Dictionary(attached.map { ($0.name, TaskAttachment()) }) { first, _ in first }
    machine = plan.machine(maxKillTimeout: context.configuration.maxKillTimeout)
    machine.isStandby = allocation.isStandby
    hooks = HookSet(context.makeHooks(context.configuration), tasks: machine.order)
    let enforcesDisk: Bool = context.configuration.enforcesEphemeralDisk || plan.namespace.isStrict
    directory = AllocationDirectory(
      "\(context.configuration.allocationDirectory)/\(allocation.id)", geometry: enforcesDisk ? plan.diskGeometry : nil)
    log = context.log.named("alloc_runner", ["alloc_id": allocation.id.description])
  }

  /// Returns when the last task has ended and the hooks are undone, or when the agent ends and leaves the tasks to the next one.
  /// - Returns: whether it has ended.
  @discardableResult package func waitUntilFinished() async -> Bool {
    // In a task of its own: a caller that is cancelled must not take the room for free.
    if !hooks.isUndone && !isDestroyed {
      _ = await Task { await finishing.wait { hooks.isUndone || isDestroyed } }.value
    }
    return hooks.isUndone
  }

  package var isFinished: Bool { machine.finished }
  package var isStopping: Bool { machine.isStopping }
  /// How long it may run while no server is reached; nil for as long as it likes.
  package var stopOnClientAfter: Nanoseconds? {
    let asked = plan.group.disconnect?.stopOnClientAfter ?? plan.group.stopAfterClientDisconnect
    return asked.flatMap { $0 > .zero ? $0 : nil }
  }

  /// When the last task ended; zero while one has not.
  package var finishedAt: Timestamp {
    machine.finished ? machine.members.values.map(\.machine.state.finishedAt).max() ?? .zeroValue : .zeroValue
  }

  /// Lets go of the tasks, which run on: from now on nothing is decided, stored or reported here.
  package func detach() {
    isDestroyed = true
    for timer in timers.values { timer.cancel() }
    timers = [:]
    hooks.detach()
    handOver.work?.cancel()
    clockWatch?.cancel()
    finishing.notify()
  }

  /// Ends what still runs, then deletes directories and records.
  /// - Parameter afterRestore: the servers have forgotten the allocation because a snapshot was restored.
  package func destroy(afterRestore: Bool = false) async {
    context.disks.remove(id)
    handle(.stop)
    // Else the agent ends first: the tasks and what they write are the next one's.
    guard await waitUntilFinished() else { return }
    if hooks.hasFailedToUndo { await runPostruns() }
    defer { keepCounters() }
    isDestroyed = true
    for timer in timers.values { timer.cancel() }
    timers = [:]
    guard await rescueDisk(afterRestore: afterRestore) else {
      await removingObjects?.value
      return
    }
    let (directory, forwarder) = (directory, context.logForwarder)
    do throws(SystemError) {
      try await BlockingPool.node.run { [id] () throws(SystemError) in
        forwarder?.release(allocation: id.description)
        try directory.remove()
      }
    } catch {
      // Its records stay, and its user ids, so the next agent knows of it. A task may have left a mount in it.
      log.error("failed to delete the allocation's directory, the next agent tries again", ["error": "\(error)"])
      await removingObjects?.value
      return
    }
    do throws(StorageError) {
      try await context.jobs.forget(id, in: context.store)
    } catch {
      log.error("failed to forget the allocation", ["error": "\(error)"])
    }
    await removingObjects?.value
    context.identifiers.release(id.description)
    context.disk.remove(id)
  }

  // MARK: - The machine

  package func handle(_ input: AllocationMachine.Input) {
    guard !isDestroyed else { return }
    let input: AllocationMachine.Input = redacted(input)
    recordRuns(endedBy: input)
    var generator = SystemRandomNumberGenerator()
    let standings: [TaskStanding] = taskStandings
    for name in machine.order { machine.members[name]?.machine.isOnTrial = hooks.isOnTrial(name) }
    let effects = machine.handle(input, now: .now, random: generator.next())
    countChanges(from: standings, by: input)
    for hook in hooks.all(with: machine.order) { hook.tasksChanged(in: self) }
    store()
    report()
    thawIfShuttingDown()
    for effect in effects { perform(effect) }
    updateAttachments(after: input)
    undoEndedAttempts()
    reportChecks()
  }

  package func perform(_ effect: AllocationMachine.Effect) {
    switch effect {
    case .task(let name, let effect): perform(effect, of: name)
    case .setTimer(let timer, let delay): setTimer(timer, after: delay)
    case .released: beginAfterRelease()
    case .finished:
      for timer in timers.values { timer.cancel() }
      timers = [:]
      clockWatch?.cancel()
      // Tasks with ipc_mode = "host" may have left some. The next allocation with these ids must not find them.
      if let ranges = userIDs?.hostRanges {
        removingObjects = Task { await BlockingPool.node.run { SharedObjects.remove(madeBy: ranges) } }
      }
      holdPorts()
      beginPostrun()
      log.info("the allocation has ended", ["status": machine.status.status.rawValue])
    }
  }

  package func perform(_ effect: TaskMachine.Effect, of name: String) {
    switch effect {
    case .prepare: beginPreparation(of: name)
    case .setUp: beginSetUp(of: name)
    case .cancelSetUp: hooks.tasks[name]?.setUp?.cancel()
    case .start(let attempt): Task { await startTask(name, attempt: attempt) }
    case .signal(let signal): Task { await send(signal, to: name) }
    case .killAll: Task { await killAll(name) }
    case .setTimer(let timer, let delay): setTimer(.task(name, timer), after: delay)
    case .cancelTimers:
      for timer in [TaskMachine.Timer.restart, .shutdownDelay, .killTimeout] {
        timers.removeValue(forKey: .task(name, timer))?.cancel()
      }
    case .destroy:
      guard let handle = handles.removeValue(forKey: name), let driver = driver(of: name) else { return }
      Task { await destroy(handle, of: name, driver) }
    }
  }

  func setTimer(_ timer: AllocationMachine.Timer, after delay: Nanoseconds) {
    timers[timer]?.cancel()
    timerCount += 1
    let number = timerCount
    timerNumbers[timer] = number
    let noticeLimit: Duration = noticeLimit(for: timer, after: delay)
    timers[timer] = Task { [weak self, id, updates = context.updates] in
      if noticeLimit > .zero { _ = await waitUntil(within: noticeLimit) { updates.isConfirmed(id) } }
      guard await sleep(for: .nanoseconds(delay.count)) else { return }
      await self?.fired(timer, number)
    }
  }

  /// A shutdown delay is the callers' time to learn that an instance has left, so it begins when the servers know that.
  /// - Returns: how long the timer may wait for them. A group that must stop without its servers does not wait.
  private func noticeLimit(for timer: AllocationMachine.Timer, after delay: Nanoseconds) -> Duration {
    guard case .task(_, .shutdownDelay) = timer, stopOnClientAfter == nil,
      !plan.group.services.isEmpty || plan.group.tasks.contains(where: { !$0.services.isEmpty })
    else { return .zero }
    return min(.nanoseconds(delay.count), .seconds(10))
  }

  /// A timer that was set anew, or cancelled, while it was on its way here says nothing any more.
  func fired(_ timer: AllocationMachine.Timer, _ number: Int) {
    guard timerNumbers[timer] == number, timers[timer] != nil else { return }
    timers[timer] = nil
    handle(.timer(timer))
  }

  func task(_ name: String) -> JobTask? { plan.task(name) }
  func driver(of name: String) -> (any TaskDriver)? { task(name).flatMap { context.drivers[$0.driver] } }
}
