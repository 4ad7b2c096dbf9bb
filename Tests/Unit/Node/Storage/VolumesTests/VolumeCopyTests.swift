import Testing

@testable import Volumes

@Suite struct VolumeCopyTests {
  @Test(
    arguments: [
      ([1], false), ([2000], true), ([20, 300], true), ([2000, 300, 100], true), ([2000, 300, 15], false),
      ([2000, 300, 280], false), ([9000, 8000, 4000, 2000, 1000, 500, 250, 125], false),
    ] as [([Int64], Bool)])
  func livePassesGoOnWhileTheyShrink(_ mebibytes: [Int64], _ isRepeated: Bool) {
    #expect(VolumeCopy.isWorthRepeating(after: mebibytes.map { $0 << 20 }) == isRepeated)
  }
}
