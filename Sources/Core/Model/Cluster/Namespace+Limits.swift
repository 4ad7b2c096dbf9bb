// The limits of a namespace that can be checked from the job alone. Registration and `auto_revert` both ask here.

extension NamespaceCapabilities {
  /// What a job uses that its namespace does not allow, one sentence each.
  fileprivate func problems(of job: Job) -> [String] {
    let name = job.namespace ?? "default"
    func refusal(_ what: String, _ values: Set<String>, _ enabled: [String], _ disabled: [String]) -> String? {
      let refused = values.filter { disabled.contains($0) || !(enabled.isEmpty || enabled.contains($0)) }.sorted()
      guard !refused.isEmpty else { return nil }
      let list = refused.map { "\"\($0)\"" }.joined(separator: ", ")
      return "job \"\(job.id)\": the namespace \"\(name)\" does not allow the \(what) \(list)"
    }
    let drivers = Set(job.taskGroups.flatMap { $0.tasks.filter { !$0.isBuiltInProxy }.map(\.driver) })
    var modes = Set(job.taskGroups.flatMap { $0.networks.map { $0.mode.isEmpty ? "host" : $0.mode } })
    // What tasks come to have without such a block, or in spite of it. A container's own bridge gives less than the host's network.
    let implied: [String] = job.taskGroups.flatMap { group in group.tasks.compactMap(group.networkMode) }
    modes.formUnion(implied.filter { $0 != "none" && !($0 == "bridge" && allows(networkMode: "host")) })
    let isBare: Bool =
      implied.contains("host") && !allows(networkMode: "host") && job.taskGroups.contains(where: \.networks.isEmpty)
    // Every node has both, so one would be a way around the other.
    let deniesPodman: Bool = disabledTaskDrivers.contains("docker") && !enabledTaskDrivers.contains("podman")
    return [
      refusal("task drivers", drivers, enabledTaskDrivers, disabledTaskDrivers + (deniesPodman ? ["podman"] : [])),
      refusal("network modes", modes, enabledNetworkModes, disabledNetworkModes).map {
        $0 + (isBare ? "; a group without a network block has the mode \"host\"" : "")
      },
    ].compactMap { $0 }
  }
}

extension Namespace {
  /// Why it does not allow a priority; nil if it does.
  package func refusal(ofPriority priority: Int) -> String? {
    guard maxPriority > 0, priority > maxPriority else { return nil }
    return "priority is \(priority); it must be from 1 to \(maxPriority) (max_priority of the namespace \"\(name)\")"
  }

  /// The same for its capabilities, node pools and highest priority.
  package func problems(of job: Job) -> [String] {
    let pool: String = job.nodePool ?? "default"
    let ofPriority: [String] = refusal(ofPriority: job.priority ?? 0).map { ["job \"\(job.id)\": \($0)"] } ?? []
    return (capabilities?.problems(of: job) ?? []) + ofPriority
      + (nodePoolConfiguration?.allows(pool) == false
        ? ["job \"\(job.id)\": the namespace \"\(name)\" does not allow the node pool \"\(pool)\""] : [])
  }
}
