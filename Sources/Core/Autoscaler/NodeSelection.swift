public import Codec
internal import Model
internal import Scheduler
internal import State

/// What a provider says of a pool's machines.
public struct PoolStatus: Sendable, Equatable {
  /// The size that the provider keeps the pool at, machines that are starting included.
  public var count: Int
  /// Why the pool must not be scaled now; nil if it may.
  public var busy: String?
  /// The ids of the machines that are not being terminated.
  public var instances: [String]
  /// Those of them that are protected from scaling in.
  public var protectedInstances: Set<String> = []
  /// The sizes that the provider allows.
  public var limits: ClosedRange<Int> = 0...Policy.largestCount
  /// The candidates of a `RemovalTrial` whose services would have nowhere to go.
  public var neededNodes: Set<Identifier> = []

  /// A pool without protected machines or limits of its own.
  public init(count: Int, instances: [String], busy: String? = nil) {
    (self.count, self.instances, self.busy) = (count, instances, busy)
  }
}

/// `node_selector_strategy`.
enum NodeSelector: String, CaseIterable, Sendable {
  case leastBusy = "least_busy"
  case empty
  case emptyIgnoringSystem = "empty_ignore_system"
  case newest = "newest_create_index"
  case oldest = "oldest_create_index"
}

/// The volumes and disks that a drain does not move, so that their data ends with their machine.
private struct StayingVolumes {
  /// The nodes that have such a dynamic volume. They are removed late and not spared, since some pools have a scratch volume on every node.
  let nodes: Set<Identifier>
  /// The nodes that have a claimed volume or a required disk. Its job could never run again without it.
  let claimedNodes: Set<Identifier>

  init(_ state: StateReader) {
    let staying = state.hostVolumes.map(\.value.value).filter { !$0.migrate }
    let claims = state.hostVolumeClaims.map(\.value.value).filter { claim in
      guard let job = state.job(JobKey(claim.namespace, claim.jobID)) else { return false }
      let mayRunAgain = job.spec.value.isLongRunning || job.status != .dead
      return mayRunAgain && state.hostVolumes[claim.volumeID]?.value.migrate != true
    }
    let disks = state.disks.map(\.value.value).filter { disk in
      guard let job = state.job(JobKey(disk.namespace, disk.jobID))?.spec.value, !job.runsOnEveryNode else {
        return false
      }
      return (state.isRequired(disk) || job.group(named: disk.group) == nil)
        && state.allocation(disk.allocID)?.value.holdsMigratingDisk(state) == false
    }

    nodes = Set(staying.map(\.nodeID))
    claimedNodes = Set(claims.compactMap { state.node(with: $0)?.id } + disks.map(\.nodeID))
  }
}

extension Pool {
  /// Up to `count` nodes to remove.
  /// - Parameter servers: the names of the nodes that are servers too. They go last.
  func removals(_ count: Int, _ status: PoolStatus, _ state: StateReader, servers: Set<String>) -> [NodeRemoval] {
    let instances: Set<String> = Set(status.instances).subtracting(respectsProtection ? status.protectedInstances : [])
    let live: [(node: Node, instance: String)] = state.nodes.compactMap { _, node in
      node.value.status == .down ? nil : node.value.instance(among: instances).map { (node.value, $0) }
    }
    // Terminating a machine with two nodes would end one that was not drained.
    let nodesPerInstance: [String: Int] = Dictionary(live.map { ($0.instance, 1) }, uniquingKeysWith: +)
    let volumes = StayingVolumes(state)
    let ranked: [(rank: (Int, Int, Double), removal: NodeRemoval)] = live.compactMap { node, instance in
      if volumes.claimedNodes.contains(node.id) { return nil }
      guard filter.admits(node), node.isSchedulable, nodesPerInstance[instance] == 1, let rank = rank(node, state)
      else { return nil }
      var removal: NodeRemoval = NodeRemoval()
      (removal.nodeID, removal.instanceID) = (node.id, instance)
      return ((servers.contains(node.name) ? 1 : 0, volumes.nodes.contains(node.id) ? 1 : 0, rank), removal)
    }
    return ranked.sorted { $0.rank < $1.rank }.prefix(count).map(\.removal)
  }

  /// How many of the provider's machines can take work. The others are starting, broken or ineligible.
  func workingMachines(_ status: PoolStatus, _ state: StateReader) -> Int {
    let instances = Set(status.instances)
    let schedulable = state.nodes.map(\.value.value).filter(\.isSchedulable)
    return Set(schedulable.compactMap { $0.instance(among: instances) }).count
  }

  /// The nodes that a policy has drained, whose machines are gone and whose agents have stopped.
  ///
  /// A machine takes a while to shut down. If its node were purged meanwhile, the agent would register it again as a new and
  /// eligible node, which would get work.
  func terminatedNodes(of policy: String, _ status: PoolStatus, _ state: StateReader) -> [Identifier] {
    let instances = Set(status.instances)
    return filter.nodes(in: state).filter { node in
      let isDrained = node.lastDrain?.status == .complete && node.lastDrain?.meta[PoolOperation.policyKey] == policy
      let hasStopped = node.status == .down || node.status == .disconnected
      return isDrained && hasStopped && node.instance(among: instances) == nil
    }.map(\.id)
  }

  /// Lowest goes first; nil for a node that must stay.
  private func rank(_ node: Node, _ state: StateReader) -> Double? {
    let running: [StoredAllocation] = state.allocations(onNode: node.id).map(\.value).filter { !$0.isTerminal }
    let isDeploying: Bool = running.contains {
      $0.job.value.type != .system && state.deployment($0.deploymentID)?.value.isActive == true
    }
    if isDeploying { return nil }

    // Another drain would only stop the volume's job again.
    if node.isHeldByVolume(state) { return nil }

    switch selector {
    case .leastBusy:
      return NodeResource.allCases.reduce(0) { $0 + $1.allocated(on: node, state) / max($1.capacity(of: node), 1) }
    case .empty: return running.isEmpty ? 0 : nil
    case .emptyIgnoringSystem: return running.allSatisfy { $0.job.value.type == .system } ? 0 : nil
    case .newest: return -Double(node.createIndex)
    case .oldest: return Double(node.createIndex)
    }
  }

  /// Why it is not yet known what the pool's nodes hold; nil if it is.
  func unsettled(_ state: StateReader) -> String? {
    filter.nodes(in: state).lazy.compactMap { node in
      if node.status == .initializing, !ignoresInitializingNodes { return "node \(node.name) is initializing" }
      return node.drainStrategy != nil && !ignoresDrainingNodes ? "node \(node.name) is draining" : nil
    }.first
  }
}

extension StateReader {
  /// The services' allocations that have not been stopped on a node.
  func services(onNode node: Identifier) -> [StoredAllocation] {
    allocations(onNode: node).map(\.value).filter { !$0.isTerminal && $0.job.value.type == .service }
  }

  /// A policy that is removing nodes, and whose drains have not begun or still have services to move.
  ///
  /// It counts on the free capacity of the other pools, so none of them may shrink meanwhile.
  var policyMovingServices: String? {
    clusterScalings.map(\.value.value).first { record in
      (record.operation?.removals ?? []).contains { removal in
        node(removal.nodeID)?.value.isSchedulable == true || !services(onNode: removal.nodeID).isEmpty
      }
    }?.policy
  }
}

extension Node {
  var isSchedulable: Bool { status == .ready && schedulingEligibility == .eligible && drainStrategy == nil }

  /// Whether its last drain has left a migrating volume behind that could not move.
  func isHeldByVolume(_ state: StateReader) -> Bool {
    lastDrain?.status == .canceled && DrainEnd(of: id, isPastDeadline: true, state) == .incomplete
  }

  /// The provider's id of this node's machine.
  func instance(among instances: Set<String>) -> String? {
    [self.attributes["unique.platform.aws.instance-id"], self.meta["instance_id"], self.name].compactMap { $0 }
      .first(where: instances.contains)
  }
}
