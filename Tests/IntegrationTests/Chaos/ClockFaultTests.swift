import Codec
import Glibc
import Linux
import Testing

/// Servers as real processes under libfaketime, each with a wall clock of its own that is set while they work.
@Suite(.timeLimit(.minutes(10))) struct ClockFaultTests {
  private static let library = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1"

  @Test(.enabled(if: Files.exists(library), "sets clocks by libfaketime: `make setup` installs it"))
  func nothingAcknowledgedIsLostWhereClocksDisagreeAndAreSet() async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(
        scratch, 3,
        environment: { label in
          [
            "LD_PRELOAD": Self.library, "FAKETIME_TIMESTAMP_FILE": try scratch.write("\(label).clock", "+0h"),
            "FAKETIME_CACHE_DURATION": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1",
          ]
        })
      try await group.start()
      for server in group.servers { try Self.cleanUp(after: server, scratch) }
      let clients = RegisterClients(group.servers)
      try await clients.requireLinearizable {
        for hours: Int64 in [5, -48] {
          let leader = try await group.leader()
          try await Self.setClock(of: leader, ahead: hours, scratch)
          try await clients.waitForWrites(20)
          // The next leader finds entries from its future, or from long ago.
          try await leader.kill()
          try await clients.waitForWrites(20)
          try await leader.start()
          try Self.cleanUp(after: leader, scratch)
        }
      }
    }
  }

  /// libfaketime leaves its shared memory behind when a process is killed.
  private static func cleanUp(after server: Agent, _ scratch: Scratch) throws {
    let pid = try server.pid
    scratch.atEnd {
      shm_unlink("/faketime_shm_\(pid)")
      sem_unlink("/faketime_sem_\(pid)")
    }
  }

  private static func setClock(of server: Agent, ahead hours: Int64, _ scratch: Scratch) async throws {
    try scratch.write("\(server.label).clock", "\(hours < 0 ? "" : "+")\(hours)h")
    try await until("\(server.label) sees the new time", orSay: { server.logText }) {
      abs(try await server.secondsAhead() - hours * 3600) < 60
    }
  }
}
