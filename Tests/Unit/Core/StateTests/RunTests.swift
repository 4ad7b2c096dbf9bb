import Codec
import Model
import Testing

@testable import State

@Suite struct RunTests {
  private var cluster = Cluster()

  init() throws {
    try cluster.addNodes(1...2)
    try cluster.register(makeJob("web"))
    try cluster.place("web", 100...100, node: 1)
  }

  private mutating func record(
    _ outcome: RunOutcome, at seconds: Int64, allocation: UInt64 = 100, node: UInt64 = 1, logBytes: Int = 10
  ) throws {
    var run = TaskRun()
    (run.allocationID, run.task, run.outcome) = (identifier(allocation), "main", outcome.rawValue)
    (run.namespace, run.jobID) = ("forged", "forged")
    run.finishedAt = Timestamp(nanoseconds: seconds * 1_000_000_000)
    run.stdout = Blob([UInt8](repeating: 46, count: logBytes - 1) + [33])
    run.stderr = run.stdout
    var payload = RunRecording()
    (payload.nodeID, payload.runs) = (identifier(node), [run])
    try cluster.apply(.runRecording(payload))
  }

  private func runs(_ job: String = "web") -> [TaskRun] {
    cluster.state.reader.runs(ofJob: JobKey("default", job)).map(\.value)
  }

  @Test mutating func aRunIsStoredOnceAndOnlyForItsOwnNode() throws {
    try record(.failed, at: 1, logBytes: 100_000)
    try record(.failed, at: 1)
    try record(.failed, at: 2, node: 2)
    try record(.failed, at: 3, allocation: 101)
    let run = try #require(runs().first)
    #expect(runs().count == 1 && run.jobID == "web" && run.group == "web" && run.nodeName == "node-1")
    #expect(run.stdout.bytes.count == TaskRun.logBytes && run.stdout.bytes.last == 33)
  }

  @Test mutating func successesNeverEvictAFailure() throws {
    try record(.memoryLimit, at: 1)
    for second in Int64(2)...40 { try record(.succeeded, at: second, logBytes: TaskRun.logBytes) }
    #expect(runs().map { $0.finishedAt.nanoseconds / 1_000_000_000 } == [40, 39, 38, 37, 36, 35, 34, 1])
    let restored = try roundTrip(cluster.state, pieces: 1_000)
    #expect(restored.reader.runIndexes.bytes == runs().reduce(0) { $0 + $1.size })
  }

  @Test mutating func theOldestRunsGoWhenTheRegionIsFull() throws {
    for number in UInt64(1)...150 {
      try cluster.register(makeJob("job-\(number)"))
      try cluster.place("job-\(number)", 1_000 + number...1_000 + number, node: 1)
      for turn in Int64(0)..<7 {
        try record(.failed, at: Int64(number) * 10 + turn, allocation: 1_000 + number, logBytes: TaskRun.logBytes)
      }
    }
    #expect((RunBudget.region - 40_000...RunBudget.region).contains(cluster.state.reader.runIndexes.bytes))
    #expect(runs("job-1").isEmpty && runs("job-150").count == 7)
  }

  @Test mutating func runsOutliveGarbageCollectionButNotAPurge() throws {
    try record(.failed, at: 1)
    try cluster.report(100, .failed)
    var reaping = Reaping()
    reaping.allocations = [identifier(100)]
    try cluster.apply(.reaping(reaping))
    #expect(cluster.state.reader.allocation(identifier(100)) == nil && runs().count == 1)
    var purge = JobDeregistration()
    (purge.namespace, purge.jobID, purge.purge) = ("default", "web", true)
    try cluster.apply(.jobDeregistration(purge))
    #expect(runs().isEmpty && cluster.state.reader.runIndexes.bytes == 0)
  }
}
