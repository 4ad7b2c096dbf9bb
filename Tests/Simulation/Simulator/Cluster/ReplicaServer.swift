import Codec
import Explain
import Raft
import Replica
import Scheduler
import State

/// One real server: consensus, replicated state, scheduler and a leader's duties.
final class ReplicaServer: SimulatedServer {
  private(set) var replica: Replica
  private var last: Instant
  /// A snapshot that is due and not taken yet.
  private var due: SnapshotOrder?

  /// Things that a leader does in one turn before it looks after something else.
  private static let turn = 200
  private static let mostStepsWithoutRest: Int = 2_000
  private var stepsWithoutRest: Int = 0

  /// A process begins with what is on its disk.
  init(
    on host: Host, of simulator: Simulator, duties: DutyConfiguration, incarnation: Incarnation,
    recovered: RaftCore.Recovered, snapshot: [UInt8]?, at moment: Moment,
    observer: (@Sendable (LogEntry, StateReader, StateReader) -> Void)? = nil
  ) {
    var configuration: ReplicaConfiguration = .init()
    configuration.limits = simulator.limits
    configuration.snapshotEntries = simulator.plan.snapshotEvery
    configuration.duties = duties
    configuration.observer = observer

    let state: State? = snapshot.flatMap { State(encoded: $0) }
    if snapshot != nil, state == nil { simulator.checker.fail("server \(host.id) can't read its own snapshot") }

    last = Instant(moment)
    replica = Replica(
      id: host.id, incarnation: incarnation, configuration: configuration, recovered: recovered,
      state: state ?? State(),
      random: RandomBits(seed: moment.jitter ^ 0x5EED), at: last)
  }

  var core: RaftCore { replica.core }
  var role: RaftCore.Role { replica.core.role }
  var nextDeadline: UInt64 { look { $0.nextDeadline } }
  var isLeading: Bool { look { $0.isLeading } }
  var applied: UInt64 { replica.applied.index }

  /// To ask the replica the plain way copies all of it, which was a sixth of a run.
  private func look<Value>(_ body: (inout Replica) -> Value) -> Value { body(&replica) }

  func take(_ input: ServerInput, at moment: Moment) {
    let instant = Instant(moment)
    last = instant
    switch input {
    case .tick: replica.tick(at: instant)
    case .message(let message): replica.receive(message, at: instant)
    case .written(let number): replica.written(through: number, at: instant)
    case .storageFull: replica.storageFull(at: instant)
    case .storageRecovered(let recovered, let bytes):
      replica.storageRecovered(recovered, state: bytes.flatMap { State(encoded: $0) } ?? State(), at: instant)
    case .entriesRead(let entries, let follower): replica.entriesRead(entries, for: follower, at: instant)
    case .pieceRead(let bytes, let snapshot, let offset, let follower):
      replica.pieceRead(bytes, of: snapshot, offset: offset, for: follower, at: instant)
    case .pieceWritten(let piece, let succeeded): replica.pieceWritten(piece, succeeded: succeeded, at: instant)
    case .installed(let snapshot, let bytes):
      replica.installed(snapshot, state: bytes.flatMap { State(encoded: $0) }, at: instant)
    case .snapshotTaken(let snapshot): replica.snapshotTaken(snapshot, at: instant)
    }
  }

  var waits: WaitReport { WaitReport(replica.dryRun(at: last.wall)) }

  func takeOutput() -> ServerOutput {
    var steps = 0
    while steps < Self.turn, stepsWithoutRest < Self.mostStepsWithoutRest, replica.work(at: last) { steps += 1 }

    // Time stands still while the leader works, so an endless loop of its duties would hang the simulation.
    if steps > 0 { stepsWithoutRest = steps == Self.turn ? stepsWithoutRest + steps : 0 }
    let isEndless: Bool = stepsWithoutRest >= Self.mostStepsWithoutRest

    let urgent = replica.takeUrgentOutput()
    let taken = replica.takeOutput()
    if let order = taken.snapshot { due = order }
    var effects: [Effect] = []
    if !taken.publications.isEmpty {
      let state = Shared(replica.committed)
      for publication in taken.publications { effects.append(.publication(publication, state, at: applied)) }
    }
    for (token, failure) in taken.failures { effects.append(.failure(token: token, failure)) }
    for read in taken.reads { effects.append(.readAnswer(read)) }
    return ServerOutput(
      messages: urgent.messages + taken.messages, writes: urgent.writes + taken.writes, tasks: taken.tasks,
      events: taken.events, effects: effects,
      notices: taken.notices.map(\.message),
      brokenInvariant: isEndless
        ? "the leader does not come to rest" : taken.notices.first(where: \.isBrokenInvariant)?.message)
  }

  func propose(_ entry: LogEntry, token: UInt64, at moment: Moment) {
    last = Instant(moment)
    replica.propose(entry, token: token, at: last)
  }

  func read(token: UInt64, _ kind: RaftCore.ReadKind, at moment: Moment) {
    last = Instant(moment)
    replica.read(token: token, kind, at: last)
  }

  func beat(_ node: Identifier, at moment: Moment) -> Nanoseconds? {
    last = Instant(moment)
    return replica.beat(node, at: last)
  }

  func hear(of servers: [AutopilotServer]) { replica.setLogFormats(of: servers) }

  func collectGarbage() { replica.forceGarbageCollection() }

  func bootstrap(_ membership: Membership, at moment: Moment) -> Result<Void, Refusal> {
    last = Instant(moment)
    return replica.bootstrap(membership, at: last)
  }

  func changeMembership(to membership: Membership, at moment: Moment) -> Result<UInt64, Refusal> {
    last = Instant(moment)
    return replica.changeMembership(to: membership, at: last)
  }

  func transferLeadership(to target: ServerID, at moment: Moment) -> Result<ServerID, Refusal> {
    last = Instant(moment)
    return replica.transferLeadership(to: target, at: last)
  }

  /// Replicas say by themselves when one is due.
  func snapshot(isForced: Bool) -> (Snapshot, [UInt8])? {
    guard let order = due else { return nil }
    due = nil
    let bytes = order.reader.encoded
    let snapshot = Snapshot(
      position: order.position, membership: order.membership, membershipIndex: order.membershipIndex,
      size: UInt64(bytes.count), checksum: checksum(bytes))
    return (snapshot, bytes)
  }

  func snapshotLost(stored index: UInt64, at moment: Moment) { replica.snapshotTaken(nil, at: Instant(moment)) }
}

extension Instant {
  init(_ moment: Moment) {
    self.init(
      wall: Timestamp(nanoseconds: moment.wall), monotonic: moment.monotonic, jitter: moment.jitter)
  }
}

extension StateReader {
  /// Everything that a snapshot of it holds.
  var encoded: [UInt8] {
    var encoder = StateEncoder(self)
    var bytes: [UInt8] = []
    while let piece = encoder.next(bytes: 32 << 10) { bytes += piece }
    return bytes
  }
}

extension State {
  /// Nil for bytes that are no snapshot.
  init?(encoded bytes: [UInt8]) {
    var decoder = StateDecoder()
    do throws(CodecError) {
      try decoder.add(bytes)
      self = try decoder.finish()
    } catch {
      return nil
    }
  }
}
