import Codec
import Glibc
import HTTP
import Linux
import Model
import TestKit
import Testing

@testable import CommandLine

/// `var put`, `var get` and `var list`: what they ask for and how they print it.
@Suite(.timeLimit(.minutes(10))) struct VariableCommandTests {
  private static let variable = """
    {"Namespace": "default", "Path": "app/db", "Items": {"user": "me", "a key": "${x} \\"q\\" \\\\ 100%{\\n"},
     "CreateTime": \(Canned.created), "ModifyTime": \(Canned.created), "CreateIndex": 10, "ModifyIndex": 12}
    """
  private static let list = """
    [{"Namespace": "default", "Path": "app/db", "CreateTime": \(Canned.created), "ModifyTime": \(Canned.created),
      "CreateIndex": 10, "ModifyIndex": 12}]
    """

  private func get(_ arguments: String...) async throws -> FakeAgent.Outcome {
    try await FakeAgent.run(["var", "get"] + arguments + ["app/db"], ["GET /v1/var/app/db": [.init(Self.variable)]])
      .outcome
  }

  @Test func aVariableIsShownAsAsked() async throws {
    let redirected = try await get()
    #expect(redirected.output.hasPrefix("{\n") && redirected.output.contains(#""ModifyIndex": 12"#))
    #expect(try await get("-out", "json") == redirected)
    #expect(try await get("-json") == redirected)
    #expect(
      try await get("-out=table").output == """
        Namespace   = default
        Path        = app/db
        Create Time = 2026-07-23T12:22:08Z
        Check Index = 12

        Items
        a key = ${x} "q" \\ 100%{\\n
        user  = me

        """)
    let item = try await get("-out", "go-template", "-template", "{{.Items.user}}")
    #expect(item.output == "me\n" && item.status == 0)
    #expect(try await get("-t", "{{.Items.user}}") == item)
    #expect(try await get("-item", "user", "-out", "table").output == "me", "nothing behind it")
    #expect(try await get("-out", "none").output == "")
  }

  @Test func formatsThatDoNotFitAreRefused() async throws {
    for flags in [
      ["-out", "xml"], ["-out", "go-template"], ["-out", "json", "-template", "x"], ["-json", "-t", "x"],
      ["-out", "table", "-json"],
    ] {
      let outcome = await runTool(["var", "get"] + flags + ["app/db"])
      #expect(outcome.status == 1 && outcome.errors.contains("-out"), "\(flags): \(outcome)")
    }
    #expect(await runTool(["var", "list", "-out", "hcl"]).errors.contains("terse"))
  }

  @Test func whatHCLShowsIsASpecificationOfTheSame() async throws {
    let text = try await get("-out", "hcl").output
    let read = try VariableSpecification.parse(Array(text.utf8), name: "x.hcl", format: nil)
    #expect(read.items == ["user": "me", "a key": "${x} \"q\" \\ 100%{\n"])
    #expect(read.path == "app/db" && read.namespace == "default" && read.modifyIndex == 12)
  }

  @Test func aListSaysWhereTheNextPageBegins() async throws {
    func list(_ flags: String...) async throws -> (outcome: FakeAgent.Outcome, agent: FakeAgent) {
      try await FakeAgent.run(
        ["var", "list"] + flags + ["app"], ["GET /v1/vars": [.init(Self.list, next: "default.app/web")]])
    }
    let (table, agent) = try await list("-out", "table", "-per-page", "1", "-page-token", "t", "-filter", "f")
    #expect(agent.asked == ["GET /v1/vars?filter=f&next_token=t&per_page=1&prefix=app"])
    #expect(
      table.output == """
        Namespace  Path    Last Updated
        default    app/db  2026-07-23T12:22:08Z

        """)
    #expect(table.errors.contains("default.app/web"))
    #expect(try await list("-out", "terse").outcome.output == "app/db\n")
    let all = try JSON.decode(JSONValue.self, from: try await list().outcome.output)
    #expect(all.arrayValue?.count == 1, "a list that is not cut comes as it is")
    let page = try JSON.decode(JSONValue.self, from: try await list("-per-page", "1").outcome.output)
    #expect(page["Data"] == all)
    #expect(page["QueryMeta"]?["NextToken"] == "default.app/web" && page["QueryMeta"]?["LastIndex"] == 7)
  }

  /// A file that is removed at the end.
  private func withFile<T>(_ text: String, _ body: (String) async throws -> T) async throws -> T {
    let folder = try TemporaryFolder()
    try Files.replace("\(folder.path)/spec", with: Array(text.utf8), permissions: 0o600)
    return try await body("\(folder.path)/spec")
  }

  private let answers: [String: [FakeAgent.Answer]] = [
    "GET /v1/var/app/db": [.init(variable)], "PUT /v1/var/app/db": [.init(variable)],
  ]

  @Test func argumentsWinOverTheSpecification() async throws {
    try await withFile(#"{"Path": "else/where", "Namespace": "team", "Items": {"a": "1", "b": "2"}}"#) { path in
      let (outcome, agent) = try await FakeAgent.run(
        ["var", "put", "-out", "none", "app/db", "@\(path)", "b=3"], answers)
      #expect(outcome.output == "Updated variable \"app/db\" with modify index 12\n", "\(outcome)")
      #expect(agent.asked == ["GET /v1/var/app/db?namespace=team", "PUT /v1/var/app/db?namespace=team"])
      #expect(try agent.body(1)["Items"] == ["a": "1", "b": "3"])
      let (_, other) = try await FakeAgent.run(["var", "put", "-namespace=x", "-force", "app/db", "@\(path)"], answers)
      #expect(other.asked.last == "PUT /v1/var/app/db?namespace=x")
    }
  }

  @Test func aSpecificationsIndexIsChecked() async throws {
    try await withFile("path = \"app/db\"\nmodify_index = 9\nitems = { a = \"1\" }\n") { path in
      let (outcome, agent) = try await FakeAgent.run(["var", "put", "-in", "hcl", "@\(path)"], answers)
      #expect(agent.asked.last == "PUT /v1/var/app/db?cas=9")
      #expect(outcome.output.hasPrefix("{\n"), "redirected output is JSON")
      let (_, given) = try await FakeAgent.run(["var", "put", "-check-index", "3", "@\(path)"], answers)
      #expect(given.asked.last == "PUT /v1/var/app/db?cas=3")
    }
  }

  @Test func aVariableNeedsAPathFromSomewhere() async throws {
    try await withFile("items = { a = \"1\" }\n") { path in
      let refused = await runTool(["var", "put", "@\(path)"])
      #expect(refused.status == 1 && refused.errors.contains("names no path"))
      let (_, agent) = try await FakeAgent.run(["var", "put", "-force", "app/db", "@\(path)"], answers)
      #expect(agent.asked.last == "PUT /v1/var/app/db")
    }
  }

  @Test func itemsThatAWriteRemovesAreNamed() async throws {
    let (partial, _) = try await FakeAgent.run(["var", "put", "app/db", "user=you"], answers)
    #expect(partial.status == 0 && partial.errors.contains(#"removed "a key" from"#), "\(partial)")

    let (whole, _) = try await FakeAgent.run(["var", "put", "app/db", "user=you", "a key=1"], answers)
    #expect(whole.status == 0 && whole.errors.isEmpty, "\(whole)")

    let unreadable = answers.merging(["GET /v1/var/app/db": [.init("Permission denied", status: .forbidden)]]) { $1 }
    let (blind, _) = try await FakeAgent.run(["var", "put", "app/db", "user=you"], unreadable)
    #expect(blind.status == 0 && blind.errors.isEmpty, "\(blind)")
  }

  @Test func aBinaryValueIsRefused() async throws {
    let folder = try TemporaryFolder()
    let path = "\(folder.path)/keystore"
    let command = ["var", "put", "app/db", "user=you", "a key=@\(path)"]

    try Files.replace(path, with: [0xFE, 0xED], permissions: 0o600)
    let (binary, _) = try await FakeAgent.run(command, answers)
    #expect(binary.status == 1 && binary.errors.contains(#""a key" is not UTF-8 text"#), "\(binary)")

    try Files.replace(path, with: Array("grün".utf8), permissions: 0o600)
    let (text, _) = try await FakeAgent.run(command, answers)
    #expect(text.status == 0 && text.errors.isEmpty, "\(text)")
  }

  @Test func aMergeKeepsWhatWasWrittenMeanwhile() async throws {
    let newer = #"{"Items": {"user": "me", "late": "1"}, "ModifyIndex": 13}"#
    let (outcome, agent) = try await FakeAgent.run(
      ["var", "put", "-merge", "app/db", "user=you"],
      [
        "GET /v1/var/app/db": [.init(Self.variable), .init(newer)],
        "PUT /v1/var/app/db": [.init("{}", status: .conflict), .init(newer)],
      ])

    #expect(outcome.status == 0 && outcome.errors.isEmpty, "\(outcome)")
    #expect(agent.asked.filter { $0.hasPrefix("PUT") } == ["PUT /v1/var/app/db?cas=12", "PUT /v1/var/app/db?cas=13"])
    #expect(try agent.body(3)["Items"] == ["user": "you", "late": "1"])
    #expect(outcome.output.contains("you") && !outcome.output.contains("late"), "only the given items are printed")
  }

  @Test func notesGoToStandardError() async throws {
    let (outcome, _) = try await FakeAgent.run(["var", "put", "-verbose", "app/db", "a=1"], answers)
    #expect(outcome.output.hasPrefix("{\n") && outcome.output.hasSuffix("}\n"))
    #expect(outcome.errors.contains("Writing to path \"app/db\"") && outcome.errors.contains("modify index 12"))
  }

  @Test func withoutABrowserTheLinkIsPrinted() async throws {
    let outcome = try await get("-ui", "-item", "user")
    #expect(outcome.status == 0 && outcome.output == "me" && outcome.errors.contains("/ui/variables/var/"))
  }
}
