import Codec
import Model
import Scheduler
import State
import TestJobfiles
import Testing

extension Cluster {
  /// Registers the job of a file and evaluates it. What a server would refuse is an issue of the test.
  @discardableResult
  mutating func run(_ file: Jobfile) throws -> SchedulingResult {
    let job = try file.parsed()
    let errors = job.validate().map(\.description) + ConstraintCheck.problems(of: job)
    #expect(errors.isEmpty, "\(errors)")
    return try run(job)
  }

  /// The numbers of the nodes that a group's allocations run on, one for each allocation, in ascending order.
  func places(_ job: String, group: String? = nil) -> [Int] {
    running(job).filter { group == nil || $0.groupName == group }.compactMap { allocation in
      reader.node(allocation.nodeID).flatMap { Int($0.value.name.dropFirst("node-".count)) }
    }.sorted()
  }

  /// How many of a group's allocations run on nodes with each value of a property.
  func counts(_ job: String, group: String? = nil, by property: (Node) -> String?) -> [String: Int] {
    var counts: [String: Int] = [:]
    for allocation in running(job) where group == nil || allocation.groupName == group {
      if let node = reader.node(allocation.nodeID)?.value { counts[property(node) ?? "", default: 0] += 1 }
    }
    return counts
  }
}
