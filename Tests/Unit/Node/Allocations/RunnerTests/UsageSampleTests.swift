import Codec
import Isolation
import Model
import Testing

@testable import Runner

@Suite struct UsageSampleTests {
  private func usage(diskWaitMicroseconds waited: UInt64) -> ResourceUsage {
    var before = UsageSample(id: "a", at: Timestamp(nanoseconds: 0), statistics: CgroupStatistics())
    before.statistics.ioPressureMicroseconds = 1_000_000

    var after = before
    after.at = before.at + .seconds(2)
    after.statistics.ioPressureMicroseconds += waited
    after.statistics.throttledNanoseconds = 1_000_000_000
    return after.usage(since: before, startedAt: before.at, coreMHz: 1_000)
  }

  @Test func pressureIsAShareOfTheTimeAndIsLeftOutWhereNoneIsCounted() {
    let pressure = usage(diskWaitMicroseconds: 500_000).pressure
    #expect(pressure.mapValues(\.percent) == ["disk": 25, "throttled": 50])
    #expect(pressure["disk"]?.time == 1_500_000_000)
  }

  @Test func anAllocationHasTheHighestPressureOfItsTasks() {
    var sum = UsageSum()
    sum.add(usage(diskWaitMicroseconds: 9_000_000))
    sum.add(usage(diskWaitMicroseconds: 500_000))
    #expect(sum.total.pressure.mapValues(\.percent) == ["disk": 100, "throttled": 50])
  }
}
