import Codec
import Model
import Promises
import State

/// What all histories of one search have in common: the nodes, and the versions that can be submitted.
package final class SmallSetup: CustomStringConvertible {
  /// The job's type, its `update` block, and a feature that brings further events.
  package enum Policy: String, CaseIterable, Sendable {
    case rolling, canary, autoRevert, system, systemCanary, templates, systemTemplates, disconnect, restart

    /// A history without any such event is also one of `rolling` or `system`, and is not played to its end again.
    func matters(to event: SmallEvent) -> Bool {
      switch (self, event) {
      case (.rolling, _), (.system, _): true
      case (.canary, .submit), (.canary, .scale), (.systemCanary, .submit): true
      case (.autoRevert, .submit), (.autoRevert, .scale): true
      case (.templates, .setValue), (.systemTemplates, .setValue), (.disconnect, .lose), (.restart, .restart): true
      default: false
      }
    }
  }

  package static let mostNodes: Int = 3
  static let mostVersions: Int = 3
  static let mostValues: Int = 2
  static let flaws: [GroupShape.Flaw] = [.sound, .crashes, .failsCheck]

  let policy: Policy
  let nodes: [Node]
  /// For each submission, the job with each flaw.
  let versions: [[GroupShape.Flaw: Job]]

  /// A service has as many instances as there are nodes.
  package init(_ policy: Policy, nodes count: Int) throws {
    var random = Random(seed: 2)
    self.policy = policy
    nodes = (0..<count).map { Worker.registration(of: $0, in: ClusterShape(), plan: Plan(seed: 1), random: &random) }

    var shape = JobShape()
    shape.id = SmallCluster.key.id
    shape.kind = [.system, .systemCanary, .systemTemplates].contains(policy) ? .system : .service
    shape.hasCanary = policy == .canary || policy == .systemCanary
    shape.autoReverts = policy == .autoRevert
    shape.hasTemplate = policy == .templates || policy == .systemTemplates
    shape.disconnect = policy == .disconnect ? .replace : .lose
    shape.groups = [GroupShape()]
    if shape.kind == .service { shape.groups[0].count = count }

    versions = try (0..<Self.mostVersions).map { release in
      try Self.flaws.reduce(into: [:]) { jobs, flaw in
        shape.groups[0].release = release
        shape.groups[0].flaw = flaw
        jobs[flaw] = try Job(shape)
      }
    }
  }

  package var description: String { "\(policy) on \(nodes.count) nodes" }
}

extension Job {
  /// That of a generated job's first group.
  var flaw: GroupShape.Flaw { taskGroups[0].tasks[0].env["FLAW"].flatMap(GroupShape.Flaw.init(rawValue:)) ?? .sound }
}
