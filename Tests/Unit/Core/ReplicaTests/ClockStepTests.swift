import Codec
import Model
import Raft
import Replica
import Scheduler
import State
import TestJobfiles
import Testing

/// Timers of a minute take a minute, although the wall clock is set by a day.
@Suite struct ClockStepTests {
  enum Timer: CaseIterable {
    case progressDeadline, drainDeadline, lostAfter, dependencyTimeout, lock, rescheduleDelay, token, garbageCollection
  }

  private var group: Group = .init(voters: 1) {
    $0.duties.minHeartbeatTTL = .hours(1)
    $0.duties.gcInterval = .seconds(5)
    $0.duties.jobGCThreshold = .minutes(1)
  }
  private var random: RandomBits = .init(seed: 77)
  private let leader: ServerID = .init(1)
  private let key: JobKey = .init("default", "a")
  private let nodeID: Identifier = .init(random: 1, 1)

  private var state: StateReader { group[leader].committed }
  private var now: Timestamp { .init(nanoseconds: group.wall) }
  private var allocations: [StoredAllocation] { state.allocations(ofJob: key).map(\.value) }

  init() {
    _ = group.electSomebody()
    propose(node(1))
  }

  @Test(arguments: Timer.allCases) mutating func aTimerThatBeganWhileTheClockWasAhead(_ timer: Timer) throws {
    setClock(by: .hours(24))
    try start(timer)
    setClock(by: .hours(-24))
    expectEndInAMinute(of: timer)
  }

  @Test(arguments: [Timer.progressDeadline, .drainDeadline, .lostAfter, .dependencyTimeout, .lock], [false, true])
  mutating func aTimerThatRunsWhenTheClockJumpsAhead(_ timer: Timer, isCorrected: Bool) throws {
    try start(timer)
    setClock(by: .hours(24))
    if isCorrected { setClock(by: .hours(-24)) }
    expectEndInAMinute(of: timer)
  }

  @Test mutating func aClientsClockDoesNotProlongARescheduleDelay() throws {
    try submit(Jobfile(type: "batch", group: "reschedule { delay = \"1m\" }"))
    try finish(.failed, at: now + .hours(24))
    expectEndInAMinute(of: .rescheduleDelay)
  }

  private mutating func expectEndInAMinute(of timer: Timer) {
    group.run(milliseconds: 55_000)
    #expect(!hasEnded(timer))
    group.run(milliseconds: 12_000)
    #expect(hasEnded(timer))
  }

  private mutating func start(_ timer: Timer) throws {
    switch timer {
    case .progressDeadline:
      try submit(Jobfile(group: "update {\nhealthy_deadline = \"30s\"\nprogress_deadline = \"1m\"\n}"))
    case .dependencyTimeout: try submit(Jobfile(type: "batch", job: after("job", "other", timeout: "1m")))
    case .drainDeadline:
      try submit(Jobfile(type: "batch"))
      var drain: NodeDrainUpdate = .init()
      drain.node = nodeID
      drain.strategy = DrainStrategy()
      drain.strategy?.deadline = .minutes(1)
      drain.strategy?.forceDeadline = now + .minutes(1)
      propose(.nodeDrainUpdate(drain))
    case .lostAfter:
      try submit(Jobfile(group: "disconnect { lost_after = \"1m\" }"))
      var update: NodeStatusUpdate = .init()
      update.updates = [NodeStatusChange()]
      update.updates[0].node = nodeID
      update.updates[0].status = .disconnected
      update.evaluations = nodeEvaluations(nodeID, state, random: &random)
      propose(.nodeStatusUpdate(update))
    case .lock:
      var change: VariableChange = .init()
      change.namespace = "default"
      change.path = "lock"
      change.sealed = Blob([1])
      change.operation = .acquire
      change.lockID = Identifier(using: &random)
      change.lockTTL = .minutes(1)
      propose(.variableChange(change))
    case .rescheduleDelay:
      try submit(Jobfile(type: "batch", group: "reschedule { delay = \"1m\" }"))
      try finish(.failed, at: now)
    case .token:
      var change: ACLChange = .init()
      change.token = ACLToken()
      change.token?.accessorID = Identifier(using: &random)
      change.token?.secretID = Identifier(using: &random)
      change.token?.createTime = now
      change.token?.expirationTime = now + .minutes(1)
      propose(.aclChange(change))
    case .garbageCollection:
      try submit(Jobfile(type: "batch"))
      try finish(.complete, at: now)
    }
  }

  private func hasEnded(_ timer: Timer) -> Bool {
    switch timer {
    case .progressDeadline: state.latestDeployment(ofJob: key)?.value.status == .failed
    case .dependencyTimeout: state.job(key)?.dependencies?.value.failed.isEmpty == false
    case .drainDeadline, .lostAfter: allocations.allSatisfy(\.isServerTerminal)
    case .lock: state.variables[VariableKey("default", "lock")]?.value.lock?.isHeld(at: now) == false
    case .rescheduleDelay: allocations.count == 2
    case .token: state.hasTokens(expiredBefore: now)
    case .garbageCollection: state.job(key) == nil
    }
  }

  private mutating func setClock(by step: Nanoseconds) {
    group.wall += step.count
    group.settle(leader)
  }

  private mutating func propose(_ entry: LogEntry) { group.propose(leader, entry, token: random.next()) }

  private mutating func submit(_ file: Jobfile) throws {
    var registration: JobRegistration = .init()
    registration.job = try file.parsed()
    registration.evaluations = [Evaluation(of: registration.job, because: .jobRegister, random: &random)]
    propose(.jobRegistration(registration))
  }

  private mutating func finish(_ status: AllocationClientStatus, at time: Timestamp) throws {
    var task: TaskState = .init()
    task.state = .dead
    task.finishedAt = time

    var change: AllocationStatusChange = .init()
    change.id = try #require(allocations.first).id
    change.clientStatus = status
    change.taskStates = ["main": task]

    var reports: AllocationUpdateBatch = .init()
    reports.add([change], from: nodeID, state)
    let entry: AllocationClientUpdates = reports.entry(state, random: &random)
    propose(.allocationClientUpdates(entry))
  }
}
