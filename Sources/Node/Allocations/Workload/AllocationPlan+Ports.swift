package import Model

extension AllocationPlan {
  /// The allocation's ports with each label once: of a label that several tasks declare, the task's own port.
  /// - Parameter task: nil for the group.
  package func ports(visibleTo task: JobTask?) -> [TaskEnvironmentInput.Port] {
    let all = ports
    let byLabel = Dictionary(grouping: all) { $0.label }
    if byLabel.count == all.count { return all }
    var seen: Set<String> = []
    return all.filter { seen.insert($0.label).inserted }.map { first in
      let occurrence = group.portOccurrence(of: first.label, forTask: task?.name ?? "")
      return byLabel[first.label]?.dropFirst(occurrence).first ?? first
    }
  }
}
