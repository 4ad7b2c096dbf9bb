import Codec
import Model
import Reconciler
import State

/// Whether nodes still meet what a job asks, for allocations that could go on running there under a new version.
final class NodeSuitability {
  private let job: Job
  private let columns: NodeColumns
  private let selection: NodeSelection
  private let state: Shared<StateReader>?
  private var feasibility: [String: ClassFeasibility] = [:]

  /// - Parameter state: adds what the job's namespace asks of nodes.
  init(job: Job, columns: NodeColumns, state: Shared<StateReader>? = nil) {
    self.job = job
    self.columns = columns
    self.state = state
    selection = NodeSelection(job, columns)
  }

  /// Lends out what is known about a group, so that nothing is copied.
  private func ask<Answer>(about group: TaskGroup, _ question: (inout ClassFeasibility) -> Answer) -> Answer {
    var requirement: GroupRequirement {
      state.map { GroupRequirement(job: job, group: group, $0.value) } ?? GroupRequirement(job: job, group: group)
    }
    return question(&feasibility[group.name, default: ClassFeasibility(requirement, classes: columns.classes.count)])
  }

  /// The constraint that keeps a new allocation off a node; nil if there is none.
  func failedConstraint(of group: TaskGroup, on slot: Int) -> String? {
    guard let node = columns.nodes[slot]?.value else { return nil }
    let verdict = ask(about: group) { $0.verdict(class: Int(columns.computedClass[slot]), node: node, columns) }
    return if case .filtered(let reason) = verdict { reason } else { nil }
  }

  /// What is known about the classes of nodes so far.
  func feasibility(of group: TaskGroup) -> ClassFeasibility? { feasibility[group.name] }

  /// The nodes in the job's pool and datacenters that take work.
  var candidates: [Int] { selection.slots(columns).map(Int.init) }

  func fit(of id: Identifier, for group: TaskGroup) -> NodeFit {
    guard let slot = columns.slot(of: id), let node = columns.nodes[slot] else { return .gone }
    guard suits(group: group, node: id) else { return .excluded }

    if node.value.schedulingEligibility != .eligible || node.value.drainStrategy != nil { return .closed }
    return columns.isCandidate(slot) && failedConstraint(of: group, on: slot) == nil ? .open : .unavailable
  }

  /// How good a node is for one of the group's allocations that it has already: how full it is, and the affinities.
  func score(group: TaskGroup, node: Identifier) -> Double {
    guard let slot = columns.slot(of: node) else { return -.infinity }
    let affinity = ask(about: group) { $0.affinity(class: Int(columns.computedClass[slot]), slot: slot, columns) }
    func share(_ total: Int32, _ used: Int32) -> Double { total > 0 ? Double(total - used) / Double(total) : 1 }
    let fit = FitScore.binPack(
      freeCPU: share(columns.cpuTotal[slot], columns.cpuUsed[slot]),
      freeMemory: share(columns.memoryTotal[slot], columns.memoryUsed[slot]))
    return affinity == 0 ? fit / FitScore.maximum : (fit / FitScore.maximum + affinity) / 2
  }

  /// A node that takes no new allocations may keep those that it has.
  func suits(group: TaskGroup, node: Identifier) -> Bool {
    guard let slot = columns.slot(of: node), let record = columns.nodes[slot] else { return false }
    guard selection.isInPool(slot, columns), selection.isInDatacenter(slot, columns) else { return false }
    return ask(about: group) { $0.letsStay(class: Int(columns.computedClass[slot]), node: record.value, columns) }
  }
}
