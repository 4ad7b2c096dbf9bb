// Ports of the deprecated `network` block inside a task's `resources`. Several tasks may use the same label there.

extension TaskGroup {
  /// The networks inside the tasks' resources, in the order in which their ports are assigned. That order is by task name,
  /// so reordering the tasks in an in-place update does not swap their ports.
  public var taskNetworks: [(task: String, network: NetworkResource)] {
    tasks.filter { !($0.resources?.networks.isEmpty ?? true) }.sorted { $0.name < $1.name }.flatMap { task in
      (task.resources?.networks ?? []).map { (task: task.name, network: $0) }
    }
  }

  /// Which of an allocation's ports with this label belongs to the task, counted from 0. Static ports are assigned before
  /// dynamic ones. A task that does not declare the label gets the first.
  public func portOccurrence(of label: String, forTask task: String) -> Int {
    let networks = taskNetworks
    let owners =
      networks.filter { $0.network.reservedPorts.contains { $0.label == label } }
      + networks.filter { $0.network.dynamicPorts.contains { $0.label == label } }
    return owners.firstIndex { $0.task == task } ?? 0
  }
}
