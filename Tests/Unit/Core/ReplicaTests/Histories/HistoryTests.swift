import Codec
import Model
import Scheduler
import State
import TestKit
import Testing

@testable import Replica

/// Generated histories of a whole cluster: jobs of every type that ask for everything there is, clients that fail, lag and
/// are cut off, drains, pauses, changes of the leader. At no moment has a node more than it can, in the state as on its
/// machine; in the end everything runs that can. A history that goes wrong is made smaller before it is shown.
@Suite struct HistoryTests {
  static let seeds = Sample.seeds(8, of: 60)

  @Test(arguments: seeds) func everythingThatCanRunsInTheEnd(seed: Int) {
    var random = RandomBits(seed: UInt64(seed) &* 104_729)
    let steps = (0..<40).map { _ in
      HistoryStep(kind: HistoryStep.Kind.allCases.randomElement(using: &random) ?? .wait, seed: random.next())
    }
    guard let found = Self.play(steps, seed).violations.first else { return }
    var smallest = steps
    var size = smallest.count / 2
    while size > 0 {
      var start = 0
      while start < smallest.count {
        var fewer = smallest
        fewer.removeSubrange(start..<min(start + size, fewer.count))
        if Self.play(fewer, seed).violations.isEmpty { start += size } else { smallest = fewer }
      }
      size /= 2
    }
    let last = Self.play(smallest, seed, keepsStory: true)
    Issue.record(
      "seed \(seed): \(last.violations.first ?? found)\n\(smallest.count) steps are enough:\n\(last.story.lines.joined(separator: "\n"))"
    )
  }

  private static func play(_ steps: [HistoryStep], _ seed: Int, keepsStory: Bool = false) -> PlayedCluster {
    var cluster = PlayedCluster.drawn(seed: UInt64(seed))
    cluster.keepsStory = keepsStory
    for step in steps where cluster.violations.isEmpty { cluster.take(step) }
    if cluster.violations.isEmpty { cluster.comeToRest() }
    return cluster
  }
}
