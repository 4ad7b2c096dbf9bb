import Codec
import HTTP
import Model
import Server
import State
import Testing

@Suite(.timeLimit(.minutes(10))) struct TokenTests {
  private let nodes = #"node { policy = "read" }"#

  @Test func aRoleGivesItsPoliciesUntilItIsChangedOrDeleted() async throws {
    try await SecuredAPI.with { api in
      try await api.policy("nodes", nodes)
      try await api.policy("agents", #"agent { policy = "read" }"#)
      let role = try await api.manage(.put, "/v1/acl/role", #"{"Name": "ops", "Policies": [{"Name": "nodes"}]}"#).json
      let id = try #require(role["ID"]?.stringValue)
      let token = try await api.manage(.put, "/v1/acl/token", #"{"Type": "client", "Roles": [{"Name": "ops"}]}"#).json
      let secret = try #require(token["SecretID"]?.stringValue)
      func statuses() async throws -> [Int] {
        [
          try await api.ask(.get, "/v1/nodes", as: secret).status,
          try await api.ask(.get, "/v1/agent/self", as: secret).status,
        ]
      }
      #expect(try await statuses() == [200, 403])
      #expect(try await api.ask(.get, "/v1/acl/policies", as: secret).members("Name") == ["nodes"])
      #expect(try await api.ask(.get, "/v1/acl/role/name/ops", as: secret).status == 200)
      try await api.manage(
        .put, "/v1/acl/role/\(id)", #"{"ID": "\#(id)", "Name": "sre", "Policies": [{"Name": "agents"}]}"#)
      #expect(try await statuses() == [403, 200])
      #expect(
        try await api.ask(.get, "/v1/acl/token/self", as: secret).json["Roles"]?.arrayValue?.first?["Name"] == "sre")
      try await api.manage(.delete, "/v1/acl/role/\(id)")
      #expect(try await statuses() == [403, 403])
    }
  }

  @Test func badRequestsAreRefusedWithTheCauseAndChangeNothing() async throws {
    try await SecuredAPI.with { api in
      let token = try await api.token("nodes", nodes, ttl: "1h")
      try await api.manage(.put, "/v1/acl/role", #"{"Name": "ops", "Policies": [{"Name": "nodes"}]}"#)
      let update = #"{"AccessorID": "\#(token.accessor)", "Type": "management", "#
      let cases = [
        ("bootstrap", "", "already done (reset index: \(api.state.aclBootstrapIndex))"),
        ("bootstrap", #"{"BootstrapSecret": "x"}"#, "UUID"), ("token", #"{"Type": "client"}"#, "missing policies"),
        ("token", #"{"Type": "root"}"#, "client or management"),
        ("token", #"{"Type": "management", "Policies": ["a"]}"#, "cannot be associated"),
        ("token", #"{"Type": "client", "Roles": [{"Name": "none"}]}"#, "cannot find role"),
        ("token", #"{"Type": "management", "ExpirationTTL": 9223372036854775807}"#, "more than 24h"),
        ("token", #"{"Type": "management", "ExpirationTTL": "-1h"}"#, "negative"),
        ("token", #"{"Type": "management", "ExpirationTime": "2001-01-01T00:00:00Z"}"#, "less than"),
        ("token/\(token.accessor)", update + #""ExpirationTTL": "2h"}"#, "expiration"),
        ("token/\(token.accessor)", update + #""Global": true}"#, "global"),
        ("role", #"{"Name": "ops", "Policies": [{"Name": "nodes"}]}"#, "already exists"),
        ("role", #"{"Name": "new", "Policies": [{"Name": "none"}]}"#, "cannot find policy"),
        ("policy/nodes", #"{"Name": "nodes", "Rules": "node {"}"#, "failed to parse"),
        ("policy/a_b", #"{"Name": "a_b"}"#, "invalid name"),
        ("policy/a", #"{"Name": "a", "Rules": "operator {}", "JobACL": {"JobID": "j"}}"#, "Namespace must be set"),
      ]
      let tables: [Table] = [.aclTokens, .aclRoles, .aclPolicies]
      let before = tables.map { api.state.index(of: $0) }
      for (path, body, cause) in cases {
        let answer = try await api.test.ask(
          .put, "/v1/acl/\(path)", body, headers: ["X-Nomad-Token": api.root], vouch: .operator)
        #expect(answer.status == 400 && answer.text.contains(cause), "\(body): \(answer.text)")
      }
      #expect(tables.map { api.state.index(of: $0) } == before)
    }
  }

  @Test func aOneTimeTokenIsExchangedOnce() async throws {
    try await SecuredAPI.with { api in
      let token = try await api.token("nodes", nodes)
      func issue() async throws -> String {
        JSON.text(
          try #require(try await api.ask(.post, "/v1/acl/token/onetime", as: token.secret).json["OneTimeToken"]))
      }
      func exchange(_ body: String) async throws -> Answer {
        try await api.test.ask(.post, "/v1/acl/token/onetime/exchange", body)
      }
      let (replaced, body) = (try await issue(), try await issue())
      #expect(try await exchange(replaced).status == 403)
      #expect(try await exchange("{}").status == 403)
      #expect(try await exchange(body).json["Token"]?["SecretID"] == .string(token.secret))
      #expect(try await exchange(body).status == 403)
    }
  }

  @Test func expiredTokensAreCollectedAndSecretsStayOutOfListsAndRedactedStates() async throws {
    try await SecuredAPI.with { api in
      let (expired, live) = (try await api.token("a", nodes, ttl: "1ns"), try await api.token("b", nodes, ttl: "1h"))
      #expect(try await api.ask(.get, "/v1/nodes", as: expired.secret).text.contains("ACL token expired"))
      try await api.manage(.put, "/v1/system/gc")
      let list = try await api.manage(.get, "/v1/acl/tokens")
      #expect(try list.members("AccessorID").dropFirst() == [live.accessor])
      let printed = JSON.text(try api.state.printed())
      #expect(printed.contains(live.accessor) && !printed.contains(live.secret) && !list.text.contains(live.secret))

      func decoded(_ reader: StateReader) throws -> StateReader {
        var (encoder, decoder) = (StateEncoder(reader), StateDecoder())
        while let piece = encoder.next() { try decoder.add(piece) }
        return try decoder.finish().reader
      }
      let secret = try #require(Identifier(live.secret))
      let (whole, redacted) = (try decoded(api.state), try decoded(api.state.withoutSecrets()))
      #expect(whole.aclToken(withSecret: secret)?.value == api.state.aclToken(withSecret: secret)?.value)
      #expect(whole.aclToken(withSecret: secret) != nil && whole.aclBootstrapIndex == api.state.aclBootstrapIndex)
      #expect(redacted.aclToken(withSecret: secret) == nil && redacted.aclBootstrapIndex == 0)
    }
  }
}
