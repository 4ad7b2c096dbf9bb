internal import Codec
internal import Devices
internal import Drivers
internal import Isolation
internal import Linux
internal import Log
internal import Model

/// What happens before each start of a task.
extension AllocationRunner {
  /// The set-up of a task, before every start. The node has the task's driver, its kill signal exists, the allocation's
  /// ports are free on this host (before the first start on this node only), then what `TaskPreparation` lists.
  func setUp(_ name: String) async {
    guard let task = task(name) else { return }
    if let problem = obstacle(to: task) {
      return handle(.task(name, .setUpFailed(.setupFailure(problem, at: Moment.now.wall))))
    }
    let earlierSecrets = secrets[name]
    ensureSecrets(of: task)
    do throws(DeviceError) {
      try await reserveDevices(of: name)
    } catch {
      return handle(.task(name, .setUpFailedForNow(.setupFailure(error.message, at: Moment.now.wall))))
    }
    guard var preparation = preparation(of: task) else { return }
    if earlierSecrets !== secrets[name] { preparation.replacedSecrets = earlierSecrets }
    do throws(PreparationFailure) {
      let outcome = try await preparation.run { [weak self] event in await self?.report(event, of: name) }
      machine.members[name]?.machine.hasArtifacts = true
      templateVariables[name] = outcome.variables
      machine.members[name]?.machine.templateDigests = outcome.templateDigests
      if servicesNeedTemplates(task) {
        planServices()
        if let problem = services.first(where: { $0.offered.task == name && $0.problem != nil })?.problem {
          return handle(.task(name, .setUpFailed(.setupFailure(problem, at: Moment.now.wall))))
        }
      }
      // The watch must not keep the old secrets in memory.
      preparation.replacedSecrets = nil
      watchTemplates(
        TemplateWatch(preparation: preparation, sources: outcome.templateSources, digests: outcome.templateDigests),
        of: name)
      handle(.task(name, .setUp))
    } catch {
      handle(.task(name, error.isTemporary ? .setUpFailedForNow(error.event) : .setUpFailed(error.event)))
    }
  }

  func heldDevices(of name: String) -> [AllocatedDeviceResource] {
    allocation.allocatedResources?.tasks[name]?.devices ?? []
  }

  /// Every start asks anew: a plugin may hand out the same device in another way after it was upgraded.
  func reserveDevices(of name: String) async throws(DeviceError) {
    let held = heldDevices(of: name)
    if held.isEmpty { return }
    reservations[name] = try await context.devices.reserve(held)
  }

  func report(_ event: TaskEvent, of name: String) { handle(.task(name, .report(event))) }

  /// Why a task cannot be set up at all; nil when nothing is in the way.
  func obstacle(to task: JobTask) -> String? {
    guard context.drivers[task.driver] != nil else {
      let known = context.drivers.keys.sorted().joined(separator: ", ")
      return "driver \"\(task.driver)\" of task \"\(task.name)\" is not on this node: it has \(known)"
    }
    let signal = machine.members[task.name]?.machine.settings.killSignal ?? ""
    if SignalNames.number(signal) == nil { return "kill_signal \"\(signal)\" of task \"\(task.name)\" is no signal" }
    if let driver = context.drivers[task.driver] {
      do throws(ClientError) {
        _ = try volumes(of: task, driver, environment(of: task, driver, templates: false))
      } catch {
        return error.message
      }
    }
    for service in services where service.problem != nil {
      if self.task(service.offered.task).map({ servicesNeedTemplates($0) }) != true { return service.problem }
    }
    if let problem = scheduleProblem(of: task) { return problem }
    if !portsChecked, let taken = PortCheck.firstTaken(plan.ports) { return taken }
    portsChecked = true
    return nil
  }

  /// Keeps what an earlier attempt had, where it can be attached once more.
  func ensureSecrets(of task: JobTask) {
    guard context.drivers[task.driver]?.capabilities.isolation == .image, secrets[task.name]?.isReusable != true else {
      return
    }
    do throws(SystemError) {
      secrets[task.name] = try SecretsMount(sizeBytes: UInt64(clamping: max(task.resources?.secretsMB ?? 0, 1)) << 20)
      // What lay in it has gone with it.
      if task.artifacts.contains(where: { ($0.relativeDest ?? "").contains("secrets") }) {
        machine.members[task.name]?.machine.hasArtifacts = false
      }
    } catch {
      secrets[task.name] = nil
      log.warn(
        "failed to make a file system in memory for secrets: using the task's directory",
        (key: "task", value: task.name),
        (key: "error", value: "\(error)"))
    }
  }

  func directories(of name: String) -> TaskDirectories {
    var directories = directory.task(name)
    directories.secretsMount = secrets[name]
    return directories
  }

  func preparation(of task: JobTask) -> TaskPreparation? {
    guard let driver = context.drivers[task.driver] else { return nil }
    return TaskPreparation(
      task: task, driver: driver, environment: environment(of: task, driver, templates: false), directory: directory,
      work: context.work, artifactLimits: context.configuration.artifacts,
      diskMB: plan.group.ephemeralDisk?.sizeMB, payload: plan.job.payload?.bytes,
      hasArtifacts: machine.members[task.name]?.machine.hasArtifacts ?? false,
      isRestart: (machine.members[task.name]?.machine.attempt ?? 0) > 0, secrets: secrets[task.name],
      catalog: context.catalog, namespace: allocation.namespace,
      templateDigests: plan.rendersTemplatesOnRestart(task)
        ? [:] : machine.members[task.name]?.machine.templateDigests ?? [:])
  }
}
