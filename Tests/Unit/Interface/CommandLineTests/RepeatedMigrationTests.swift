import Codec
import HTTP
import Model
import Testing

@testable import CommandLine

/// Runs that find the work of earlier ones, and clusters that do not take everything.
@Suite struct RepeatedMigrationTests {
  private typealias Answers = [String: [FakeAgent.Answer]]

  private struct Run {
    let outcome: FakeAgent.Outcome
    let target: FakeAgent

    func result(_ name: String) throws -> MigrationResult {
      let results: [MigrationResult] = try JSON.decode([MigrationResult].self, from: outcome.output)
      return try #require(results.first { $0.name.hasPrefix(name) }, "\(outcome)")
    }

    var writes: [HTTPRequest] { target.requests.filter { $0.method == .put } }

    func bodies(_ path: String) throws -> [JSONValue] {
      try writes.filter { $0.target.rawPath == path }.map { try JSON.decode(JSONValue.self, from: $0.body) }
    }
  }

  private static let denied = FakeAgent.Answer("Permission denied: it lacks a capability", status: .forbidden)

  private static func migrate(
    from nomad: Answers, to serai: Answers, _ flags: String...
  ) async throws -> Run {
    let source: Answers = [
      "GET /v1/acl/token/self": [#"{"Type": "management"}"#], "GET /v1/acl/policies": ["[]"],
      "GET /v1/namespaces": ["[]"], "GET /v1/jobs": ["[]"],
    ]
    let target: Answers = [
      "GET /v1/acl/auth-methods": ["[]"], "GET /v1/acl/tokens": ["[]"], "GET /v1/acl/binding-rules": ["[]"],
      "GET /v1/nodes": ["[]"], "PUT /v1/validate/job": ["{}"], "PUT /v1/job/web/plan": ["{}"], "PUT /v1/jobs": ["{}"],
    ]
    let ((outcome, agent), _) = try await FakeAgent.serving(source.merging(nomad) { $1 }) { address in
      try await FakeAgent.run(["migrate", "-json", "-from", address] + flags, target.merging(serai) { $1 })
    }
    return Run(outcome: outcome, target: agent)
  }

  /// Nomad with the job `web`, whose last version is a stop.
  private static func stopped(scaling: Bool = true, tag: String = "null") -> Answers {
    func job(_ version: Int, stop: Bool, tag: String) -> String {
      """
      {"ID": "web", "Type": "service", "Version": \(version), "Stable": true, "Stop": \(stop), "VersionTag": \(tag),
       "TaskGroups": [{"Name": "g", "Scaling": {"Max": 5, "Enabled": \(scaling && !stop)}}]}
      """
    }
    let versions: [String] = [
      job(2, stop: true, tag: "null"), job(1, stop: true, tag: "null"), job(0, stop: false, tag: tag),
    ]
    return [
      "GET /v1/jobs": [#"[{"ID": "web"}]"#], "GET /v1/job/web": [.init(versions[0])],
      "GET /v1/job/web/versions": [.init(#"{"Versions": [\#(versions.joined(separator: ","))]}"#)],
    ]
  }

  @Test(arguments: [true, false]) func aStopInNomadDoesNotDecideAboutScalingHere(isOn: Bool) async throws {
    let run: Run = try await Self.migrate(from: Self.stopped(scaling: isOn), to: [:])
    let job: JSONValue = try #require(run.bodies("/v1/jobs").first?["Job"], "\(run.outcome)")
    #expect(job["Stop"] == true && job.list("TaskGroups").first?["Scaling"]?["Enabled"] == .bool(isOn))
    #expect(try run.result("web").notes == ["it is stopped in Nomad, and stays stopped"])
  }

  @Test func aJobThatIsHereGetsTheTagThatAKilledRunDidNotSet() async throws {
    let path: String = "/v1/job/web/versions/good/tag"
    func migrate(tagHere: String) async throws -> Run {
      try await Self.migrate(
        from: Self.stopped(tag: #"{"Name": "good"}"#),
        to: [
          "GET /v1/job/web": [#"{"ID": "web"}"#], "PUT /v1/job/web/plan": [#"{"Diff": {"Type": "None"}}"#],
          "GET /v1/job/web/versions": [.init(#"{"Versions": [{"VersionTag": \#(tagHere)}]}"#)], "PUT \(path)": ["{}"],
        ])
    }
    let run: Run = try await migrate(tagHere: "null")
    #expect(try run.bodies(path).count == 1 && run.bodies("/v1/jobs").isEmpty && run.result("web").status == .copied)
    #expect(try run.result("web").notes.first == "it is stopped in Nomad, but not here")
    let other: Run = try await migrate(tagHere: #"{"Name": "mine"}"#)
    #expect(try other.bodies(path).isEmpty && other.result("web").status == .unchanged)
  }

  @Test func whatDiffersIsNamedWithoutItsValues() async throws {
    let diff: String = """
      {"Diff": {"Type": "Edited", "Fields": [{"Type": "None", "Name": "Name"}], "TaskGroups": [
        {"Type": "Added", "Name": "h"}, {"Type": "Edited", "Name": "g", "Fields": [{"Type": "Edited", "Name": "Count"}],
         "Tasks": [{"Type": "Edited", "Name": "t", "Fields": [{"Type": "Edited", "Name": "Env[K]", "New": "hush"}]}]}]}}
      """
    let variables: Answers = [
      "GET /v1/vars": [#"[{"Path": "db"}, {"Path": "leader"}]"#],
      "GET /v1/var/db": [#"{"Path": "db", "Items": {"user": "u", "password": "hush"}}"#],
      "GET /v1/var/leader": [#"{"Path": "leader", "Lock": {}}"#],
    ]
    let run: Run = try await Self.migrate(
      from: Self.stopped().merging(variables) { $1 },
      to: [
        "GET /v1/job/web": [#"{"ID": "web"}"#], "PUT /v1/job/web/plan": [.init(diff)],
        "GET /v1/var/db": [#"{"Items": {"user": "u", "password": "hush too", "port": "1"}}"#],
      ])
    #expect(
      try run.result("web").obstacles == [
        "it exists here and differs in group h, g.Count, g.t.Env[K]: -overwrite replaces it"
      ])
    #expect(try run.result("db").obstacles == ["it exists here and differs in password, port: -overwrite replaces it"])
    #expect(!run.outcome.output.contains("hush"))
    #expect(
      try run.result("leader").status == .left && run.result("leader").notes.first?.contains("only a lock") == true)
  }

  private static let methods: Answers = [
    "GET /v1/acl/auth-methods": [#"[{"Name": "hour"}, {"Name": "week"}]"#],
    "GET /v1/acl/auth-method/hour": [#"{"Name": "hour", "MaxTokenTTL": "1h"}"#],
    "GET /v1/acl/auth-method/week": [#"{"Name": "week", "MaxTokenTTL": "168h"}"#],
  ]

  @Test func eachCopyIsOnRecordBeforeTheNextBesideThoseOfAnotherRun() async throws {
    let path: String = "/v1/var/serai/migrated"
    let run: Run = try await Self.migrate(
      from: Self.methods,
      to: [
        "PUT /v1/acl/auth-method": ["{}"],
        "GET \(path)": ["null", #"{"ModifyIndex": 5, "Items": {"other": "t"}}"#],
        "PUT \(path)": [.init("{}", status: .conflict), #"{"ModifyIndex": 6}"#],
      ])
    #expect(run.outcome.status == 0, "\(run.outcome)")
    #expect(run.writes.map { $0.query.items.first { $0.name == "cas" }?.value } == [nil, "0", "5", nil, "6"])
    let items: JSONValue? = try run.bodies(path).last?["Items"]
    #expect(items?.objectValue?.keys.sorted() == ["method_hour", "method_week", "other"])
  }

  @Test func aDryRunForeseesWhatTheLimitsOfTokensRefuse() async throws {
    let (rule, token) = ("00000000-0000-0000-0000-00000000000a", "00000000-0000-0000-0000-00000000000b")
    let others: Answers = [
      "GET /v1/acl/binding-rules": [.init(#"[{"ID": "\#(rule)"}]"#)],
      "GET /v1/acl/binding-rule/\(rule)": [
        .init(#"{"ID": "\#(rule)", "AuthMethod": "week", "BindType": "management"}"#)
      ],
      "GET /v1/acl/tokens": [.init(#"[{"AccessorID": "\#(token)"}]"#)],
      "GET /v1/acl/token/\(token)": [
        #"{"Name": "brief", "Type": "client", "Policies": ["p"], "ExpirationTime": "2026-07-23T12:35:55Z"}"#
      ],
    ]
    let agent: FakeAgent.Answer = """
      {"stats": {"raft": {}}, "config": {"ACL": {"TokenMinExpirationTTL": 60000000000, "TokenMaxExpirationTTL": 86400000000000}}}
      """
    let run: Run = try await Self.migrate(
      from: Self.methods.merging(others) { $1 }, to: ["GET /v1/agent/self": [agent]], "-dry-run")
    #expect(
      try ["hour", "week", "00000000 (week", "brief"].map { try run.result($0).status }
        == [.wouldCopy, .refused, .left, .left])
    #expect(try run.result("week").chores.first?.text.contains("token_max_expiration_ttl") == true)
  }

  @Test func allThatAWeakTokenMayNotDoIsRefusedWithOneAdvice() async throws {
    let nomad: Answers = Self.stopped().merging([
      "GET /v1/operator/scheduler/configuration": [#"{"SchedulerConfig": {}}"#],
      "GET /v1/node/pools": [#"[{"Name": "gpu"}]"#],
    ]) { $1 }
    let routes: [String] = [
      "GET /v1/operator/scheduler/configuration", "GET /v1/node/pool/gpu", "GET /v1/acl/tokens", "PUT /v1/jobs",
    ]
    let run: Run = try await Self.migrate(
      from: nomad, to: Dictionary(uniqueKeysWithValues: routes.map { ($0, [Self.denied]) }), "-token", "weak")
    #expect(run.outcome.status == 2)
    for name in ["configuration", "gpu", "tokens", "web"] {
      let result: MigrationResult = try run.result(name)
      #expect(result.status == .refused && result.chores.first?.text.contains("management token") == true, "\(result)")
    }
    let unknown: Run = try await Self.migrate(from: nomad, to: ["GET /v1/acl/token/self": [Self.denied]], "-token", "x")
    #expect(unknown.outcome.status == 1 && unknown.outcome.errors.contains("NOMAD_TOKEN") && unknown.writes.isEmpty)
  }
}
