import Codec
import Explain
import Model
import Promises
import Replica
import Scheduler
import State

/// A leader without Raft, one job, and nodes that act only when an event says so. It is a value, so a search can branch from it.
struct SmallCluster {
  static let key: JobKey = .init("default", "web")
  private static let features: ClusterFeatures = .init(usesStandbys: true)
  private static let mostDutiesAtOnce: Int = 500

  let setup: SmallSetup
  private(set) var state: State = .init()
  private(set) var now: Timestamp = .init(nanoseconds: 1_700_000_000_000_000_000)
  private(set) var audit: DecisionAudit = .init()
  private var duties: Duties
  private var random: Random = .init(seed: 1)

  /// How many versions have been submitted.
  var submissions: Int = 0
  /// For each value that the template's variable has had, whether a task works with it. Its position is its mark.
  var values: [Bool] = [true]
  /// The value that each allocation runs with, and those that fail their check whatever they get.
  var rendered: [Identifier: Int] = [:]
  var sick: Set<Identifier> = []
  /// What the last event has broken.
  var violations: [Violation] = []

  /// The first version is deployed, and healthy.
  init(_ setup: SmallSetup) {
    var configuration = DutyConfiguration()
    // Only an event loses a node.
    configuration.minHeartbeatTTL = .hours(1_000)
    configuration.failoverHeartbeatTTL = .hours(1_000)

    self.setup = setup
    duties = Duties(configuration: configuration, random: RandomBits(seed: 1))
    duties.begin(state, now: now)

    for node in setup.nodes { command { $0.register(node) } }
    play(.submit(.sound))
    play(.wait)
  }

  var job: StoredJob? { state.reader.job(Self.key) }
  var deployment: Deployment? { state.reader.currentDeployment(ofJob: Self.key) }
  var nextDeadline: Timestamp? { duties.nextDeadline }

  /// Oldest first.
  var allocations: [StoredAllocation] {
    state.reader.allocations(ofJob: Self.key).map(\.value).sorted {
      ($0.createIndex, $0.nameIndex) < ($1.createIndex, $1.nameIndex)
    }
  }

  var health: JobHealth? {
    let dryRun = DryRun(ClusterSnapshot(state, now: now, features: Self.features), queue: nil)
    return job.map { JobHealth(of: $0, in: state.reader, waits: WaitReport(dryRun)) }
  }

  mutating func fail(_ rule: Rule, _ text: String) { violations.append(Violation(rule, at: 0, text)) }

  /// Applies a request, unless the servers refuse it, and lets the leader finish its duties.
  mutating func command(_ make: (Commands) -> LogEntry?) {
    let dice = Dice(random)
    let entry = make(Commands(dice: dice, state: state.reader, now: now))
    random = dice.random

    if let entry, apply(entry) { work() }
  }

  mutating func advance(to time: Timestamp) {
    now = max(now, time)
    work()
  }

  /// The next leader knows only the state.
  mutating func changeLeader() {
    duties.begin(state, now: now)
    work()
  }

  private mutating func apply(_ entry: LogEntry) -> Bool {
    let before = state.reader
    guard case .success(let changes) = state.apply(entry, index: before.index + 1, time: now) else { return false }

    duties.note(changes, state.reader, columns: state.columns, now: now)
    for (rule, text) in audit.judge(entry, before: before, after: state.reader).violations { fail(rule, text) }
    return true
  }

  private mutating func work() {
    for _ in 0..<Self.mostDutiesAtOnce {
      switch duties.next(state, now: now, features: Self.features, stopwatch: { 0 }) {
      case nil: return
      case .propose(let entry): if !apply(entry) { fail(.brokenInvariant, "the state refuses the leader's own entry") }
      case .brokenInvariant(let problem): fail(.brokenInvariant, problem)
      case .notice, .proceed: break
      }
    }
    fail(.restless, "the leader does not come to rest")
  }

  private final class Dice: HasRandom {
    var random: Random

    init(_ random: Random) { self.random = random }
  }
}
