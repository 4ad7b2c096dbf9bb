/// What would fit where, by plain sums that share nothing with the scheduler.
extension ClusterHistory {
  func freeCPU(on node: Int, in view: ClusterView) -> Int { cluster.cpu - demand(of: occupants(of: node, in: view)) }
  func freeQuota(in view: ClusterView) -> Int {
    cluster.quota == 0 ? .max : cluster.quota - demand(of: occupants(in: view))
  }

  func demand(of allocations: [AllocationView]) -> Int {
    allocations.reduce(0) { $0 + shape(revision: $1.revision).demand(of: $1.group) }
  }

  /// The allocations that hold resources. Those of a purged job are in no view, but count until their end is reported.
  private func occupants(of node: Int? = nil, in view: ClusterView) -> [AllocationView] {
    let purged = allocations.filter { life in
      life.placedBy <= view.time && view.node(life.first.node)?.isReady == false
        && wasCommanded([.purge], life, by: view.time)
    }
    return (view.jobs.flatMap(\.allocations) + purged.map(\.last)).filter { !$0.hasEnded && $0.node == node ?? $0.node }
  }

  /// Whether a group could run on a node that is empty.
  func isFeasible(_ node: Int, for number: Int, of shape: JobShape) -> Bool {
    let group: GroupShape = shape.group(number)
    return !group.isInfeasible && ClusterShape.rack(of: node) != shape.avoidedRack
      && group.gpus <= cluster.gpus(of: node)
      && (shape.pool == .all || cluster.poolNodes.contains(node) == (shape.pool == .other))
      && (group.volume == .unused || group.volume == .movable || cluster.volumeNodes.contains(node))
      && (!group.isContainer || cluster.containerNodes.contains(node))
  }

  /// The nodes that could take one more allocation of a group of a job's current version.
  /// - Parameter replaced: does not count against `distinct_*`.
  func nodes(fitting group: Int, of job: JobView, in view: ClusterView, replacing replaced: AllocationView? = nil)
    -> [Int]
  {
    let wanted: JobShape = shape(of: job)
    let demand: Int = wanted.demand(of: group)
    let gpus = wanted.group(group).gpus
    let exceedsGPUs =
      gpus > 0 && occupants(in: view).reduce(gpus) { $0 + self.group(of: $1).gpus } > cluster.gpuNodes.count
    guard freeQuota(in: view) >= demand, cluster.quota == 0 || !exceedsGPUs else { return [] }

    // A system or sysbatch job has been to a rack even if its allocation there has ended.
    let countsEnded: Bool = wanted.isOnEveryNode && wanted.distinct == .racks
    let siblings = job.allocations.filter { (!$0.hasEnded || countsEnded) && $0.id != replaced?.id }

    return view.nodes.filter(\.takesWork).map(\.number).filter { node in
      isFeasible(node, for: group, of: wanted) && freeCPU(on: node, in: view) >= demand
        && hasMemoryAndDisk(for: group, of: job, on: node, in: view)
        && (wanted.group(group).volume != .movable || view.volumeNode == node)
        && areGrantsFree(for: wanted.group(group), on: node, in: view)
        && !siblings.contains { wanted.separates($0, from: group, on: node) }
    }
  }

  private func hasMemoryAndDisk(for number: Int, of job: JobView, on node: Int, in view: ClusterView) -> Bool {
    let wanted = shape(of: job)
    let present = occupants(of: node, in: view)
    let memory = present.reduce(wanted.memory(of: number)) { $0 + shape(revision: $1.revision).memory(of: $1.group) }
    let kept =
      cluster.volumeSize == 0 ? [] : view.jobs.flatMap(\.allocations).filter { $0.keepsDisk && $0.node == node }
    let disk = (present + kept).reduce(wanted.group(number).disk) { $0 + group(of: $1).disk }
    return memory <= cluster.memory
      && disk + (view.volumeCopies.contains(node) ? cluster.volumeSize : 0) <= cluster.disk
  }

  /// Whether the port, the GPUs and the volume that a group needs are free.
  private func areGrantsFree(for wanted: GroupShape, on node: Int, in view: ClusterView) -> Bool {
    if wanted.staticPort == 0, wanted.gpus == 0, wanted.volume == .unused { return true }

    let present: [GroupShape] = occupants(of: node, in: view).map(group(of:))
    let isPortTaken: Bool = wanted.staticPort != 0 && present.contains { $0.staticPort == wanted.staticPort }
    let isVolumeTaken: Bool = present.contains { $0.volume.excludes(wanted.volume) }

    let brokenGPUs = steps([.breakDevice], from: horizon(at: view.time), to: view.time).count { $0.node == node }
    let freeGPUs: Int = present.reduce(cluster.gpus(of: node) - brokenGPUs) { $0 - $1.gpus }
    return !isPortTaken && !isVolumeTaken && wanted.gpus <= max(freeGPUs, 0)
  }
}

extension JobShape {
  /// Whether `distinct_*` forbids an allocation of a group on a node beside this other one of the job.
  func separates(_ other: AllocationView, from group: Int, on node: Int) -> Bool {
    guard other.group == group || isDistinctAcrossGroups else { return false }

    return switch distinct {
    case .anywhere: false
    // As in Nomad, all groups of a system or sysbatch job run on each node.
    case .hosts: other.node == node && (other.group == group || !isOnEveryNode)
    case .racks: ClusterShape.rack(of: other.node) == ClusterShape.rack(of: node)
    }
  }
}
