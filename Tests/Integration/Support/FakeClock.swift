import Glibc
import Linux
import Testing

/// Gives an agent a wall clock of its own, by libfaketime.
enum FakeClock {
  static let preloaded = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1"

  /// For tests that use it.
  static let isThere = ConditionTrait.enabled(
    if: Files.exists(preloaded), "sets clocks by libfaketime: `make setup` installs it")

  /// What the agent of this label has to be started with.
  static func environment(of label: String, _ scratch: Scratch) throws -> [String: String] {
    [
      "LD_PRELOAD": preloaded, "FAKETIME_TIMESTAMP_FILE": try scratch.write("\(label).clock", "+0h"),
      "FAKETIME_CACHE_DURATION": "1",
    ]
  }

  /// libfaketime leaves its shared memory behind when a process is killed.
  static func cleanUp(after agent: Agent, _ scratch: Scratch) throws {
    let pid = try agent.pid
    scratch.atEnd {
      shm_unlink("/faketime_shm_\(pid)")
      sem_unlink("/faketime_sem_\(pid)")
    }
  }

  /// Returns when the agent has the new time.
  static func set(of agent: Agent, ahead hours: Int64, _ scratch: Scratch) async throws {
    try scratch.write("\(agent.label).clock", "\(hours < 0 ? "" : "+")\(hours)h")
    try await until("\(agent.label) sees the new time", orSay: { agent.logText }) {
      abs(try await agent.secondsAhead() - hours * 3600) < 60
    }
  }
}
