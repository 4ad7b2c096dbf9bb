import Codec
import Model
import TestJobfiles
import Testing

@testable import Lifecycle

/// The `restart` block as its page of the job specification describes it: what follows when a task ends.
@Suite struct RestartBehaviourTests {
  enum Next: Equatable, Sendable {
    /// Started again after the delay, which may be up to a quarter longer.
    case again
    /// Started again when the next interval has begun: so many seconds later, and the delay.
    case nextInterval(Int64)
    case fails, finished
  }

  struct Row: Behaviour {
    let sentence: String
    let type: String
    let block: String
    /// Whether the task ends with success.
    let succeeds: Bool
    /// When it ends, in seconds since its first start, and what follows.
    let ends: [(at: Int64, next: Next)]
    let delay: Int64
    init(
      _ sentence: String, type: String = "service", _ block: String = "", succeeds: Bool = false, delay: Int64 = 15,
      ends: [(at: Int64, next: Next)]
    ) {
      (self.sentence, self.type, self.block, self.succeeds) = (sentence, type, block, succeeds)
      (self.ends, self.delay) = (ends, delay)
    }
  }

  static let rows = [
    Row(
      "a service is restarted twice in half an hour, 15 s after each end",
      ends: [(60, .again), (120, .again), (180, .fails)]),
    Row(
      "a service that ends well is restarted, too", succeeds: true, ends: [(60, .again), (120, .again), (180, .fails)]),
    Row(
      "a system job has the policy of a service", type: "system", ends: [(60, .again), (120, .again), (180, .fails)]),
    Row(
      "a batch task is restarted three times in a day", type: "batch",
      ends: [(3_600, .again), (7_200, .again), (10_800, .again), (80_000, .fails)]),
    Row("a batch task that ends well has done its work", type: "batch", succeeds: true, ends: [(60, .finished)]),
    Row(
      "the delay is the block's", "attempts = 2\ndelay = \"3s\"", delay: 3,
      ends: [(60, .again), (120, .again), (180, .fails)]),
    Row(
      "attempts within the interval, then the allocation fails",
      "attempts = 3\ninterval = \"10m\"\nmode = \"fail\"",
      ends: [(60, .again), (120, .again), (180, .again), (599, .fails)]),
    Row(
      "the interval begins when the task starts first", "attempts = 3\ninterval = \"10m\"\nmode = \"fail\"",
      ends: [(60, .again), (120, .again), (180, .again), (601, .again)]),
    Row(
      "mode = delay waits for the next interval", "attempts = 1\ninterval = \"10m\"\nmode = \"delay\"",
      ends: [(60, .again), (100, .nextInterval(500)), (620, .again)]),
    Row("no attempts and mode = fail switch it off", "attempts = 0\nmode = \"fail\"", ends: [(60, .fails)]),
    Row(
      "a task that runs for longer than the interval begins anew", "attempts = 1\ninterval = \"1m\"",
      ends: [(100, .again), (200, .again), (300, .again)]),
  ]

  @Test(arguments: rows) func aTaskEnds(_ row: Row) throws {
    let job = try Jobfile(type: row.type, task: row.block.isEmpty ? "" : "restart {\n\(row.block)\n}").parsed()
    var tracker = RestartTracker(
      policy: RestartTracker.Policy(job.taskGroups[0].tasks[0].restartPolicy), successEnds: row.type == "batch")
    let start = Timestamp(nanoseconds: 1_700_000_000_000_000_000)
    tracker.starts(now: start)
    for (at, next) in row.ends {
      let decision = tracker.taskEnded(exitedWell: row.succeeds, now: start + .seconds(at), jitter: 12_345_678_901)
      tracker.starts(now: start + .seconds(at))
      func isDelayed(_ after: Nanoseconds, by seconds: Int64) -> Bool {
        after >= .seconds(seconds + row.delay) && after < .seconds(seconds) + .milliseconds(row.delay * 1_250)
      }
      switch (decision, next) {
      case (.restart(let after, _), .again): #expect(isDelayed(after, by: 0), "at \(at) s: \(after)")
      case (.restart(let after, _), .nextInterval(let wait)):
        #expect(isDelayed(after, by: wait), "at \(at) s: \(after)")
      case (.fail, .fails), (.finished, .finished): break
      default: Issue.record("at \(at) s: \(decision), not \(next)")
      }
    }
  }
}
