import Codec
import HTTP
import Testing

@testable import CommandLine

@Suite(.timeLimit(.minutes(10))) struct NodeCommandTests {
  private static let stranded: FakeAgent.Answer = FakeAgent.Answer(
    """
    {"Allocations": 3, "Hidden": 1, "Stranded": [{"AllocID": "\(Canned.allocation)", "Namespace": "default",
     "Name": "db.main[0]", "Reason": "no other node takes it"}]}
    """)
  private static let text: String = """
    2 allocations have nowhere to go
    ID        Namespace  Name        Reason
    \(Canned.allocation.prefix(8))  default    db.main[0]  no other node takes it
    In namespaces that this token may not read: 1

    """

  private func drain(_ flags: [String], preview: FakeAgent.Answer?) async throws -> (FakeAgent.Outcome, [String]) {
    let node = #"{"ID": "\#(Canned.node)", "Name": "client1"}"#
    var answers: [String: [FakeAgent.Answer]] = [
      "GET /v1/nodes": [.init("[\(node)]")], "GET /v1/node/\(Canned.node)": [.init(node)],
      "PUT /v1/node/\(Canned.node)/drain": ["{}"],
    ]
    answers["GET /v1/node/\(Canned.node)/drain/preview"] = preview.map { [$0] }
    let (outcome, agent) = try await FakeAgent.run(["node", "drain", "-enable"] + flags + ["09592e86"], answers)
    return (
      outcome, agent.asked.filter { $0.contains("/drain") }.map { $0.replacing("/v1/node/\(Canned.node)", with: "") }
    )
  }

  @Test func aDrainSaysFirstWhatHasNowhereToGoAndGoesOn() async throws {
    let (outcome, asked) = try await drain(["-detach", "-ignore-system"], preview: Self.stranded)
    #expect(asked == ["GET /drain/preview?ignore_system=true", "PUT /drain"])
    #expect(outcome.errors == "Warning: \(Self.text)\n")
    #expect(outcome.status == 0 && outcome.output == "Node \"\(Canned.node)\" drain strategy set\n")
  }

  @Test(
    arguments: [(nil, ""), ("{}", ""), (.init("busy", status: .badRequest), "Could not check")]
      as [(FakeAgent.Answer?, String)])
  func noPreviewHoldsUpADrain(preview: FakeAgent.Answer?, says: String) async throws {
    let (outcome, asked) = try await drain(["-detach"], preview: preview)
    #expect(outcome.status == 0 && asked.last == "PUT /drain")
    #expect(outcome.errors.prefix(15) == says)
  }

  @Test func aDryRunChangesNothing() async throws {
    let (outcome, asked) = try await drain(["-dry-run", "-no-deadline"], preview: Self.stranded)
    #expect(asked == ["GET /drain/preview?no_deadline=true"])
    #expect(outcome.status == 2 && outcome.output == Self.text)
    #expect(try await drain(["-dry-run"], preview: "{}").0.status == 0)
    let (old, askedOfOld) = try await drain(["-dry-run"], preview: nil)
    #expect(old.status == 1 && askedOfOld == ["GET /drain/preview"])
  }

  private static let other: String = "77777777-2222-4222-8222-000000000002"

  /// Runs `node eligibility` where the name of one node, "09", begins the id of another.
  private func disable(_ arguments: [String]) async throws -> (outcome: FakeAgent.Outcome, changes: [String]) {
    let byID = #"{"ID": "\#(Canned.node)", "Name": "client1"}"#
    let byName = #"{"ID": "\#(Self.other)", "Name": "09"}"#
    let (outcome, agent) = try await FakeAgent.run(
      ["node", "eligibility", "-disable"] + arguments,
      [
        "GET /v1/nodes": [.init("[\(byID)]"), .init("[\(byID), \(byName)]")],
        "GET /v1/node/\(Canned.node)": [.init(byID)], "PUT /v1/node/\(Canned.node)/eligibility": ["{}"],
        "GET /v1/node/\(Self.other)": [.init(byName)], "PUT /v1/node/\(Self.other)/eligibility": ["{}"],
      ])
    return (outcome, agent.asked.filter { $0.hasPrefix("PUT") })
  }

  @Test func aNameComesBeforeTheIDThatItBegins() async throws {
    for (argument, node) in [("09", Self.other), ("09592e86", Canned.node), (Canned.node, Canned.node)] {
      let (outcome, changes) = try await disable([argument])
      #expect(outcome.status == 0)
      #expect(changes == ["PUT /v1/node/\(node)/eligibility"])
    }
  }

  @Test func eligibilityDoesNotIgnoreASecondNode() async throws {
    let (outcome, changes) = try await disable([Canned.node, Self.other])
    #expect(outcome.status == 1 && outcome.errors.contains("not 2"))
    #expect(changes.isEmpty)
  }

  /// Nomad's lists have no `SeraiVersion`.
  @Test(arguments: [(#""SeraiVersion": "0.6.0""#, "0.6.0"), (#""Drain": false"#, "1.11.3")])
  func nodesShowTheirOwnVersion(member: String, version: String) async throws {
    let (outcome, _) = try await FakeAgent.run(
      ["node", "status", "-verbose"],
      ["GET /v1/nodes": [.init(#"[{"ID": "\#(Canned.node)", "Version": "1.11.3", \#(member)}]"#)]])
    #expect(outcome.output.contains("  \(version)  "), "\(outcome)")
  }
}
