import Codec
import Testing

@testable import Lifecycle

@Suite struct RunClockTests {
  private func moment(wall: Int64, steady: Int64) -> Moment {
    Moment(wall: Timestamp(nanoseconds: 1 << 60) + .seconds(wall), steady: .zeroValue + .seconds(steady))
  }

  /// What the next agent reads.
  private func stored(_ clock: RunClock) throws -> RunClock {
    var local = AllocationLocalState()
    local.runClock = clock
    return try Binary.decode(AllocationLocalState.self, from: Binary.encode(local)).runClock
  }

  @Test(arguments: [-3_600, 3_600] as [Int64]) func aStepWhileNoAgentRunsChangesNothing(step: Int64) throws {
    var clock = RunClock()
    clock.begin(at: moment(wall: 0, steady: 100), bootID: "a")

    clock = try stored(clock)
    #expect(clock.elapsed(at: moment(wall: step + 30, steady: 130), bootID: "a") == .seconds(30))

    // The host is down for 15 s, and has been up for 5 s.
    clock = try stored(clock)
    #expect(clock.elapsed(at: moment(wall: step + 50, steady: 5), bootID: "b") == .seconds(50))

    clock = try stored(clock)
    #expect(clock.elapsed(at: moment(wall: 0, steady: 15), bootID: "b") == .seconds(60))
  }

  @Test func whatAnEarlierReleaseStoredGoesByTheWallClock() throws {
    var clock = RunClock()
    clock.wallBegin = moment(wall: 0, steady: 0).wall

    clock = try stored(clock)
    clock.begin(at: moment(wall: 30, steady: 500), bootID: "a")
    #expect(clock.elapsed(at: moment(wall: 30, steady: 500), bootID: "a") == .seconds(30))
  }
}
