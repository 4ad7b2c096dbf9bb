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

  /// The ports that tasks declare in their `resources`, labelled `<task>_<label>`, as they are on the host.
  var portsOfTasks: [TaskEnvironmentInput.Port] {
    group.tasks.flatMap { task -> [TaskEnvironmentInput.Port] in
      let declared = (task.resources?.networks ?? []).flatMap { $0.reservedPorts + $0.dynamicPorts }
      if declared.isEmpty { return [] }
      let labels: Set<String> = Set(declared.map(\.label))
      return ports(visibleTo: task).filter { labels.contains($0.label) }.map {
        TaskEnvironmentInput.Port(label: task.name + "_" + $0.label, hostIP: $0.hostIP, hostPort: $0.hostPort)
      }
    }
  }
}
