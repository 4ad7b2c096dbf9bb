import Testing

@testable import Scheduler

@Suite struct VersionTests {
  @Test(
    arguments: [
      ("1.2", [1, 2, 0], 2, ""), ("v2", [2, 0, 0], 1, ""), ("1.2.3.4", [1, 2, 3, 4], 4, ""),
      ("1.0-rc.1", [1, 0, 0], 2, "rc.1"),
      ("1.0rc1", [1, 0, 0], 2, "rc1"), ("1.0.0+x.y", [1, 0, 0], 3, ""), ("1.0-1a", [1, 0, 0], 2, "1a"),
    ] as [(String, [Int64], Int, String)]) func aVersionHasItsParts(
      text: String, segments: [Int64], written: Int, prerelease: String
    ) throws
  {
    let version = try #require(Version(text))
    #expect(version.segments == segments && version.writtenSegmentCount == written && version.prerelease == prerelease)
  }

  @Test(arguments: ["", "v", "a", "1.", "1..2", ".1", "1.2.3+", "1.2 ", "1.2.3-a..b", "99999999999999999999"])
  func whatIsNoVersionIsRefused(text: String) { #expect(Version(text) == nil) }
}
