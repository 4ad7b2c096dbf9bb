/// What would fit where, by plain sums that share nothing with the scheduler.
extension ClusterHistory {
  func freeCPU(on node: Int, in view: ClusterView) -> Int {
    occupants(of: node, in: view).reduce(cluster.cpu) { $0 - shape(revision: $1.revision).demand(of: $1.group) }
  }

  /// The allocations that hold a node's resources. Those of a purged job are in no view, but count until their end is reported.
  private func occupants(of node: Int, in view: ClusterView) -> [AllocationView] {
    occupants(in: view) { $0 == node }
  }

  private func occupants(in view: ClusterView, onNodes isMeant: (Int) -> Bool) -> [AllocationView] {
    var listed: [AllocationView] = []
    for job in view.jobs {
      for allocation in job.allocations where isMeant(allocation.node) { listed.append(allocation) }
    }

    let purged: [AllocationLife] = (hasPurge ? allocations : []).filter { life in
      let node = life.first.node
      guard isMeant(node), life.placedBy <= view.time else { return false }

      // A restore can take the servers back to before its end.
      let end: Milliseconds = life.firstTime(\.hasEnded) ?? Run.never
      guard view.time < end || wasRestored(from: end, to: view.time) else { return false }
      guard !listed.contains(where: { $0.id == life.first.id }), wasCommanded([.purge], life, by: view.time) else {
        return false
      }

      let isRunning: Bool = runs(of: life.first.id).contains { $0.start.time <= view.time && view.time < $0.endedAt }
      let isShuttingDown: Bool = steps([.shutDown], from: view.time, to: view.time).contains { $0.node == node }
      return isRunning || isShuttingDown || wasCutOff(node, from: view.time, to: view.time)
    }
    return listed.filter { !$0.hasEnded } + purged.map(\.last)
  }

  func occupants(in view: ClusterView) -> [AllocationView] {
    occupants(in: view, onNodes: view.nodes.map(\.number).contains)
  }

  /// What a purged job of the same name has left on the nodes.
  func purgedAllocations(namedLike job: JobView, in view: ClusterView) -> [AllocationView] {
    occupants(in: view).filter { allocation($0.id)?.job.id == job.id && !job.allocations.contains($0) }
  }

  func freeQuota(in view: ClusterView) -> Int {
    guard cluster.quota > 0 else { return .max }
    return occupants(in: view).reduce(cluster.quota) { $0 - shape(revision: $1.revision).demand(of: $1.group) }
  }

  private func freeGPUQuota(in view: ClusterView) -> Int {
    guard cluster.quota > 0 else { return .max }

    return max(occupants(in: view).reduce(cluster.gpuNodes.count) { $0 - group(of: $1).gpus }, 0)
  }

  func demand(in view: ClusterView, where counts: (AllocationView) -> Bool) -> Int {
    view.jobs.reduce(0) { sum, job in
      job.allocations.reduce(sum) { $0 + (counts($1) ? shape(revision: $1.revision).demand(of: $1.group) : 0) }
    }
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
    guard freeQuota(in: view) >= demand, gpus == 0 || freeGPUQuota(in: view) >= gpus else { return [] }

    // A system or sysbatch job has been to a rack even if its allocation there has ended.
    let countsEnded: Bool = wanted.isOnEveryNode && wanted.distinct == .racks
    func isConcluded(_ ended: AllocationView) -> Bool {
      let wasDrained: Bool = allocation(ended.id).map { !drains(of: $0, by: view.time).isEmpty } ?? false
      return ended.desiredStatus == "run" || ended.hasSucceeded || wanted.isBatch && wasDrained
    }
    let siblings: [AllocationView] = job.allocations.filter {
      (!$0.hasEnded || countsEnded && isConcluded($0)) && $0.id != replaced?.id
    }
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
    let disk = present.reduce(wanted.group(number).disk) { $0 + group(of: $1).disk }
    return memory <= cluster.memory
      && disk + diskOfData(on: node, besides: number, of: job, in: view) <= cluster.disk
  }

  /// The MB that the volume and kept disks take. Only the instance that gets a kept disk can have its space.
  private func diskOfData(on node: Int, besides number: Int, of job: JobView, in view: ClusterView) -> Int {
    guard cluster.volumeSize > 0 else { return 0 }

    var kept = view.jobs.flatMap(\.allocations).filter { $0.keepsDisk && $0.node == node }
    let own = kept.filter(job.allocations(of: number).contains)
    let settled = job.allocations(of: number).filter {
      $0.hasSucceeded || $0.isLive && !$0.isMoving && $0.version == job.version
    }
    let needNoSpace = Set((settled + own).map(\.index))
    if let due = own.first(where: { awaitsOnlyPlacement($0, of: job) }) {
      kept.removeAll { $0.id == due.id }
    } else if shape(of: job).isOnEveryNode || needNoSpace.isSuperset(of: 0..<job.count(of: number)) {
      kept.removeAll { $0.id == own.first?.id }
    }
    return kept.reduce(view.volumeCopies.contains(node) ? cluster.volumeSize : 0) { $0 + group(of: $1).disk }
  }

  /// Whether the service's instance of an ended allocation is wanted, and no delay or deployment holds it back.
  private func awaitsOnlyPlacement(_ ended: AllocationView, of job: JobView) -> Bool {
    guard shape(of: job).kind == .service, ended.clientStatus == "complete", ended.version == job.version,
      ended.index < job.count(of: ended.group)
    else { return false }

    let isHeld = job.deployment.map { $0.status != "successful" } ?? false
    let hasSuccessor = job.allocations(of: ended.group).contains {
      $0.index == ended.index && $0.createIndex > ended.createIndex
    }
    return !isHeld && !hasSuccessor
  }

  /// Whether the port, the GPUs and the volume that a group needs are free.
  private func areGrantsFree(for wanted: GroupShape, on node: Int, in view: ClusterView) -> Bool {
    if wanted.staticPort == 0, wanted.gpus == 0, wanted.volume == .unused { return true }

    let present: [GroupShape] = occupants(of: node, in: view).map(group(of:))
    let isPortTaken: Bool = wanted.staticPort != 0 && present.contains { $0.staticPort == wanted.staticPort }
    let isVolumeTaken: Bool = present.contains { $0.volume.excludes(wanted.volume) }

    // A snapshot brings back the faults of its time, until the node has reported.
    let heard: Milliseconds = horizon(at: view.time)
    let faults: [Step] = steps([.breakDevice], from: wasRestored(from: heard, to: view.time) ? 0 : heard, to: view.time)
    let brokenGPUs: Int = faults.count { $0.node == node }
    let freeGPUs: Int = present.reduce(cluster.gpus(of: node) - brokenGPUs) { $0 - $1.gpus }
    return !isPortTaken && !isVolumeTaken && wanted.gpus <= max(freeGPUs, 0)
  }

  /// A node for each member of a gang, by trying all arrangements; nil if there is none.
  func arrangement(ofGang job: JobView, in view: ClusterView) -> [Int]? {
    guard let position = view.jobs.firstIndex(where: { $0.id == job.id }) else { return nil }
    let members: [Int] = job.groups.flatMap { repeatElement($0.number, count: $0.count) }

    func complete(_ placed: [AllocationView]) -> [Int]? {
      if placed.count == members.count { return placed.map(\.node) }
      var view: ClusterView = view
      view.jobs[position].allocations += placed

      var next: AllocationView = .init()
      next.revision = job.revision
      next.group = members[placed.count]

      // The members of a group are alike, so one order of them is enough.
      let lowest: Int = placed.last { $0.group == next.group }?.node ?? 0
      for node in nodes(fitting: next.group, of: view.jobs[position], in: view) where node >= lowest {
        next.node = node
        if let found = complete(placed + [next]) { return found }
      }
      return nil
    }
    return complete([])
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
