import Codec
import Glibc
import Model
import Raft
import Replica
import Scheduler
import State
import Storage
import Synchronization

/// One server without its sockets: `Replica` with the log on its disk, turn by turn as the server's core drives it. What a
/// server does beside that (endpoints, streams to clients, snapshots) is not here.
struct SingleServer {
  private(set) var replica: Replica
  private let log: LogWriter
  private let disk = Disk()
  private var heard: UInt64 = 0
  private var random = RandomBits(seed: 11)

  /// What the log's thread has done.
  private final class Disk: Sendable {
    let state = Mutex<(written: UInt64, failure: StorageError?)>((0, nil))
  }

  init(logIn directory: String) async throws {
    let member = Member(id: ServerID(1), address: "s1", role: .voter)
    let first = Entry(
      index: 1, term: 1, kind: Entry.membershipKind, bytes: Membership([member]).encoded)
    log = try LogWriter(owning: LogStore(opening: directory + "/log.db"))
    try await log.append([Self.record(first)])
    var configuration = ReplicaConfiguration()
    configuration.snapshotEntries = .max
    configuration.snapshotBytes = .max / 4
    // Nobody plays the clients here.
    configuration.duties.minHeartbeatTTL = .hours(1)
    replica = Replica(
      id: member.id, incarnation: Incarnation(count: 1, bits: 1), configuration: configuration,
      recovered: RaftCore.Recovered(hardState: Raft.HardState(term: 1), entries: [first]), state: State(),
      random: RandomBits(seed: 7), at: Self.instant(&random))
    while !replica.isLeading {
      replica.tick(at: Self.instant(&random))
      try turn()
      usleep(1_000)
    }
  }

  private static func record(_ entry: Entry) -> LogRecord {
    LogRecord(index: entry.index, term: entry.term, kind: entry.kind, bytes: entry.bytes)
  }

  private static func instant(_ random: inout RandomBits) -> Instant {
    var time = timespec()
    clock_gettime(CLOCK_REALTIME, &time)
    return Instant(
      wall: Timestamp(nanoseconds: Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)),
      monotonic: UInt64(monotonicNanoseconds()), jitter: random.next())
  }

  /// Proposes an entry as an endpoint does, as soon as it is taken.
  mutating func propose(_ entry: LogEntry) throws {
    while replica.proposalFailure != nil {
      try turn()
      usleep(100)
    }
    replica.propose(entry, token: 0, at: Self.instant(&random))
  }

  /// Everything that there is to do now, and what the disk has done meanwhile.
  mutating func turn() throws {
    if replica.nextDeadline <= UInt64(monotonicNanoseconds()) { replica.tick(at: Self.instant(&random)) }
    while replica.work(at: Self.instant(&random)) {}
    for write in replica.takeOutput().writes {
      log.write(
        truncateFrom: write.truncateFrom, write.entries.map(Self.record),
        write.hardState.map { Storage.HardState(term: $0.term, votedFor: $0.vote?.description) }
      ) { [disk] result in
        disk.state.withLock { state in
          if case .failure(let error) = result { state.failure = error } else { state.written = write.number }
        }
      }
    }
    let (written, failure) = disk.state.withLock { $0 }
    if let failure { throw failure }
    if written > heard {
      heard = written
      replica.written(through: written, at: Self.instant(&random))
    }
  }
}

/// (a) once more, through `Replica`: registration, evaluation, plan and commitment as in a server that runs alone.
func placementsCommittedByAServer(jobs: Int, count: Int, nodes: Int) async throws {
  let folder = makeTemporaryFolder()
  defer { removeFolder(folder) }
  var server = try await SingleServer(logIn: folder)
  var random = RandomBits(seed: 7)
  for node in makeNodes(nodes, random: &random, cpu: 128_000, memory: 262_144) {
    var payload = NodeRegistration()
    payload.node = node
    try server.propose(.nodeRegistration(payload))
  }
  try server.turn()
  let start = monotonicNanoseconds()
  for number in 0..<jobs {
    var payload = JobRegistration()
    payload.job = makeJob("job-\(number)", count: count, disk: 10)
    payload.evaluations = [Evaluation(of: payload.job, because: .jobRegister, random: &random)]
    try server.propose(.jobRegistration(payload))
    try server.turn()
  }
  while server.replica.committed.allocations.count < jobs * count {
    try server.turn()
    usleep(200)
    guard monotonicNanoseconds() - start < 300_000_000_000 else {
      throw BenchError(text: "\(server.replica.committed.allocations.count) placements are committed after 5 minutes")
    }
  }
  let seconds = Double(monotonicNanoseconds() - start) / 1e9
  let rate = Double(jobs * count) / seconds
  print(
    "(a) the same through a server's core (consensus, duties, queue of evaluations): \(grouped(jobs * count)) in "
      + "\(decimal(seconds, 2)) s, \(grouped(Int(rate)))/s committed, \(decimal(rate / 50_000, 2)) × the target; "
      + "peak memory \(statusMB("VmHWM")) MB")
}
