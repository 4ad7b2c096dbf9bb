import Codec
import Drivers
import Lifecycle
import Model
import Promises
import Workload

/// The program of a generated job. What a main task does goes into the history, whatever its agent makes of it.
final class SimulatedProcess {
  static let mainTask: String = "main"

  unowned let worker: Worker
  let allocation: Identifier
  let shape: JobShape
  private let group: GroupShape
  let attempt: Int
  private let task: String
  private let value: Int?

  private(set) var outcome: TaskOutcome?
  private(set) var isServing: Bool = false
  private var isWarm: Bool = false
  private var isSignalled: Bool = false
  private var sickUntil: Milliseconds = 0

  private static let crashTime: Milliseconds = 300
  private static let helperTime: Milliseconds = 200
  private static let killSignal: Int = 9

  init(_ task: String, attempt: Int, of runner: SimulatedRunner) {
    worker = runner.worker
    allocation = runner.id
    shape = runner.shape
    group = runner.group
    self.attempt = attempt
    self.task = task
    value = runner.template.rendered

    if isMain {
      startMain(runner.plan)
    } else if task != "sidecar" {
      whileWorking(after: Self.helperTime) { $0.exit(.finished, code: 0) }
    }
  }

  var isRunning: Bool { outcome == nil }
  var runner: SimulatedRunner? { worker.agent?.runners[allocation] }
  private var world: CombinedWorkload { worker.world }
  private var isMain: Bool { task == Self.mainTask }

  private var isDoomed: Bool {
    group.flaw == .crashes || world.brokenReleases[group.release] ?? 0 > world.now
      || shape.kind == .system && worker.isBroken || !shape.isBatch && worker.suffers(.crashOnNode)
  }

  private func startMain(_ plan: AllocationPlan) {
    observe(.started) {
      $0.job = plan.job.id
      $0.group = plan.groupNumber
      $0.index = plan.index
      $0.node = worker.number
      $0.release = group.release
      $0.value = value
      $0.devices = plan.allocation.allocatedResources?.tasks[task]?.devices.flatMap(\.deviceIDs) ?? []
      $0.token = worker.disks[allocation] ?? ""
    }
    write()

    if isDoomed {
      whileWorking(after: Self.crashTime) { $0.crash() }
    } else if shape.isBatch {
      whileWorking(after: group.workTime * (plan.index + 1)) { $0.exit(.finished, code: 0) }
    } else {
      whileWorking(after: group.workTime) {
        $0.isWarm = true
        $0.followEnvironment()
      }
    }
  }

  /// Reacts to what it depends on: its release, its node, and the validity of its value.
  func followEnvironment() {
    if isDoomed { return crash() }

    let hasValidValue: Bool = value.map { world.history.isValid($0, at: world.now) } ?? true
    let isSick: Bool = sickUntil > world.now || worker.suffers(.failChecksOnNode)
    let serves: Bool = isWarm && !isSignalled && group.flaw == .sound && !isSick && hasValidValue
    guard serves != isServing else { return }
    isServing = serves
    observe(serves ? .beganServing : .stoppedServing)
    runner?.scheduleCheck()
  }

  func failCheck(until end: Milliseconds) {
    sickUntil = end
    whileWorking(after: end - world.now) { $0.followEnvironment() }
  }

  func signal() {
    guard isRunning, !isSignalled else { return }
    isSignalled = true
    isServing = false
    observe(.signalled)

    world.after(isMain ? group.stopTime + 1 : 1) { [self] in
      if isRunning { write() }
      exit(.killed, code: 0)
    }
  }

  func crash() { exit(isSignalled ? .killed : .crashed, code: 1) }
  func kill() { exit(.killed, code: 0, signal: Self.killSignal) }

  private func exit(_ event: TaskObservation.Event, code: Int, signal: Int = 0) {
    guard isRunning else { return }
    let outcome: TaskOutcome = .init(code: code, signal: signal, time: worker.now.wall)
    self.outcome = outcome
    isServing = false
    observe(event)
    runner?.machine.members[task]?.machine.noteExit()
    runner?.after(1) { [task] in $0.handle(.task(task, .exited(outcome))) }
  }

  private func write() {
    guard isMain, shape.disk != .ephemeral else { return }
    let token: String = "\(allocation.short)@\(world.now)"
    worker.disks[allocation] = token
    observe(.wrote) { $0.token = token }
  }

  private func whileWorking(after delay: Milliseconds, _ action: @escaping (SimulatedProcess) -> Void) {
    world.after(delay) { [self] in if isRunning, !isSignalled { action(self) } }
  }

  private func observe(_ event: TaskObservation.Event, _ complete: (inout TaskObservation) -> Void = { _ in }) {
    guard isMain else { return }
    var observation: TaskObservation = .init()
    observation.time = world.now
    observation.event = event
    observation.allocation = allocation.description
    complete(&observation)
    world.simulator.note(
      "task \(shape.id) \(allocation.short) on node \(worker.number) \(event) \(observation.token)"
    )
    world.history.add(observation)
  }
}
