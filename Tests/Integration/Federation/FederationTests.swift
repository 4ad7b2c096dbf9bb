import Codec
import Glibc
import HTTP
import Linux
import Testing

/// Two regions from end to end: with one server each here, and with three each in `make test-long NAME=regions`.
@Suite(.enabled(if: isRoot, needsRoot), .timeLimit(.minutes(30))) struct FederationTests {
  @Test func twoRegionsOfOneServer() async throws {
    try await Scratch.with { scratch in
      let regions = try await TwoRegions(scratch, servers: 1)
      try await regions.checkReplication()
      try await regions.checkForwarding()
      try await regions.checkValidation()
      try await regions.checkRollout()
      try await regions.checkCut(untilGossipNotices: false)
      try await regions.checkRestore()
    }
  }

  @Test(.enabled(if: getenv("SERAI_REGIONS") != nil, "takes a minute: `make test-long NAME=regions`"))
  func twoRegionsOfThreeServers() async throws {
    try await Scratch.with { scratch in
      let regions = try await TwoRegions(scratch, servers: 3)
      regions.network.change(from: regions.east.hosts, to: regions.west.hosts) { $0.delay = 40_000_000 }
      regions.network.change(from: regions.west.hosts, to: regions.east.hosts) { $0.delay = 40_000_000 }
      try await regions.checkReplication()
      try await regions.checkForwarding()
      try await regions.checkRollout()
      try await regions.checkFailingRollouts()
      try await regions.checkCut(untilGossipNotices: true)
      try await regions.checkLossOfLeaders()
    }
  }
}

extension TwoRegions {
  /// The secret of a new token.
  private func token(_ admin: Operator, _ flags: String...) async throws -> String {
    let made = try await admin.run(["acl", "token", "create", "-json"] + flags)
    return try #require(try? JSON.decode(JSONValue.self, from: made.output)["SecretID"]?.stringValue, "\(made)")
  }

  private func knows(_ region: Region, token: String) async throws -> Bool {
    try await Operator(agent: region.admin.agent, token: token).request(.get, "/v1/acl/token/self").status == .ok
  }

  fileprivate func checkReplication() async throws {
    let rules = try scratch.write("reader.hcl", #"namespace "default" { policy = "read" }"#)
    let method = #"{"JWKSURL": "http://127.0.0.1:1/", "BoundAudiences": ["serai"]}"#
    // All is written at west's client, and so passes two agents on its way to east.
    let writer = west.atClient
    try await writer.succeeds("acl", "policy", "apply", "reader", rules)
    try await writer.succeeds("acl", "role", "create", "-name", "readers", "-policy", "reader")
    try await writer.succeeds(
      "acl", "auth-method", "create", "-name", "ci", "-type", "JWT", "-max-token-ttl", "10m", "-token-locality",
      "global",
      "-config", method)
    try await writer.succeeds(
      "acl", "binding-rule", "create", "-auth-method", "ci", "-bind-type", "role", "-bind-name", "readers")
    try await writer.succeeds("namespace", "apply", "-description", "first", "shop")
    try await writer.succeeds(
      "node", "pool", "apply", try scratch.write("pool.hcl", #"node_pool "gpu" { node_identity_ttl = "2h" }"#))
    try await east.admin.succeeds("namespace", "apply", "-description", "second", "shop")
    let expected = [
      "/v1/acl/policy/reader": "read", "/v1/acl/roles": "readers", "/v1/acl/auth-method/ci": "127.0.0.1:1",
      "/v1/acl/binding-rules": "ci", "/v1/namespace/shop": "second", "/v1/node/pool/gpu": "7200000000000",
    ]
    for region in [east, west] {
      for (path, text) in expected {
        try await until("\(region.name) has \(path)", orSay: { region.group.logs }) {
          let answer = try await region.admin.request(.get, path)
          return answer.status == .ok && answer.text.contains(text)
        }
      }
    }

    let eastern = try await token(east.admin, "-policy", "reader")
    let western = try await token(west.admin, "-policy", "reader")
    let global = try await token(west.admin, "-global", "-role-name", "readers")
    try await until("west has the global token") { try await knows(west, token: global) }
    #expect(try await knows(east, token: global))
    #expect(try await !knows(west, token: eastern))
    #expect(try await !knows(east, token: western))
    // The region that answers checks the token.
    for (token, status) in [(western, HTTPStatus.ok), (global, .ok), (eastern, .forbidden), ("", .forbidden)] {
      #expect(
        try await Operator(agent: east.client, token: token).request(.get, "/v1/jobs?region=west").status == status)
    }
    let reader = Operator(agent: west.client, token: global)
    #expect(try await reader.request(.put, "/v1/namespace", body: #"{"Name": "mine"}"#).status == .forbidden)

    let accessor = try #require(try await reader.get("/v1/acl/token/self")["AccessorID"]?.stringValue)
    try await writer.succeeds("acl", "token", "delete", accessor)
    try await writer.succeeds("acl", "auth-method", "delete", "ci")
    try await writer.succeeds("node", "pool", "delete", "gpu")
    try await until("west has dropped what was deleted") {
      try await west.admin.request(.get, "/v1/node/pool/gpu").status == .notFound
    }
    for region in [east, west] {
      #expect(try await !knows(region, token: global))
      #expect(try await region.admin.get("/v1/acl/binding-rules") == [])
    }
    #expect(try await knows(west, token: western))
  }

  fileprivate func checkForwarding() async throws {
    let user = east.atClient
    #expect(try await user.get("/v1/regions") == ["east", "west"])
    let members = try await user.succeeds("server", "members").split(separator: "\n")
    #expect(members.count == 2 * east.hosts.count + 1 && members.count { $0.contains("true") } == 2, "\(members)")
    let unknown = try await user.request(.get, "/v1/jobs?region=mars")
    #expect(
      unknown.status == .internalServerError && unknown.text.hasPrefix(#"No path to region "mars""#), "\(unknown)")

    func follow(_ arguments: String...) throws -> String {
      let variables = [
        "NOMAD_ADDR=\(user.agent.address)", "NOMAD_TOKEN=\(Self.secret)", "NOMAD_REGION=west", "NOMAD_NAMESPACE=shop",
      ]
      return try scratch.launch("/usr/bin/env", variables + arguments).log
    }
    let events = try follow(
      "curl", "-sN", "-H", "X-Nomad-Token: \(Self.secret)",
      "\(user.agent.address)/v1/event/stream?region=west&namespace=shop&index=1")
    let job = shellJob(
      "web",
      script:
        "echo hello from $NOMAD_REGION | tee local/index.html\nexec busybox httpd -f -p $NOMAD_PORT_http -h local",
      group: "network {\n port \"http\" {}\n}\nupdate {\n min_healthy_time = \"1ms\"\n}"
    ).replacing("type = ", with: "region = \"west\"\nnamespace = \"shop\"\ntype = ")
    try await user.succeeds("job", "run", try scratch.write("web.nomad.hcl", job))
    #expect(try await east.admin.get("/v1/jobs?namespace=*") == [])
    let allocation = try #require(
      try await user.get("/v1/allocations?region=west&namespace=shop").arrayValue?.first?["ID"]?.stringValue)

    let serai = try Programs.path("serai")
    let logs = try follow(serai, "alloc", "logs", "-f", allocation)
    let forwarding = try follow(serai, "alloc", "port-forward", allocation, "0:http")
    let said = try await user.succeeds(
      "alloc", "exec", "-region", "west", "-namespace", "shop", allocation, "cat", "/local/index.html")
    #expect(said == "hello from west\n")
    for (path, text) in [(logs, "hello from west"), (events, "JobRegistered")] {
      try await until("a stream says \(text)", orSay: { HostProcess.text(path) }) {
        HostProcess.text(path).contains(text)
      }
    }
    let local = try await eventually("the port is forwarded", orSay: { HostProcess.text(forwarding) }) {
      HostProcess.text(forwarding).split(separator: " ").first { $0.hasPrefix("127.0.0.1:") }
    }
    #expect(try await scratch.run("/usr/bin/curl", ["-sm", "30", "http://\(local)/"]).output == "hello from west\n")

    // Over the API too, the job's own region counts where the query names none.
    let stored = try await west.admin.request(.get, "/v1/job/web?namespace=shop").text
    let plan = try await user.request(.put, "/v1/job/web/plan", body: #"{"Diff": true, "Job": \#(stored)}"#)
    #expect(try plan.json["Diff"]?["Type"] == "None", "\(plan)")
    let refused = try await user.run(["namespace", "delete", "shop"])
    #expect(refused.code == 1 && refused.errors.contains(#"in region "west""#), "\(refused)")
  }

  /// - Parameter untilGossipNotices: keeps the link cut until all servers of the other region count as failed.
  fileprivate func checkCut(untilGossipNotices: Bool) async throws {
    let revoked = try await token(west.admin, "-global", "-policy", "reader")
    let accessor = try await Operator(agent: east.admin.agent, token: revoked).get("/v1/acl/token/self")["AccessorID"]
    try await until("west has the token") { try await knows(west, token: revoked) }
    try await submit("split", version: 1)
    try await wait(for: "split", east: "running", west: "pending")
    cut()

    func expectNoPath(_ user: Operator, _ method: HTTPMethod, _ path: String, to region: String, within limit: Duration)
      async throws
    {
      let began = ContinuousClock.now
      let answer = try await user.request(method, path, body: method == .get ? nil : #"{"Name": "late"}"#)
      #expect(
        answer.status == .internalServerError && answer.text.hasPrefix("No path to region \"\(region)\""), "\(answer)")
      #expect(ContinuousClock.now - began < limit, "\(path)")
    }
    // The keepalive's 4 s, and as much again for a busy machine. Without it a request would wait for 30 s.
    async let reading: Void = expectNoPath(
      east.atClient, .get, "/v1/jobs?region=west", to: "west", within: .seconds(10))
    try await expectNoPath(west.atClient, .put, "/v1/namespace", to: "east", within: .seconds(10))
    try await reading
    if untilGossipNotices {
      try await waitUntilAllAre("failed")
      try await expectNoPath(east.admin, .get, "/v1/nodes?region=west", to: "west", within: .seconds(2))
      let refused = try await east.admin.run(["job", "run", "-detach", try file("other", version: 1)])
      #expect(refused.code == 1 && refused.errors.contains(#"No path to region "west""#), "\(refused)")
      #expect(try await east.admin.request(.get, "/v1/job/other").status == .notFound)
      #expect(try await west.atClient.succeeds("server", "members", "-region", "east").ranges(of: "failed").count == 3)
    }

    // Each region goes on alone.
    #expect(try await west.atClient.get("/v1/regions") == ["east", "west"])
    #expect(try await knows(west, token: revoked))
    let local = try await token(west.admin, "-policy", "reader")
    let alone = shellJob("alone", script: "exec sleep 600", group: "update {\n min_healthy_time = \"1ms\"\n}")
    try await west.atClient.succeeds("job", "run", try scratch.write("alone.nomad.hcl", alone))
    try await east.admin.succeeds("namespace", "apply", "meanwhile")
    try await east.admin.succeeds("acl", "token", "delete", accessor?.stringValue ?? "")
    try await judge("split", in: east, healthy: true)
    try await wait(for: "split", east: "blocked", west: "pending")

    network.heal()
    try await until("west catches up", orSay: { west.group.logs }) { try await !knows(west, token: revoked) }
    #expect(try await west.admin.get("/v1/namespace/meanwhile")["Name"] == "meanwhile")
    #expect(try await knows(west, token: local))
    try await wait(for: "split", east: "blocked", west: "running")
    try await judge("split", in: west, healthy: true)
    try await wait(for: "split", east: "successful", west: "successful")
    try await waitUntilAllAre("alive")
    #expect(try await east.atClient.get("/v1/job/alone?region=west")["Status"] == "running")
    for region in [east, west] {
      let peers = try await region.admin.get("/v1/operator/raft/configuration")["Servers"]?.arrayValue
      #expect(peers?.count == region.hosts.count)
    }
  }

  /// A restore of west brings back a deleted global token, and drops a new one. Replication undoes both at once.
  fileprivate func checkRestore() async throws {
    let revoked = try await token(east.admin, "-global", "-policy", "reader")
    let own = try await Operator(agent: east.admin.agent, token: revoked).get("/v1/acl/token/self")
    let snapshot = "\(scratch.folder)/west.snap"
    try await until("west has the token") { try await knows(west, token: revoked) }
    try await west.admin.succeeds("operator", "snapshot", "save", snapshot)

    try await east.admin.succeeds("acl", "token", "delete", try #require(own["AccessorID"]?.stringValue))
    let added = try await token(east.admin, "-global", "-policy", "reader")
    try await until("west has the new token") { try await knows(west, token: added) }
    try await west.admin.succeeds("operator", "snapshot", "restore", snapshot)

    // East holds a request for 10 s. The one from before the restore and the one after it would take 20 s together.
    try await until("west has copied east again", within: 10, orSay: { west.group.logs }) {
      try await knows(west, token: added)
    }
    #expect(try await !knows(west, token: revoked))
  }

  /// Replication, forwarding and a rollout go on under the next leaders.
  fileprivate func checkLossOfLeaders() async throws {
    try await submit("last", version: 1)
    try await wait(for: "last", east: "running", west: "pending")
    for region in [east, west] {
      let leader = try await region.group.leader()
      try await leader.kill()
      _ = try await region.group.leader(among: region.group.others(than: leader))
    }
    try await until("a write goes to east and comes back", orSay: { west.group.logs }) {
      _ = try await west.atClient.request(.put, "/v1/namespace", body: #"{"Name": "after"}"#)
      return try await east.atClient.request(.get, "/v1/namespace/after?region=west").status == .ok
    }
    try await judge("last", in: east, healthy: true)
    try await wait(for: "last", east: "blocked", west: "running")
    try await judge("last", in: west, healthy: true)
    try await wait(for: "last", east: "successful", west: "successful")
  }
}
