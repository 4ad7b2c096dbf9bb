import Codec
import Lifecycle
import Model
import TestJobfiles
import Testing
import Workload

@Suite struct RoutedShutdownTests {
  private func groupDelay(
    tags: [String] = ["traefik.enable=true"], group: Nanoseconds? = nil, task own: Nanoseconds = .zero,
    isHurried: Bool = false
  ) throws -> Nanoseconds {
    var (task, service) = (makeTask(script: "true"), Service())
    service.tags = tags
    (task.services, task.shutdownDelay) = ([service], own)
    let allocation = makeAllocation(tasks: [task]) { job, allocation in
      job.taskGroups[0].shutdownDelay = group
      allocation.desiredTransition.noShutdownDelay = isHurried
    }
    return try AllocationPlan(allocation).settings(of: task, maxKillTimeout: .seconds(30)).groupShutdownDelay
  }

  @Test func aRoutedGroupWaitsFiveSecondsInAllUnlessItIsToldOtherwise() throws {
    #expect(try groupDelay() == .seconds(5))
    #expect(try groupDelay(task: .seconds(2)) == .seconds(3))
    #expect(try groupDelay(task: .seconds(9)) == .zero)
    #expect(try groupDelay(group: .zero) == .zero)
    #expect(try groupDelay(isHurried: true) == .zero)
    #expect(try groupDelay(tags: ["web"]) == .zero)
    #expect(try groupDelay(tags: ["traefik.enable=false", "traefik.http.routers.web.tls"]) == .zero)
  }
}
