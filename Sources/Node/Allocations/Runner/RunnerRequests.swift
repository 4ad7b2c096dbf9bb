internal import Async
internal import ClientConfig
internal import Codec
internal import Drivers
internal import Lifecycle
internal import Log
package import Model
package import Workload

/// What servers and users ask of an allocation that runs.
extension AllocationRunner {
  /// Takes the servers' newer record of the allocation.
  /// - Parameter isRolledBack: the servers may have lost reports that the record does not show, as of services and checks.
  package func update(_ newer: Allocation, isRolledBack: Bool = false) {
    var newer = newer
    if newer.job == nil { newer.job = allocation.job }
    let before = allocation
    allocation = newer
    do throws(ClientError) {
      plan = try AllocationPlan(newer)
    } catch {
      log.error("failed to apply the servers' update, keeping the previous job version", ["error": error.message])
    }
    for task in plan.group.tasks {
      machine.members[task.name]?.machine.settings = plan.settings(
        of: task, maxKillTimeout: context.configuration.maxKillTimeout)
      machine.members[task.name]?.machine.tracker.policy = plan.policy(of: task)
    }
    updateHooks()
    storeAllocation()
    if newer.desiredTransition.noShutdownDelay == true {
      // Later delays are none by the settings; one that is running ends now.
      for name in machine.order { handle(.timer(.task(name, .shutdownDelay))) }
    }
    // Wanted and yet ended, while it runs here: so a saved state has it that was restored after an older one.
    if newer.desiredStatus != .run || isGivenUp {
      stop()
    } else if !waitsToBegin, newer.deploymentID != before.deploymentID || newer.deploymentID != watchedDeployment {
      watchHealth(.now)
    } else {
      report()
    }
    if machine.awaitsWorkers, !newer.awaitsWorkers { handle(.workersRun) }
    followClock()
    for name in machine.order { followSize(of: name) }
    if before.diskOrder?.action == .copy { handOver.expectsCopy = true }
    if before.diskOrder != newer.diskOrder { handOver.work?.cancel() }
    if !runClock.hasBegun { finishing.notify() }
    if isRolledBack && !machine.finished || currentUpdate.disagrees(with: newer) { report(evenIfSame: true) }
  }

  /// Whether it may still use room that the servers count as free.
  package var isGivenUp: Bool {
    !machine.finished && (allocation.isGivenUp || allocation.isStandby && (!machine.isStandby || machine.isReleased))
  }

  /// A wait for its release, a predecessor or a disk does not count towards `healthy_deadline`. The watch starts afterwards.
  private var waitsToBegin: Bool { machine.isStandby || metrics.wait != nil }

  func watchHealth(_ now: Moment) {
    watchedDeployment = allocation.deploymentID
    handle(.watchHealth(plan.healthWatch(now: now)))
  }

  package func stop() {
    handOver.work?.cancel()
    handle(.stop)
  }

  /// Restarts running tasks, or one; all that ended too with `all`.
  package func restart(task: String?, all: Bool) throws(ClientError) {
    let names = try taskNames(task)
    if let task, machine.members[task]?.machine.isRunning != true, !all {
      throw ClientError(.conflict, "task \"\(task)\" of allocation \(id) is not running")
    }
    if machine.finished {
      throw ClientError(.conflict, "allocation \(id) has ended (restart of an alloc that should not run)")
    }
    handle(.restart(tasks: names, all: all, reason: StatusText.userRestart))
    handle(.verify(plan.restartWatch(now: .now)))
  }

  package func signal(task: String?, _ signal: String) throws(ClientError) {
    guard SignalNames.number(signal) != nil else {
      throw ClientError(
        .invalid, "invalid signal \"\(signal)\"; known are \(SignalNames.all.map(\.name).joined(separator: ", "))")
    }
    let names = try taskNames(task)
    if names.allSatisfy({ machine.members[$0]?.machine.isRunning != true }) {
      throw ClientError(
        .conflict, "\(task.map { "task \"\($0)\"" } ?? "every task") of allocation \(id) is not running")
    }
    for driver in names.compactMap({ driver(of: $0) })
    where driver.capabilities.isExternal && !driver.capabilities.sendsSignals {
      throw ClientError(.invalid, "driver \"\(driver.name)\" cannot send signals to a task")
    }
    for running in names.compactMap({ handles[$0] }) {
      if let refusal = SignalNames.number(signal).flatMap(running.refusal) { throw ClientError(.invalid, refusal) }
    }
    handle(.signal(tasks: names, signal, reason: "User requested signal"))
  }

  /// Takes the rules of a namespace, if they are its own and new.
  package func update(_ rules: Namespace) {
    guard rules.name == allocation.namespace, rules != allocation.namespaceRules, !machine.finished else { return }
    allocation.namespaceRules = rules
    plan = (try? AllocationPlan(allocation)) ?? plan
    updateHooks()
    storeAllocation()
  }

  /// What the image tags of some of its tasks stand for now, by the full name of the image.
  package func lookUpImages(of names: [String]) async throws(ClientError) -> [String: String] {
    var digests: [String: String] = [:]
    for task in names.compactMap(hookTask) {
      do throws(DriverError) {
        guard let image = try await task.driver.lookUpImage(config(of: task), guardedBy: dialGuard(for: .image)),
          redacted(image.name, of: task.name) == image.name
        else { continue }
        digests[image.name] = image.digest
      } catch {
        throw ClientError(.system, redacted(error.message, of: task.name))
      }
    }
    return digests
  }

  func taskNames(_ task: String?) throws(ClientError) -> [String] {
    guard let task, !task.isEmpty else { return machine.order }
    guard machine.members[task] != nil else {
      throw ClientError(
        .notFound, "allocation \(id) has no task \"\(task)\": it has \(machine.order.joined(separator: ", "))")
    }
    return [task]
  }

  /// A command that is to run in a running task.
  package func session(_ request: ExecRequest) throws(ClientError) -> ExecSession {
    guard let name = request.command.first, !name.isEmpty else {
      throw ClientError(.invalid, "command is not present: name a program to run in the task")
    }
    let names = try taskNames(request.task)
    guard names.count == 1, let task = task(names[0]), let driver = driver(of: names[0]) else {
      throw ClientError(
        .invalid, "allocation \(id) has several tasks, name one of them: \(machine.order.joined(separator: ", "))")
    }
    guard driver.capabilities.executesCommands else {
      throw ClientError(.invalid, "driver \"\(task.driver)\" of task \"\(task.name)\" cannot run commands in a task")
    }
    guard machine.members[task.name]?.machine.isRunning == true, let handle = handles[task.name] else {
      throw ClientError(.conflict, "task \"\(task.name)\" of allocation \(id) is not running")
    }
    var variables = environment(of: HookTask(spec: task, driver: driver), templates: true).variables
    // Without it an editor or a pager does not know what it may do; what the task says itself holds.
    if request.hasTerminal, variables["TERM"] == nil { variables["TERM"] = "xterm" }
    return ExecSession(
      driver: driver, handle: handle, request: request, environment: TaskEnvironment.block(variables), freeze: freeze)
  }
}

extension Allocation {
  /// The servers think that nothing of it runs any more.
  package var isGivenUp: Bool { [.complete, .failed, .lost].contains(clientStatus) }
}
