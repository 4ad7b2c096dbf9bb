import Codec
import Model
import Reconciler
package import State

/// Keeps the ledgers of the jobs that have records. A log entry only marks the instances whose allocations, nodes or records it
/// has changed. The next evaluation of their job judges those again.
struct Ledgers: Sendable {
  private struct Entry: Sendable {
    /// `JobRecords.since`.
    let since: UInt64
    /// The log index of the state that `ledgers` describe.
    let index: UInt64
    var ledgers: [String: Ledger] = [:]
    var places: [String: Set<Instance.Place>] = [:]
    var nodes: Set<Identifier> = []
  }

  /// With more instances, the assertion would cost what the ledger saves.
  private static let mostInstancesChecked: Int = 64

  /// Dry runs copy the queue, so this is a table whose copies cost nothing.
  private var byJob: OrderedTable<JobKey, Entry> = .init()
  /// The log index of the state that the marks describe.
  private var stateIndex: UInt64 = 0

  /// By group; empty if an evaluation has to read the whole job.
  mutating func current(of key: JobKey, in cluster: ClusterSnapshot) -> [String: Ledger] {
    let state = cluster.state.reader
    if stateIndex != state.index { byJob = OrderedTable() }
    stateIndex = state.index

    guard let job = state.job(key), let records = job.records, job.status != .dead, !job.hasContestedPlaces(state),
      records.groups.count == job.spec.value.taskGroups.count
    else { return [:] }

    let known = byJob.remove(key).flatMap { $0.since == records.since ? $0 : nil }
    let world = JobSurroundings(of: key, state, columns: cluster.state.columns, now: cluster.now)
    let deployment = state.currentDeployment(ofJob: key)
    var entry = Entry(since: records.since, index: state.index)

    for (position, group) in job.spec.value.taskGroups.enumerated() {
      guard let own = records.groups[group.name], own.rollout.target == job.spec.value.version else { return [:] }
      let goal = Goal(group, at: position, of: job.spec, rollout: own.rollout, deployment: deployment, in: world)

      guard let known, var ledger = known.ledgers[group.name], ledger.isValid(for: goal) else {
        entry.ledgers[group.name] = Ledger(of: own.instances, goal)
        continue
      }
      ledger.update(known.places[group.name] ?? [], nodes: known.nodes, in: own.instances, goal)
      var stale: [String] { ledger.differences(from: Ledger(of: own.instances, goal)) }
      let isChecked = known.index != state.index && own.instances.count <= Self.mostInstancesChecked
      assert(!isChecked || stale.isEmpty, "the ledger of \(key) is stale: \(stale)")
      entry.ledgers[group.name] = ledger
    }

    byJob.set(key, entry)
    return entry.ledgers
  }

  /// Learns what an entry has changed. The caller must pass every entry.
  mutating func note(_ changes: Changes, _ state: StateReader) {
    stateIndex = state.index
    guard !byJob.isEmpty else { return }

    if let (key, written) = changes.instances {
      edit(key) { entry in
        for group in written.groups {
          entry.places[group.name, default: []].formUnion(group.instances.map(\.place) + group.removed)
        }
      }
    }

    for allocation in changes.confirmed { mark(allocation.value, state) }
    for record in changes.records {
      switch record {
      case .allocation(let allocation): mark(allocation.value, state)
      // It may have been the last to know a version that any instance would go back to.
      case .allocationRemoved(let allocation): byJob.remove(allocation.value.jobKey)
      case .node(let node), .nodeRemoved(let node):
        for allocation in state.allocations(onNode: node.value.id) { mark(allocation.value, state) }
        for (key, _) in state.jobsOnEveryNode { edit(key) { $0.nodes.insert(node.value.id) } }
      case .job(let key, let job) where job.records == nil || job.status == .dead: byJob.remove(key)
      case .jobRemoved(let key): byJob.remove(key)
      case .deployment(let deployment) where !deployment.value.isActive:
        byJob.remove(JobKey(deployment.value.namespace, deployment.value.jobID))
      case .row(let row) where row.table == .nodePools || row.table == .namespaces: byJob = OrderedTable()
      case .row(let row) where row.table == .hostVolumes:
        for (key, _) in byJob where state.job(key)?.usesVolumes != false { byJob.remove(key) }
      default: break
      }
    }
  }

  private mutating func mark(_ allocation: StoredAllocation, _ state: StateReader) {
    let key = allocation.jobKey
    edit(key) { entry in
      guard let job = state.job(key), let records = job.records else { return }
      for (group, place) in records.places(of: allocation, in: job.spec.value) {
        entry.places[group, default: []].insert(place)
      }
    }
  }

  private mutating func edit(_ key: JobKey, _ change: (inout Entry) -> Void) {
    guard byJob[key] != nil, var entry = byJob.remove(key) else { return }
    change(&entry)
    byJob.set(key, entry)
  }
}

extension WaitQueue {
  /// Whether an evaluation of a job could do nothing that the queue does not wake it for.
  package mutating func isAtRest(_ key: JobKey, in cluster: ClusterSnapshot) -> Bool {
    let current = ledgers.current(of: key, in: cluster)
    let isDeploying = cluster.state.reader.currentDeployment(ofJob: key).map { $0.status != .successful } ?? false
    let isQueued = cluster.state.reader.job(key).map {
      $0.spec.value.isLongRunning && $0.queued.values.contains { $0 > 0 }
    }
    return !current.isEmpty && !isDeploying && isQueued != true && current.values.allSatisfy(\.isQuiet)
  }
}

extension JobRecords {
  /// The places whose instances may name an allocation. A promotion and a new name of its group move it from one to another.
  func places(of allocation: StoredAllocation, in job: Job) -> [(group: String, place: Instance.Place)] {
    let name = allocation.groupName
    let mayBeRenamed = !allocation.runs(job) && job.isLongRunning
    let names = [name] + (mayBeRenamed ? groups.filter { $0.value.rollout.formerNames.contains(name) }.map(\.key) : [])

    let place = Instance.Place(index: Int(allocation.nameIndex), node: job.runsOnEveryNode ? allocation.nodeID : .none)
    let canary = Instance.Place(index: place.index, isCanary: true)
    return names.flatMap { job.type == .service ? [($0, place), ($0, canary)] : [($0, place)] }
  }
}

extension StoredJob {
  fileprivate var usesVolumes: Bool { versions.contains { $0.spec.value.taskGroups.contains { !$0.volumes.isEmpty } } }
}
