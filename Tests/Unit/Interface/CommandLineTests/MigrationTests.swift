import Codec
import HTTP
import Model
import Testing

@testable import CommandLine

@Suite struct MigrationTests {
  private static func json(_ text: String) throws -> JSONValue { try JSON.decode(JSONValue.self, from: text) }

  struct Rollout: Sendable, CustomTestStringConvertible {
    let testDescription: String
    /// What each version runs, oldest first; `!` marks a stable one.
    let versions: [String]
    /// The latest deployment: the version, its status and the job's CreateIndex.
    let deployment: (version: Int, status: String, job: Int)?
    var running: [Int] = []
    var maxParallel: Int = 1
    let chosen: UInt64
    var says: String?
  }

  @Test(arguments: [
    Rollout(
      testDescription: "canary", versions: ["a!", "b"], deployment: (1, "running", 1), chosen: 0, says: "canary"),
    Rollout(
      testDescription: "paused", versions: ["a!", "b!", "c"], deployment: (2, "paused", 1), chosen: 1, says: "paused"),
    Rollout(
      testDescription: "failed twice", versions: ["a!", "b", "c"], deployment: (2, "failed", 1), chosen: 0,
      says: "failed"),
    Rollout(
      testDescription: "stopped midway", versions: ["a!", "b", "b"], deployment: (1, "cancelled", 1), chosen: 0,
      says: "cancelled"),
    Rollout(
      testDescription: "collected", versions: ["a!", "b"], deployment: nil, running: [0], chosen: 0, says: "nowhere"),
    Rollout(
      testDescription: "not begun", versions: ["a!", "b"], deployment: (0, "successful", 1), running: [0], chosen: 0,
      says: "nowhere"),
    Rollout(testDescription: "dead and collected", versions: ["a!", "b"], deployment: nil, chosen: 0, says: "nowhere"),
    Rollout(
      testDescription: "stopped and collected", versions: ["a!", "b", "b"], deployment: nil, chosen: 0, says: "nowhere"),
    Rollout(testDescription: "stopped when stable", versions: ["a!", "b!", "b"], deployment: nil, chosen: 2),
    Rollout(
      testDescription: "stopped, without deployments", versions: ["a!", "b", "b"], deployment: nil, maxParallel: 0,
      chosen: 2),
    Rollout(testDescription: "never stable", versions: ["a"], deployment: (0, "failed", 1), chosen: 0, says: "failed"),
    Rollout(
      testDescription: "reverting or scaling", versions: ["a!", "b", "a"], deployment: (2, "running", 1), chosen: 2),
    Rollout(
      testDescription: "no update block", versions: ["a!", "b"], deployment: (0, "successful", 1), running: [1],
      chosen: 1),
    Rollout(
      testDescription: "of a purged job", versions: ["a!", "b"], deployment: (1, "failed", 0), running: [1], chosen: 1),
  ])
  func theVersionThatIsTakenHasBeenRolledOut(_ rollout: Rollout) throws {
    let versions: [JSONValue] = try rollout.versions.enumerated().map { number, spec in
      try Self.json(
        """
        {"CreateIndex": 1, "Version": \(number), "Stable": \(spec.hasSuffix("!")),
         "TaskGroups": [{"Name": "\(spec.prefix(1))", "Count": \(number),
                         "Update": {"MaxParallel": \(rollout.maxParallel)}}]}
        """)
    }
    var job = SourceJob(
      namespace: "default", id: "web", current: try #require(versions.last), versions: versions.reversed())
    let deployment: JSONValue? = try rollout.deployment.map {
      try Self.json(
        """
        {"JobVersion": \($0.version), "Status": "\($0.status)", "JobCreateIndex": \($0.job),
         "TaskGroups": {"g": {"DesiredCanaries": 1}}}
        """)
    }
    job.chooseStableVersion(
      deployments: deployment.map { [$0] } ?? [],
      allocations: try rollout.running.map {
        try Self.json(#"{"DesiredStatus": "run", "ClientStatus": "running", "JobVersion": \#($0)}"#)
      })
    #expect(job.version == rollout.chosen)
    #expect(rollout.says.map { job.rollout?.contains($0) == true } ?? (job.rollout == nil), "\(job.rollout ?? "")")
  }

  private static func findings(type: String = "service", group: String = "", task: String) throws -> [String] {
    let text: String =
      #"{"ID": "j", "Type": "\#(type)", "TaskGroups": [{"Name": "g", \#(group) "Tasks": [{"Name": "t", \#(task)}]}]}"#
    return JobDifference.findings(in: try JSON.decode(Job.self, from: text)).map(\.line)
  }

  @Test(arguments: [
    ("", #""User": "app""#, "g.t: HOME, USER"), ("", #""ShutdownDelay": 5"#, "g.t: shutdown_delay"),
    ("", #""Env": {"my-var": "1"}"#, "underscores"), ("", #""Vault": {}"#, "waits instead of failing"),
    ("", #""Templates": [{"EmbeddedTmpl": "{{ range connect \"db\" }}{{ end }}"}]"#, "Serai lacks"),
    (
      "", #""Templates": [{"EmbeddedTmpl": "[[ . | writeToFile ]]", "LeftDelim": "[[", "RightDelim": "]]"}]"#,
      "writeToFile"
    ),
    ("", #""Artifacts": [{"GetterSource": "hg::https://example.com/r"}]"#, "Mercurial"),
    ("", #""Artifacts": [{"GetterSource": "https://example.com/a", "GetterOptions": {"archive": "zip"}}]"#, "NFC"),
    (#""Update": {"Canary": 1, "AutoRevert": true},"#, #""Leader": false"#, "g: the version that auto_revert"),
    (#""Volumes": {"v": {"Type": "host", "AccessMode": "single-node-writer"}},"#, #""Leader": false"#, "one writer"),
    (
      #""Networks": [{"ReservedPorts": [{"Label": "dns", "Value": 8600}]}],"#, #""Leader": false"#,
      "reserves for itself"
    ),
    (#""Services": [{"Name": "s", "Provider": "consul"}],"#, #""Leader": false"#, "own catalog"),
    (#""Networks": [{"CNI": {"Args": {"a": "${NOMAD_ALLOC_DIR}/t"}}}],"#, #""Leader": false"#, "in cni args"),
    (#""Services": [{"Name": "s", "Tags": ["traefik.enable=true"]}],"#, #""Leader": false"#, "for Traefik"),
  ])
  func aDifferenceIsNamedWithItsPlace(group: String, task: String, says: String) throws {
    let found: [String] = try Self.findings(group: group, task: #""Driver": "raw_exec", \#(task)"#)
    #expect(found.contains { $0.contains(says) }, "\(found)")
  }

  @Test(arguments: ["system", "service"], ["waits for stagger", "number of canaries"])
  func thePaceOfUpdatesDiffersOnlyForSystemJobs(type: String, says: String) throws {
    let found = try Self.findings(type: type, group: #""Update": {"Canary": 50},"#, task: #""Driver": "exec""#)
    #expect(found.contains { $0.contains(says) } == (type == "system"), "\(found)")
  }

  @Test func whatDoesNotTouchAJobIsNotNamed() throws {
    let words: String = #"connect {{ .plugin }} {{ $connect := \"a plugin\" }}"#
    let raw = try Self.findings(task: #""Driver": "raw_exec", "Templates": [{"EmbeddedTmpl": "\#(words)"}]"#)
    #expect(raw.count == 1 && raw[0].contains("more than its memory"), "\(raw)")
    let plain: [String] = try Self.findings(task: #""Driver": "docker", "Config": {"image": "app"}"#)
    let watcher: [String] = try Self.findings(
      task: #""Driver": "docker", "Config": {"image": "app", "volumes": ["/run/docker.sock:/s"]}"#)
    #expect(!plain.contains { $0.contains("daemon's socket") } && watcher.contains { $0.contains("daemon's socket") })
    #expect(try Self.findings(task: #""Driver": "docker", "Config": {"image": "${meta.connect.sidecar_image}"}"#) == [])
  }

  @Test func aDryRunForeseesWhatBecomesOfPoliciesAndRoles() async throws {
    let roles: [(name: String, policies: [String])] = [
      ("half", ["read", "deleted"]), ("empty", ["deleted"]), ("misspelt", ["read", "typo"]),
    ]
    var nomad: [String: [FakeAgent.Answer]] = [
      "GET /v1/acl/token/self": [#"{"Type": "management"}"#], "GET /v1/namespaces": ["[]"], "GET /v1/jobs": ["[]"],
      "GET /v1/acl/policies": [#"[{"Name": "read"}, {"Name": "typo"}]"#],
      "GET /v1/acl/policy/read": [#"{"Name": "read", "Rules": "node { policy = \"read\" }"}"#],
      "GET /v1/acl/policy/typo": [#"{"Name": "typo", "Rules": "node { polcy = \"read\" }"}"#],
    ]
    let records: [String] = roles.map { name, policies in
      #"{"Name": "\#(name)", "Policies": [\#(policies.map { #"{"Name": "\#($0)"}"# }.joined(separator: ","))]}"#
    }
    nomad["GET /v1/acl/roles"] = [.init("[\(records.joined(separator: ","))]")]
    let serai: [String: [FakeAgent.Answer]] = [
      "GET /v1/acl/auth-methods": ["[]"], "GET /v1/acl/tokens": ["[]"], "GET /v1/acl/binding-rules": ["[]"],
      "GET /v1/nodes": ["[]"],
    ]
    let ((outcome, _), _) = try await FakeAgent.serving(nomad) { address in
      try await FakeAgent.run(["migrate", "-dry-run", "-json", "-from", address], serai)
    }
    let results: [MigrationResult] = try JSON.decode([MigrationResult].self, from: outcome.output)
    #expect(
      Dictionary(uniqueKeysWithValues: results.filter { $0.kind.hasPrefix("ACL ") }.map { ($0.name, $0.status) })
        == ["read": .wouldCopy, "typo": .refused, "half": .wouldCopy, "empty": .left, "misspelt": .refused],
      "\(outcome)")
    #expect(results.first { $0.name == "half" }?.notes == ["its policy deleted is left out: Nomad no longer has it"])
  }

  @Test func anItemOfTheListFitsTheNumberOfItsObjects() {
    var results: [MigrationResult] = ["a", "b"].map { MigrationResult(kind: "job", name: $0) }
    for place in results.indices { results[place].advise("<It is|They are> < 1<|, each>.", []) }
    #expect([results[0]].conclusion(isDryRun: false).text.contains("1. job a\n   It is < 1.\n"))
    #expect(results.conclusion(isDryRun: false).text.contains("1. job a, job b\n   They are < 1, each.\n"))
  }

  @Test func doneIsSaidOnlyWhenNothingIsLeft() {
    var results: [MigrationResult] = ["a", "b"].map { MigrationResult(kind: "job", name: $0, status: .copied) }
    #expect(results.conclusion(isDryRun: false).text == "\nDone: 2 copied")
    for place in results.indices { results[place].ask("Do it.", ["first \(results[place].name)", "last"]) }
    #expect(
      results.conclusion(isDryRun: false).text.hasSuffix(
        "1. job a, job b\n   Do it.\n     first a\n     first b\n     last\n\nNot finished: 2 copied; 1 thing to do, listed above"
      ))
    #expect(![MigrationResult(status: .refused)].conclusion(isDryRun: false).text.contains("Done"))
  }
}

/// Nodes and volumes, between two agents with canned answers.
@Suite struct NodeMigrationTests {
  private static let (old, new) = ("00000000-0000-0000-0000-00000000000a", "00000000-0000-0000-0000-00000000000b")

  /// - Returns: the results by kind, and the requests that changed the new cluster.
  private static func migrate(hasMoved: Bool, isInUse: Bool, _ flags: String...) async throws -> (
    results: [String: MigrationResult], writes: [String: JSONValue]
  ) {
    let users: String = isInUse ? #"[{"ID": "1", "JobID": "db", "ClientStatus": "running"}]"# : "[]"
    let nomad: [String: [FakeAgent.Answer]] = [
      "GET /v1/acl/policies": [.init("ACL support disabled", status: .badRequest)], "GET /v1/namespaces": ["[]"],
      "GET /v1/jobs": ["[]"], "GET /v1/nodes": [.init(#"[{"ID": "\#(old)"}]"#)],
      "GET /v1/node/\(old)": [
        .init(#"{"ID": "\#(old)", "Name": "n1", "Status": "ready", "HostVolumes": {"etc": {"Path": "/e"}}}"#)
      ],
      "GET /v1/client/metadata": [#"{"Dynamic": {"zone": "a b"}}"#],
      "GET /v1/volumes": [.init(#"[{"ID": "\#(old)"}]"#), #"[{"ID": "disk"}]"#],
      "GET /v1/volume/host/\(old)": [
        .init(
          #"{"Name": "ledger", "NodeID": "\#(old)", "PluginID": "mkdir", "HostPath": "/n/v", "Allocations": \#(users)}"#
        )
      ],
      "GET /v1/volume/csi/disk": [
        .init(#"{"ID": "disk", "PluginID": "p", "ExternalID": "vol-1", "Allocations": \#(users)}"#)
      ],
    ]
    let serai: [String: [FakeAgent.Answer]] = [
      "GET /v1/nodes": [.init(hasMoved ? #"[{"ID": "\#(new)", "Status": "ready"}]"# : "[]")],
      "GET /v1/node/\(new)": [.init(#"{"ID": "\#(new)", "Name": "n1", "NodePool": "default"}"#)],
      "GET /v1/client/metadata": ["{}"], "PUT /v1/client/metadata": ["{}"], "GET /v1/volumes": ["[]"],
      "PUT /v1/volume/host/register": ["{}"], "PUT /v1/volume/csi/disk": ["{}"],
      "GET /v1/plugin/csi/p": [.init(#"{"NodesHealthy": \#(hasMoved ? 1 : 0)}"#)],
    ]
    let ((outcome, target), source) = try await FakeAgent.serving(nomad) { address in
      try await FakeAgent.run(["migrate", "-json", "-from", address] + flags, serai)
    }
    try #require(outcome.status == 0, "\(outcome)")
    #expect(source.asked.allSatisfy { $0.hasPrefix("GET ") })
    let results: [MigrationResult] = try JSON.decode([MigrationResult].self, from: outcome.output)
    let writes: [(String, JSONValue)] = try target.requests.filter { $0.method == .put }.map {
      ($0.target.rawPath, try JSON.decode(JSONValue.self, from: $0.body))
    }
    return (
      Dictionary(uniqueKeysWithValues: results.map { ("\($0.kind) \($0.name)", $0) }),
      Dictionary(uniqueKeysWithValues: writes)
    )
  }

  @Test func whatANodeHasIsListedUntilItHasMovedAndThenCopied() async throws {
    let before = try await Self.migrate(hasMoved: false, isInUse: false)
    #expect(
      before.writes.isEmpty && before.results.count == 5 && before.results.values.allSatisfy { $0.status == .left })
    #expect(
      before.results["node metadata n1"]?.chores.first?.commands == ["serai node meta apply -node-id n1 'zone=a b'"])
    let after = try await Self.migrate(hasMoved: true, isInUse: false)
    #expect(after.results.filter { $0.value.status == .left }.map(\.key) == ["host volume etc on n1"])
    #expect(after.writes["/v1/client/metadata"]?["Meta"] == ["zone": "a b"])
    let volume: JSONValue? = after.writes["/v1/volume/host/register"]?["Volume"]
    #expect(volume?["HostPath"] == "/n/v" && volume?["PluginID"] == "" && volume?["NodeID"] == .string(Self.new))
    #expect(after.writes["/v1/volume/csi/disk"]?.list("Volumes").first?["ExternalID"] == "vol-1")
    #expect(try await Self.migrate(hasMoved: true, isInUse: false, "-dry-run").writes.isEmpty)
  }

  @Test func aVolumeGetsNoSecondWriter() async throws {
    #expect(try await Array(Self.migrate(hasMoved: true, isInUse: true).writes.keys) == ["/v1/client/metadata"])
    #expect(try await Self.migrate(hasMoved: true, isInUse: true, "-stopped").writes.count == 3)
  }
}
