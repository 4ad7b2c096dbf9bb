internal import Client
internal import Codec
internal import Glibc
internal import Model
internal import Server
internal import State

/// Gauges of the state, the node and its allocations under the names of Nomad's metrics reference, so that dashboards that
/// know those show them.
struct AgentMetrics {
  private(set) var gauges: [GaugeValue] = []
  /// The `host` label of every gauge.
  private let host: String = {
    var name = [CChar](repeating: 0, count: 256)
    guard gethostname(&name, name.count - 1) == 0 else { return "" }
    return String(decoding: name.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
  }()

  /// What this agent can tell.
  static func of(_ context: APIContext) async -> AgentMetrics {
    var metrics = AgentMetrics()
    for (kind, seconds) in context.agent.certificateSecondsLeft.sorted(by: { $0.key < $1.key }) {
      metrics.add("agent.tls.\(kind).expiration_seconds", Double(seconds))
    }
    if let server = context.server { metrics.add(server.reader) }
    if let client = context.client { await metrics.add(client) }
    return metrics
  }

  /// The gauges of the host and the cluster, and of the jobs in the namespaces that are visible.
  func restricted(toNamespaces isVisible: (String) -> Bool) -> AgentMetrics {
    var metrics: AgentMetrics = self
    metrics.gauges.removeAll { $0.labels["namespace"].map(isVisible) == false }
    return metrics
  }

  private mutating func add(_ name: String, _ value: Double, _ labels: [String: String] = [:]) {
    var gauge = GaugeValue()
    gauge.name = "nomad." + name
    gauge.value = value
    gauge.labels = labels
    gauge.labels["host"] = host
    gauges.append(gauge)
  }

  // MARK: of a server

  private mutating func add(_ state: StateReader) {
    add("nomad.raft.applied_index", Double(state.index))
    for status in [JobStatus.pending, .running, .dead] {
      add("nomad.job_status.\(status.rawValue)", Double(state.jobs.filter { $0.1.status == status }.count))
    }
    for (key, _) in state.jobs {
      for (group, summary) in state.summary(ofJob: key)?.summary ?? [:] {
        let labels = ["job": key.id, "namespace": key.namespace, "task_group": group]
        for (name, count) in [
          ("queued", summary.queued), ("starting", summary.starting), ("running", summary.running),
          ("complete", summary.complete), ("failed", summary.failed), ("lost", summary.lost),
          ("unknown", summary.unknown),
        ] { add("nomad.job_summary.\(name)", Double(count), labels) }
      }
    }
    for status in [EvaluationStatus.pending, .blocked, .complete, .failed, .canceled] {
      let count = state.evaluations.filter { $0.1.value.status == status }.count
      add("nomad.evaluations", Double(count), ["status": status.rawValue])
      if status == .blocked { add("nomad.blocked_evals.total_blocked", Double(count)) }
    }
    for status in [NodeStatus.ready, .down, .disconnected, .initializing] {
      let count = state.nodes.filter { $0.1.value.status == status }.count
      add("nomad.nodes", Double(count), ["status": status.rawValue])
    }
  }

  // MARK: of a client

  private mutating func add(_ client: Client) async {
    let node = await client.node
    let labels = [
      "node_id": node.id.description, "datacenter": node.datacenter, "node_pool": node.nodePool,
      "node_class": node.nodeClass.isEmpty ? "none" : node.nodeClass,
    ]
    var counts: [AllocationClientStatus: Int] = [:]
    var held = (cpu: Int64(0), memory: Int64(0), disk: Int64(0))
    for id in await client.allocationIDs {
      guard let allocation = await client.allocation(id) else { continue }
      counts[allocation.clientStatus, default: 0] += 1
      guard allocation.clientStatus == .running || allocation.clientStatus == .pending,
        let resources = allocation.allocatedResources
      else { continue }
      held.disk += resources.shared.diskMB
      for task in resources.tasks.values {
        held.cpu += task.cpu.cpuShares
        held.memory += task.memory.memoryMB
      }
      if allocation.clientStatus == .running { await add(allocation, client, labels) }
    }
    for status in [AllocationClientStatus.pending, .running, .complete, .failed] {
      add("client.allocations.\(status.rawValue)", Double(counts[status] ?? 0), labels)
    }
    let ended = [AllocationClientStatus.complete, .failed, .lost].reduce(0) { $0 + (counts[$1] ?? 0) }
    add("client.allocations.terminal", Double(ended), labels)
    let (has, keeps) = (node.nodeResources, node.reservedResources)
    add("cpu", held.cpu, of: has?.cpu.cpuShares, besides: keeps?.cpu.cpuShares, labels)
    add("memory", held.memory, of: has?.memory.memoryMB, besides: keeps?.memory.memoryMB, labels)
    add("disk", held.disk, of: has?.disk.diskMB, besides: keeps?.disk.diskMB, labels)
    add(await client.hostStats(), labels)
  }

  private mutating func add(
    _ name: String, _ used: Int64, of total: Int64?, besides reserved: Int64?, _ labels: [String: String]
  ) {
    add("client.allocated.\(name)", Double(used), labels)
    add("client.unallocated.\(name)", Double((total ?? 0) - (reserved ?? 0) - used), labels)
  }

  private mutating func add(_ host: HostStats, _ labels: [String: String]) {
    for (name, bytes) in [
      ("total", host.memory.total), ("available", host.memory.available), ("used", host.memory.used),
      ("free", host.memory.free),
    ] { add("client.host.memory.\(name)", Double(bytes), labels) }
    for core in host.cpu {
      let labels = labels.merging(["cpu": core.cpu]) { $1 }
      for (name, percent) in [
        ("user", core.user), ("system", core.system), ("idle", core.idle), ("total_percent", core.totalPercent),
      ] { add("client.host.cpu.\(name)", percent, labels) }
    }
    for disk in host.diskStats {
      let labels = labels.merging(["disk": disk.device]) { $1 }
      for (name, value) in [
        ("size", Double(disk.size)), ("used", Double(disk.used)), ("available", Double(disk.available)),
        ("used_percent", disk.usedPercent), ("inodes_percent", disk.inodesUsedPercent),
      ] { add("client.host.disk.\(name)", value, labels) }
    }
    add("client.host.device", host.deviceStats, labels)
    add("client.uptime", Double(host.uptime), labels)
  }

  private mutating func add(_ allocation: Allocation, _ client: Client, _ labels: [String: String]) async {
    guard let usage = try? await client.usage(ofAllocation: allocation.id) else { return }
    for (name, task) in usage.tasks {
      let labels = labels.merging([
        "alloc_id": allocation.id.description, "job": allocation.jobID, "namespace": allocation.namespace,
        "task_group": allocation.taskGroup, "task": name,
      ]) { $1 }
      let held = allocation.allocatedResources?.tasks[name]
      add("client.allocs.cpu.allocated", Double(held?.cpu.cpuShares ?? 0), labels)
      add("client.allocs.memory.allocated", Double((held?.memory.memoryMB ?? 0) << 20), labels)
      add("client.allocs.device", task.resourceUsage?.deviceStats ?? [], labels)
      if let cpu = task.resourceUsage?.cpuStats {
        for (name, value) in [
          ("total_percent", cpu.percent), ("total_ticks", cpu.totalTicks), ("user", cpu.userMode),
          ("system", cpu.systemMode), ("throttled_periods", Double(cpu.throttledPeriods)),
          ("throttled_time", Double(cpu.throttledTime)),
        ] { add("client.allocs.cpu.\(name)", value, labels) }
      }
      if let memory = task.resourceUsage?.memoryStats {
        for (name, bytes) in [
          ("usage", memory.usage), ("max_usage", memory.maxUsage), ("rss", memory.rss), ("cache", memory.cache),
          ("swap", memory.swap), ("kernel_usage", memory.kernelUsage),
        ] { add("client.allocs.memory.\(name)", Double(bytes), labels) }
      }
    }
  }

  private mutating func add(_ prefix: String, _ deviceStats: [JSONValue], _ labels: [String: String]) {
    for figure in DeviceFigure.all(in: deviceStats) {
      add("\(prefix).\(figure.name)", figure.value, labels.merging(figure.labels) { $1 })
    }
  }

  // MARK: as text

  /// https://prometheus.io/docs/instrumenting/exposition_formats/
  var prometheus: String {
    var text = ""
    var described: Set<String> = []
    for gauge in gauges.sorted(by: { $0.name < $1.name }) {
      let name = String(gauge.name.map { $0.isLetter || $0.isNumber ? $0 : "_" })
      if described.insert(name).inserted { text += "# HELP \(name) \(gauge.name)\n# TYPE \(name) gauge\n" }
      let labels = gauge.labels.sorted { $0.key < $1.key }.map { "\($0.key)=\"\(escaped($0.value))\"" }.joined(
        separator: ",")
      text += labels.isEmpty ? "\(name) \(gauge.value)\n" : "\(name){\(labels)} \(gauge.value)\n"
    }
    return text
  }
}

extension API {
  /// All metrics of this agent in Prometheus' text format.
  public func metricsText() async -> String { await AgentMetrics.of(context).prometheus }
}

private func escaped(_ value: String) -> String {
  var text = ""
  // By scalar: CR LF is one Character, as is a quote with a combining mark.
  for scalar in value.unicodeScalars {
    switch scalar {
    case "\\": text += "\\\\"
    case "\"": text += "\\\""
    case "\n": text += "\\n"
    // The format has no escape for the other control characters: the value spells them out.
    case _ where scalar.properties.generalCategory == .control:
      text += "\\\\x" + String(scalar.value + 0x100, radix: 16).dropFirst()
    default: text.unicodeScalars.append(scalar)
    }
  }
  return text
}
