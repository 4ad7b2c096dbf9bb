public import Codec
public import Model
public import State

/// A `nomad-apm` query about what the allocations of a group use.
public struct UsageQuery: Sendable, Equatable {
  enum Operation: String, Sendable { case avg, min, max, sum }

  enum Metric: String, Sendable {
    case cpu, memory
    case cpuAllocated = "cpu-allocated"
    case memoryAllocated = "memory-allocated"
  }

  let operation: Operation
  let metric: Metric
  /// The group that is measured.
  public let group: GroupName

  /// The allocations to measure.
  public func allocations(in state: StateReader) -> [StoredAllocation] {
    state.allocations(ofJob: group.job).map(\.value).filter {
      $0.groupName == group.group && $0.clientStatus == .running && !$0.isTerminal
    }
  }

  /// The query's value.
  /// - Parameter usage: by allocation; one that is absent ran no task, as during a restart.
  public func reading(of allocations: [StoredAllocation], _ usage: [Identifier: AllocationUsage]) -> Reading {
    let values: [Double] = allocations.compactMap { allocation in
      guard let used = usage[allocation.id] else { return nil }
      return switch metric {
      case .cpu: used.cpuPercent
      case .memory: used.memoryBytes
      case .cpuAllocated: 100 * used.cpuMHz / Double(allocation.demand.cpu)
      case .memoryAllocated: 100 * used.memoryBytes / (Double(allocation.demand.memory) * 1_048_576)
      }
    }
    guard let least = values.min(), let most = values.max() else { return .missing("no task of the group is running") }
    let sum: Double = values.reduce(0, +)
    return switch operation {
    case .avg: .values([sum / Double(values.count)])
    case .min: .values([least])
    case .max: .values([most])
    case .sum: .values([sum])
    }
  }
}

/// A `nomad-apm` query about how much of some nodes is allocated.
public struct AllocatedQuery: Sendable, Equatable {
  let resource: NodeResource
  let filter: NodeFilter

  /// In percent of what the nodes that can take work offer.
  public func reading(in state: StateReader) -> Reading {
    let nodes: [Node] = filter.nodes(in: state).filter(\.isSchedulable)
    if nodes.isEmpty { return .missing("no node of the pool is ready and eligible") }
    let allocated: Double = nodes.reduce(0) { $0 + resource.allocated(on: $1, state) }
    return .values([100 * allocated / nodes.reduce(0) { $0 + resource.capacity(of: $1) }])
  }
}

enum NodeResource: String, CaseIterable, Sendable {
  case cpu, memory

  /// Without what the client reserves.
  func capacity(of node: Node) -> Double {
    let (total, reserved) = (node.nodeResources ?? NodeResources(), node.reservedResources ?? NodeReservedResources())
    return switch self {
    case .cpu: Double(total.cpu.cpuShares) - Double(reserved.cpu.cpuShares)
    case .memory: Double(total.memory.memoryMB) - Double(reserved.memory.memoryMB)
    }
  }

  func allocated(on node: Node, _ state: StateReader) -> Double {
    state.allocations(onNode: node.id).lazy.map(\.value).filter { !$0.isTerminal }.reduce(0) {
      $0 + Double(self == .cpu ? $1.demand.cpu : $1.demand.memory)
    }
  }
}

extension Query {
  /// Reads a `nomad-apm` query. The short form `avg_cpu` is about the policy's target; the long forms
  /// `taskgroup_avg_cpu/GROUP/JOB[@NAMESPACE]` and `node_percentage-allocated_cpu/VALUE/KEY` name their own.
  init(usage text: String, of target: Target, isInJob: Bool) throws(AutoscalerError) {
    let path: [String] = text.split(separator: "/", maxSplits: 2, omittingEmptySubsequences: false).map(String.init)
    var words: [String] = path[0].split(separator: "_").map(String.init)
    var subject: Target = target
    if path.count == 3, words.count == 3 {
      subject = try Self.subject(words.removeFirst(), path[1], path[2], of: target, isInJob: isInJob)
    } else if path.count > 1 {
      words = []
    }
    switch subject {
    case .group(let group):
      guard words.count == 2, let operation = UsageQuery.Operation(rawValue: words[0]),
        let metric = UsageQuery.Metric(rawValue: words[1])
      else {
        throw AutoscalerError(
          "for a group, write avg, min, max or sum, an underscore, and cpu, memory, cpu-allocated or memory-allocated")
      }
      self = .usage(UsageQuery(operation: operation, metric: metric, group: group))
    case .pool(let pool):
      guard words.count == 2, words[0] == "percentage-allocated", let resource = NodeResource(rawValue: words[1]) else {
        throw AutoscalerError("for nodes, write percentage-allocated_cpu or percentage-allocated_memory")
      }
      self = .allocated(AllocatedQuery(resource: resource, filter: pool.filter))
    }
  }

  private static func subject(_ kind: String, _ first: String, _ second: String, of target: Target, isInJob: Bool)
    throws(AutoscalerError) -> Target
  {
    if kind == "taskgroup" {
      let own: String = if case .group(let group) = target { group.job.namespace } else { "default" }
      let at: String.Index? = second.lastIndex(of: "@")
      let namespace: String = at.map { String(second[$0...].dropFirst()) } ?? own
      // The values show in the job's events.
      guard !isInJob || namespace == own else { throw AutoscalerError("a job can only measure its own namespace") }
      return .group(GroupName(job: JobKey(namespace, String(second[..<(at ?? second.endIndex)])), group: first))
    }
    let filters: [String: NodeFilter] = [
      "class": NodeFilter(nodeClass: first), "node_class": NodeFilter(nodeClass: first),
      "datacenter": NodeFilter(datacenter: first), "node_pool": NodeFilter(nodePool: first),
    ]
    guard kind == "node", let filter = filters[second] else {
      throw AutoscalerError("write taskgroup_QUERY/GROUP/JOB, or node_QUERY/VALUE/ and class, datacenter or node_pool")
    }
    return .pool(Pool(provider: "", options: [:], filter: filter))
  }
}
