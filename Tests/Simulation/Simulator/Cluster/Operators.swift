import Codec
import Model
import State

/// Somebody who changes things, one after the other.
struct Operator {
  var isWaiting = false
  /// Of an operation on a variable.
  var key = 0
  var began: UInt64 = 0
  var what: Operation?
}

extension ClusterWorkload {
  func operate(_ number: Int) {
    guard !simulator.isHealing, !operators[number].isWaiting else { return }
    operators[number].isWaiting = true
    operators[number].began = now
    operators[number].what = nil
    let request = draw(number)
    simulator.note("operator \(number): \(account(of: request))")
    call(request, from: .operator_(number), to: simulator.random.below(simulator.hosts.count))
  }

  private func draw(_ number: Int) -> CallRequest {
    if simulator.plan.hasRollouts, let request = drawRollout() { return request }
    let job = "job\(simulator.random.below(Self.jobs))"
    let node = simulator.random.below(nodes.count)
    if simulator.plan.changesScheduler, simulator.random.chance(50) {
      return .change(
        .configureScheduler(spreads: simulator.random.chance(500), preempts: simulator.random.chance(700)))
    }
    if simulator.plan.restoresStates, simulator.random.chance(60) { return drawSaveOrRestore() }
    if simulator.plan.changesACLs, simulator.random.chance(250) { return .change(.accessControl(drawACLChange())) }
    switch simulator.random.below(20) {
    case 0..<5: return .change(.register(drawJob(job)))
    case 5, 6: return .change(.scale(job, count: simulator.random.below(6)))
    case 7: return .change(.stop(job, purge: simulator.random.chance(400)))
    case 8:
      let deadline: Nanoseconds = [.zero, .seconds(-1), .seconds(2), .seconds(6)][simulator.random.below(4)]
      return .change(.drain(node, deadline: deadline))
    case 9: return .change(.endDrain(node))
    case 10: return .change(.setEligible(node, simulator.random.chance(600)))
    case 11: return .change(.stopAllocation(job))
    case 12:
      switch simulator.random.below(4) {
      case 0:
        return .change(
          .configureAutopilot(
            stabilization: ["200ms", "1s", "3s"][simulator.random.below(3)], cleanup: simulator.random.chance(700)))
      case 1: return .change(.removeServer(simulator.random.below(simulator.hosts.count)))
      default: return .change(.collectGarbage)
      }
    case 13..<16:
      operators[number].key = simulator.random.below(Self.variables)
      operators[number].what = .read
      return .readVariable(operators[number].key)
    case 16..<18:
      operators[number].key = simulator.random.below(Self.variables)
      nextValue += 1
      operators[number].what = .write(nextValue)
      return .change(.writeVariable(operators[number].key, nextValue))
    default:
      // A swap begins with a read.
      operators[number].key = simulator.random.below(Self.variables)
      nextValue += 1
      operators[number].what = .swap(expected: 0, new: nextValue)
      return .readVariable(operators[number].key)
    }
  }

  func drawJob(_ id: String) -> Job {
    var random: Random {
      get { simulator.random }
      set { simulator.random = newValue }
    }
    var job = Job()
    job.id = id
    // A job keeps its type.
    job.type = ["job0": .batch, "job1": .system, "job2": .sysbatch][id] ?? .service
    job.datacenters = ["*"]
    job.priority = 20 + 10 * random.below(7)
    if job.type == .batch, job.priority ?? 0 >= 60 { job.gang = true }
    var group = TaskGroup()
    group.name = "web"
    group.count = random.below(6)
    var task = JobTask()
    task.name = "main"
    task.driver = "exec"
    task.env["V"] = "\(random.below(4))"
    var resources = Resources()
    resources.cpu = 100 * (1 + random.below(9))
    resources.memoryMB = 64 * (1 + random.below(8))
    if random.chance(150) {
      var device = RequestedDevice()
      device.name = "gpu"
      device.count = 1
      resources.devices = [device]
    }
    task.resources = resources
    group.tasks = [task]
    if simulator.plan.hasConstraints {
      func constrain(_ left: String, _ operand: String, _ right: String) {
        var constraint = Constraint()
        (constraint.lTarget, constraint.operand, constraint.rTarget) = (left, operand, right)
        group.constraints.append(constraint)
      }
      if random.chance(400) { constrain("${attr.rack}", "!=", "r\(random.below(3))") }
      if job.type == .service, random.chance(200) { constrain("", "distinct_hosts", "") }
    }
    if random.chance(500) {
      var network = NetworkResource()
      if random.chance(500) { network.reservedPorts = [port("http", 80 + random.below(2))] }
      network.dynamicPorts = [port("a", 0)]
      group.networks = [network]
    }
    if job.type == .service {
      var update = UpdateStrategy()
      update.maxParallel = 1 + random.below(2)
      update.minHealthyTime = .milliseconds(200)
      update.healthyDeadline = .seconds(5)
      update.progressDeadline = .seconds(10)
      update.autoRevert = random.chance(300)
      if random.chance(300) {
        update.canary = 1
        update.autoPromote = true
      }
      job.update = update
      if random.chance(200) {
        var disconnect = DisconnectStrategy()
        disconnect.lostAfter = .seconds(5)
        disconnect.replace = random.chance(700)
        disconnect.reconcile = ["best_score", "keep_original", "keep_replacement", "longest_running"][random.below(4)]
        group.disconnect = disconnect
      }
    }
    if job.type == .system {
      var update = UpdateStrategy()
      update.stagger = .seconds(1)
      update.maxParallel = 1
      job.update = update
    }
    if job.type == .service || job.type == .batch {
      var reschedule = ReschedulePolicy()
      reschedule.delay = .seconds(1)
      reschedule.delayFunction = "constant"
      reschedule.unlimited = true
      group.reschedulePolicy = reschedule
    }
    job.taskGroups = [group]
    if simulator.plan.hasVolumes { addVolume(to: &job) }
    job.canonicalize()
    job.fillRegistrationDefaults()
    return job
  }

  private func port(_ label: String, _ value: Int) -> Port {
    var port = Port()
    port.label = label
    port.value = value
    return port
  }

  func answered(_ call: Call, _ answer: CallAnswer, operator number: Int) {
    switch (call.request, answer) {
    case (.readVariable(let key), .variable(let value, let index)):
      if case .swap(_, let new)? = operators[number].what {
        operators[number].what = .swap(expected: value, new: new)
        return goOn(number, with: .change(.swapVariable(key, new, index: index)))
      }
      record(number, .value(value))
    case (.change(.writeVariable(_, let value)), .done): record(number, .value(value))
    case (.change(.swapVariable), .done): record(number, .swapped(true))
    case (.change(.swapVariable), .refused): record(number, .swapped(false))
    case (.change(.writeVariable), .unknown), (.change(.swapVariable), .unknown): record(number, nil)
    case (.saveState, .saved(let state)): saved(state, by: number)
    case (.change(.restore(let step)), _):
      if let next = restored(step, answer, by: number) { return goOn(number, with: next) }
    default: break
    }
    if case .done = answer { simulator.result.acknowledged += 1 }
    operators[number].isWaiting = false
    later(.operate(number), after: simulator.random.between(20_000_000, 800_000_000))
  }

  /// What counts for the histories begins here: the steps before it are no part of them.
  private func goOn(_ number: Int, with request: CallRequest) {
    operators[number].began = now
    call(request, from: .operator_(number), to: simulator.random.below(simulator.hosts.count))
  }

  private func record(_ number: Int, _ outcome: Outcome?) {
    if let what = operators[number].what { record(what, of: operators[number].key, by: number, outcome) }
  }

  /// - Parameter outcome: nil when nobody knows.
  func record(_ what: Operation, of key: Int, by number: Int, _ outcome: Outcome?) {
    histories[key].calls.append(
      History.Call(operation: what, began: operators[number].began, ended: outcome == nil ? nil : now, outcome: outcome)
    )
  }
}
