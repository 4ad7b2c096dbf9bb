import Codec
import Model
import State

/// Sorts the instances of one version of a job into steady and unsteady ones, to make its `EvaluationScope`. An instance is judged
/// again only when one of its allocations, or the node of one, has changed. In doubt it is unsteady, which only costs time.
struct InstanceIndex: Sendable {
  /// Steady instances that the scheduler treats alike.
  private enum Cohort: Hashable {
    case running(version: UInt64)
    case succeeded
  }

  private struct Entry {
    var allocations: [Identifier] = []
    /// Nil unless the instance is steady.
    var cohort: Cohort?
  }

  /// Dry runs copy the index, so what grows with the count is in tables whose copies cost nothing.
  private struct Group {
    /// Has every index from 0 to the highest that has had an allocation.
    var entries: OrderedTable<Int, Entry> = .init()
    /// The node of each steady instance, by its index.
    var cohorts: [Cohort: OrderedTable<Int, Identifier>] = [:]
    var steadyByNode: [Identifier: Int] = [:]
    var unsteady: Set<Int> = []

    mutating func markUnsteady(_ index: Int) {
      unsteady.insert(index)
      guard var entry = entries[index], let cohort = entry.cohort.take() else { return }
      entries.set(index, entry)

      let node = cohorts[cohort]?.remove(index)
      assert(node != nil)
      if let node, cohort != .succeeded { count(-1, on: node) }
    }

    mutating func markSteady(_ index: Int, in cohort: Cohort, on node: Identifier) {
      assert(unsteady.contains(index))
      unsteady.remove(index)
      entries.set(index, Entry(allocations: entries[index]?.allocations ?? [], cohort: cohort))

      cohorts[cohort, default: OrderedTable()].set(index, node)
      if cohort != .succeeded { count(1, on: node) }
    }

    private mutating func count(_ amount: Int, on node: Identifier) {
      let total = steadyByNode[node, default: 0] + amount
      steadyByNode[node] = total == 0 ? nil : total
    }

    func allocations(of index: Int, _ state: StateReader) -> [Shared<StoredAllocation>] {
      (entries[index]?.allocations ?? []).compactMap(state.allocation)
    }
  }

  let job: Shared<Job>
  private var groups: [String: Group] = [:]
  /// The indexes that have changed since the last scope, by group.
  private var changed: [String: Set<Int>] = [:]

  init(_ stored: StoredJob, _ state: StateReader) {
    job = stored.spec
    for group in job.value.taskGroups { groups[group.name] = Group() }
    for allocation in state.allocations(ofJob: stored.key) { note(allocation.value, exists: true) }
  }

  /// Learns that an allocation of the job, or its node, has changed.
  mutating func note(_ allocation: StoredAllocation, exists: Bool) {
    let name = allocation.groupName
    let index = Int(allocation.nameIndex)
    var group = groups.removeValue(forKey: name) ?? Group()

    while group.entries.count <= index {
      group.unsteady.insert(group.entries.count)
      group.entries.set(group.entries.count, Entry())
    }
    group.markUnsteady(index)

    let others = (group.entries[index]?.allocations ?? []).filter { $0 != allocation.id }
    group.entries.set(index, Entry(allocations: exists ? others + [allocation.id] : others))
    groups[name] = group
    changed[name, default: []].insert(index)
  }

  mutating func scope(_ state: StateReader) -> EvaluationScope {
    judgeChangedInstances(state)

    var scope = EvaluationScope()
    for (name, group) in groups {
      var part = EvaluationScope.Group()
      part.omittedByNode = group.steadyByNode
      part.unsteadyIndexes = group.unsteady.sorted()
      part.firstUnusedIndex = group.entries.count

      var shown = part.unsteadyIndexes
      for (cohort, members) in group.cohorts {
        for (index, node) in members.prefix(shownMembers(of: cohort, inGroup: name)) {
          shown.append(index)
          part.omittedByNode[node, default: 0] -= 1
        }
      }

      part.omitted = group.entries.count - shown.count
      scope.groups[name] = part
      scope.allocations += shown.flatMap { group.allocations(of: $0, state) }
    }

    scope.allocations.sort { $0.value.id < $1.value.id }
    return scope
  }

  /// An update takes the lowest indexes first. It needs enough of them for a whole step, and one more for the budget to refuse.
  private func shownMembers(of cohort: Cohort, inGroup name: String) -> Int {
    guard job.value.type == .service, case .running(let version) = cohort, version != job.value.version,
      let group = job.value.group(named: name)
    else { return 0 }

    let step = job.value.rollingUpdate(of: group)?.maxParallel ?? 1
    return max(min(step, group.count ?? 1), 0) + 1
  }

  // MARK: Which instances are steady

  private mutating func judgeChangedInstances(_ state: StateReader) {
    for (name, indexes) in exchange(&changed, with: [:]) {
      guard let spec = job.value.group(named: name), var group = groups.removeValue(forKey: name) else { continue }

      for index in indexes where index < spec.count ?? 1 {
        let relevant = group.allocations(of: index, state).map(\.value).filter { !isHistory($0) }
        guard relevant.count == 1, let cohort = cohort(of: relevant[0], in: spec, state) else { continue }
        group.markSteady(index, in: cohort, on: relevant[0].nodeID)
      }

      // A set keeps its largest size, and walking it would cost that much.
      group.unsteady = Set(Array(group.unsteady))
      groups[name] = group
    }
  }

  /// Whether an allocation has ended, and means nothing to the scheduler while another one runs its instance.
  private func isHistory(_ allocation: StoredAllocation) -> Bool {
    guard allocation.isClientTerminal else { return false }
    if allocation.isStandby { return allocation.clientStatus != .failed }
    guard allocation.runs(job.value) else { return allocation.isServerTerminal || !allocation.isCanary }

    let transition = allocation.desiredTransition
    let keepsIndex = transition.reschedule == true || transition.migrateDisablePlacement == true
    return allocation.isServerTerminal && !allocation.hasSucceeded && !(keepsIndex && allocation.nextAllocation.isNone)
  }

  /// Returns nil unless the instance with this one allocation is steady.
  private func cohort(of allocation: StoredAllocation, in group: TaskGroup, _ state: StateReader) -> Cohort? {
    let job = job.value
    let isInReplacement = allocation.isStandby || allocation.awaitsPredecessor || !allocation.nextAllocation.isNone
    let isToLeave = allocation.desiredTransition != DesiredTransition() || allocation.condition.refusesResize
    guard !allocation.isServerTerminal, !allocation.isCanary, !isInReplacement, !isToLeave else { return nil }

    if job.type == .batch, allocation.runs(job), allocation.hasSucceeded { return .succeeded }
    guard !allocation.isTerminal, allocation.contact(in: state) == .heard else { return nil }
    guard allocation.runs(job) || waitsForItsStep(allocation, in: group) else { return nil }

    if job.type == .service {
      guard allocation.deploymentStatus?.healthy == true, !allocation.restartsInPlace,
        Availability(of: allocation, ignoresChecks: false, state).isAvailable
      else { return nil }
    }
    return .running(version: allocation.version)
  }

  /// Whether an allocation of an earlier version is left alone until the rolling update reaches its index.
  private func waitsForItsStep(_ allocation: StoredAllocation, in group: TaskGroup) -> Bool {
    let job = job.value

    // The move of a volume needs a standby for each of its users.
    guard allocation.group?.volumes.isEmpty == true else { return false }

    // The search for victims has to recognize the job's own allocations of a lower priority.
    guard allocation.awaitsRollout(of: job), allocation.priority >= job.effectivePriority else { return false }
    return UpdateEffect.needsReplacement(allocation, toRun: group, of: job)
      || UpdateEffect.runsOtherImage(allocation, than: group)
  }
}
