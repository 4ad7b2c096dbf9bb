import Codec
import Explain
import Model
import Scheduler
import State
import Testing

/// A dry run that nobody waits for ends early.
@Suite struct StoppedRunTests {
  /// True from the sixth question on.
  private func afterFive() -> () -> Bool {
    var asked = 0
    return {
      asked += 1
      return asked > 5
    }
  }

  @Test(arguments: [JobType.service, .system])
  func aPlanPlacesNoMore(type: JobType) throws {
    var cluster = Cluster()
    try cluster.addNodes(20)
    let job = makeJob("a", count: type == .system ? 1 : 20) { $0.type = type }
    let whole = try cluster.plan(job)
    let stopped = try cluster.plan(job, shouldStop: afterFive())
    #expect(whole.plan.placements.count == 20)
    #expect((1...5).contains(stopped.plan.placements.count))
  }

  @Test func anExplanationLooksAtNoMoreNodes() throws {
    var cluster = Cluster()
    try cluster.addNodes(20)
    try cluster.run(makeJob("a", cpu: 1_000_000))
    func groups(_ shouldStop: () -> Bool) -> Int? {
      PlacementExplanation.explain(
        JobKey("default", "a"), cluster.waits, shouldStop: shouldStop
      )?.groups.count
    }
    #expect(groups { false } == 1)
    #expect(groups(afterFive()) == 0)
  }
}
