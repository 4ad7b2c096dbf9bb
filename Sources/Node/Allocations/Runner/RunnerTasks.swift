internal import Async
internal import ClientConfig
internal import Codec
package import Drivers
internal import Isolation
internal import Lifecycle
internal import Log
internal import Model
internal import Storage
package import Workload

/// Starts tasks, waits for their ends and ends them, through their drivers.
extension AllocationRunner {
  package func environment(of hookTask: HookTask, templates: Bool) -> TaskEnvironment {
    let (task, driver): (JobTask, any TaskDriver) = (hookTask.spec, hookTask.driver)
    var input = plan.environmentInput(
      for: task, region: context.configuration.region, datacenter: context.configuration.datacenter)
    switch driver.capabilities.isolation {
    case .image where driver.capabilities.runsImages:
      // The image supplies PATH and the rest.
      input.hasImageVariables = true
    case .image:
      input.base = HostVariables.isolated(
        host: context.hostEnvironment, inheriting: context.configuration.options["env.inherit"])
    case .none:
      let directories = directory.task(task.name)
      input.allocationDirectory = directories.shared
      input.taskDirectory = directories.local
      input.secretsDirectory = directories.secrets
      input.base = HostVariables.unisolated(host: context.hostEnvironment, account: nil)
      if !task.user.isEmpty {
        let user = TaskEnvironment(input, node: context.nodeValues).interpolation(task.user)
        input.base = HostVariables.unisolated(host: context.hostEnvironment, account: HostVariables.account(user))
      }
    }
    for hook in hooks.all(with: [task.name]) { hook.apply(to: &input) }
    var environment = TaskEnvironment(input, node: context.nodeValues)
    for hook in hooks.of(task.name).reversed() where templates || hook.variableOrigin != .templates {
      if !hook.variables.isEmpty { environment = environment.adding(hook.variables) }
    }
    return environment
  }

  package var groupEnvironment: TaskEnvironment {
    var input = plan.environmentInput(
      for: JobTask(), region: context.configuration.region, datacenter: context.configuration.datacenter)
    input.allocationDirectory = directory.path + "/alloc"
    for hook in hooks.allocation { hook.apply(to: &input) }
    return TaskEnvironment(input, node: context.nodeValues)
  }

  /// Without what the hooks add.
  func startRequest(of task: JobTask, _ environment: TaskEnvironment, attempt: Int) -> TaskStart {
    var limits = plan.limits(of: task)
    limits.coreMHz = context.nodeValues["attr.cpu.frequency"].flatMap { Int($0) } ?? 0
    limits.oomKillsTask = context.configuration.oomKillsTask || plan.failsAtOOMKill(task)
    limits.locksMemory = RDMA.isAmong(plan.devices(of: task.name))
    return TaskStart(
      allocationID: id, taskName: task.name, attempt: attempt, config: environment.interpolation(task.config),
      environment: environment.block, user: environment.interpolation(task.user), resources: limits,
      directories: directories(of: task.name), logs: plan.logs(of: task, directory: directory))
  }

  func startTask(_ name: String, attempt: Int) async {
    guard let task = task(name), let driver = context.drivers[task.driver] else { return }
    let environment = environment(of: HookTask(spec: task, driver: driver), templates: true)
    var request: TaskStart = startRequest(of: task, environment, attempt: attempt)
    if let problem = environment.interpolation.budget.problem {
      return handle(.task(name, .setUpFailed(.setupFailure(problem, at: Moment.now.wall))))
    }
    request.imageDefaults = environment.imageDefaults
    addStopSettings(to: &request)
    request.lxcfsDirectory = context.configuration.lxcfsDirectory
    addIDs(to: &request, task, isIsolated: driver.capabilities.isolation == .image)
    if driver.capabilities.isExternal { request.details = details(of: task) }
    if !task.secrets.isEmpty
      || hooks.of(name).contains(where: { $0.variableOrigin != .devices && !$0.variables.isEmpty })
    {
      request.secretVariables = Array(environment.variables.keys)
    }
    do throws(ClientError) {
      for hook in hooks.all(with: [name]) {
        try hook.apply(to: &request, HookTask(spec: task, driver: driver), in: self)
      }
    } catch {
      return handle(.task(name, .setUpFailed(.setupFailure(error.message, at: Moment.now.wall))))
    }
    if let range = request.userNamespace, range != userIDs {
      // The start does not wait for this write: the supervisor's record of the task has the ids too.
      userIDs = range
      store()
    }
    beginDiskWatch(isNew: true)
    let attemptID = AttemptID(allocation: id, task: name, attempt: attempt).description
    request.resources.cores = await context.cores.enter(attemptID, cores: request.resources.cores)
    do throws(DriverError) {
      request.streams = try await streams(of: name, driver)
      let handle = try await driver.start(request)
      handles[name] = handle
      handles[name]?.size = TaskSize(request.resources)
      await context.cores.started(attemptID)
      await context.memory.taskChanged(attemptID)
      let proxyNote = ProxyCredentials.note(about: context.strippedProxies, in: environment.variables)
      for note in handle.notes.map({ redacted($0, of: name) }) + [proxyNote].compactMap(\.self) {
        log.info("started with a reservation", ["task": name, "note": note])
        machine.members[name]?.machine.emit(.driverMessage(note, at: Moment.now.wall))
      }
      watchExit(name, handle, driver)
      self.handle(.task(name, .started))
      taskIsRunning(name, isRecovered: false)
      syncStart(of: name)
    } catch {
      await context.cores.left(attemptID)
      log.warn("failed to start a task", ["task": name, "error": redacted(error.message, of: name)])
      handle(.task(name, .startFailed(error)))
    }
  }

  /// Work that is to run once would run again after a power cut that has lost the record of its start. So that record does not
  /// wait for others to share its sync.
  private func syncStart(of name: String) {
    guard let stage = machine.members[name]?.stage, stage != .prestartSidecar, stage != .poststartSidecar else {
      return
    }
    if stage == .main && plan.job.isLongRunning { return }

    // The record is queued already, and its write reports a failure.
    Task { [store = context.store] in try? await store.write([]) }
  }

  func watchExit(_ name: String, _ handle: TaskHandle, _ driver: any TaskDriver) {
    // Its caller has gone, or was attached to an earlier agent.
    if attachments[name]?.started(handle) == false { Task { try await driver.kill(handle) } }
    Task { [weak self] in
      var backoff: Backoff = Backoff(first: .milliseconds(100), limit: .seconds(5))
      while true {
        do throws(DriverError) {
          let outcome = try await driver.wait(handle)
          await self?.ended(name, handle, outcome)
          return
        } catch {
          guard let self, await self.isStillOurs(name, handle) else { return }
          if error.code == .unknownTask {
            await self.context.cores.left(handle.id)
            await self.context.memory.taskChanged(handle.id)
            await self.handle(.task(name, .recovered(.unknown, attempt: 0)))
            return
          }
          await backoff.wait()
        }
      }
    }
  }

  func isStillOurs(_ name: String, _ handle: TaskHandle) -> Bool {
    !isDestroyed && handles[name]?.id == handle.id
  }

  func ended(_ name: String, _ handle: TaskHandle, _ outcome: TaskOutcome) async {
    if isStillOurs(name, handle) { machine.members[name]?.machine.noteExit() }
    for hook in hooks.allocation { await hook.taskIsExiting(in: self) }
    if isStillOurs(name, handle) { await taskIsExiting(name, with: outcome) }
    guard isStillOurs(name, handle) else { return }
    self.handle(.task(name, .exited(outcome)))
  }

  package func send(_ signal: String, to name: String) async {
    guard let handle = handles[name], let driver = driver(of: name) else { return }
    let stopSignal: Int32? = handle.stopSignal > 0 ? Int32(exactly: handle.stopSignal) : SignalNames.number("SIGTERM")
    guard let number = signal.isEmpty ? stopSignal : SignalNames.number(signal), number != 0 else { return }
    do throws(DriverError) {
      if machine.members[name]?.machine.phase == .killing {
        // The next agent must know of the signal, or it would take a clean shutdown for finished work.
        if !plan.job.isLongRunning { try? await storeDurably() }
        try await driver.stop(handle, signal: number)
      } else {
        if machine.members[name]?.machine.isOnNotice == true { try? await storeDurably() }
        try await driver.signal(handle, number)
      }
    } catch {
      // It may have ended meanwhile, which is what a kill signal is for.
      log.debug("signal a task, ignoring", ["task": name, "error": error.message])
    }
  }

  func killAll(_ name: String) async {
    guard let handle = handles[name], let driver = driver(of: name) else { return }
    do throws(DriverError) {
      try await driver.kill(handle)
    } catch {
      log.warn("failed to kill a task", ["task": name, "error": error.message])
    }
  }

  /// Lets the driver forget an ended attempt, after its end is in the database.
  package func destroy(_ handle: TaskHandle, of name: String, _ driver: any TaskDriver) async {
    await context.cores.left(handle.id)
    await context.memory.taskChanged(handle.id)
    do {
      try await storeDurably()
      try await driver.destroy(handle)
    } catch {
      // The next agent finds the attempt, sees that it is done with, and does this again.
      log.debug("forget an ended task, ignoring", ["task": name, "error": "\(error)"])
    }
  }

  private func details(of task: JobTask) -> TaskDetails {
    var details = TaskDetails()
    details.job = (plan.job.id, plan.job.name ?? "", plan.job.parentID ?? "", plan.job.namespace ?? "")
    details.group = plan.group.name
    details.node = (context.nodeValues["node.unique.id"] ?? "", context.nodeValues["node.unique.name"] ?? "")
    details.ports = plan.ports(visibleTo: task).map {
      TaskDetails.Port(label: $0.label, hostIP: $0.hostIP, number: $0.hostPort, to: $0.to)
    }
    details.address = results.network?.status.address ?? ""
    details.killTimeout = min(task.killTimeout ?? .seconds(5), context.configuration.maxKillTimeout).count
    details.namesKillSignal = !task.killSignal.isEmpty
    return details
  }
}
