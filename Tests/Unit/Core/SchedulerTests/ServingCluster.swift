import Codec
import Model
import State

@testable import Scheduler

/// A cluster with one job, "web", whose nodes prepare standbys and report their tasks and checks as real ones do.
struct ServingCluster {
  static let features = ClusterFeatures(usesStandbys: true)

  var cluster = Cluster()

  /// The job is deployed, and all its instances are available.
  init(_ job: Job, nodes: Int = 3) throws {
    for number in 1...nodes { try addNode(UInt64(number)) }
    try run(job)
    try settle()
  }

  static func job(_ release: String, type: JobType = .service, count: Int = 2, _ change: (inout Job) -> Void = { _ in })
    -> Job
  {
    makeJob("web", type: type, count: type == .system ? 1 : count) { job in
      job.update = UpdateStrategy()
      job.update?.stagger = .zero
      job.editTask { $0.env["RELEASE"] = release }
      change(&job)
    }
  }

  mutating func addNode(_ number: UInt64) throws {
    try cluster.add(makeNode(number))
  }

  // MARK: The leader

  var dryRun: DryRun { DryRun(ClusterSnapshot(cluster.state, now: cluster.now, features: Self.features), queue: nil) }
  var stored: StoredJob? { cluster.reader.job(JobKey("default", "web")) }

  @discardableResult mutating func run(_ job: Job) throws -> SchedulingResult {
    var payload = JobRegistration()
    payload.job = job
    try cluster.apply(.jobRegistration(payload))
    return try evaluate()
  }

  @discardableResult mutating func evaluate() throws -> SchedulingResult {
    let evaluation = Evaluation(of: stored?.spec.value ?? Job(), because: .rollingUpdate, random: &cluster.random)
    var queue = WaitQueue()
    let context = queue.context(
      for: JobKey("default", "web"), in: ClusterSnapshot(cluster.state, now: cluster.now, features: Self.features))

    let result = Scheduler.schedule(evaluation, in: context, random: &cluster.random)
    try cluster.apply(.planResult(result.plan))
    return result
  }

  /// Begins a drain, and moves what its budget allows.
  mutating func drain(_ node: Identifier) throws {
    try beginDrain(node)
    try evaluate()
  }

  mutating func beginDrain(_ node: Identifier) throws {
    var payload = NodeDrainUpdate()
    payload.node = node
    payload.strategy = DrainStrategy()
    try cluster.apply(.nodeDrainUpdate(payload))
  }

  mutating func move(_ ids: [Identifier]) throws {
    try cluster.transition(ids) {
      $0.migrate = true
      $0.prepare = true
    }
    try evaluate()
  }

  // MARK: The nodes

  /// Reports an allocation as running.
  mutating func report(
    _ allocation: StoredAllocation, passes: Bool = true, healthy: Bool? = nil,
    _ change: (inout AllocationStatusChange) -> Void = { _ in }
  ) throws {
    var check = ReportedCheck()
    check.status = passes ? .passing : .critical
    var task = TaskState()
    task.state = .running

    var update = AllocationStatusChange()
    update.id = allocation.id
    update.clientStatus = .running
    update.taskStates = ["main": task]
    update.condition = AllocationCondition()
    update.condition?.checks = [check]
    update.deploymentStatus = AllocDeploymentStatus()
    update.deploymentStatus?.healthy = healthy
    change(&update)

    var payload = AllocationClientUpdates()
    payload.updates = [update]
    try cluster.apply(.allocationClientUpdates(payload))
  }

  /// Every standby gets ready.
  @discardableResult mutating func prepare() throws -> SchedulingResult {
    for standby in standbys {
      try report(standby) {
        $0.clientStatus = .pending
        $0.taskStates = [:]
        $0.condition?.preparation = .ready
      }
    }
    return try evaluate()
  }

  /// What was stopped ends, and what is new becomes available.
  mutating func step() throws {
    for allocation in cluster.allocations("web") where allocation.isServerTerminal && !allocation.isClientTerminal {
      try cluster.report(allocation.id, .complete)
    }
    for allocation in live where allocation.deploymentStatus?.healthy == nil { try report(allocation, healthy: true) }
    try evaluate()
  }

  mutating func settle() throws {
    for _ in 0..<8 {
      try step()
      try prepare()
    }
  }

  // MARK: Looking

  var standbys: [StoredAllocation] { cluster.running("web").filter(\.isStandby) }
  /// By index.
  var live: [StoredAllocation] { cluster.running("web").filter { !$0.isStandby } }
  var releases: [String] { live.compactMap { $0.group?.tasks[0].env["RELEASE"] } }

  func isLive(_ allocation: StoredAllocation) -> Bool { live.contains { $0.id == allocation.id } }
}

extension ServingCluster {
  static var askingForTurn: TemplateStatus {
    var status = TemplateStatus()
    status.waiting = [SourceChange(template: "t", source: "s", mark: 1)]
    status.request = 1
    return status
  }

  var records: JobRecords.Group? { stored?.records?.groups["web"] }
  var instances: [Instance] {
    records?.instances.map(\.value.value).filter { !$0.isRetired && !$0.place.isCanary } ?? []
  }

  mutating func forgetRecords() throws {
    var plan = PlanResult()
    plan.namespace = "default"
    plan.jobID = "web"
    plan.records = JobRecords().whole
    try cluster.apply(.planResult(plan))
  }

  /// Evaluates the job, and returns what it has told allocations about their templates.
  mutating func orderTemplates() throws -> [TemplateOrder.Verdict] {
    try evaluate().plan.templateOrders?.orders.map(\.verdict) ?? []
  }
}
