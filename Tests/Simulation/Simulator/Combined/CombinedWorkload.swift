import Codec
import Model
import Promises
import Raft
import Replica
import Scheduler
import State

/// Plays a scenario on real replicas and on nodes with the real lifecycle machines, and records its history.
final class CombinedWorkload: Workload {
  unowned let simulator: Simulator
  let scenario: Scenario
  let history: ClusterHistory
  private(set) var workers: [Worker] = []

  /// The newest state that any server has committed.
  private(set) var committed: StateReader = State().reader
  /// The variable that templates read.
  var value: Int = 0 {
    didSet { earlierValues = Array(([oldValue] + earlierValues).prefix(StoredVariable.keptVersions)) }
  }
  /// What the servers keep of the variable, newest first.
  private(set) var earlierValues: [Int] = []
  /// The digest that the registry has for the containers' tag.
  var latestImage: String = "sha256:0"
  var brokenReleases: [Int: Milliseconds] = [:]
  var savedState: SavedState?

  private var committedPosition: UInt64 = 0
  private var completions: [UInt64: (Bool) -> Void] = [:]
  private var lastToken: UInt64 = 0
  private var lastView: (position: UInt64, view: ClusterView)?
  private(set) var isAtRest: Bool = false
  /// What the audit has found, and what had not settled before and after the operator's work.
  private(set) var violations: [Violation] = []
  /// `ClusterHistory.outcome` before the operator has begun.
  private(set) var outcome: String = ""
  var audit: DecisionAudit = .init()

  private static let requestTimeout: Milliseconds = 600
  private static let viewInterval: Milliseconds = 250
  /// After the last fault, a run lasts long enough for a progress deadline to pass, and at most for several rollouts.
  private static let settlingTime: ClosedRange<Milliseconds> = 16_000...170_000

  init(_ simulator: Simulator, scenario: Scenario) {
    self.simulator = simulator
    self.scenario = scenario
    history = ClusterHistory(cluster: scenario.cluster)
    workers = (0..<scenario.cluster.nodes).map { Worker($0, in: self) }
  }

  // MARK: Time and chance

  var now: Milliseconds { Int(simulator.now / 1_000_000) }

  func after(_ delay: Milliseconds, _ action: @escaping () -> Void) {
    simulator.queue.put(.workload(.action(action)), at: simulator.now + max(delay, 0).nanoseconds)
  }

  func draw(_ range: ClosedRange<Int>) -> Int { range.lowerBound + simulator.random.below(range.count) }

  // MARK: Servers

  func makeServer(
    on host: Host, incarnation: Incarnation, limits: Limits, recovered: RaftCore.Recovered, snapshot: [UInt8]?,
    at moment: Moment
  ) -> any SimulatedServer {
    var duties: DutyConfiguration = .init()
    duties.minHeartbeatTTL = .milliseconds(Int64(scenario.cluster.heartbeat / 2))
    duties.heartbeatGrace = duties.minHeartbeatTTL
    duties.failoverHeartbeatTTL = .milliseconds(Int64(scenario.cluster.failover))
    // A simulation has one thread.
    nonisolated(unsafe) let judge: (LogEntry, StateReader, StateReader) -> Void = { [unowned self] in
      self.judge($0, before: $1, after: $2)
    }
    return ReplicaServer(
      on: host, of: simulator, duties: duties, incarnation: incarnation, recovered: recovered, snapshot: snapshot,
      at: moment, observer: { judge($0, $1, $2) })
  }

  private func judge(_ entry: LogEntry, before: StateReader, after: StateReader) {
    let findings = audit.judge(entry, before: before, after: after)

    violations += findings.violations.map { Violation($0.rule, at: now, $0.text) }
    history.usedExcuses.formUnion(findings.excuses)
    for id in findings.judged { history.auditedStops[id.description, default: []].append(now) }
  }

  /// The server that answers requests now.
  var leader: (host: Host, server: ReplicaServer)? {
    guard let host = simulator.leaderHost, host.pausedUntil <= simulator.now,
      let server = host.server as? ReplicaServer, server.isLeading
    else { return nil }
    return (host, server)
  }

  /// - Parameters:
  ///   - make: gets the leader's state and clock; nil if there is nothing to do.
  ///   - completion: is called once, with true if the entry is known to be committed.
  func propose(_ make: (StateReader, Timestamp) -> LogEntry?, completion: @escaping (Bool) -> Void = { _ in }) {
    lastToken += 1
    let token: UInt64 = lastToken
    completions[token] = completion
    after(Self.requestTimeout) { self.complete(token, isCommitted: false) }

    guard let (host, server) = leader else { return }
    simulator.order(host) { _, moment in
      guard let entry = make(server.replica.state.reader, Timestamp(nanoseconds: moment.wall)) else { return }
      server.propose(entry, token: token, at: moment)
    }
  }

  private func complete(_ token: UInt64, isCommitted: Bool) {
    guard let completion = completions.removeValue(forKey: token) else { return }
    after(1) { completion(isCommitted) }
  }

  func handle(_ effect: Effect, on host: Host) {
    guard case .publication(.applied(let applied), let reader, _) = effect else { return }
    if let token = applied.token { complete(token, isCommitted: true) }

    guard applied.position.index > committedPosition else { return }
    committedPosition = applied.position.index
    if reader.value.index > committed.index { committed = reader.value }
    if simulator.trace != nil, let story = account(of: applied.changes) { simulator.note(story) }
    for worker in workers { worker.agent?.scheduleSync() }
  }

  func handle(_ event: WorkloadEvent) {
    if case .action(let action) = event { action() }
  }

  // Every fault is a step of the scenario, and ends by itself. The servers' membership never changes.
  func started(_ host: Host) {}
  func crashed(_ host: Host) {}
  func handle(_ event: Output.Event, on host: Host) {}
  func inject(_ fault: WorkloadFault) {}
  func heal() {}

  // MARK: The run

  func begin() {
    let lateNodes: [Int?] = scenario.steps.filter { $0.action == .join }.map(\.node)
    for worker in workers where !lateNodes.contains(worker.number) { worker.startAgent() }

    configureCluster()
    for step in scenario.steps { after(step.time) { self.play(step) } }
    watch(until: scenario.end)
  }

  private func watch(until endOfFaults: Milliseconds) {
    recordView()
    upgradeServers()

    let calm: Milliseconds = now - endOfFaults
    if calm >= Self.settlingTime.lowerBound, now.isMultiple(of: 1_000) {
      let unsettled: [Violation] = history.unsettled
      if unsettled.isEmpty || calm >= Self.settlingTime.upperBound {
        violations += unsettled
        outcome = history.outcome
        return watch(SimulatedOperator(in: self))
      }
    }
    after(Self.viewInterval) { self.watch(until: endOfFaults) }
  }

  /// Until the others are known to read the records, a leader keeps them in memory and each new leader adopts all jobs. In a
  /// third of the runs with several servers that ends at the start, and in a third in the middle, with one more adoption.
  private func upgradeServers() {
    guard let time = [0, scenario.end / 2, nil][Int(simulator.plan.seed % 3)], now >= time else { return }

    let servers = simulator.hosts.map {
      AutopilotServer(id: $0.id, name: "", address: "", state: .alive, mayJoin: true)
    }
    leader?.server.hear(of: servers)
  }

  private func watch(_ simulatedOperator: SimulatedOperator) {
    var next: SimulatedOperator = simulatedOperator
    if now.isMultiple(of: 1_000), !next.act() {
      violations += next.deadEnds + differenceOfNewLeader
      isAtRest = true
      return
    }

    after(Self.viewInterval) { [next] in
      self.recordView()
      self.watch(next)
    }
  }

  private var differenceOfNewLeader: [Violation] {
    guard let (host, server) = leader, violations.isEmpty else { return [] }

    // Reservations exist only in the leader's memory.
    if history.hasReservation { return [] }

    // The present leader may not have seen to what is due at this very moment.
    let time = Timestamp(nanoseconds: host.clock.wall(simulator.now)) + .milliseconds(-1)
    return server.replica.state.differenceOfNewLeader(at: time).map { [Violation(.leaderDiffers, at: now, $0)] } ?? []
  }

  func recordView() {
    guard let (_, server) = leader else { return }
    if lastView?.position != committedPosition, !server.replica.isQueueCurrent {
      simulator.checker.fail("the leader's queue differs from one that is built from its state")
    }

    var view: ClusterView =
      lastView.flatMap { $0.position == committedPosition ? $0.view : nil } ?? ClusterView(committed, server.waits)
    view.time = now
    view.value = value
    if simulator.trace != nil { traceHealth(in: view) }
    lastView = (committedPosition, view)
    history.add(view)
  }

  private func traceHealth(in view: ClusterView) {
    func line(_ job: JobView) -> String {
      let groups: [String] = job.groups.map { "\($0.passing)/\($0.count) \($0.waitReason)" }
      return "job \(job.id) v\(job.version) \(job.health) [\(groups.joined(separator: ", "))] \(job.reason)"
    }

    let known: [String] = lastView?.view.jobs.map(line) ?? []
    for new in view.jobs.map(line) where !known.contains(new) { simulator.note(new) }
  }

  /// The time to settle, and then for several rounds of advice.
  var longestRecovery: UInt64 { (4 * Self.settlingTime.upperBound).nanoseconds }

  var restlessness: String { history.unsettled.first?.description ?? "the jobs have settled" }

  func finish() -> Bool {
    for (key, _) in committed.jobs { simulator.note("\(key.id):" + account(of: key, committed)) }
    completions = [:]
    return true
  }
}

extension Milliseconds {
  var nanoseconds: UInt64 { UInt64(self) * 1_000_000 }

  /// Rounded up, so that a timer never fires early.
  init(_ duration: Nanoseconds) { self = Int((duration.count + 999_999) / 1_000_000) }
}
