import Codec
import Drivers
import Glibc
import Isolation
import Model
import Synchronization
import Testing

@testable import Workload

@Suite(.timeLimit(.minutes(1))) struct ExecSessionTests {
  /// As many sessions as there are threads in Swift's pool, whose other sides always have a message ready: heartbeats and
  /// everything else of the agent must have their turns all the same, or its node counts as lost.
  @Test func sessionsThatNeverWaitLeaveOthersTheirTurns() async throws {
    let end = ContinuousClock.now + .seconds(2)
    let threads = sysconf(Int32(_SC_NPROCESSORS_ONLN))
    // Counted in messages and not in time: a machine that stands still keeps the sessions waiting, too.
    let counts = Counts()
    let beats = Task {
      while ContinuousClock.now < end {
        let before = counts.messages.withLock { $0 }
        // What is measured: how much longer than asked for this takes.
        try? await Task.sleep(for: .milliseconds(20))
        let gap = counts.messages.withLock { $0 } - before
        counts.longest.withLock { $0 = max($0, gap) }
      }
    }
    await withTaskGroup { group in
      for _ in 0..<2 * threads {
        group.addTask {
          let session = ExecSession(
            driver: SleepingDriver(), handle: TaskHandle(),
            request: ExecRequest(task: "", command: ["sleep"], hasTerminal: false), environment: [])
          try? await session.run(over: EagerChannel(end: end) { counts.messages.withLock { $0 += 1 } })
        }
      }
    }
    await beats.value
    // As many as all threads take in a second.
    #expect(counts.longest.withLock { $0 } < 1000 * threads)
  }

  @Test func aCallerThatLeavesBehindUnreadInputEndsItsCommand() async throws {
    // As in an agent: input may still be written when the command's end of the pipe closes.
    signal(SIGPIPE, SIG_IGN)
    var session = ExecSession(
      driver: SleepingDriver(), handle: TaskHandle(),
      request: ExecRequest(task: "", command: ["sleep"], hasTerminal: false), environment: [])
    session.heartbeat = .milliseconds(1)
    let channel = FloodingChannel()
    try? await session.run(over: channel)
    #expect(channel.heartbeats.withLock { $0 } == 3, "the command runs on while heartbeats arrive")
  }
}

/// Always has more input, and is gone at the third heartbeat.
private final class FloodingChannel: ExecChannel {
  let heartbeats = Mutex(0)

  func receive() async throws -> ExecInput? {
    try Task.checkCancellation()
    var input = ExecInput()
    input.stdin = ExecStreamData([UInt8](repeating: 0, count: 64 << 10))
    return input
  }

  func send(_ message: ExecOutput) async throws {
    let count = heartbeats.withLock { count in
      if message == ExecOutput() { count += 1 }
      return count
    }
    if count >= 3 { throw CancellationError() }
  }
}

private final class Counts: Sendable {
  /// That the sessions have taken.
  let messages = Mutex(0)
  /// Most of them during one wait.
  let longest = Mutex(0)
}

/// Has a message ready whenever it is asked, each of which takes a millisecond to decode.
private struct EagerChannel: ExecChannel {
  let end: ContinuousClock.Instant
  /// Told of each message.
  let count: @Sendable () -> Void

  func receive() async throws -> ExecInput? {
    count()
    let now = ContinuousClock.now
    while ContinuousClock.now < now + .milliseconds(1) {}
    return now < end ? ExecInput() : nil
  }

  func send(_ message: ExecOutput) async throws {}
}

/// Its commands run until they are cancelled.
private struct SleepingDriver: TaskDriver {
  let name = "sleeping"
  let capabilities = DriverCapabilities(isolation: .none, executesCommands: true)

  func fingerprint() async -> DriverFingerprint { .absent("") }
  func validate(_ config: JSONObject) throws(DriverError) {}
  func start(_ task: TaskStart) async throws(DriverError) -> TaskHandle { throw DriverError(.unsupported, "") }
  func wait(_ handle: TaskHandle) async throws(DriverError) -> TaskOutcome { throw DriverError(.unsupported, "") }
  func signal(_ handle: TaskHandle, _ signal: Int32) async throws(DriverError) {}
  func kill(_ handle: TaskHandle) async throws(DriverError) {}
  func execute(_ command: TaskCommand, in handle: TaskHandle) async throws(DriverError) -> TaskOutcome {
    // The session cancels it when the other side has gone; without that the test fails by its time limit.
    let (nothing, source) = AsyncStream.makeStream(of: Never.self)
    for await _ in nothing {}
    source.finish()
    return TaskOutcome(code: 0, time: Timestamp(nanoseconds: 0))
  }
  func stats(_ handle: TaskHandle) async throws(DriverError) -> CgroupStatistics { CgroupStatistics() }
  func recover(_ handle: TaskHandle) async throws(DriverError) -> RecoveredTask { .unknown }
  func destroy(_ handle: TaskHandle) async throws(DriverError) {}
}
