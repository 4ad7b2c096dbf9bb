internal import Async
internal import Codec
internal import Devices
internal import Drivers
internal import Lifecycle
internal import Log
internal import Model
internal import Workload

/// Keeps a task off unhealthy devices: it delays starts, and gives up the allocation so that the servers move it.
/// `DeviceProblem` says which of the two applies.
final class DeviceHealthHook: TaskHook {
  static let name: String = "device_health"

  private let devices: DeviceManager
  private var watch: Task<Void, Never>?
  private var probation: Task<Void, Never>?
  /// What the task's events last said of each device.
  private var reported: [String: DeviceProblem] = [:]
  private var hasMoved: Bool = false

  init(_ devices: DeviceManager) { self.devices = devices }

  func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    let ids: [String] = context.deviceIDs(of: task)
    if ids.isEmpty { return }
    beginWatch(task, in: context)

    let began: ContinuousClock.Instant = .now
    var lastMessage: String = ""
    while !Task.isCancelled, !context.isDestroyed {
      let mark: Signal.Mark = devices.changes.mark
      if await devices.admit(context.deviceUser(task), to: ids) { return }

      var message: String = "Waiting for the check of its devices"
      if let (id, problem) = Self.worst(await devices.announcedProblems(of: ids)) {
        let endsRunningWork: Bool = context.machine.hasRunningMainTask
        if problem.movesStart(afterWaiting: began.duration(to: .now), endsRunningWork: endsRunningWork) {
          move(task, from: id, problem, in: context)
          break
        }
        message = "\(context.describe(problem, of: id, heldBy: task)); the task waits"
      }

      if message != lastMessage { context.report(.deviceTrouble(message, at: Moment.now.wall), of: task.name) }
      lastMessage = message
      _ = await devices.changes.wait(after: mark, for: DeviceProblem.startGrace)
    }
    throw .setup("the task was stopped while it waited for its devices")
  }

  func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    let ids: [String] = context.deviceIDs(of: task)
    if !ids.isEmpty { await devices.adopt(context.deviceUser(task), on: ids) }
  }

  func poststart(_ task: HookTask, isRecovered: Bool, in context: isolated any HookContext) {
    let ids: [String] = context.deviceIDs(of: task)
    if ids.isEmpty { return }
    beginWatch(task, in: context)

    probation = Task {
      guard await sleep(for: .nanoseconds(DeviceWork.probation.count)) else { return }
      await self.devices.record(context.work(of: task), on: ids, succeeded: true)
    }
  }

  func isExiting(_ task: HookTask, with outcome: TaskOutcome, in context: isolated any HookContext) async {
    probation?.cancel()
    let ids: [String] = context.deviceIDs(of: task)
    guard !ids.isEmpty, let machine = context.machine.members[task.name]?.machine else { return }
    if machine.killAsked {
      // A gang is stopped as soon as one member fails. That may be a peer which has only noticed this member's fault first.
      if context.plan.job.gang == true, !hasMoved { await moveIfFaulty(task, in: context) }
      return
    }
    guard let run = machine.run(endedBy: .exited(outcome), now: outcome.time) else { return }

    if run.outcome == RunOutcome.succeeded.rawValue {
      return await devices.record(context.work(of: task), on: ids, succeeded: true)
    }
    guard run.outcome == RunOutcome.failed.rawValue else { return }

    await moveIfFaulty(task, in: context)
    if !hasMoved, run.finishedAt - run.startedAt < DeviceWork.probation {
      await devices.record(context.work(of: task), on: ids, succeeded: false)
    }
  }

  private func moveIfFaulty(_ task: HookTask, in context: isolated any HookContext) async {
    let ids: [String] = context.deviceIDs(of: task)
    await devices.probe(ids)

    if let (id, problem) = Self.worst(await devices.announcedProblems(of: ids)), problem.severity >= .faulty {
      move(task, from: id, problem, in: context)
    }
  }

  func exited(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    probation?.cancel()
    if !context.deviceIDs(of: task).isEmpty { await devices.release(context.deviceUser(task)) }
  }

  func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) { detach() }

  func detach() {
    watch?.cancel()
    probation?.cancel()
  }

  /// The watch outlasts an attempt, so that a task does not sit out its restart delay on a lost device.
  private func beginWatch(_ task: HookTask, in context: isolated any HookContext) {
    watch?.cancel()
    watch = Task {
      var mark: Signal.Mark
      repeat {
        mark = self.devices.changes.mark
        let problems: [String: DeviceProblem] = await self.devices.announcedProblems(of: context.deviceIDs(of: task))
        if Task.isCancelled || context.isDestroyed { return }
        self.react(to: problems, task, in: context)
      } while await self.devices.changes.wait(after: mark)
    }
  }

  private func react(to problems: [String: DeviceProblem], _ task: HookTask, in context: isolated any HookContext) {
    guard let machine = context.machine.members[task.name]?.machine, !machine.isDead, !machine.killAsked else { return }
    if let (id, problem) = Self.worst(problems), problem.severity == .fatal {
      return move(task, from: id, problem, in: context)
    }
    guard machine.isRunning else { return }

    for id in context.deviceIDs(of: task) where problems[id] != reported[id] {
      var message: String = context.describe(problems[id], of: id, heldBy: task)
      if problems[id] != nil {
        context.log.warn("a device of a running task is unhealthy", ["task": task.name, "problem": message])
        message += "; the task runs on"
      }
      context.report(.deviceTrouble(message, at: Moment.now.wall), of: task.name)
    }
    reported = problems
  }

  private func move(_ task: HookTask, from id: String, _ problem: DeviceProblem, in context: isolated any HookContext) {
    if hasMoved { return }
    hasMoved = true

    let message: String = context.describe(problem, of: id, heldBy: task)
    let severity: String = problem.severity.rawValue
    context.log.warn("stopping a task whose device cannot be used", ["task": task.name, "problem": message])

    // A task that is being stopped already only gets the event, from which the servers learn of the fault.
    if context.machine.members[task.name]?.machine.killAsked == true {
      let now: Timestamp = Moment.now.wall
      context.report(.deviceFailed(message, cause: problem.cause, severity: severity, at: now), of: task.name)
    } else {
      context.handle(.deviceFailed(task: task.name, problem: message, cause: problem.cause, severity: severity))
    }
  }

  private static func worst(_ problems: [String: DeviceProblem]) -> (key: String, value: DeviceProblem)? {
    problems.max { ($0.value.severity, $0.key) < ($1.value.severity, $1.key) }
  }
}

extension HookContext {
  fileprivate func deviceIDs(of task: HookTask) -> [String] { plan.devices(of: task.name).flatMap(\.deviceIDs) }

  fileprivate func work(of task: HookTask) -> DeviceWork {
    DeviceWork(
      job: "\(plan.job.namespace ?? "")/\(plan.job.id)", version: plan.job.version ?? 0,
      task: "\(plan.group.name)/\(task.name)")
  }

  fileprivate func describe(_ problem: DeviceProblem?, of id: String, heldBy task: HookTask) -> String {
    let group: AllocatedDeviceResource = plan.devices(of: task.name).first { $0.deviceIDs.contains(id) } ?? .init()
    let device: String = "Device \(group.vendor)/\(group.type)/\(group.name)[\(id)]"

    guard let problem else { return "\(device) is well again" }
    if problem == .gone { return "\(device) is gone from this node" }
    return problem.reason.isEmpty ? "\(device) is unhealthy" : "\(device) is unhealthy: \(problem.reason)"
  }
}
