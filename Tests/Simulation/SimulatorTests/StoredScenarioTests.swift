import Linux
import Promises
import Simulation
import TestKit
import Testing

/// The scenarios that have found faults, and what keeps the checker and the manual in step.
@Suite struct StoredScenarioTests {
  private static let regressions: String = "Tests/Simulation/Regressions"

  private func text(of path: String) throws -> String { try Files.readText("\(Programs.packageFolder)/\(path)") }

  private func play(_ path: String) throws -> CombinedRun {
    let stored = try StoredScenario(text: text(of: path))
    try #require(!stored.scenario.steps.isEmpty)

    let run = CombinedRun(stored.scenario, seed: stored.seed)
    #expect(run.outcome == stored.outcome ?? run.outcome)
    return run
  }

  @Test(arguments: try fileNames(in: "\(Programs.packageFolder)/\(Self.regressions)"))
  func aMendedFaultStaysMended(name: String) throws {
    #expect(try play("\(Self.regressions)/\(name)").violations.map(\.description) == [])
  }

  @Test func theManualHasARowForEachExcuse() throws {
    let rows = try text(of: "docs/jobs/promises.md").split(separator: "\n").filter { $0.hasPrefix("| `") }
    let names = rows.map { String($0.split(separator: "`")[1]) }
    #expect(names.sorted() == Excuse.allCases.map(\.rawValue).sorted())
  }

  @Test func eachRuleHasAStoryOrAMutant() throws {
    let stories = try ["Checker", "Rule"].map {
      try text(of: "Tests/Simulation/SimulatorTests/Promise\($0)Tests.swift")
    }
    .joined()
    let mutants = try text(of: "Tests/Simulation/Mutants/mutants.toml")

    // The plan validator has tests of its own.
    for rule in Rule.allCases where rule != .brokenInvariant {
      let isShown =
        stories.contains("[.\(rule),") || stories.contains(".\(rule)]") || mutants.contains("rule = \"\(rule)\"")
      #expect(isShown, "nothing shows that \(rule) fires")
    }
  }

  @Test(arguments: 1...5 as ClosedRange<UInt64>) func aFileKeepsItsScenario(seed: UInt64) throws {
    var stored = StoredScenario()
    stored.seed = seed
    stored.scenario = Scenario(seed: seed)
    stored.scenario.features = []
    #expect(try StoredScenario(text: stored.text) == stored)
  }
}
