import Glibc
import Promises

/// `serai-sim`: runs simulations and says what failed. Exit status 0: nothing; 1: something; 2: wrong arguments.
public func runSimulations(_ arguments: [String]) -> Int32 {
  var seeds: ClosedRange<UInt64> = 1...100
  var isTraced = false
  var hasMessages = false
  var shellBug: ShellBug?
  var isBugHunt = false
  var isAutoscaler: Bool = false
  var isCombined: Bool = false
  var combined = CombinedProgram()
  var isUntilFirst = false
  var family = Family.cluster
  var duration = UInt64.max
  var rest = arguments.dropFirst()
  while let argument = rest.popFirst() {
    switch argument {
    case "scenario": return TourCommands.printScenario(rest) ?? usage()
    case "check": return TourCommands.check(rest) ?? usage()
    case "--combined": isCombined = true
    case "search": return runSearches(Array(rest)) ?? usage()
    case "--verbose": combined.isVerbose = true
    case "--print": combined.onlyPrints = true
    case _ where isCombined && !argument.hasPrefix("-"): combined.files.append(argument)
    case "--rule":
      combined.rule = rest.popFirst().flatMap(Rule.init)
      if combined.rule == nil { return usage() }
    case "--seed":
      guard let seed = rest.popFirst().flatMap({ UInt64($0) }) else { return usage() }
      seeds = seed...seed
    case "--seeds":
      let parts = rest.popFirst()?.split(separator: ".") ?? []
      guard parts.count == 2, let first = UInt64(parts[0]), let last = UInt64(parts[1]), first <= last else {
        return usage()
      }
      seeds = first...last
    case "--seconds":
      guard let seconds = rest.popFirst().flatMap({ UInt8($0) }), seconds > 0 else { return usage() }
      duration = UInt64(seconds) * 1_000_000_000
    case "--trace": isTraced = true
    case "--messages":
      isTraced = true
      hasMessages = true
    case "--bug":
      shellBug = rest.popFirst().flatMap(ShellBug.init)
      if shellBug == nil { return usage() }
    case "--bugs": isBugHunt = true
    case "--cluster": family = .cluster
    case "--rollouts": family = .rollouts
    case "--quotas": family = .quotas
    case "--registers": family = .registers
    case "--elections": family = .elections
    case "--minority": family = .minority
    case "--autoscaler": isAutoscaler = true
    case "--until-first": isUntilFirst = true
    default: return usage()
    }
  }
  if isCombined {
    guard !isBugHunt, shellBug == nil, duration == .max else { return usage() }
    combined.isTraced = isTraced
    return combined.run(seeds)
  }
  if combined.rule != nil || combined.isVerbose || combined.onlyPrints { return usage() }
  if isAutoscaler {
    guard !isBugHunt, shellBug == nil, duration == .max else { return usage() }
    return runAutoscalerSimulations(seeds, isTraced: isTraced)
  }
  if isBugHunt { return huntBugs(upTo: seeds.count == 100 ? 5_000 : seeds.upperBound) }
  if isUntilFirst { return untilFirstFailure(seeds, bug: shellBug, family) }
  return run(seeds, bug: shellBug, family, within: duration, isTraced: isTraced, hasMessages: hasMessages)
}

private func usage() -> Int32 {
  print(
    """
    Usage: serai-sim [--cluster | --rollouts | --quotas | --registers | --elections | --minority | --autoscaler] [--seed N | --seeds A..B]
                     [--seconds S] [--trace] [--messages] [--bug NAME | --bugs]
           serai-sim --combined [--seed N | --seeds A..B | FILE...] [--rule NAME] [--trace] [--verbose] [--print]
           serai-sim search DEPTH [rolling | canary | autoRevert | system | systemCanary [NODES]]
           serai-sim scenario [--seed N] [--seconds S] [--nodes N] [--program PATH] [--without FEATURE,...]
                              [--agents serai|nomad]
           serai-sim check HISTORY [--unsettled]
      --combined    all features together, checked against the promises
      --rule NAME   shrink every scenario that breaks this rule
      --verbose     print each rule that a seed breaks
      --print       print the scenarios in the form of such a FILE, without playing them
      search        try every history of DEPTH events on one to three nodes
      scenario      print a scenario of --combined and its jobs as JSON, for the tour
      check         judge a tour's history; exits with 3 if it only has not settled, which --unsettled allows
      --cluster     whole servers, worker nodes and jobs; this unless another is named
      --registers   consensus alone, with a few registers: more faults in less time
      --elections   registers, and one disturbed election after the other
      --rollouts    clusters whose nodes prepare standbys and take turns with a changing configuration
      --quotas      the same under a quota
      --minority    registers, and only servers that the others can do without are in trouble
      --autoscaler  scaling policies under changing leaders; takes --seed, --seeds and --trace
      --seed N      one run
      --seeds A..B  the runs from A to B; 1..100 without
      --seconds S   faults end after S simulated seconds, instead of 20 in clusters and 8 with registers
      --trace       print everything that happens but messages
      --messages    these too
      --bug NAME    with a deliberate mistake
      --bugs        each deliberate mistake in turn, with more and more seeds until it is caught
    """)
  return 2
}

private func run(
  _ seeds: ClosedRange<UInt64>, bug: ShellBug?, _ family: Family, within duration: UInt64, isTraced: Bool,
  hasMessages: Bool
) -> Int32 {
  let began = seconds()
  var events = 0
  var simulated: UInt64 = 0
  var acknowledged = 0
  var elections = 0
  var changes = 0
  var installed = 0
  var undecided = 0
  var quarantined = 0
  var coverage = Coverage()
  var gaps: [UInt64] = []
  var failed: [UInt64] = []
  for seed in seeds {
    var plan = Plan(family, seed: seed)
    plan.shorten(to: duration)
    let simulator = Simulator(plan, bug: bug, trace: isTraced ? { print($0) } : nil)
    simulator.noteMessages = hasMessages
    let result = simulator.run()
    events += result.events
    simulated += result.time
    acknowledged += result.acknowledged
    elections += result.elections
    changes += result.changes
    installed += result.snapshotsInstalled
    quarantined += result.quarantined
    coverage.add(result.coverage)
    gaps += result.leaderless
    if result.isUndecided { undecided += 1 }
    if let failure = result.failure {
      failed.append(seed)
      print("seed \(seed) failed: \(failure)")
      if failed.count == 1 { explain(plan, bug) }
      fflush(nil)
      if failed.count >= 20 { break }
    }
  }
  let took = seconds() - began
  gaps.sort()
  func gap(_ thousandths: Int) -> UInt64 {
    gaps.isEmpty ? 0 : gaps[min(gaps.count - 1, gaps.count * thousandths / 1000)] / 1_000_000
  }
  print(
    "\(seeds.count) seeds, \(failed.count) failed, \(undecided) undecided: \(simulated / 3_600_000_000_000) h "
      + "\(simulated / 60_000_000_000 % 60) min simulated in \(Int(took)) s of one core, \(events) events, "
      + "\(Int(Double(events) / max(took, 0.001))) events/s")
  print(
    "\(acknowledged) operations acknowledged, \(elections) elections, \(changes) changes of members, \(installed) snapshots "
      + "installed, \(quarantined) servers in quarantine; without a leader p50 \(gap(500)) ms, p99 \(gap(990)) ms")
  print(Occurrence.allCases.map { "\($0) \(coverage[$0])" }.joined(separator: ", "))
  let missing = seeds.count >= 500 && bug == nil && duration == .max ? coverage.missing(from: family) : []
  for what in missing { print("never happened: \(what)") }
  return failed.isEmpty && missing.isEmpty ? 0 : 1
}

/// The shortest way to the failure that can be found.
private func explain(_ plan: Plan, _ bug: ShellBug?) {
  let small = Simulator.shrink(plan, bug: bug)
  print(
    "  shrunk to \(small.faults.count) of \(plan.faults.count) faults, \(small.clients) clients, lost \(small.lost), "
      + "doubled \(small.doubled), late \(small.late):")
  for fault in small.faults { print("    \(fault.at / 1_000_000) ms  \(fault.fault)") }
  var lines: [String] = []
  let result = Simulator(small, bug: bug, trace: { lines.append($0) }).run()
  for line in lines.suffix(25) { print("    \(line)") }
  print("  \(result.failure ?? "no failure")")
}

/// For every deliberate mistake the first seed that finds it. Each is run by a process of its own, because a mistake may
/// also be found by a trap of the core.
private func huntBugs(upTo last: UInt64) -> Int32 {
  var missed = 0
  for bug in ShellBug.allCases {
    let (seed, failure) = firstFailure(of: bug, upTo: last)
    if let failure {
      print("\(bug): caught after \(seed) seeds: \(failure)")
    } else {
      print("\(bug): NOT caught in \(last) seeds")
    }
    fflush(nil)
    if failure == nil { missed += 1 }
  }
  return missed == 0 ? 0 : 1
}

private func firstFailure(of bug: ShellBug, upTo last: UInt64) -> (seed: UInt64, failure: String?) {
  let command =
    "SWIFT_BACKTRACE=enable=no /proc/\(getpid())/exe --\(bug.family) --seeds 1..\(last) --bug \(bug) --until-first 2>&1"
  guard let pipe = popen(command, "r") else { return (0, "can't run \(command)") }
  var seed: UInt64 = 0
  var failure: String?
  var line = [CChar](repeating: 0, count: 1024)
  while fgets(&line, Int32(line.count), pipe) != nil {
    let text = String(decoding: line.prefix { $0 != 0 && $0 != 10 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    if text.hasPrefix("seed "), let number = UInt64(text.dropFirst(5)) { seed = number }
    if text.hasPrefix("failed: ") { failure = String(text.dropFirst(8).prefix(140)) }
  }
  let status = pclose(pipe)
  if failure == nil, status != 0 { failure = "the core trapped" }
  return (seed, failure)
}

/// The child's side of the hunt.
private func untilFirstFailure(_ seeds: ClosedRange<UInt64>, bug: ShellBug?, _ family: Family) -> Int32 {
  for seed in seeds {
    print("seed \(seed)")
    fflush(nil)
    let plan = Plan(family, seed: seed)
    if let failure = Simulator(plan, bug: bug).run().failure {
      print("failed: \(failure)")
      return 1
    }
  }
  return 0
}

/// Of the processor, so that what else runs on the machine does not matter.
private func seconds() -> Double {
  var time = timespec()
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time)
  return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
}
