import Codec

/// The scheduler's figures of a failed placement in words. Health, drains and migrations all take their wording from here.
public struct PlacementFailure {
  private let metric: AllocMetric
  private let job: Job
  private let group: TaskGroup?

  /// The figures of one group of a job.
  public init(_ metric: AllocMetric, _ job: Job, group name: String) {
    self.metric = metric
    self.job = job
    group = job.taskGroups.first { $0.name == name }
  }

  /// Such as `2 nodes have less than 8 GiB of memory free; 1 node lacks the devices`.
  /// - Parameter node: what a node is called, such as "other node".
  public func sentence(calling node: String = "node") -> String {
    if !metric.quotaExhausted.isEmpty {
      return "it waits for its quota: " + metric.quotaExhausted.joined(separator: "; ")
    }

    let causes: [(nodes: Int, words: (verb: NodeVerb, rest: String))] =
      metric.constraintFiltered.map { ($0.value, filter($0.key)) }
      + metric.dimensionExhausted.map { ($0.value, (.have, shortage($0.key))) }
    if !causes.isEmpty {
      return causes.sorted { ($1.nodes, $0.words.rest) < ($0.nodes, $1.words.rest) }.map { nodes, words in
        "\(counted(nodes, node)) \(words.verb.form(isPlural: nodes != 1)) \(words.rest)"
      }.joined(separator: "; ")
    }

    // The figures of a group that would fit itself are empty.
    if job.isAllAtOnce, metric.nodesAvailable.isEmpty, metric.nodesInPool == 0, job.taskGroups.count > 1 {
      return "the job is placed all at once, and a part of it finds no node"
    }

    let isAnywhere: Bool = job.datacenters.isEmpty || job.datacenters.contains("*")
    return "no \(node) is ready and eligible in node pool \"\(job.nodePool ?? "default")\""
      + (isAnywhere ? "" : " and datacenter \(Self.either(job.datacenters))")
  }

  private func filter(_ reason: String) -> (verb: NodeVerb, rest: String) {
    switch reason {
    case "missing compatible host volumes":
      let sources: [String] = (group?.volumes.values.filter { $0.type != "csi" } ?? []).map(\.source)
      return (.have, "no usable host volume " + Self.either(sources))
    case "missing drivers": return (.lack, "the driver " + Self.either(group?.tasks.map(\.driver) ?? []))
    case "distinct_hosts": return (.be, "ruled out by distinct_hosts")
    case _ where reason.hasPrefix("missing "): return (.lack, "the " + reason.dropFirst("missing ".count))
    case _ where reason.hasPrefix("${"): return (.fail, "meet the constraint " + reason)
    default: return (.be, "ruled out (\(reason))")
    }
  }

  private func shortage(_ dimension: String) -> String {
    func total(_ amount: (Resources) -> Int?) -> Int {
      metric.resourcesExhausted.values.reduce(0) { $0 + Int(Int32(clamping: amount($1) ?? 0)) }
    }
    let tasks: [JobTask] = group?.tasks ?? []
    // Tasks with a lifecycle do not all run at once, so their sum is not what is asked for.
    let isSum: Bool = tasks.allSatisfy { $0.lifecycle == nil }
    let memory: Int = total(\.memoryMB)
    let cpu: Int = total(\.cpu)

    return switch dimension {
    case "memory" where isSum && memory > 0:
      "less than \(bytesText(Int(Int32(clamping: memory)) << 20)) of memory free"
    case "cpu" where isSum && cpu > 0 && tasks.allSatisfy { $0.resources?.cores ?? 0 == 0 }:
      "less than \(cpu) MHz of CPU free"
    case "cpu": "too little CPU free"
    case "memory", "disk": "too little \(dimension) free"
    case "cores", "devices": "too few \(dimension) free"
    case "max allocations": "reached node_max_allocs"
    case _ where dimension.hasSuffix("dynamic port selection failed"): "no dynamic port free"
    case _ where dimension.contains("reserved port collision"):
      "port \(dimension.split(separator: "=").last ?? "") in use or reserved"
    default: "no free capacity (\(dimension))"
    }
  }

  private static func either(_ names: [String]) -> String {
    listed(Set(names).sorted().map { "\"\($0)\"" }, last: "or")
  }
}
