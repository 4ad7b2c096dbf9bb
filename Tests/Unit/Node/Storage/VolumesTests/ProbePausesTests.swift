import Testing

@testable import Volumes

@Suite struct ProbePausesTests {
  @Test func anUnhealthyPluginIsProbedLessAndLessOften() {
    var pauses = ProbePauses()
    #expect((0..<20).allSatisfy { _ in pauses.next(after: .noSocket) <= .milliseconds(500) })
    let expected: [Duration] = [250, 500, 1000, 2000, 4000, 8000, 10_000, 10_000].map { .milliseconds($0) }
    for _ in 1...2 {
      #expect(expected.map { _ in pauses.next(after: .unhealthy) } == expected)
      #expect(pauses.next(after: .healthy) == .seconds(10))
    }
  }
}
