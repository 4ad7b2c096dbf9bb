import Linux
import Testing

/// What an agent meets only when it has run for long.
@Suite(.timeLimit(.minutes(10))) struct EnduranceTests {
  /// A load balancer's checks make as many in a day.
  @Test func anAgentThatHasTakenManyConnectionsAnswersAndEndsInOrder() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .server)
      try await agent.start()
      // Reset and not closed, so that no port stays taken.
      let script = """
        import socket, struct
        for _ in range(20000):
            with socket.create_connection(("127.0.0.1", \(agent.httpPort))) as s:
                s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                s.send(b"GET /nothing HTTP/1.1\\r\\nHost: a\\r\\n\\r\\n")
                assert s.recv(999).startswith(b"HTTP/1.1 4")
        """
      let outcome = try await scratch.run("/usr/bin/python3", ["-c", script])
      try #require(outcome.code == 0, "\(outcome)")
      try await agent.waitUntilHealthy()
      #expect(try await agent.terminate().exitCode == 0)
    }
  }
}
