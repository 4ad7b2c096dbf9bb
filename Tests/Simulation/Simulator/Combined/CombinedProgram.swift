import Glibc
import Linux
import Promises

/// `serai-sim --combined`.
struct CombinedProgram {
  /// Counts as the only failure. Each scenario that breaks it is shrunk.
  var rule: Rule?
  var isTraced: Bool = false
  var isVerbose: Bool = false
  /// Stored scenarios, which are played instead of seeds.
  var files: [String] = []
  /// Whether scenarios are only printed, as they would be stored.
  var onlyPrints: Bool = false

  private var pairs: FeaturePairs = .init()
  private var namesByRule: [Rule: [String]] = [:]
  private var excuseCounts: [Excuse: Int] = [:]
  private var played: Int = 0
  private var failed: Int = 0

  /// - Returns: the exit status.
  mutating func run(_ seeds: ClosedRange<UInt64>) -> Int32 {
    for file in files {
      do {
        play(try StoredScenario(text: Files.readText(file)), named: file)
      } catch {
        print("failed to read the scenario \(file): \(error)")
        return 2
      }
    }

    for seed in seeds where files.isEmpty {
      var stored = StoredScenario()
      stored.seed = seed
      stored.scenario = Scenario(seed: seed)
      play(stored, named: "seed \(seed)")
    }

    if rule == nil, !onlyPrints { printSummary() }
    return failed == 0 ? 0 : 1
  }

  private mutating func play(_ stored: StoredScenario, named name: String) {
    if onlyPrints { return print(stored.text, terminator: "") }
    defer { fflush(nil) }

    let run = CombinedRun(stored.scenario, seed: stored.seed, trace: isTraced && rule == nil ? { print($0) } : nil)
    played += 1
    if isVerbose, !files.isEmpty { print("\(name) ends with: \(run.outcome)") }
    if files.isEmpty, rule == nil { pairs.add(run.history) }
    for excuse in run.history.usedExcuses { excuseCounts[excuse, default: 0] += 1 }

    for violation in run.violations where namesByRule[violation.rule]?.last != name {
      namesByRule[violation.rule, default: []].append(name)
      if isVerbose { print("\(name): \(violation)") }
    }

    guard let violation = run.violations.first(where: { rule == nil || $0.rule == rule }) else {
      return
    }
    failed += 1
    if rule == nil { print("\(name) failed: \(violation)") } else { printShrunk(stored, for: violation) }
  }

  /// Prints the fewest steps that still break a rule, as a file for the folder of regressions.
  private func printShrunk(_ stored: StoredScenario, for first: Violation) {
    var violation = first
    var small = stored.shrunk { candidate in
      let found = CombinedRun(candidate.scenario, seed: candidate.seed).violations.first { $0.rule == first.rule }
      violation = found ?? violation
      return found != nil
    }

    if small.note.isEmpty { small.note = violation.text }
    if isTraced { _ = CombinedRun(small.scenario, seed: small.seed) { print($0) } }
    print(small.text, terminator: "")
  }

  private func printSummary() {
    print("\(played) scenarios, \(failed) failed")
    for rule in Rule.allCases {
      guard let names = namesByRule[rule] else { continue }
      print(
        "FAILURE of property \(rule.property): \(rule) in \(names.count), first \(names.prefix(5).joined(separator: ", "))"
      )
    }
    if failed > 0 { print("to shrink one: serai-sim --combined --seed N --rule NAME [--trace]") }

    guard played > 1 else { return }
    let counts = Excuse.allCases.map { "\($0) \(excuseCounts[$0, default: 0])" }
    print("scenarios in which each excuse applied: " + counts.joined(separator: ", "))
    if files.isEmpty { print(pairs.report) }
  }
}
