internal import Codec
internal import Model

/// The scheduler's figures of a failed placement in words, for an allocation that has to leave its node.
struct PlacementFailure {
  private let metric: AllocMetric
  private let job: Job
  private let group: TaskGroup?

  init(_ metric: AllocMetric, _ job: Job, group name: String) {
    (self.metric, self.job, group) = (metric, job, job.taskGroups.first { $0.name == name })
  }

  /// Such as `no other node takes it: too little free memory (2 nodes); no host volume "data" (1 node)`.
  var sentence: String {
    let causes: [(text: String, nodes: Int)] =
      metric.constraintFiltered.map { (filter($0.key), $0.value) }
      + metric.dimensionExhausted.map { (shortage($0.key), $0.value) }
    if !causes.isEmpty {
      let parts: [String] = causes.sorted { ($1.nodes, $0.text) < ($0.nodes, $1.text) }.map {
        "\($0.text) (\($0.nodes) \($0.nodes == 1 ? "node" : "nodes"))"
      }
      return "no other node takes it: " + parts.joined(separator: "; ")
    }
    // The figures of a group that had room itself are empty.
    if job.allAtOnce == true, metric.nodesAvailable.isEmpty, metric.nodesInPool == 0, job.taskGroups.count > 1 {
      return "the job is placed all at once, and a part of it finds no node"
    }
    let datacenters: String =
      job.datacenters.isEmpty || job.datacenters.contains("*")
      ? "" : " and datacenter \(job.datacenters.joined(separator: " or "))"
    return "no other node is ready and eligible in node pool \(job.nodePool ?? "default")\(datacenters)"
  }

  private func filter(_ reason: String) -> String {
    switch reason {
    case "missing compatible host volumes":
      let sources: [String] = (group?.volumes.values.filter { $0.type != "csi" } ?? []).map { "\"\($0.source)\"" }
      return "no usable host volume " + sources.sorted().joined(separator: " or ")
    case "missing drivers":
      return "no healthy driver " + Set(group?.tasks.map(\.driver) ?? []).sorted().joined(separator: " or ")
    case "distinct_hosts": return "distinct_hosts, and one of its kind runs there"
    default:
      return reason.contains("${") && !reason.hasPrefix("missing") ? "the constraint \(reason) is not met" : reason
    }
  }

  private func shortage(_ dimension: String) -> String {
    switch dimension {
    case "cpu", "memory", "disk": "too little free \(dimension)"
    case "cores", "devices": "too few free \(dimension)"
    case "max allocations": "node_max_allocs is reached"
    default: dimension
    }
  }
}
