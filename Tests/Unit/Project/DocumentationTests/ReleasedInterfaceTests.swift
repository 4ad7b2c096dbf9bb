import HTTP
import Testing

@testable import API
@testable import Agent
@testable import CommandLine

/// Scripts that were written against a release keep working: its commands, flags, routes and the `make` targets for users are
/// all still there. Developers' targets may change.
@Suite struct ReleasedInterfaceTests {
  @Test func nothingOfTheLastReleaseHasGone() throws {
    let list: String = try Pages.text("Tests/Support/Released/interface.txt")
    let released: [String] = Interface.items(listedIn: list)
    try #require(released.contains("serai job run -address=") && released.contains("make test"))

    let today: Set<String> = try Interface.today()
    for item in released where !today.contains(item) { Issue.record("a release had `\(item)`: bring it back") }
  }

  @Test func eachKindOfLossIsNoticed() throws {
    let list: String = """
      # A comment.
      GENERAL -token=
      serai job run GENERAL -detach -detach= -var= -gone
      serai run
      serai job gone
      serai version GENERAL
      serai agent -dev -gone=
      GET /v1/job/:renamed*
      DELETE /v1/jobs
      make deb
      make gone
      """

    let today: Set<String> = try Interface.today()
    #expect(
      Interface.items(listedIn: list).filter { !today.contains($0) } == [
        "serai job run -detach=", "serai job run -gone", "serai job gone", "serai version -token=",
        "serai agent -gone=", "DELETE /v1/jobs", "make gone",
      ])
  }
}

/// What a script can rely on, as items such as `serai job run`, `serai job run -var=`, `GET /v1/jobs` and `make test`.
private enum Interface {
  /// The word of a list that stands for the flags of every command that talks to an agent.
  private static let general: String = "GENERAL"

  static func items(listedIn list: String) -> [String] {
    var generalFlags: [String] = []
    var items: [String] = []
    for line in list.split(separator: "\n") where !line.hasPrefix("#") {
      let words: [String] = line.split(separator: " ").map(String.init)
      if words.first == general {
        generalFlags = Array(words.dropFirst())
      } else if words.first == "serai" {
        let expanded: [String] = words.dropFirst().flatMap { $0 == general ? generalFlags : [$0] }
        items += command(expanded.filter { !$0.hasPrefix("-") }, flags: expanded.filter { $0.hasPrefix("-") })
      } else {
        items.append(withoutParameterNames(String(line)))
      }
    }
    return items
  }

  static func today() throws -> Set<String> {
    Set(try registeredCommands + commandsOfTheProgram() + routes + targets(in: "Makefile"))
  }

  private static var registeredCommands: [String] {
    CommandRegistry.commands.flatMap { registered -> [String] in
      let flags: [String] = registered.allFlags.map { flag($0.name, takesValue: $0.kind != .bool) }
      return ([registered.path] + registered.aliases).flatMap { command($0, flags: flags) }
    }
  }

  /// `agent`, `doctor` and two more are declared in the program's `main.swift`, which a test cannot import.
  private static func commandsOfTheProgram() throws -> [String] {
    let agentFlags: [String] = AgentFlags.all.map { flag($0.name, takesValue: $0.placeholder != nil) }
    var items: [String] = command(["agent"], flags: agentFlags)

    let source: String = try Pages.text("Sources/Programs/serai/main.swift")
    for declaration in source.split(separator: "path: [").dropFirst() {
      let path: [String] = declaration.prefix { $0 != "]" }.split { "\", ".contains($0) }.map(String.init)
      let flags: [String] = declaration.matches(of: /name: "([a-z-]+)"(, placeholder)?/).map {
        flag(String($0.1), takesValue: $0.2 != nil)
      }
      items += command(path, flags: flags)
    }
    return items
  }

  private static var routes: [String] {
    API.routes.flatMap { route in
      route.methods.map { withoutParameterNames("\($0.rawValue) /\(route.pattern.joined(separator: "/"))") }
    }
  }

  /// The targets of a makefile and of those that it includes.
  private static func targets(in makefile: String) throws -> [String] {
    var items: [String] = []
    for line in try Pages.text(makefile).split(separator: "\n") {
      if line.hasPrefix("include ") {
        items += try line.split(separator: " ").dropFirst().flatMap { try targets(in: String($0)) }
      } else if let rule = line.prefixMatch(of: /([a-z][a-z0-9 -]*):(?!=)/) {
        items += rule.1.split(separator: " ").map { "make \($0)" }
      }
    }
    return items
  }

  private static func command(_ path: [String], flags: [String]) -> [String] {
    let name: String = (["serai"] + path).joined(separator: " ")
    return [name] + flags.map { "\(name) \($0)" }
  }

  private static func flag(_ name: String, takesValue: Bool) -> String { takesValue ? "-\(name)=" : "-\(name)" }

  /// No caller sees what a route calls its parameters.
  private static func withoutParameterNames(_ item: String) -> String { item.replacing(/:\w+/, with: ":name") }
}
