internal import Codec
internal import Explain
internal import Model
internal import Scheduler
internal import State

/// Drains a node in a copy of the state, with the real scheduler. Pure.
///
/// Each plan is applied before the next is made, so the allocations compete for the room that there is. Those of drains in
/// progress go first, then the node's own by priority. What they preempt is placed too, and can be what is left over.
struct DrainRehearsal {
  private let node: Identifier
  private let spec: DrainSpec
  private let shouldStop: () -> Bool
  /// After `preview`, with the node drained and its services moved.
  private(set) var dryRun: DryRun
  /// What the files of each volume on the node take.
  var usedBytes: [Identifier: Int64] = [:]
  /// For the constraints of volumes.
  var region: String = ""
  private var state: State { dryRun.cluster.state }

  /// - Parameter shouldStop: once it is true the result is incomplete, and must not be used.
  init(of node: Identifier, _ spec: DrainSpec, in dryRun: DryRun, shouldStop: @escaping () -> Bool) {
    self.node = node
    self.spec = spec
    self.dryRun = dryRun
    self.shouldStop = shouldStop
  }

  mutating func preview(mayRead: (String) -> Bool) throws(StateError) -> DrainPreview {
    let own: [StoredAllocation] = running(on: node).filter { !(spec.ignoreSystemJobs && $0.job.value.type == .system) }
    let others: [Identifier] = state.reader.nodes.map(\.1.value).filter { $0.drainStrategy != nil && $0.id != node }
      .map(\.id)
    let losses: [String] = own.filter { mayRead($0.jobKey.namespace) }.flatMap { $0.warningsAboutLeaving(state.reader) }
      .sorted()

    var update = NodeDrainUpdate()
    (update.node, update.strategy) = (node, DrainStrategy())
    try dryRun.apply(.nodeDrainUpdate(update))
    let refusals: [String] = spec.deadline < .zero ? [] : refusals(of: own.filter { mayRead($0.jobKey.namespace) })

    _ = try move(others.flatMap(running))
    var stranded: [(allocation: StoredAllocation, reason: String)] = own.compactMap { allocation in
      obstacleToVolumes(of: allocation).map { (allocation, $0) }
    }
    let stuckVolumes = idleVolumeWarnings(mayRead: mayRead)
    stranded += try move(own.filter { !state.reader.followsVolume($0) })
    if spec.deadline != .zero {
      let reason: String = "batch work is not moved: it is stopped for good if it still runs at the deadline"
      let ofGang: String = "its whole gang is stopped and starts again if it still runs at the deadline"
      let cutShort: [StoredAllocation] = own.filter { $0.job.value.type == .batch && !$0.mayResume }
      stranded += cutShort.map { ($0, $0.job.value.gang == true ? ofGang : reason) }
    }

    var preview = DrainPreview()
    preview.allocations = own.count { mayRead($0.jobKey.namespace) }
    preview.warnings = refusals + stuckVolumes + losses
    for (allocation, reason) in stranded.sorted(by: { Self.order($0.allocation) < Self.order($1.allocation) }) {
      var entry = StrandedAllocation()
      (entry.allocationID, entry.name, entry.reason) = (allocation.id, allocation.name, reason)
      (entry.namespace, entry.jobID) = (allocation.jobKey.namespace, allocation.jobKey.id)
      entry.taskGroup = allocation.groupName
      if mayRead(entry.namespace) { preview.stranded.append(entry) } else { preview.hidden += 1 }
    }
    return preview
  }

  /// Why a volume that is to move with an allocation finds no node.
  private mutating func obstacleToVolumes(of allocation: StoredAllocation) -> String? {
    for volume in state.reader.hostVolumes(of: allocation) where volume.migrate {
      if let obstacle = beginMove(of: volume.id) { return obstacle }
    }
    return nil
  }

  /// A drain also waits for the migrating volumes that no allocation uses.
  private mutating func idleVolumeWarnings(mayRead: (String) -> Bool) -> [String] {
    let volumes = state.reader.data(onNode: node).filter(\.migrates).compactMap {
      state.reader.hostVolumes[$0.id]?.value
    }

    var warnings: [String] = []
    for volume in volumes where volume.nodeID == node && state.reader.allocations(using: volume).isEmpty {
      guard let obstacle = beginMove(of: volume.id), mayRead(volume.namespace) else { continue }
      warnings.append("volume \"\(volume.name)\" holds up the drain: \(obstacle)")
    }
    return warnings
  }

  /// Returns why the volume cannot move; nil if it is moving now.
  private mutating func beginMove(of volume: Identifier) -> String? {
    guard state.reader.hostVolumes[volume]?.value.move == nil else { return nil }

    var request = VolumeMoveRequest(Identifier(using: &dryRun.random), of: volume, by: .drain)
    request.usedBytes = usedBytes
    do throws(VolumeMoveRequest.Refusal) {
      _ = try dryRun.begin(request, region: region)
      return nil
    } catch {
      return error.sentence(state.reader)
    }
  }

  private func refusals(of allocations: [StoredAllocation]) -> [String] {
    Set(allocations.map(\.jobKey)).sorted().compactMap(state.reader.job).flatMap { job in
      job.drainWarnings(state.reader).map { "job \"\(job.key.id)\" holds up the drain: \($0)" }
    }
  }

  private static func order(_ allocation: StoredAllocation) -> (JobKey, String, UInt32, Identifier) {
    (allocation.jobKey, allocation.groupName, allocation.nameIndex, allocation.id)
  }

  private func running(on node: Identifier) -> [StoredAllocation] {
    state.reader.allocations(onNode: node).map(\.value).filter { !$0.isTerminal }
  }

  /// Migrates the services among `allocations`.
  /// - Returns: those that found no place, and those that they preempted and that found none.
  private mutating func move(_ allocations: [StoredAllocation]) throws(StateError)
    -> [(allocation: StoredAllocation, reason: String)]
  {
    let services: [StoredAllocation] = allocations.filter { $0.job.value.type == .service }
    if services.isEmpty { return [] }
    var transitions = AllocationTransitions()
    (transitions.allocations, transitions.transition.migrate) = (services.map(\.id), true)
    try dryRun.apply(.allocationTransitions(transitions))

    var waiting: [JobKey: [StoredAllocation]] = Dictionary(grouping: services, by: \.jobKey)
    var preempted: Set<Identifier> = []
    var stranded: [(allocation: StoredAllocation, reason: String)] = []
    // A job preempts only jobs of lower priority, whose turn is still to come.
    while !shouldStop(), let key = waiting.keys.min(by: { (-priority($0), $0) < (-priority($1), $1) }) {
      let leaving: [StoredAllocation] = waiting.removeValue(forKey: key) ?? []
      guard let job = state.reader.job(key)?.spec.value else { continue }
      let result: SchedulingResult = try dryRun.run(job, because: .nodeDrain, shouldStop: shouldStop)
      if shouldStop() { break }
      for id in result.plan.placements.flatMap(\.preempted) {
        guard let victim = state.reader.allocation(id)?.value, preempted.insert(id).inserted else { continue }
        waiting[victim.jobKey, default: []].append(victim)
      }
      // By name, because a canary or a preempted allocation is made up for without being anybody's predecessor.
      let placed: Set<Slot> = Set(
        result.plan.placements.compactMap { state.reader.allocation($0.id).map { Slot($0.value) } })
      let replaced: Set<Identifier> = Set(result.plan.placements.map(\.previous))
      for allocation in leaving where !replaced.contains(allocation.id) && !placed.contains(Slot(allocation)) {
        guard let obstacle = result.obstacleToMove(of: allocation.groupName, in: state.reader) else { continue }
        let isVictim: Bool = preempted.contains(allocation.id) && allocation.nodeID != node
        let cause: String = isVictim ? "it would be preempted on node \(allocation.nodeName), and " : ""
        stranded.append((allocation, cause + obstacle))
      }
    }
    return stranded
  }

  private func priority(_ key: JobKey) -> Int { state.reader.job(key)?.spec.value.priority ?? 0 }

  /// What an allocation and the one that makes up for it have in common.
  private struct Slot: Hashable {
    let name: String
    let isCanary: Bool

    init(_ allocation: StoredAllocation) {
      (name, isCanary) = (allocation.name, allocation.deploymentStatus?.canary == true)
    }
  }
}
