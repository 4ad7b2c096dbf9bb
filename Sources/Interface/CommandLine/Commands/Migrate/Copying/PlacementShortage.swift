internal import Codec
internal import Model

/// A plan's figures about a group that finds no node, in words. `job why` cannot be asked about a job that is not here.
struct PlacementShortage {
  let metric: AllocMetric
  let job: Job
  let group: TaskGroup

  /// Such as `group "db" cannot be placed: 2 nodes have less than 8 GiB of memory free; 1 node lacks the devices`.
  var sentence: String {
    let causes: [(nodes: Int, text: String)] =
      metric.constraintFiltered.map { ($0.value, filter($0.key)) }
      + metric.dimensionExhausted.map { ($0.value, shortage($0.key)) }
    let parts: [String] = causes.sorted { ($1.nodes, $0.text) < ($0.nodes, $1.text) }.map { nodes, text in
      inflected("\(nodes) <node|nodes> \(text)", isPlural: nodes != 1)
    }
    return "group \"\(group.name)\" cannot be placed: " + (parts.isEmpty ? noNode : parts.joined(separator: "; "))
  }

  private var noNode: String {
    // The figures of a group that had room itself are empty.
    if job.allAtOnce == true, metric.nodesAvailable.isEmpty, metric.nodesInPool == 0, job.taskGroups.count > 1 {
      return "the job is placed all at once, and a part of it finds no node"
    }
    let isAnywhere: Bool = job.datacenters.isEmpty || job.datacenters.contains("*")
    return "no node is ready and eligible in node pool \"\(job.nodePool ?? "default")\""
      + (isAnywhere ? "" : " and datacenter \(Self.either(job.datacenters))")
  }

  private func filter(_ reason: String) -> String {
    switch reason {
    case "missing compatible host volumes":
      "<has|have> no usable host volume " + Self.either(group.volumes.values.filter { $0.type != "csi" }.map(\.source))
    case "missing drivers": "<lacks|lack> the driver " + Self.either(group.tasks.map(\.driver))
    case "distinct_hosts": "<is|are> ruled out by distinct_hosts"
    case _ where reason.hasPrefix("missing "): "<lacks|lack> the " + reason.dropFirst("missing ".count)
    case _ where reason.hasPrefix("${"): "<does|do> not meet the constraint " + reason
    default: "<is|are> ruled out (\(reason))"
    }
  }

  private func shortage(_ dimension: String) -> String {
    func total(_ amount: (Resources) -> Int?) -> Int {
      metric.resourcesExhausted.values.reduce(0) { $0 + Int(Int32(clamping: amount($1) ?? 0)) }
    }
    // Tasks with a lifecycle do not all run at once, so their sum is not what is asked for.
    let isSum: Bool = group.tasks.allSatisfy { $0.lifecycle == nil }
    let (memory, cpu) = (total(\.memoryMB), total(\.cpu))
    return switch dimension {
    case "memory" where isSum && memory > 0:
      "<has|have> less than \(bytesText(Int(Int32(clamping: memory)) << 20)) of memory free"
    case "cpu" where isSum && cpu > 0 && group.tasks.allSatisfy { $0.resources?.cores ?? 0 == 0 }:
      "<has|have> less than \(cpu) MHz of CPU free"
    case "cpu": "<has|have> too little CPU free"
    case "memory", "disk": "<has|have> too little \(dimension) free"
    case "cores", "devices": "<has|have> too few \(dimension) free"
    case "max allocations": "<has|have> reached node_max_allocs"
    default: "<has|have> no room (\(dimension))"
    }
  }

  private static func either(_ names: [String]) -> String {
    Set(names).sorted().map { "\"\($0)\"" }.joined(separator: " or ")
  }
}
