import Codec
import HTTP
import Testing

/// Gossip lists servers that are not members of their region's cluster. Other regions must not depend on them.
@Suite(.timeLimit(.minutes(10))) struct RegionMemberTests {
  @Test func aRequestGoesOnWhenItsServerWasRemoved() async throws {
    try await Scratch.with { scratch in
      func server(_ label: String, in region: String, expect: Int, joining other: Agent?) throws -> Agent {
        let join = other.map { "server_join {\n retry_join = [\"\($0.serfAddress)\"]\n retry_interval = \"200ms\"\n}" }
        let settings = "region = \"\(region)\"\nautopilot {\n server_stabilization_time = \"500ms\"\n}"
        return try Agent(scratch, .server, label: label, settings: settings, serverSettings: join ?? "", expect: expect)
      }

      // East connects to the only server of west, and keeps that connection.
      let old = try server("old", in: "west", expect: 1, joining: nil)
      let east = try server("east", in: "east", expect: 1, joining: old)
      try await old.start()
      try await east.start()
      try await until("east reaches west") { try await east.request(.get, "/v1/jobs?region=west").status == .ok }

      let new = try server("new", in: "west", expect: 3, joining: old)
      try await new.start()
      try await until("the new server has a vote, and east knows it", orSay: { old.logText }) {
        let voters = try await old.peers().count { $0["Voter"]?.boolValue == true }
        return try await east.members()["new.west"] == "alive" && voters == 2
      }
      try await new.succeeds("operator", "raft", "remove-peer", "-peer-address", old.rpcAddress)
      try await until("the old server knows that it was removed") {
        try await old.request(.get, "/v1/jobs").text.contains("removed from the cluster")
      }

      let answer = try await east.request(.put, "/v1/namespace?region=west", body: #"{"Name": "shop"}"#)
      #expect(answer.status == .ok, "\(answer)")
    }
  }
}
