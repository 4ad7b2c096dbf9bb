import Codec
import Model
import Raft
import Replica
import Scheduler
import State

/// A whole cluster: servers with scheduler and duties, worker nodes with agents that run allocations, and operators who
/// register, scale, update and stop jobs, drain nodes and keep variables.
final class ClusterWorkload: Workload {
  unowned let simulator: Simulator
  let longestRecovery: UInt64 = 180_000_000_000
  var nodes: [SimulatedNode] = []
  var operators: [Operator]
  var calls: [Int: Call] = [:]
  private var nextCall = 1
  var histories = [History](repeating: History(), count: ClusterWorkload.variables)
  var nextValue: UInt64 = 1
  var savedStates: [SavedState] = []
  var check: StateCheck
  var rollouts: RolloutWorld = RolloutWorld()
  var storage: SimulatedStorage = SimulatedStorage()
  /// The highest index that somebody was told is done.
  private var acknowledged: UInt64 = 0
  /// By host: up to where entries were compared.
  private var compared: [UInt64]
  /// When the whole was last looked at.
  var lastLook: UInt64 = 0
  var gossip: [GossipHost]
  /// Identifiers that servers' endpoints draw.
  var serverBits: RandomBits

  static let variables = 4
  static let jobs = 6
  /// How long a client waits for an answer.
  static let timeout: UInt64 = 2_000_000_000
  /// A state is hashed at every so many indexes, when a server begins with it or is sent it, and in the end.
  private static let hashEvery: UInt64 = 64

  init(_ simulator: Simulator, nodes: Int, operators: Int) {
    self.simulator = simulator
    self.operators = [Operator](repeating: Operator(), count: operators)
    compared = [UInt64](repeating: 0, count: simulator.plan.hosts)
    check = StateCheck()
    gossip = (0..<simulator.plan.hosts).map { _ in GossipHost() }
    serverBits = RandomBits(seed: simulator.random.next())
    for place in 0..<nodes {
      self.nodes.append(SimulatedNode(place: place, plan: simulator.plan, random: &simulator.random))
    }
  }

  var now: UInt64 { simulator.now }

  func server(on host: Host) -> ReplicaServer? { host.server as? ReplicaServer }

  func later(_ event: WorkloadEvent, after wait: UInt64) { simulator.queue.put(.workload(event), at: now + wait) }

  // MARK: servers

  func makeServer(
    on host: Host, incarnation: Incarnation, limits: Limits, recovered: RaftCore.Recovered, snapshot: [UInt8]?,
    at moment: Moment
  ) -> any SimulatedServer {
    var duties: DutyConfiguration = .init()
    duties.minHeartbeatTTL = .seconds(1)
    duties.heartbeatGrace = .seconds(1)
    duties.gcInterval = .seconds(7)
    duties.evalGCThreshold = .seconds(5)
    duties.batchEvalGCThreshold = .seconds(5)
    duties.deploymentGCThreshold = .seconds(5)
    duties.jobGCThreshold = .seconds(9)
    duties.preparesUpdates = simulator.plan.hasRollouts
    compared[host.place] = recovered.snapshot?.position.index ?? recovered.base.index
    return ReplicaServer(
      on: host, of: simulator, duties: duties, incarnation: incarnation, recovered: recovered, snapshot: snapshot,
      at: moment)
  }

  func started(_ host: Host) {
    checkHash(host)
    startGossip(on: host)
  }

  func crashed(_ host: Host) {
    // Whoever waits there hears nothing any more, until the timeout.
    endGossip(on: host)
  }

  func handle(_ event: Output.Event, on host: Host) {}

  func handle(_ effect: Effect, on host: Host) {
    switch effect {
    case .publication(.applied(let applied), let reader, let index): published(applied, reader, at: index, host)
    case .publication(.replaced, _, _):
      compared[host.place] = max(compared[host.place], server(on: host)?.applied ?? 0)
      checkHash(host)
    case .failure(let token, let failure): failed(Int(token), failure, host)
    case .readAnswer(let read): readAnswered(Int(truncatingIfNeeded: read.token), read.isConfirmed, host)
    case .committed, .read, .replaced: break
    }
  }

  /// - Parameter reader: the state as of entry `index`, which is this one or was committed together with it.
  private func published(_ applied: Applied, _ reader: Shared<StateReader>, at index: UInt64, _ host: Host) {
    compareEntries(host)
    if check.index < applied.position.index {
      checkSilence(applied.changes)
      if simulator.plan.hasRollouts { checkRollouts(applied.changes) }
      if simulator.trace != nil, let story = account(of: applied.changes) { simulator.note(story) }
      if let found = check.look(at: reader.value, index: applied.position.index, changes: applied.changes) {
        simulator.checker.fail("entry \(applied.position.index): \(found)")
      }
    }
    if applied.position.index == index, index % Self.hashEvery == 0 {
      simulator.checker.state(at: index, is: checksum(reader.value.encoded), on: host.id)
    }
    guard let token = applied.token, calls[Int(token)] != nil else { return }
    acknowledged = max(acknowledged, applied.position.index)
    reply(Int(token), .done(index: applied.position.index))
  }

  /// Nobody is given up who was heard of a moment ago, whoever leads since; but for a leader whose clock has leapt.
  private func checkSilence(_ changes: Changes) {
    let least: UInt64 = 700_000_000
    guard !simulator.hosts.contains(where: { $0.leapedAt > 0 && now < $0.leapedAt + 6_000_000_000 }) else { return }
    for case .node(let node) in changes.records where node.value.status == .down {
      // A saved state may have it so.
      guard check.isUp(node.value.id) else { continue }
      guard let known = nodes.first(where: { $0.id == node.value.id }), known.heardAt > 0, now < known.heardAt + least
      else { continue }
      let silence = (now - known.heardAt) / 1_000_000
      simulator.checker.fail("node \(known.place) is down \(silence) ms after it was heard of")
    }
  }

  /// What a server applies stands in its log, and must be what stands in the others'.
  private func compareEntries(_ host: Host) {
    guard let server = server(on: host) else { return }
    let entries = host.disk.safe.entries
    let base = host.disk.safe.base.index
    var index = max(compared[host.place], base) + 1
    while index <= server.applied, index - base <= UInt64(entries.count) {
      simulator.checker.applied(entries[Int(index - base) - 1], by: host.id, inTerm: server.replica.core.term)
      index += 1
    }
    compared[host.place] = max(compared[host.place], index - 1)
  }

  private func checkHash(_ host: Host) {
    guard let server = server(on: host), server.applied > 0 else { return }
    simulator.checker.state(at: server.applied, is: checksum(server.replica.committed.encoded), on: host.id)
  }

  private func failed(_ token: Int, _ failure: ProposalFailure, _ host: Host) {
    switch failure {
    case .notLeader(let leader): reply(token, .redirect(leader.map { Int($0.rawValue) - 1 }))
    case .transferring(let target): reply(token, .redirect(Int(target.rawValue) - 1))
    case .busy, .storage, .overruled, .tooLarge, .unreadable: reply(token, .redirect(nil))
    case .refused(let error):
      guard let server = server(on: host) else { return reply(token, .refused(error)) }
      let isAhead = server.replica.state.reader.index > server.replica.committed.index
      reply(token, isAhead || isReplaced(server) ? .refusedInAdvance : .refused(error))
    case .uncertain:
      simulator.result.coverage.note(.unknownOutcome)
      reply(token, .unknown)
    }
  }

  /// Whether another server leads, or has led, a newer term than the one that this one still believes in.
  private func isReplaced(_ server: ReplicaServer) -> Bool { simulator.checker.newestTermLed > server.core.term }

  private func readAnswered(_ token: Int, _ isConfirmed: Bool, _ host: Host) {
    guard let call = calls[token], let server = server(on: host) else { return }
    guard isConfirmed else { return reply(token, .redirect(nil)) }
    if server.replica.core.role != .leader {
      simulator.result.coverage.note(.readAtFollower)
    } else {
      simulator.result.coverage.note(simulator.plan.usesLease ? .readByLease : .readByRound)
    }
    guard case .readVariable(let key) = call.request else { return reply(token, save(server.replica.committed)) }
    let stored = server.replica.committed.variable(key)
    reply(token, .variable(value: stored.value, index: stored.index))
  }

  // MARK: calls

  func call(_ request: CallRequest, from caller: Caller, to host: Int) {
    let number = nextCall
    nextCall += 1
    calls[number] = Call(caller: caller, request: request, host: host)
    later(.call(number), after: travel())
    later(.expired(number), after: Self.timeout)
  }

  private func travel() -> UInt64 { simulator.random.between(50_000, 1_500_000) }

  /// Whether what a node and a server say to each other is lost.
  private func isCut(_ caller: Caller) -> Bool {
    if case .node(let place, _) = caller { return nodes[place].cutUntil > now }
    return false
  }

  func reply(_ number: Int, _ answer: CallAnswer) {
    guard let call = calls[number], !isCut(call.caller) else { return }
    later(.answer(number, answer), after: travel())
  }

  private func arrived(_ number: Int) {
    guard let call = calls[number], !isCut(call.caller) else { return }
    let host = simulator.hosts[call.host]
    guard host.server != nil else { return redirect(number, to: nil) }
    if host.pausedUntil > now {
      simulator.queue.put(.workload(.call(number)), at: host.pausedUntil)
      return
    }
    serve(number, call, host)
  }

  /// Asks again where the last one said, or anywhere.
  private func redirect(_ number: Int, to host: Int?) {
    guard var call = calls[number] else { return }
    call.redirects += 1
    call.host = host ?? simulator.random.below(simulator.hosts.count)
    calls[number] = call
    later(.call(number), after: travel() + (host == nil || call.redirects > 4 ? 50_000_000 : 0))
  }

  func handle(_ event: WorkloadEvent) {
    switch event {
    case .call(let number): arrived(number)
    case .answer(let number, .redirect(let host)): redirect(number, to: host)
    case .answer(let number, let answer):
      guard let call = calls.removeValue(forKey: number) else { return }
      deliver(call, answer)
    case .expired(let number):
      guard let call = calls.removeValue(forKey: number) else { return }
      deliver(call, .unknown)
    case .node(let place, let epoch, let event): happen(event, on: place, epoch)
    case .operate(let number): operate(number)
    case .volume(let event): happen(event)
    case .gossip(let place, let event): happen(event, on: place)
    case .request, .response, .think, .giveUp, .action: break
    }
  }

  private func deliver(_ call: Call, _ answer: CallAnswer) {
    switch call.caller {
    case .node(let place, let epoch):
      guard nodes[place].epoch == epoch, nodes[place].isUp else { return }
      answered(call, answer, on: place)
    case .operator_(let number): answered(call, answer, operator: number)
    case .storage: if case .volume(let request) = call.request { answered(request, answer, by: call.host, on: nil) }
    }
  }

  // MARK: the whole

  func begin() {
    for place in nodes.indices {
      nodes[place].host = simulator.random.below(simulator.hosts.count)
      start(agent: place)
    }
    if simulator.plan.hasVolumes { beginVolumes() }
    let latest = simulator.plan.operatorsBegin
    for number in operators.indices { later(.operate(number), after: simulator.random.below(latest)) }
  }

  func heal() {
    rollouts.changeValue(isBad: false)
    for host in simulator.hosts { host.clock.setWall(error: 0) }
    for place in nodes.indices {
      nodes[place].cutUntil = 0
      if !nodes[place].isUp { start(agent: place) }
    }
  }

  func inject(_ fault: WorkloadFault) {
    switch fault {
    case .killMachine(let place, let wait):
      guard nodes[place].isUp else { return }
      simulator.result.coverage.note(.machineKilled)
      stop(agent: place, wait)
      for id in nodes[place].runs.keys.sorted() where nodes[place].runs[id]?.phase != .ended {
        nodes[place].runs[id]?.phase = .ended
        excuse(id, on: place)
        nodes[place].runs[id]?.hasFailed = true
        note(id, on: place)
      }
    case .killAgent(let place, let wait):
      guard nodes[place].isUp else { return }
      simulator.result.coverage.note(.agentKilled)
      stop(agent: place, wait)
    case .cutNode(let place, let time): nodes[place].cutUntil = now + time
    case .cutWriter(let time): cutWriter(for: time)
    case .failTask(let place):
      let running = nodes[place].runs.filter { $0.value.phase == .running }.keys.sorted()
      guard nodes[place].isUp, !running.isEmpty else { return }
      simulator.result.coverage.note(.taskFailed)
      let id: Identifier = running[simulator.random.below(running.count)]
      excuse(id, on: place)
      end(id, on: place, failed: true)
    case .setWall(let host, let error):
      simulator.result.coverage.note(.wallClockSet)
      simulator.hosts[host].clock.setWall(error: error)
      simulator.give([.tick], to: simulator.hosts[host])
    }
  }

  func finish() -> Bool {
    for host in simulator.hosts {
      compareEntries(host)
      checkHash(host)
    }
    if let leader = simulator.leaderHost, let server = server(on: leader), server.isLeading,
      server.applied < acknowledged
    {
      simulator.checker.fail("\(acknowledged) was acknowledged, the leader's state ends at \(server.applied)")
    }
    var isDecided = true
    for (key, history) in histories.enumerated() {
      switch history.check() {
      case .linearizable: break
      case .violated: simulator.checker.fail("the history of variable \(key) is not linearizable")
      case .undecided: isDecided = false
      }
    }
    for host in simulator.hosts {
      guard let server = server(on: host), server.replica.halt == nil else { continue }
      if let found = StateCheck.columns(of: server.replica.state) {
        simulator.checker.fail("server \(host.id): \(found)")
      }
    }
    return isDecided
  }
}

extension StateReader {
  /// The number in a variable of the simulation, and the index at which it was written; 0 when there is none.
  func variable(_ key: Int) -> (value: UInt64, index: UInt64) {
    guard let stored = variables[VariableKey("default", "v/\(key)")], stored.value.sealed.bytes.count == 8 else {
      return (0, 0)
    }
    return (number(stored.value.sealed.bytes, 0), stored.value.modifyIndex)
  }
}
