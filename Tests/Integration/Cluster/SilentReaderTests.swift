import Codec
import HTTP
import Testing

/// Clients that ask for a stream and then read nothing.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(40))) struct SilentReaderTests {
  /// What all of them are sent must not be made for each: the agent would do nothing else for as long as that takes.
  @Test func hundredsOfSilentReadersKeepNobodyWaiting() async throws {
    try await Scratch.with { scratch in
      let agent = try Agent(scratch, .server, settings: "limits {\n http_max_conns_per_client = 0\n}")
      try await agent.start()
      var readers: [HTTPClientResponse] = []
      for _ in 0..<300 {
        let request = HTTPClientRequest(
          method: .get, url: agent.address + "/v1/event/stream?index=0", timeout: .seconds(600))
        readers.append(try await scratch.http.request(request))
      }
      let job = """
        {"Job": {"ID": "large", "Name": "large", "Type": "batch", "Datacenters": ["*"],
          "Meta": {"text": "\(String(repeating: "a line\\n", count: 50_000))"},
          "TaskGroups": [{"Name": "g", "Count": 0, "Tasks": [
            {"Name": "t", "Driver": "exec", "Config": {"command": "/bin/true"}}]}]}}
        """
      let duration = try await ContinuousClock().measure {
        let registered = try await agent.request(.put, "/v1/jobs", body: job)
        try #require(registered.status == .ok, "\(registered)")
        for _ in 0..<5 { try #require(try await agent.request(.get, "/v1/jobs").status == .ok) }
      }
      try #require(duration < .seconds(8), "\(duration) for one registration and five lists")
      try #require(readers.allSatisfy { $0.status == .ok })
    }
  }
}
