import Codec
import HCL
import HTTP
import Linux
import TestKit
import Testing

@testable import CommandLine

/// How `serai apply` reads a folder.
@Suite struct ApplyFolderTests {
  private static let kinds: [(String, String, SpecificationKind?)] = [
    ("a.hcl", "variable \"x\" {}\njob \"a\" {}", .job), ("a.json", #"{"Job": {"ID": "a"}}"#, .job),
    ("a.hcl", "name = \"a\"", .namespace), ("quotas/a.hcl", "name = \"a\"", .quota),
    ("a.hcl", QuotaSpecification.example, .quota), ("a.json", #"{"Name": "a", "Limits": []}"#, .quota),
    ("a.hcl", NodePoolSpecification.exampleHCL, .nodePool), ("a.json", NodePoolSpecification.exampleJSON, .nodePool),
    ("a.pool.json", #"{"Name": "a"}"#, .nodePool), ("a.json", #"{"Name": "a", "Quota": "q"}"#, .namespace),
    ("a.hcl", "node_pool \"a\" { policy = \"read\" }", .policy), ("a.json", #"{"node": {"policy": "read"}}"#, .policy),
    ("a.hcl", HostVolumeSpecification.example, .volume), ("a.json", CSIVolumeSpecification.exampleJSON, .volume),
    ("a.hcl", "# nothing", nil), ("a.json", #"{"name": "app", "type": "module"}"#, nil),
    ("a.json", #"{"Name": "app", "Port": 80, "Debug": true}"#, nil),
  ]

  @Test(arguments: kinds) func aFileIsKnownByItsContent(_ path: String, _ text: String, _ kind: SpecificationKind?)
    throws
  {
    #expect(try SpecificationKind.of(SourceFile(name: path, text: text), path: path) == kind)
  }

  @Test func everyMistakeIsShownBeforeAnAgentIsAsked() async throws {
    let folder = try TemporaryFolder(files: [
      "typo.hcl": "jbo \"a\" {}", "cut.json": "{\"Job\": {", "which.json": #"{"Name": "a"}"#, "one.hcl": "name = \"a\"",
      "two.hcl": "name = \"a\"", "rules.hcl": "node { policy = \"reed\" }", "_notes.hcl": "?", "prod.vars.hcl": "a = 1",
    ])
    let (outcome, agent) = try await FakeAgent.run(["apply", "-prune", folder.path])
    #expect(outcome.status == 1 && agent.asked.isEmpty)
    for name in ["typo.hcl", "cut.json", "which.json", "one.hcl", "two.hcl", "rules.hcl"] {
      #expect(outcome.errors.contains(name), "\(outcome.errors)")
    }
    #expect(!outcome.errors.contains("_notes") && !outcome.errors.contains("prod.vars"))
  }

  @Test func aMistypedKeyOfJSONIsNamed() async throws {
    let folder = try TemporaryFolder(files: ["shop.json": #"{"Name": "shop", "Qouta": "small"}"#])
    let (outcome, agent) = try await FakeAgent.run(["apply", folder.path])
    #expect(outcome.status == 1 && outcome.errors.contains("unknown key \"Qouta\"") && agent.asked.isEmpty)
  }

  @Test func anEmptyFolderPrunesNothing() async throws {
    let folder = try TemporaryFolder()
    let (outcome, agent) = try await FakeAgent.run(["apply", "-prune", folder.path])
    #expect(outcome.status == 1 && outcome.errors.contains("nothing to apply") && agent.asked.isEmpty)
  }

  @Test func aJobIsStoredWithItsOwnVariablesOnly() async throws {
    let folder = try TemporaryFolder(files: [
      "a.hcl": "variable \"tag\" {}\njob \"a\" {}", "b.hcl": "variable \"password\" {}\njob \"b\" {}",
      "values.hcl": "tag = \"1.2\"\npassword = \"secret\"",
    ])
    let words = ["apply", "-detach", "-var-file", folder.file("values.hcl"), folder.path]
    let plan: [FakeAgent.Answer] = [#"{"Diff": {"Type": "Added"}}"#]
    let (outcome, agent) = try await FakeAgent.run(
      words, ["PUT /v1/job/a/plan": plan, "PUT /v1/job/b/plan": plan, "PUT /v1/jobs": ["{}"]])
    #expect(outcome.status == 0, "\(outcome)")
    let first = try #require(agent.asked.firstIndex { $0.hasPrefix("PUT /v1/jobs") })
    #expect(try agent.body(first)["Submission"]?["Variables"] == "tag = \"1.2\"\n")

    let (mistyped, _) = try await FakeAgent.run(words + ["-var", "tga=1"])
    #expect(mistyped.status == 1 && mistyped.errors.contains("\"tga\""), "\(mistyped)")
  }

  @Test func aJobIsRegisteredAfterTheJobsThatItDependsOn() async throws {
    let folder = try TemporaryFolder(files: [
      "a.json": #"{"Job": {"ID": "a", "Dependency": {"Jobs": [{"Name": "b"}]}}}"#, "b.json": #"{"Job": {"ID": "b"}}"#,
    ])
    let plan: [FakeAgent.Answer] = [#"{"Diff": {"Type": "Added"}}"#]
    let (outcome, _) = try await FakeAgent.run(
      ["apply", folder.path], ["PUT /v1/job/a/plan": plan, "PUT /v1/job/b/plan": plan, "PUT /v1/jobs": ["{}"]])
    #expect(outcome.output.hasSuffix("Registered job \"b\"\nRegistered job \"a\"\n"), "\(outcome)")
  }

  @Test(arguments: [("[]", ["b", "a"]), (#"["a"]"#, ["a", "b"])])
  func aJobIsRegisteredAfterTheServicesThatItUses(usedByB: String, order: [String]) async throws {
    func job(_ name: String, uses: String) -> String {
      let group = #"{"Name": "g", "Uses": \#(uses), "Services": [{"Name": "\#(name)", "Private": true}]}"#
      return #"{"Job": {"ID": "\#(name)", "TaskGroups": [\#(group)]}}"#
    }
    let folder = try TemporaryFolder(files: ["a.json": job("a", uses: #"["b"]"#), "b.json": job("b", uses: usedByB)])
    let plan: [FakeAgent.Answer] = [#"{"Diff": {"Type": "Added"}}"#]
    let (outcome, _) = try await FakeAgent.run(
      ["apply", folder.path], ["PUT /v1/job/a/plan": plan, "PUT /v1/job/b/plan": plan, "PUT /v1/jobs": ["{}"]])
    #expect(outcome.output.hasSuffix(order.map { "Registered job \"\($0)\"\n" }.joined()), "\(outcome)")
  }

  @Test(arguments: [#"{"worker": {{ env "A" }}}"#, #"{"type": "host", "port": 1}"#, #"{"Name": "a"}"#, ""])
  func unusableJSONComesWithTheWayToLeaveItOut(text: String) async throws {
    let folder = try TemporaryFolder(files: ["config.json": text])
    let (outcome, _) = try await FakeAgent.run(["apply", folder.path])
    #expect(outcome.status == 1 && outcome.errors.contains("begin its name, or its folder's, with _"), "\(outcome)")
  }

  @Test(arguments: [("ready", 0), ("unavailable", 0), ("pending", 1)] as [(String, Int32)])
  func onlyAnInterruptedVolumeIsCreatedAgain(state: String, status: Int32) async throws {
    let folder = try TemporaryFolder(files: ["data.hcl": "type = \"host\"\nname = \"data\"\nplugin_id = \"mkdir\""])
    let id = Canned.deployment
    let volume = """
      {"ID": "\(id)", "Name": "data", "Namespace": "default", "PluginID": "mkdir", "State": "\(state)", "HostPath": "/data",
       "NodeID": "\(Canned.evaluation)",
       "RequestedCapabilities": [{"AccessMode": "single-node-writer", "AttachmentMode": "file-system"}]}
      """
    let answers: [String: [FakeAgent.Answer]] = [
      "GET /v1/namespace/default": ["{}"], "GET /v1/volumes": [.init("[\(volume)]")],
      "GET /v1/volume/host/\(id)": [.init(volume)],
    ]
    let (outcome, _) = try await FakeAgent.run(["apply", "-dry-run", folder.path], answers)
    #expect(outcome.status == status, "\(outcome)")
  }

  /// A job that has only waited for its volume has no data to lose.
  @Test(arguments: [(true, false), (false, true), (false, false)])
  func aVolumeThatAJobHasUsedIsNotCreatedAgain(isStable: Bool, hasAllocation: Bool) async throws {
    let job = """
      {"ID": "db", "Version": 0, "Stable": \(isStable),
       "TaskGroups": [{"Name": "g", "Volumes": {"v": {"Type": "host", "Source": "data"}}}]}
      """
    let folder = try TemporaryFolder(files: [
      "data.hcl": "type = \"host\"\nname = \"data\"\nplugin_id = \"mkdir\"", "db.json": #"{"Job": \#(job)}"#,
    ])
    let answers: [String: [FakeAgent.Answer]] = [
      "GET /v1/namespace/default": ["{}"], "GET /v1/volumes": ["[]"], "GET /v1/job/db": [.init(job)],
      "PUT /v1/job/db/plan": [#"{"Diff": {"Type": "Edited"}}"#],
      "GET /v1/job/db/versions": [.init(#"{"Versions": [\#(job)]}"#)],
      "GET /v1/job/db/allocations": [hasAllocation ? #"[{"TaskGroup": "g", "JobVersion": 0}]"# : "[]"],
    ]
    let (outcome, _) = try await FakeAgent.run(["apply", "-dry-run", folder.path], answers)

    let isRefused = isStable || hasAllocation
    #expect(outcome.errors.contains("no longer exists") == isRefused, "\(outcome)")
    #expect(outcome.output.contains("Host Volume") != isRefused, "\(outcome)")
  }

  /// Of two instances only the first has been placed.
  @Test(arguments: [(0, false, true), (1, false, false), (1, true, true), (2, true, false)])
  func nothingReplacesTheLostVolumeOfOneInstance(index: Int, isStable: Bool, isRefused: Bool) async throws {
    let job = """
      {"ID": "db", "Version": 0, "Stable": \(isStable),
       "TaskGroups": [{"Name": "g", "Count": 2, "Volumes": {"v": {"Type": "host", "Source": "data", "PerAlloc": true}}}]}
      """
    let folder = try TemporaryFolder(files: [
      "data.hcl": "type = \"host\"\nname = \"data[\(index)]\"\nplugin_id = \"mkdir\"", "db.json": #"{"Job": \#(job)}"#,
    ])
    let answers: [String: [FakeAgent.Answer]] = [
      "GET /v1/namespace/default": ["{}"], "GET /v1/volumes": ["[]"], "GET /v1/job/db": [.init(job)],
      "PUT /v1/job/db/plan": [#"{"Diff": {"Type": "Edited"}}"#],
      "GET /v1/job/db/versions": [.init(#"{"Versions": [\#(job)]}"#)],
      "GET /v1/job/db/allocations": [#"[{"Name": "db.g[0]", "TaskGroup": "g", "JobVersion": 0}]"#],
    ]
    let (outcome, _) = try await FakeAgent.run(["apply", "-dry-run", folder.path], answers)

    #expect(outcome.errors.contains("no longer exists") == isRefused, "\(outcome)")
    #expect(outcome.output.contains("Host Volume") != isRefused, "\(outcome)")
  }

  /// The volume was created on node 1 and is on node 3. Each number is the node of one file.
  @Test(arguments: [([2], true), ([1], false), ([3], false), ([2, 3], false)] as [([Int], Bool)])
  func aVolumeThatHasMovedOnGetsNoEmptyTwin(nodes: [Int], isRefused: Bool) async throws {
    func node(_ number: Int) -> String { "00000000-0000-4000-8000-00000000000\(number)" }

    let folder = try TemporaryFolder()
    for number in nodes {
      let text = "type = \"host\"\nname = \"data\"\nplugin_id = \"mkdir\"\nnode_id = \"\(node(number))\""
      try folder.write("\(number).hcl", text)
    }

    let volume = """
      {"ID": "\(Canned.deployment)", "Name": "data", "Namespace": "default", "PluginID": "mkdir", "State": "ready",
       "FirstNodeID": "\(node(1))", "NodeID": "\(node(3))",
       "RequestedCapabilities": [{"AccessMode": "single-node-writer", "AttachmentMode": "file-system"}]}
      """
    let answers: [String: [FakeAgent.Answer]] = [
      "GET /v1/namespace/default": ["{}"], "GET /v1/volumes": [.init("[\(volume)]")],
      "GET /v1/volume/host/\(Canned.deployment)": [.init(volume)],
    ]
    let (outcome, _) = try await FakeAgent.run(["apply", "-dry-run", folder.path], answers)

    #expect(outcome.errors.contains("has moved to node \(node(3))") == isRefused, "\(outcome)")
    #expect(outcome.output.contains("Host Volume") == (nodes.count == 2), "\(outcome)")
  }

  @Test(arguments: [("apply", ""), ("run", "/a.hcl")])
  func variableFilesAreReadOnceAndStoredAsOne(command: String, file: String) async throws {
    let jobspec = "variable \"tag\" {}\nvariable \"note\" {}\njob \"a\" {\n meta { tag = var.tag }\n}"
    let base = #"{"tag": "1", "note": "${x}\/\ud83d\ude00"}"#
    let folder = try TemporaryFolder(files: ["a.hcl": jobspec, "base.vars.json": base])

    // What a shell makes of `-var-file <(…)`.
    let ends = try Pipe().release()
    let reader = FileDescriptor(adopting: ends.read)
    let writer = FileDescriptor(adopting: ends.write)
    try writer.writeAll(Array("tag = \"2\"\n".utf8))
    try writer.close()

    let files = ["-var-file", folder.file("base.vars.json"), "-var-file", "/dev/fd/\(reader.number)"]
    let (outcome, agent) = try await FakeAgent.run(
      [command, "-detach"] + files + [folder.path + file],
      ["PUT /v1/job/a/plan": [#"{"Diff": {"Type": "Added"}}"#], "PUT /v1/jobs": ["{}"]])
    try reader.close()

    let place = try #require(agent.asked.firstIndex { $0.hasPrefix("PUT /v1/jobs") }, "\(outcome)")
    #expect(try agent.body(place)["Job"]?["Meta"]?["tag"] == "2")
    #expect(try agent.body(place)["Submission"]?["Variables"] == "note = \"$${x}/\u{1F600}\"\ntag = \"2\"\n")
  }

  @Test func pruningIsRefusedIfTheOwnersCannotBeRead() async throws {
    let folder = try TemporaryFolder(files: ["a.hcl": "job \"a\" {}"])
    let answers: [String: [FakeAgent.Answer]] = [
      "PUT /v1/job/a/plan": [#"{"Diff": {"Type": "Added"}}"#], "PUT /v1/jobs": ["{}"], "GET /v1/vars": ["[]"],
      "GET /v1/var/serai/applied": [.init("Permission denied", status: .forbidden)],
    ]

    let (pruning, agent) = try await FakeAgent.run(["apply", "-prune", folder.path], answers)
    #expect(pruning.status == 1 && pruning.errors.contains("-prune needs the variable"), "\(pruning)")
    #expect(!agent.asked.contains { $0.hasPrefix("PUT /v1/jobs") })

    let (plain, _) = try await FakeAgent.run(["apply", folder.path], answers)
    #expect(plain.status == 0, "\(plain)")
  }

  @Test func ownersAreRecordedAlthoughManyOtherRunsWriteFirst() async throws {
    let folder = try TemporaryFolder(files: ["a.hcl": "job \"a\" {}"])
    let otherRuns = 10
    let conflicts = Array(repeating: FakeAgent.Answer("{}", status: .conflict), count: otherRuns)
    let answers: [String: [FakeAgent.Answer]] = [
      "PUT /v1/job/a/plan": [#"{"Diff": {"Type": "Added"}}"#], "PUT /v1/jobs": ["{}"],
      "GET /v1/var/serai/applied": (0...otherRuns).map { FakeAgent.Answer(#"{"ModifyIndex": \#($0 + 1)}"#) },
      "PUT /v1/var/serai/applied": conflicts + ["{}"],
    ]

    let (outcome, agent) = try await FakeAgent.run(["apply", "-detach", folder.path], answers)
    #expect(outcome.status == 0 && !outcome.errors.contains("was not written"), "\(outcome)")
    #expect(agent.asked.count { $0.hasPrefix("PUT /v1/var/serai/applied") } == otherRuns + 1)
  }
}
