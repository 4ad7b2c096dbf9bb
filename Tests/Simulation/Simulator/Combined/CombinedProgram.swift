import Glibc
import Promises

/// `serai-sim --combined`.
/// - Parameter rule: counts as the only failure, known or not; nil for all that are not known.
/// - Returns: the exit status.
func runCombinedSimulations(_ seeds: ClosedRange<UInt64>, explaining rule: Rule?, isTraced: Bool, isVerbose: Bool)
  -> Int32
{
  var pairs: FeaturePairs = .init()
  var seedsByRule: [Rule: [UInt64]] = [:]
  var failed: Int = 0

  for seed in seeds {
    let run: CombinedRun = .init(Scenario(seed: seed), seed: seed, trace: isTraced && rule == nil ? { print($0) } : nil)
    pairs.add(run.history)
    for violation in run.violations where seedsByRule[violation.rule]?.last != seed {
      seedsByRule[violation.rule, default: []].append(seed)
      if isVerbose { print("seed \(seed): \(violation)") }
    }

    let violation: Violation? = run.violations.first { rule == nil ? !$0.isKnownFailure : $0.rule == rule }
    guard let failure = run.failure ?? violation?.description else { continue }
    failed += 1
    print("seed \(seed) failed: \(failure)")
    if let violation, rule != nil { explain(violation.rule, seed: seed, isTraced: isTraced) }
    fflush(nil)
  }

  print("\(seeds.count) seeds, \(failed) failed")
  for rule in Rule.allCases {
    guard let found = seedsByRule[rule] else { continue }
    let kind: String = Rule.knownFailures.contains(rule) ? "known failure" : "FAILURE"
    print("\(kind) of promise \(rule.promise): \(rule) in \(found.count) seeds, first \(Array(found.prefix(8)))")
  }
  if failed > 0, rule == nil { print("to shrink one: serai-sim --combined --seed N --rule NAME [--trace]") }
  if seeds.count > 1, rule == nil { print(pairs.report) }
  return failed == 0 ? 0 : 1
}

/// Prints the fewest steps of a seed's scenario that still break a rule.
private func explain(_ rule: Rule, seed: UInt64, isTraced: Bool) {
  let small: Scenario = Scenario(seed: seed).shrunk {
    CombinedRun($0, seed: seed).violations.contains { $0.rule == rule }
  }
  let cluster: ClusterShape = small.cluster
  print(
    "  \(cluster.nodes) nodes, quota \(cluster.quota), preemption \(cluster.preempts), \(cluster.trackedVersions) versions"
  )
  print(
    "  volume on nodes \(cluster.volumeNodes), containers on \(cluster.containerNodes), GPUs on \(cluster.gpuNodes)")
  for step in small.steps { print("    \(step)") }

  let run: CombinedRun = .init(small, seed: seed, trace: isTraced ? { print($0) } : nil)
  if let violation = run.violations.first(where: { $0.rule == rule }) { print("  \(violation)") }
}
