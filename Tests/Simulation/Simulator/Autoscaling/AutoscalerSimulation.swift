import Autoscaler
import Codec
import Model
import State

/// Mistakes of the autoscaler's shell, made on purpose.
public enum AutoscalerBug: String, CaseIterable, Sendable {
  /// Decisions are committed without check-and-set.
  case skipsCheckAndSet
  /// A source without data answers 0.
  case takesMissingForZero
  /// The leader is shown a drain as complete when it begins.
  case hidesDrains
  /// The leader is shown no deployments.
  case hidesDeployments
  /// The leader's clock runs twice as fast.
  case runsFast
}

/// The real autoscaler core and the real state, with a group and a pool that follow a changing load. Leaders change, and
/// deposed ones go on with an old state. Sources and the provider fail, and answers come late or are lost.
public final class AutoscalerSimulation {
  /// What a run must come across to prove something.
  public enum Occurrence: CaseIterable, Sendable {
    case groupScaled, poolGrown, nodeTerminated, nodeReleased, staleDecisionRefused, operationInherited, answerLost
    case dataMissing, deployment, drainCancelled
  }

  final class Leader {
    var core: Autoscaler
    /// How far its wall clock is off.
    let skew: Nanoseconds
    /// What it goes on seeing once it is deposed.
    var frozen: StateReader?
    /// Whether the last reading of each policy was usable.
    var hadData: [String: Bool] = [:]

    init(_ core: Autoscaler, skew: Nanoseconds) { (self.core, self.skew) = (core, skew) }
  }

  static let job: JobKey = JobKey("default", "web")
  static let loadPerInstance: Double = 10
  static let largestSkew: Nanoseconds = .seconds(1)
  private static let faultsEnd: Nanoseconds = .seconds(600)
  private static let end: Nanoseconds = .seconds(900)

  let bug: AutoscalerBug?
  let cooldown: Nanoseconds
  let limits: ClosedRange<Int>
  var random: Random
  var state: State = State()
  var time: Nanoseconds = .zero
  var load: Double = 25
  /// The provider's side: the pool's size and its machines.
  var size: Int = 0
  var machines: [String] = []
  var launched: UInt64 = 0
  /// When each policy last scaled, by the true time.
  var lastScaled: [String: Nanoseconds] = [:]
  /// The first violation.
  public private(set) var failure: String?
  /// What has happened at least once.
  public internal(set) var occurred: Set<Occurrence> = []
  private let trace: ((String) -> Void)?
  private var leaders: [Leader] = []
  private var pending: [(at: Nanoseconds, run: () -> Void)] = []
  private var commandsUnderWay: Int = 0

  var hasFaults: Bool { time < Self.faultsEnd }

  /// A run that has not begun.
  public init(seed: UInt64, bug: AutoscalerBug? = nil, trace: ((String) -> Void)? = nil) {
    var random: Random = Random(seed: seed)
    cooldown = .seconds(Int64(random.between(5, 40)))
    let least: Int = random.below(3)
    limits = least...least + 1 + random.below(8)
    (self.random, self.bug, self.trace) = (random, bug, trace)
  }

  /// Runs to the end, or to the first violation.
  public func run() {
    registerJob()
    size = limits.lowerBound
    elect()
    while time < Self.end, failure == nil {
      time += .milliseconds(500)
      let due = pending.filter { $0.at <= time }
      pending.removeAll { $0.at <= time }
      for event in due { event.run() }
      if hasFaults { disturb() }
      advanceWorld()
      for leader in leaders {
        for (policy, command) in leader.core.tick(situation(of: leader)) { issue(command, for: policy, by: leader) }
      }
    }
    pending = []
    checkAtRest()
  }

  func check(_ condition: Bool, _ violation: @autoclosure () -> String) {
    if !condition, failure == nil { failure = "at \(time): \(violation())" }
  }

  func later(atMost milliseconds: UInt64, _ run: @escaping () -> Void) {
    pending.append((time + .milliseconds(Int64(random.between(0, milliseconds))), run))
  }

  /// Returns whether the state took it.
  @discardableResult func commit(_ entry: LogEntry) -> Bool {
    let now: Timestamp = wallClock(skew: leaders.last?.skew ?? .zero)
    return (try? state.apply(entry, index: state.reader.index + 1, time: now).get()) != nil
  }

  private func wallClock(skew: Nanoseconds) -> Timestamp { Timestamp(nanoseconds: 1 << 60) + time + skew }

  private func situation(of leader: Leader) -> Situation {
    Situation(
      state: leader.frozen ?? shownState, now: wallClock(skew: leader.skew),
      uptime: bug == .runsFast ? time + time : time)
  }

  private func elect() {
    leaders.last?.frozen = state.reader
    if state.reader.clusterScaling("pool")?.operation != nil { occurred.insert(.operationInherited) }
    var settings: AutoscalerSettings = AutoscalerSettings()
    (settings.sources["prometheus"], settings.providers["cloud"]) = (.prometheus, .exec)
    (settings.defaultCooldown, settings.defaultEvaluationInterval) = (cooldown, .seconds(2))
    do {
      let policies: [Policy] = try Policy.policies(inFiles: [("pool.hcl", Array(poolPolicy.utf8))], settings)
      let skew: Nanoseconds = .milliseconds(Int64(random.between(0, 2000))) - Self.largestSkew
      let deposed: Leader? = leaders.last
      leaders.append(Leader(Autoscaler(settings, filePolicies: policies), skew: skew))
      later(atMost: 20_000) { self.leaders.removeAll { $0 === deposed } }
      trace?("\(time) a new leader")
    } catch {
      check(false, error.description)
    }
  }

  private func disturb() {
    if random.chance(15) { elect() }
    if random.chance(20) { load = Double(random.below(120)) }
    if random.chance(10) { deploy() }
    if random.chance(30) { cancelDrain() }
    // Between an answer and the call that rests on it, nobody could notice.
    if commandsUnderWay == 0, random.chance(5), !machines.isEmpty { remove(machines[random.below(machines.count)]) }
  }

  private func issue(_ command: Command, for policy: String, by leader: Leader) {
    commandsUnderWay += 1
    let isCurrent: Bool = leader.frozen == nil
    if isCurrent { checkIssue(of: command) }
    later(atMost: 1500) { [self] in
      var outcome: CommandResult = perform(command, for: policy, by: leader, wasCurrent: isCurrent)
      if hasFaults, random.chance(60) {
        outcome = .failed("timed out")
        occurred.insert(.answerLost)
        if case .query = command { outcome = .readings([.failed("timed out")]) }
      }
      trace?("\(time) \(policy)\(leader.frozen == nil ? "" : " (deposed)"): \(command.summary): \(outcome)")
      later(atMost: 500) { [self] in
        commandsUnderWay -= 1
        guard leaders.contains(where: { $0 === leader }) else { return }
        if let next = leader.core.resume(policy, with: outcome, situation(of: leader)) {
          issue(next, for: policy, by: leader)
        }
      }
    }
  }
}

extension Command {
  fileprivate var summary: String {
    switch self {
    case .describe: "describe"
    case .query: "query"
    case .scaleGroup(_, let request): request.message
    case .record(let update): update.event.message
    case .drain(let node, let request): "\(request.drainSpec == nil ? "release" : "drain") \(node)"
    case .purge(let node): "purge \(node)"
    case .grow(_, let count): "grow to \(count)"
    case .terminate(_, let instance): "terminate \(instance)"
    }
  }
}

/// `serai-sim --autoscaler`.
func runAutoscalerSimulations(_ seeds: ClosedRange<UInt64>, isTraced: Bool) -> Int32 {
  var occurred: Set<AutoscalerSimulation.Occurrence> = []
  var failed: Int = 0
  for seed in seeds where failed < 20 {
    let simulation: AutoscalerSimulation = AutoscalerSimulation(seed: seed, trace: isTraced ? { print($0) } : nil)
    simulation.run()
    occurred.formUnion(simulation.occurred)
    guard let failure = simulation.failure else { continue }
    print("seed \(seed) failed: \(failure)")
    failed += 1
  }
  let missing = seeds.count >= 500 ? AutoscalerSimulation.Occurrence.allCases.filter { !occurred.contains($0) } : []
  for what in missing { print("never happened: \(what)") }
  print("\(seeds.count) seeds, \(failed) failed")
  return failed == 0 && missing.isEmpty ? 0 : 1
}
