import Testing

/// Servers as real processes under libfaketime, each with a wall clock of its own that is set while they work.
@Suite(.timeLimit(.minutes(10))) struct ClockFaultTests {
  @Test(FakeClock.isThere)
  func nothingAcknowledgedIsLostWhereClocksDisagreeAndAreSet() async throws {
    try await Scratch.with { scratch in
      let group = try ServerGroup(scratch, 3, environment: { try FakeClock.environment(of: $0, scratch) })
      try await group.start()
      for server in group.servers { try FakeClock.cleanUp(after: server, scratch) }
      let clients = RegisterClients(group.servers)
      try await clients.requireLinearizable {
        for hours: Int64 in [5, -48] {
          let leader = try await group.leader()
          try await FakeClock.set(of: leader, ahead: hours, scratch)
          try await clients.waitForWrites(20)
          // The next leader finds entries from its future, or from long ago.
          try await leader.kill()
          try await clients.waitForWrites(20)
          try await leader.start()
          try FakeClock.cleanUp(after: leader, scratch)
        }
      }
    }
  }
}
