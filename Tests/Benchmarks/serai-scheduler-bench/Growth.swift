import Codec
import Model
import Replica
import Scheduler
import State

/// How the leader's CPU time for each instance grows with a job's count. But for a system job, the cluster is the same for all counts.
func costByCount(_ counts: [Int]) throws {
  let aim = 1.3
  let rows: [(name: String, measure: (Int) throws -> Int64)] = [
    ("rolling update", { try costOfUpdate(of: makeJob("web", type: .service, count: $0), count: $0) }),
    ("update with a volume", costOfUpdateWithVolume),
    ("update with distinct_hosts", { try costOfUpdateWithDistinctHosts(count: $0, nodes: counts.max() ?? $0) }),
    ("update of a system job", { try costOfUpdate(of: makeJob("web", type: .system, count: 1), count: $0, nodes: $0) }),
    ("queued batch job", costOfBatchJob),
  ]

  for (name, measure) in rows {
    // The first run also pays for the process's start.
    _ = try measure(counts[0])
    let costs = try counts.map { try measure($0) / Int64($0) }

    for (count, cost) in zip(counts, costs) {
      let ratio = Double(cost) / Double(costs[0])
      print(
        "\(name) of \(grouped(count)): \(milliseconds(cost)) ms an instance, \(decimal(ratio, 2)) × that of \(counts[0])"
          + (ratio > aim ? ", above the aim of \(aim)" : ""))
    }
  }
}

private func costOfUpdateWithVolume(count: Int) throws -> Int64 {
  var volume = VolumeRequest()
  volume.name = "data"
  volume.type = "host"
  volume.source = "data"
  volume.readOnly = true

  var job = makeJob("web", type: .service, count: count)
  job.taskGroups[0].volumes["data"] = volume
  return try costOfUpdate(of: job, count: count)
}

private func costOfUpdateWithDistinctHosts(count: Int, nodes: Int) throws -> Int64 {
  var constraint = Constraint()
  constraint.operand = "distinct_hosts"

  var job = makeJob("web", type: .service, count: count)
  job.constraints.append(constraint)
  return try costOfUpdate(of: job, count: count, nodes: nodes)
}

/// From the registration of a new version to the success of its deployment, with `max_parallel = 10`.
private func costOfUpdate(of original: Job, count: Int, nodes: Int = 100) throws -> Int64 {
  var leader = try PlayedLeader(nodes: nodes, cpu: 128_000)
  var job = original
  job.taskGroups[0].update = job.taskGroups[0].update ?? UpdateStrategy()
  job.taskGroups[0].update?.maxParallel = 10
  job.taskGroups[0].update?.stagger = .zero
  try leader.run(job, reportsAtOnce: count)

  job.taskGroups[0].tasks[0].env["RELEASE"] = "2"
  let began = threadNanoseconds()
  try leader.run(job, reportsAtOnce: 10)
  let spent = threadNanoseconds() - began

  guard leader.state.reader.currentDeployment(ofJob: JobKey("default", job.id))?.status == .successful,
    leader.state.reader.allocations.count == 2 * count
  else { throw BenchError(text: "the update of \(count) instances did not replace each once") }
  return spent
}

/// From the registration to the end of the last instance. Ten fit at a time, and they end one by one.
private func costOfBatchJob(count: Int) throws -> Int64 {
  var leader = try PlayedLeader(nodes: 10, cpu: 100)

  let began = threadNanoseconds()
  try leader.run(makeJob("work", count: count), reportsAtOnce: 1)
  let spent = threadNanoseconds() - began

  guard leader.state.reader.allocations.count(where: \.value.value.hasSucceeded) == count else {
    throw BenchError(text: "the batch job of \(count) instances did not run each once")
  }
  return spent
}

/// A leader's state and duties, without a log. Its nodes do at once what they are told, and its clock stands still.
private struct PlayedLeader {
  private static let features: ClusterFeatures = .init(usesStandbys: true)
  private static let now: Timestamp = .init(nanoseconds: 1_700_000_000_000_000_000)

  private(set) var state: State = .init()
  private var duties: Duties = .init(configuration: DutyConfiguration(), random: RandomBits(seed: 7))
  private var random: RandomBits = .init(seed: 11)
  /// The allocations whose nodes have yet to answer the leader's last change.
  private var unanswered: ArraySlice<Identifier> = []

  init(nodes: Int, cpu: Int64) throws {
    duties.begin(state, now: Self.now)

    for node in makeNodes(nodes, random: &random, cpu: cpu, memory: 262_144) {
      var registration = NodeRegistration()
      registration.node = node
      registration.node.hostVolumes["data"] = HostVolumeInfo()
      registration.node.computedClass = registration.node.computeClass()
      try apply(.nodeRegistration(registration))
    }
  }

  /// Registers a job, and returns when neither the leader nor a node has anything left to do.
  mutating func run(_ job: Job, reportsAtOnce: Int) throws {
    var registration = JobRegistration()
    registration.job = job
    registration.evaluations = [Evaluation(of: job, because: .jobRegister, random: &random)]
    try apply(.jobRegistration(registration))
    try work()

    while !unanswered.isEmpty {
      var batch = AllocationUpdateBatch()
      var reported: Set<Identifier> = []
      while batch.count < reportsAtOnce, let id = unanswered.popFirst() {
        guard reported.insert(id).inserted, let allocation = state.reader.allocation(id)?.value,
          let report = Self.report(on: allocation)
        else { continue }
        batch.add([report], from: allocation.nodeID, state.reader)
      }

      let reports = batch.entry(state.reader, random: &random)
      try apply(.allocationClientUpdates(reports))
      try work()
    }
  }

  private mutating func work() throws {
    while let action = duties.next(state, now: Self.now, features: Self.features, stopwatch: { 0 }) {
      if case .brokenInvariant(let problem) = action { throw BenchError(text: problem) }
      if case .propose(let entry) = action { try apply(entry) }
    }
  }

  private mutating func apply(_ entry: LogEntry) throws {
    let changes = try state.apply(entry, index: state.reader.index + 1, time: Self.now).get()
    duties.note(changes, state.reader, columns: state.columns, now: Self.now)

    for case .allocation(let allocation) in changes.records
    where allocation.value.allocModifyIndex == state.reader.index {
      unanswered.append(allocation.value.id)
    }
  }

  /// Nil if the node has nothing new to say.
  private static func report(on allocation: StoredAllocation) -> AllocationStatusChange? {
    guard !allocation.isClientTerminal, !allocation.awaitsPredecessor else { return nil }

    var report = AllocationStatusChange()
    report.id = allocation.id
    report.condition = AllocationCondition()

    if allocation.isServerTerminal || allocation.job.value.type == .batch {
      report.clientStatus = .complete
      report.endCause = allocation.isServerTerminal ? .stopped : .succeeded
    } else if allocation.isStandby {
      report.condition?.preparation = .ready
    } else {
      report.clientStatus = .running
      report.taskStates["main", default: TaskState()].state = .running
      report.deploymentStatus = AllocDeploymentStatus()
      report.deploymentStatus?.healthy = true
    }
    return report
  }
}
