package import Codec

/// A scenario in a file, whose meaning no change of the generator can alter.
///
/// The file is JSON Lines: this record, and then one step in each line. Fields that have their default are left out.
package struct StoredScenario: Record {
  /// What the scenario is about.
  package var note: String = ""
  /// Decides the timing, and what the steps leave open.
  package var seed: UInt64 = 0
  package var scenario: Scenario = .init()
  /// How the jobs are to stand before the operator begins, as `ClusterHistory.outcome` says it. This is how a scenario pins
  /// policy, which the checker does not know.
  package var outcome: String?

  private static let timingsByRound: [Int] = [1, 1, 4]

  package init() {}

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Note", &note)
    v.field(2, "Seed", &seed)
    v.field(3, "Cluster", &scenario.cluster)
    v.field(4, "Outcome", &outcome)
  }

  package init(text: String) throws {
    let lines = text.split(separator: "\n").map { Array($0.utf8) }
    self = try JSON.decode(Self.self, from: lines.first ?? [])
    scenario.steps = try lines.dropFirst().map { try JSON.decode(Step.self, from: $0) }
  }

  package var text: String {
    let ofSteps = [JSON.text(Step()), JSON.text(JobShape()), JSON.text(GroupShape())]
    let head = Self.removing(fieldsOf: [JSON.text(ClusterShape())], from: JSON.text(self))
    let steps = scenario.steps.map { Self.removing(fieldsOf: ofSteps, from: JSON.text($0)) }
    return ([head] + steps).joined(separator: "\n") + "\n"
  }

  /// Returns a scenario with as few of these steps as still make `fails` true.
  ///
  /// Every step draws random numbers, so leaving out one that does not matter still changes the timing of the others. Once no
  /// step can go with the same seed, each attempt therefore gets several.
  package func shrunk(while fails: (StoredScenario) -> Bool) -> StoredScenario {
    var best = self

    for timings in Self.timingsByRound {
      _ = best.scenario.steps.shrunk { steps in
        var candidate = best
        candidate.scenario.steps = steps

        for _ in 0..<timings {
          if fails(candidate) {
            best = candidate
            return true
          }
          candidate.seed &+= 1
        }
        return false
      }
    }
    return best
  }

  /// - Parameter defaults: flat JSON objects.
  private static func removing(fieldsOf defaults: [String], from json: String) -> String {
    let fields = defaults.flatMap { $0.dropFirst().dropLast().split(separator: ",") }
    return fields.filter { !$0.hasPrefix("\"Action\"") }.reduce(json) { text, field in
      text.replacing("\(field),", with: "").replacing(",\(field)}", with: "}")
    }
  }
}

extension ClusterHistory {
  /// For each job of the last view, its health, its deployment's status, and the releases that run.
  package var outcome: String {
    (views.last?.jobs ?? []).filter(\.parent.isEmpty).map { job in
      let releases = job.live.map { group(of: $0).release }.sorted().map(String.init)
      return ([job.id, job.health] + (job.deployment.map { ["(\($0.status))"] } ?? []) + releases).joined(
        separator: " ")
    }
    .joined(separator: "; ")
  }
}
