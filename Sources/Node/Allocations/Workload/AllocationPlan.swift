package import Codec
package import Drivers
package import Lifecycle
package import Model

/// What an allocation's job says about its tasks, turned into machines and start requests. Pure.
package struct AllocationPlan: Sendable {
  package let allocation: Allocation
  package let job: Job
  package let group: TaskGroup

  /// - Throws: a sentence when the allocation does not carry its job, or its group is not in it.
  package init(_ allocation: Allocation) throws(ClientError) {
    guard let job = allocation.job else {
      throw ClientError(.invalid, "allocation \(allocation.id) came without its job: the servers must send it")
    }
    guard let group = job.taskGroups.first(where: { $0.name == allocation.taskGroup }) else {
      throw ClientError(.invalid, "job \"\(job.id)\" has no group \"\(allocation.taskGroup)\"")
    }
    self.allocation = allocation
    self.job = job
    self.group = group
  }

  /// What its namespace demands.
  package var namespace: Namespace { allocation.namespaceRules ?? Namespace() }

  package func task(_ name: String) -> JobTask? { group.tasks.first { $0.name == name } }

  /// The number in the allocation's name.
  package var index: Int { TaskEnvironment.index(ofAllocationNamed: allocation.name) }

  package func devices(of task: String) -> [AllocatedDeviceResource] {
    allocation.allocatedResources?.tasks[task]?.devices ?? []
  }

  /// Whether the loss of any process fails the task. Its exit status would hide that loss: a shell reports the last command of
  /// a pipeline.
  package func failsAtOOMKill(_ task: JobTask) -> Bool { successEnds(task) && !task.survivesOOMKills }

  /// The machine of the allocation, no task begun.
  package func machine(maxKillTimeout: Nanoseconds) -> AllocationMachine {
    var machine = AllocationMachine()
    machine.awaitsWorkers = allocation.awaitsWorkers
    for task in group.tasks {
      machine.add(
        task.name, stage: stage(of: task), isLeader: task.leader,
        servesPoststop: task.isBuiltInProxy && stage(of: task) == .prestartSidecar && !group.uses.isEmpty,
        machine: TaskMachine(
          settings: settings(of: task, maxKillTimeout: maxKillTimeout),
          tracker: RestartTracker(policy: policy(of: task), successEnds: successEnds(task))))
    }
    return machine
  }

  /// Time for an ingress proxy to learn that an instance has left, and for the requests that it has sent until then.
  private static let routedShutdownDelay: Nanoseconds = .seconds(5)

  package func settings(of task: JobTask, maxKillTimeout: Nanoseconds) -> TaskMachine.Settings {
    var settings = TaskMachine.Settings()
    settings.name = task.name
    settings.isOfLongRunningJob = job.isLongRunning
    settings.killTimeout = min(task.killTimeout ?? .seconds(5), maxKillTimeout)
    if !task.killSignal.isEmpty || ContainerOptions.drivers.contains(task.driver) {
      settings.killSignal = task.killSignal
    }
    if task.lifecycle == nil, let rule = job.checkpointRule(of: group) {
      settings.checkpoint = CheckpointNotice(
        signal: group.checkpointSignal(of: task), duration: rule.notice, isSuspended: allocation.isSuspended)
    }
    if allocation.desiredTransition.noShutdownDelay != true {
      settings.shutdownDelay = task.shutdownDelay
      settings.groupShutdownDelay = group.shutdownDelay ?? .zero
      // Callers learn in this time that the instance is leaving, and the requests that it has get their answers.
      if group.services.contains(where: { $0.meshRole == .sidecar }), !task.isBuiltInProxy {
        settings.groupShutdownDelay = max(settings.groupShutdownDelay, .seconds(1) - task.shutdownDelay)
      }
      if group.shutdownDelay == nil, (group.services + group.tasks.flatMap(\.services)).contains(where: \.isRouted) {
        settings.groupShutdownDelay = max(settings.groupShutdownDelay, Self.routedShutdownDelay - task.shutdownDelay)
      }
    }
    return settings
  }

  /// When the tasks are asked to stop. The notice of a checkpoint comes first, so that the queue can count on the limit.
  package var runTimeUntilStop: Nanoseconds? {
    group.maxRunDuration.map { $0 - (job.checkpointRule(of: group)?.notice ?? .zero) }
  }

  package func policy(of task: JobTask) -> RestartTracker.Policy {
    RestartTracker.Policy(task.restartPolicy ?? group.restartPolicy)
  }

  /// Whether every restart of the task renders its templates anew (`restart { render_templates }`).
  package func rendersTemplatesOnRestart(_ task: JobTask) -> Bool {
    task.restartPolicy?.renderTemplates ?? group.restartPolicy?.renderTemplates ?? false
  }

  /// Tasks that are to end by themselves: those of batch jobs, and those that run once before, after or at the end.
  func successEnds(_ task: JobTask) -> Bool {
    if let lifecycle = task.lifecycle, !lifecycle.hook.isEmpty { return !lifecycle.sidecar }
    return job.type == "batch" || job.type == "sysbatch"
  }

  package func stage(of task: JobTask) -> AllocationMachine.Stage {
    let sidecar = task.lifecycle?.sidecar ?? false
    switch task.lifecycle?.hook ?? "" {
    case "prestart": return sidecar ? .prestartSidecar : .prestart
    case "poststart": return sidecar ? .poststartSidecar : .poststart
    case "poststop": return .poststop
    default: return .main
    }
  }

  /// The watch over the allocation's health, for the deployment that it is part of, or for the drain that it replaces
  /// something for: a service's allocation outside of deployments is watched as its `migrate` block says.
  package func healthWatch(now: Moment) -> HealthWatch? {
    guard allocation.deploymentStatus?.healthy == nil, allocation.desiredStatus == .run else { return nil }
    if allocation.deploymentID.isNone {
      guard job.type == "service" else { return nil }
      let migrate = group.migrate ?? job.migrate
      return HealthWatch(
        minimumHealthyTime: migrate?.minHealthyTime ?? .seconds(10),
        deadline: now.steady + (migrate?.healthyDeadline ?? .minutes(5)),
        needsChecks: migrate?.healthCheck != "task_states")
    }
    guard let update = group.update ?? job.update, update.healthCheck != "manual" else { return nil }
    return Self.watch(as: update, now: now)
  }

  /// The watch over a restart that an operator has asked for.
  package func restartWatch(now: Moment) -> HealthWatch? {
    job.isLongRunning ? job.rollingUpdate(of: group).map { Self.watch(as: $0, now: now) } : nil
  }

  /// The same for a standby that takes over. Outside of a deployment, no other watch judges that of a system job.
  package func releaseWatch(now: Moment) -> HealthWatch? {
    job.type == .system && allocation.deploymentID.isNone ? restartWatch(now: now) : nil
  }

  private static func watch(as update: UpdateStrategy, now: Moment) -> HealthWatch {
    HealthWatch(
      minimumHealthyTime: update.minHealthyTime ?? .seconds(10),
      deadline: now.steady + (update.healthyDeadline ?? .minutes(5)), needsChecks: update.healthCheck != "task_states")
  }

  // MARK: - Starting a task

  /// The ports the allocation holds on this host.
  package var ports: [TaskEnvironmentInput.Port] {
    let shared = allocation.allocatedResources?.shared
    if let mapped = shared?.ports, !mapped.isEmpty {
      return mapped.map { TaskEnvironmentInput.Port(label: $0.label, hostIP: $0.hostIP, hostPort: $0.value, to: $0.to) }
    }
    return (shared?.networks ?? []).flatMap { network in
      (network.reservedPorts + network.dynamicPorts).map {
        TaskEnvironmentInput.Port(label: $0.label, hostIP: network.ip, hostPort: $0.value, to: $0.to)
      }
    }
  }

  package func environmentInput(for task: JobTask, region: String, datacenter: String) -> TaskEnvironmentInput {
    var input = TaskEnvironmentInput()
    input.allocationID = allocation.id.description
    input.allocationName = allocation.name
    input.allocationIndex = index
    input.gang = allocation.gangVariables
    if !input.gang.isEmpty { input.gang["NOMAD_GANG_RANK"] = String(job.rank(ofGroup: group.name, index: index)) }
    input.meetsGangOnHost = !input.gang.isEmpty && group.networkMode(of: task) == "host"
    if job.checkpointRule(of: group) != nil { input.attempt = allocation.earlierAttempts + 1 }
    input.taskName = task.name
    input.groupName = group.name
    input.jobID = job.id
    input.jobName = job.name ?? job.id
    input.jobParentID = job.parentID ?? ""
    input.datacenter = datacenter
    input.region = region
    input.namespace = allocation.namespace
    let resources = limits(of: task)
    input.cpuMHz = resources.cpuMHz
    input.cpuCores = resources.cores
    let held = allocation.allocatedResources?.tasks[task.name]
    input.memoryMB = Int(held?.memory.memoryMB ?? Int64(task.resources?.memoryMB ?? 0))
    input.memoryMaxMB = max(Int(held?.memory.memoryMaxMB ?? Int64(task.resources?.memoryMaxMB ?? 0)), 0)
    input.ports = ports(visibleTo: task)
    input.portsOfTasks = portsOfTasks
    input.upstreams = group.services.flatMap(\.upstreams)
    input.meta = job.meta.merging(group.meta) { _, new in new }.merging(task.meta) { _, new in new }
    for key in job.parameterizedJob?.metaOptional ?? [] where input.meta[key] == nil { input.meta[key] = "" }
    input.user = task.env
    return input
  }

  /// What the allocation holds for the task.
  package func limits(of task: JobTask) -> TaskLimits {
    let held = allocation.allocatedResources?.tasks[task.name]
    let memory = Int(held?.memory.memoryMB ?? Int64(task.resources?.memoryMB ?? 0)) << 20
    let maximum = Int(held?.memory.memoryMaxMB ?? Int64(task.resources?.memoryMaxMB ?? 0))
    var limits = TaskLimits(
      cpuMHz: Int(held?.cpu.cpuShares ?? Int64(task.resources?.cpu ?? 0)), memoryBytes: memory,
      cores: CoreList.text(held?.cpu.reservedCores ?? []))
    limits.reservedCores = held?.cpu.reservedCores.count ?? 0
    if maximum != 0 {
      limits.memoryReservationBytes = memory
      // -1 stands for "no limit".
      limits.memoryBytes = maximum < 0 ? 0 : maximum << 20
    }
    return limits
  }

  package func logs(of task: JobTask, directory: AllocationDirectory) -> LogRotation {
    let config = task.logConfig
    return LogRotation(
      directory: directory.task(task.name).logs, maxFiles: config?.maxFiles ?? 10,
      maxFileBytes: (config?.maxFileSizeMB ?? 10) << 20, disabled: config?.disabled ?? (config?.enabled == false))
  }
}
