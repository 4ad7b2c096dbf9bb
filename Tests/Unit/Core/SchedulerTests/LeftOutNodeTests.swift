import Codec
import Model
import State
import Testing

@testable import Scheduler

/// A system job's failures are blamed on their nodes, or on its version.
@Suite struct LeftOutNodeTests {
  /// Deploys a version as far as it gets.
  /// - Parameter hasEnded: whether a failure ends its allocation, or only fails its check.
  private func deploy(_ release: String, in web: inout ServingCluster, hasEnded: Bool, fails: (Identifier) -> Bool)
    throws
  {
    try web.run(ServingCluster.job(release, type: .system))

    for _ in 0..<6 {
      try web.prepare()
      for old in web.cluster.allocations("web") where old.isServerTerminal && !old.isClientTerminal {
        try web.cluster.report(old.id, .complete)
      }
      for new in web.live where new.group?.tasks[0].env["RELEASE"] == release && new.deploymentStatus?.healthy == nil {
        if !fails(new.nodeID) {
          try web.report(new, healthy: true)
        } else if hasEnded {
          try web.cluster.report(new.id, .failed, healthy: false)
        } else {
          try web.report(new, passes: false, healthy: false)
        }
      }
      try web.evaluate()
    }
    if web.cluster.deployment("web")?.status == .running { try web.cluster.setDeployment(of: "web", .failed) }
  }

  @Test(arguments: [true, false], [2, 5]) func aNodeThatACandidateBrokeCountsUntilItIsClosed(
    hasEnded: Bool, nodes: Int
  )
    throws
  {
    var web = try ServingCluster(ServingCluster.job("a", type: .system), nodes: nodes)
    let first = web.live.map(\.nodeID).min()

    try deploy("b", in: &web, hasEnded: hasEnded) { $0 == first }
    #expect(web.releases.count { $0 == "a" } == nodes - 1)

    try deploy("b2", in: &web, hasEnded: hasEnded) { $0 == first }
    #expect(web.cluster.deployment("web")?.status == .failed && web.releases.count { $0 == "a" } == nodes - 1)

    try deploy("a", in: &web, hasEnded: hasEnded) { $0 == first }

    try deploy("c", in: &web, hasEnded: hasEnded) { $0 == first }
    #expect(web.cluster.deployment("web")?.status == .failed && web.releases.count { $0 == "a" } == nodes - 1)

    try web.beginDrain(try #require(first))
    try deploy("d", in: &web, hasEnded: hasEnded) { $0 == first }
    #expect(web.cluster.deployment("web")?.status == .successful && web.releases.count { $0 == "d" } == nodes - 1)
  }

  /// - Parameter facts: if the bad version has reached no other node, the revert updates those in place, and gets their old value.
  @Test(arguments: [true, false], [(true, true), (true, false), (false, true)])
  func aRevertThatStartedWithAnUntriedValueBlamesNoNode(
    hasEnded: Bool, facts: (valueComesFirst: Bool, reachesOthers: Bool)
  ) throws {
    let (valueComesFirst, reachesOthers) = facts
    var web = try ServingCluster(ServingCluster.job("a", type: .system), nodes: 5)
    let broken = reachesOthers ? web.live.map(\.nodeID).max() : web.live.map(\.nodeID).min()
    try deploy("b", in: &web, hasEnded: hasEnded) { $0 == broken }
    let serving = web.live.filter { $0.nodeID != broken }
    try #require(serving.map(\.version) == Array(repeating: reachesOthers ? 1 : 0, count: 4))
    func setValue() throws {
      for allocation in serving {
        try web.report(allocation) {
          $0.condition?.templates = TemplateStatus()
          $0.condition?.templates?.waiting = [SourceChange(template: "env", source: "variable", mark: 1)]
        }
      }
    }

    if valueComesFirst { try setValue() }
    try deploy("a", in: &web, hasEnded: hasEnded) { _ in true }
    try web.evaluate()
    if !valueComesFirst { try setValue() }

    let step = RestartStep(of: try #require(web.stored), among: serving.map(\.id), size: 1, web.cluster.reader)
    #expect(step.batch.isEmpty == reachesOthers)
  }

  @Test func aValueThatIsReportedAfterTheRevertHasBegunIsUntriedToo() throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    let broken = try #require(web.live.map(\.nodeID).max())
    try deploy("b", in: &web, hasEnded: false) { $0 == broken }
    try web.run(ServingCluster.job("a", type: .system))

    for allocation in web.live where allocation.nodeID != broken {
      try web.report(allocation) {
        $0.condition?.templates = TemplateStatus()
        $0.condition?.templates?.waiting = [SourceChange(template: "env", source: "variable", mark: 1)]
        $0.condition?.templates?.request = 1
      }
    }
    try deploy("a", in: &web, hasEnded: false) { _ in true }
    try web.evaluate()

    #expect(web.live.allSatisfy { !$0.hasTemplateTurn })
    let progress = TemplateRollouts.progress(inGroup: "web", of: JobKey("default", "web"), web.live, web.cluster.reader)
    #expect(progress?.text.contains("if the fault is its node's, drain") == true)

    try web.beginDrain(broken)
    for allocation in web.live where allocation.nodeID == broken { try web.cluster.report(allocation.id, .failed) }
    #expect(try web.orderTemplates() == [.take])
  }

  @Test(arguments: [true, false]) func badVersionsTakeOnlyOneNode(hasEnded: Bool) throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system), nodes: 5)
    for release in ["b", "c", "d", "e"] { try deploy(release, in: &web, hasEnded: hasEnded) { _ in true } }

    let serving = web.live.filter { $0.job.value.version == 0 }.map(\.id)
    #expect(serving.count == 4)
    #expect(RestartStep(of: try #require(web.stored), among: serving, size: 1, web.cluster.reader).batch.isEmpty)

    try deploy("good", in: &web, hasEnded: hasEnded) { _ in false }
    #expect(web.releases == Array(repeating: "good", count: 5))
  }

  @Test(arguments: [true, false])
  func aBadVersionBesideABadNodeFreezesNothing(hasEnded: Bool) throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system), nodes: 4)
    let first = try #require(web.live.min { $0.nodeID < $1.nodeID })

    try web.report(first, passes: false, healthy: false)
    try deploy("bad", in: &web, hasEnded: hasEnded) { _ in true }

    try deploy("c", in: &web, hasEnded: hasEnded) { $0 == first.nodeID }
    #expect(web.cluster.deployment("web")?.status == .successful)
    #expect(web.releases.allSatisfy { $0 == "c" })
  }

  @Test(arguments: [true, false]) func severalNodesAreBadIfTheirVersionWorksOnAnother(hasEnded: Bool) throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    for sick in web.live where sick.nodeID != identifier(3) { try web.report(sick, passes: false, healthy: false) }

    try deploy("b", in: &web, hasEnded: hasEnded) { $0 != identifier(3) }
    #expect(web.cluster.deployment("web")?.status == .successful)
    #expect(web.releases.allSatisfy { $0 == "b" })
  }

  @Test func aVersionHasToProveItselfOnABadNodeIfTheOthersAreIneligible() throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system), nodes: 2)
    let old = web.live
    try web.report(old[0], passes: false, healthy: false)

    var closure = NodeEligibilityUpdate()
    closure.node = old[1].nodeID
    closure.eligibility = .ineligible
    try web.cluster.apply(.nodeEligibilityUpdate(closure))

    try deploy("b", in: &web, hasEnded: false) { _ in true }
    #expect(web.cluster.deployment("web")?.status == .failed)
    try deploy("c", in: &web, hasEnded: false) { _ in false }
    #expect(web.cluster.deployment("web")?.status == .successful)
  }

  @Test(arguments: [true, false]) func closingTheNodeOfAFailedCandidateReleasesTheDeployment(isLost: Bool) throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    try web.run(ServingCluster.job("b", type: .system))
    try web.prepare()

    // The second failure has a delay.
    let node = try #require(web.live.first { $0.version == 1 }).nodeID
    for _ in 0..<2 {
      try web.cluster.report(try #require(web.live.first { $0.nodeID == node }).id, .failed, healthy: false)
      try web.evaluate()
    }
    #expect(web.releases == ["a", "a"])

    if isLost { try web.cluster.setStatus(node, .down) } else { try web.beginDrain(node) }
    try web.settle()
    #expect(web.releases == ["b", "b"] && web.cluster.deployment("web")?.status == .successful)
  }

  private func value(_ mark: Int) -> [SourceChange] { [SourceChange(template: "t", source: "s", mark: mark)] }

  private func report(
    _ allocation: StoredAllocation, passes: Bool = true, in web: inout ServingCluster,
    _ fill: (inout TemplateStatus) -> Void
  ) throws {
    var status = TemplateStatus()
    fill(&status)
    try web.report(allocation, passes: passes) { $0.condition?.templates = status }
  }

  /// Has allocations ask for a turn with a value, and returns the verdicts.
  private func offer(_ mark: Int, to asking: [StoredAllocation], passes: Bool = true, in web: inout ServingCluster)
    throws
    -> [TemplateOrder.Verdict]
  {
    for allocation in asking {
      try report(allocation, passes: passes, in: &web) {
        $0.waiting = value(mark)
        $0.request = UInt64(mark)
      }
    }

    return try web.orderTemplates()
  }

  @Test func aSickNodeStaysLeftOutWhenItTakesTheNextValueByItself() throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    let all = web.live
    #expect(try offer(1, to: [all[0]], passes: false, in: &web) == [.take])

    try report(all[0], passes: false, in: &web) {
      $0.phase = .broken
      $0.taken = value(2)
      $0.failed = value(1) + value(2)
    }
    #expect(try offer(2, to: Array(all[1...]), in: &web) == [.take])
  }

  @Test(arguments: [true, false]) func badValuesTakeOnlyOneNode(isBrokenByValue: Bool) throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    let all = web.live
    let others = Array(all[1...])

    if isBrokenByValue {
      try #require(try offer(1, to: [all[0]], in: &web) == [.take])
      try report(all[0], passes: false, in: &web) { $0.failed = value(1) }
      try web.evaluate()
    }
    try web.cluster.report(all[0].id, .failed)
    try web.evaluate()
    try web.cluster.report(try #require(web.live.first { $0.nodeID == all[0].nodeID }).id, .failed)
    try web.evaluate()
    #expect(try offer(1, to: others, in: &web) == (isBrokenByValue ? [.halt, .halt] : [.take]))

    if isBrokenByValue { #expect(try offer(2, to: others, in: &web) == [.wait, .wait]) }
  }

  @Test func aNodeThatIsDownOnAnUnprovenVersionCounts() throws {
    var web = try ServingCluster(ServingCluster.job("a", type: .system))
    try web.run(ServingCluster.job("b", type: .system) { $0.update?.maxParallel = 3 })
    try web.prepare()
    let tried = web.live
    for allocation in tried[1...] { try web.report(allocation) }
    try web.cluster.report(tried[0].id, .failed, healthy: false)

    try web.run(ServingCluster.job("c", type: .system))
    #expect(web.cluster.deployment("web")?.taskGroups["web"]?.desiredTotal == 3)
  }
}
