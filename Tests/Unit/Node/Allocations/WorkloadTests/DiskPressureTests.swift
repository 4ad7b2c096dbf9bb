import Testing

@testable import Workload

/// Which allocation is stopped on a file system of 1,000 units, which is nearly full below 50.
@Suite struct DiskPressureTests {
  private func disk(free: UInt64) -> DiskPressure { DiskPressure(total: 1000, free: free, largestMargin: 500) }

  /// An allocation whose excess has gone from one figure to another, since `free` was last measured.
  private func share(_ before: UInt64, _ now: UInt64, since free: UInt64) -> DiskPressure.Share {
    var share = DiskPressure.Share()
    share.record(excess: before, under: disk(free: free))
    share.record(excess: now, under: disk(free: 0))
    return share
  }

  @Test func nobodyIsStoppedWhileThereIsRoom() {
    #expect(disk(free: 50).culprit(among: ["a": share(0, 900, since: 950)]) == nil)
    #expect(DiskPressure(total: 0, free: 0, largestMargin: 500).culprit(among: ["a": share(0, 9, since: 950)]) == nil)
  }

  @Test func theOneThatGrowsIsStoppedAndNotALargerOneThatDoesNot() {
    let shares = ["steady": share(300, 300, since: 200), "runaway": share(0, 190, since: 200)]
    #expect(disk(free: 10).culprit(among: shares) == "runaway")
  }

  @Test func nobodyIsStoppedForWhatOthersHaveWritten() {
    #expect(disk(free: 0).culprit(among: ["a": share(100, 110, since: 600)]) == nil)
    #expect(disk(free: 45).culprit(among: ["a": share(0, 10, since: 55)]) == nil)
  }

  @Test func withoutAHistoryOnlyTheGreaterPartOfTheDiskIsACause() {
    #expect(disk(free: 0).culprit(among: ["a": share(600, 600, since: 0), "b": share(9, 9, since: 0)]) == "a")
    #expect(disk(free: 0).culprit(among: ["a": share(200, 200, since: 0)]) == nil)
  }

  @Test(
    arguments: [(300, 200, true), (205, 200, false), (900, 300, false), (100, 100, false), (50, 100, false)]
      as [(UInt64, UInt64, Bool)])
  func onlyAFastLossOfTheLastQuarterIsRunningOut(before: UInt64, now: UInt64, isRunningOut: Bool) {
    #expect(disk(free: now).isRunningOut(since: disk(free: before), elapsed: .milliseconds(100)) == isRunningOut)
  }

  /// The free room has gone from 400 to 200.
  @Test(
    arguments: [(0, 200, true), (100, 170, true), (300, 300, false), (300, 310, false), (0, 60, false), (0, 0, false)]
      as [(UInt64, UInt64, Bool)])
  func aRunawayHasTakenTheRoomBeyondItsSize(before: UInt64, now: UInt64, isRunaway: Bool) {
    var share = DiskPressure.Share()
    share.record(excess: before, under: disk(free: 400))
    #expect(!share.isRunaway)
    share.record(excess: now, under: disk(free: 200))
    #expect(share.isRunaway == isRunaway)
  }

  @Test func theLessIsFreeTheSoonerItIsReadAgain() {
    func pause(free: UInt64, lost: UInt64) -> Duration {
      let earlier = DiskPressure(total: 1 << 40, free: free + lost, largestMargin: 0)
      return DiskPressure(total: 1 << 40, free: free, largestMargin: 0).safePause(since: earlier)
    }
    #expect(pause(free: 1 << 39, lost: 1 << 30) == .seconds(2))
    #expect(pause(free: 2_000_000_000, lost: 0) == .milliseconds(500))
    #expect(pause(free: 0, lost: 1 << 30) == .milliseconds(10))
    #expect(pause(free: 0, lost: 0) == .milliseconds(100))
  }

  @Test func whatIsAboutToBeCollectedCountsAsFree() {
    var stopped = share(0, 300, since: 600)
    stopped.isStopped = true
    #expect(disk(free: 0).culprit(among: ["a": stopped, "b": share(0, 300, since: 600)]) == nil)
  }
}
