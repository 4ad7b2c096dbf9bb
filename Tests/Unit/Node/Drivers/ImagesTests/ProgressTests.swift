import TestKit
import Testing

@testable import Images

@Suite struct ImageProgressTests {
  @Test func noNumberOfHugeLayersOverflows() throws {
    let reported = Locked<Int64>(0)
    let tracker = ProgressTracker(image: "a") { progress in reported.withLock { $0 = progress.finishedBytes } }
    for _ in 0..<10_000 { tracker.finishLayer(cachedBytes: .max) }
    tracker.add(bytes: 1)
    #expect(reported.withLock { $0 } == 1 << 50)
  }
}
