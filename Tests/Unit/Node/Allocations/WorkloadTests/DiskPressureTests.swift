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

  @Test func whatIsAboutToBeCollectedCountsAsFree() {
    var stopped = share(0, 300, since: 600)
    stopped.isStopped = true
    #expect(disk(free: 0).culprit(among: ["a": stopped, "b": share(0, 300, since: 600)]) == nil)
  }
}
