internal import Async
internal import ClientConfig
internal import Codec
package import DriverManagement
internal import Drivers
internal import Lifecycle
internal import Linux
internal import Log
internal import LogForwarding
internal import Model
internal import ServerConnection
internal import Workload

/// How an allocation begins, or goes on under the next agent.
extension AllocationRunner {
  /// Runs a new allocation. `found` is what the supervisor has of it already: an agent that died before it could store
  /// the allocation may have started tasks.
  /// - Parameters:
  ///   - previous: the allocation that this one replaces, when it is on this node: while it is being ended, this one
  ///     waits.
  ///   - awaited: what may hold the room that this one was given: it begins when the last of them has ended.
  package func start(
    found: [String: FoundTask] = [:], after previous: AllocationRunner? = nil, awaiting awaited: [Predecessor] = []
  ) async {
    let now = Moment.now
    storeAllocation()
    forwardLogs(isRestored: false)
    holdPorts()
    if let reported = Stored(reportedOf: allocation) { return await restore(reported, found: found, awaiting: awaited) }
    if !found.isEmpty { await restoreHooks(Stored(), found: found) }
    updateHooks()
    for name in machine.order { machine.members[name]?.machine.emit(.received(at: now.wall)) }
    if allocation.desiredStatus != .run { machine.stopAsked = true }
    if !found.isEmpty { machine.isStandby = false }
    if machine.isStandby { return standBy() }
    adopt(found)
    guard found.isEmpty, previous != nil || !awaited.isEmpty || waitsForServers else {
      watchHealth(now)
      begin()
      return
    }
    report()
    Task { await begin(after: previous, awaiting: awaited) }
  }

  func begin(after previous: AllocationRunner?, awaiting awaited: [Predecessor]) async {
    guard await wait(for: awaited, after: previous) else { return }
    watchHealth(.now)
    begin()
  }

  /// - Returns: false when the agent ends before what was waited for.
  func wait(for awaited: [Predecessor], after previous: AllocationRunner?) async -> Bool {
    metrics.wait = .blocked
    defer { metrics.wait = nil }
    guard await waitForPredecessorElsewhere(), await waitForEnd(of: awaited) else { return false }
    if let previous, await previous.isEnding, await !previous.waitUntilFinished() { return false }

    await obtainDisk()
    return !isDestroyed
  }

  private func waitForEnd(of awaited: [Predecessor]) async -> Bool {
    for predecessor in awaited {
      // The servers count a lost allocation as ended, so only this node can say what the tasks wait for.
      if case .allocation(let other) = predecessor, await other.allocation.isGivenUp, await !other.isFinished {
        let event: TaskEvent = .waiting(forLost: other.id, at: Moment.now.wall)
        for name in machine.order { machine.members[name]?.machine.emit(event) }
        report()
      }
      guard await predecessor.hasEnded() else { return false }
    }
    return !isDestroyed
  }

  private var isEnding: Bool { allocation.desiredStatus != .run || isFinished }
  private var waitsForServers: Bool { allocation.awaitsPredecessor || diskOrder != nil }

  /// Only the servers know when the instance has ended on another node.
  /// - Returns: false when the agent ends first.
  private func waitForPredecessorElsewhere() async -> Bool {
    guard allocation.awaitsPredecessor else { return true }

    let volumes = plan.group.volumes.values.contains { $0.type != "csi" } ? ", and for any volume that moves here" : ""
    let event: TaskEvent = .driverMessage(
      "Waiting for the previous allocation to stop on its node" + volumes, at: Moment.now.wall)
    for name in machine.order { machine.members[name]?.machine.emit(event) }
    report()

    _ = await finishing.wait { !allocation.awaitsPredecessor || machine.isStopping || isDestroyed }
    return !isDestroyed
  }

  /// Goes on with an allocation of an earlier agent. One that had not begun waits for others as when it was new.
  package func restore(
    _ stored: Stored, found: [String: FoundTask], after previous: AllocationRunner? = nil,
    awaiting awaited: [Predecessor] = []
  ) async {
    for (name, local) in stored.tasks {
      guard var member = machine.members[name]?.machine else { continue }
      local.restore(&member, state: stored.states[name] ?? TaskState())
      machine.members[name]?.machine = member
    }
    machine.stopAsked = stored.local.stopAsked || allocation.desiredStatus != .run
    machine.finished = stored.local.finished
    watchedDeployment = stored.local.deploymentID
    restoreIDs(stored.local)
    runClock = stored.local.runClock
    restoreHandOver(stored.local)
    machine.ranOutOfTime = stored.local.ranOutOfTime
    let found: [String: FoundTask] = await withStoredHandles(found, stored)
    // The earlier agent may have ended before it had stored the release.
    if !found.isEmpty || runClock.hasBegun { machine.isStandby = false }
    await restoreHooks(stored, found: found)
    // The earlier agent may have been killed before it had undone everything.
    if machine.finished { beginPostrun() }
    updateHooks()
    lastReport = nil
    if machine.isStandby { return standBy() }
    adopt(found)
    let hasBegun =
      !found.isEmpty || runClock.hasBegun
      || stored.states.values.contains { $0.state != .pending || !$0.startedAt.isZero }
    let waitsForOthers = !hasBegun && (previous != nil || !awaited.isEmpty || waitsForServers)
    let isGone = found.values.allSatisfy(\.hasEnded) && !machine.finished && !machine.stopAsked && mayRunElsewhere
    // A restored snapshot can bring it back while those that have got its ports, devices and volumes are still stopping.
    let returns: Bool = hasBegun && found.isEmpty && !machine.isStopping && !awaited.isEmpty
    guard isGone || waitsForOthers || returns else { return goOn(stored.local, besides: found) }
    Task {
      if isGone { await context.initialSync.wait() }
      if isDestroyed { return }
      if waitsForOthers, await !wait(for: awaited, after: previous) { return }
      if returns, await !waitForEnd(of: awaited) { return }
      goOn(stored.local, besides: found)
      if waitsForOthers, watchedDeployment != allocation.deploymentID { watchHealth(.now) }
    }
  }

  /// Adds the drivers' stored handles to what the supervisor has. A task that it does not have counts as found if its
  /// driver says that it runs.
  private func withStoredHandles(_ supervised: [String: FoundTask], _ stored: Stored) async -> [String: FoundTask] {
    var found: [String: FoundTask] = supervised
    for (name, local) in stored.tasks {
      guard let handle = local.handle else { continue }
      if found[name] == nil, await isRunning(handle, of: name) {
        found[name] = FoundTask(
          attempt: local.attempt, pid: handle.pid, startedAt: handle.startedAt, hasEnded: false,
          stopSignal: handle.stopSignal)
      }
      if found[name]?.attempt == AttemptID(handle.id)?.attempt ?? local.attempt { handles[name] = handle }
    }
    return found
  }

  private func isRunning(_ handle: TaskHandle, of name: String) async -> Bool {
    do throws(DriverError) { return try await driver(of: name)?.recover(handle) == .running } catch {
      log.warn("failed to ask for a task's state, taking it for ended", ["task": name, "error": error.message])
      return false
    }
  }

  /// Nothing takes the place of a system job's allocation, and the servers may be reached through it. But on a copy
  /// of a node, the allocation is the original's.
  private var mayRunElsewhere: Bool { !plan.job.runsOnEveryNode || context.mayBeCopy }

  private func goOn(_ local: AllocationLocalState, besides found: [String: FoundTask]) {
    restoreHealth(local, .now)
    // What a user has begun meanwhile is not unknown.
    for name in machine.order where found[name] == nil && hooks.tasks[name]?.setUp == nil {
      handle(.task(name, .recovered(.unknown, attempt: 0)))
    }
    begin()
  }

  func restoreHealth(_ local: AllocationLocalState, _ now: Moment) {
    guard local.deploymentID == allocation.deploymentID else { return }
    if let healthy = local.healthy {
      var watch = HealthWatch(minimumHealthyTime: .zero, deadline: now.steady)
      watch.verdict = healthy
      watch.decidedAt = local.healthDecidedAt
      machine.health = watch
    } else if var watch = plan.healthWatch(now: now) {
      // The deadline of the same boot holds; one of an earlier boot means nothing on this clock.
      if local.healthDeadline > now.steady, local.healthDeadline < watch.deadline {
        watch.deadline = local.healthDeadline
      }
      handle(.watchHealth(watch))
    }
  }

  func adopt(_ found: [String: FoundTask]) {
    for (name, task) in found {
      guard let job = plan.group.tasks.first(where: { $0.name == name }), let driver = context.drivers[job.driver]
      else {
        continue
      }
      let attemptID = AttemptID(allocation: id, task: name, attempt: task.attempt)
      // Without a stored handle the earlier agent died right after the start.
      var rebuilt = TaskHandle(
        driver: job.driver, id: attemptID.description, pid: task.pid, startedAt: task.startedAt,
        memoryBytes: plan.limits(of: job).memoryBytes)
      rebuilt.stopSignal = task.stopSignal

      let handle: TaskHandle = handles[name] ?? rebuilt
      handles[name] = handle
      noteSize(of: name)
      if machine.members[name]?.machine.phase == .waiting {
        // It began already: nothing may let it begin again before the supervisor has said what became of it.
        machine.members[name]?.machine.phase = .starting
        machine.members[name]?.machine.attempt = task.attempt
      }
      if task.hasEnded { machine.members[name]?.machine.noteExit() }
      Task { await recover(name, handle, driver, attempt: task.attempt) }
    }
  }

  func recover(_ name: String, _ handle: TaskHandle, _ driver: any TaskDriver, attempt: Int) async {
    var backoff: Backoff = Backoff(first: .milliseconds(100), limit: .seconds(5))
    while !isDestroyed {
      do throws(DriverError) {
        let found = try await driver.recover(handle)
        if case .running = found {
          let cores = task(name).map { plan.limits(of: $0).cores } ?? ""
          await context.cores.recovered(handle.id, cores: cores)
          await context.memory.taskChanged(handle.id)
          watchExit(name, handle, driver)
          beginDiskWatch(isNew: false)
        }
        if case .exited(let outcome) = found { await taskIsExiting(name, with: outcome) }
        if found == .unknown, mayRunElsewhere { await context.initialSync.wait() }
        if isDestroyed { return }
        self.handle(.task(name, .recovered(found, attempt: attempt)))
        if case .running = found { taskIsRunning(name, isRecovered: true) }
        return
      } catch {
        log.warn("failed to ask for a task's state, trying again", ["task": name, "error": error.message])
        await backoff.wait()
      }
    }
  }

  /// - Parameter isRestored: an earlier agent ran the allocation.
  package func forwardLogs(isRestored: Bool) {
    guard let forwarder = context.logForwarder else { return }
    var source = LogSource()
    source.allocation = id.description
    source.directory = directory.path
    for task in plan.group.tasks {
      source.tasks[task.name] = Int64(plan.logs(of: task, directory: directory).maxFileBytes)
    }
    source.labels = [
      "namespace": allocation.namespace, "job": allocation.jobID, "group": allocation.taskGroup,
      "node": context.nodeValues["node.unique.name"] ?? allocation.nodeName, "node_id": allocation.nodeID.description,
    ]
    if let parent = allocation.job?.parentID, !parent.isEmpty { source.labels["parent_job"] = parent }
    forwarder.add(source, isRestored: isRestored)
  }
}
