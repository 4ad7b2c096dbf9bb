internal import Codec
internal import HTTP
internal import Linux
internal import Model

/// Carries out an `ApplyPlan`. It stops at the first refusal; another run goes on from there.
///
/// The order is: settings, volumes, jobs, the verdict on every job of the folder, and only then pruning. Unchanged jobs are judged
/// too, so that repeating a failed run does not turn it into a success.
struct ApplyRun {
  /// A job that the cluster has as the folder says.
  private struct Registration {
    let planned: PlannedJob
    let watch: VerdictWatch
    /// None if the job needed none, or once it has been followed.
    var evaluation: Identifier
    /// What following the evaluation has returned.
    var status: Int32?
  }

  /// How long a job may take to release a volume for its successor.
  private static let longestStop: Nanoseconds = .minutes(5)

  private let plan: ApplyPlan
  private let applied: AppliedJobs
  private let invocation: Invocation
  /// Pruning needs the verdicts, also with `-detach`.
  private let waits: Bool

  private var registrations: [Registration] = []
  /// The jobs that are still to be pruned.
  private var leftovers: [AppliedJobs.Leftover]
  private var stoppedEarly: [AppliedJobs.Leftover] = []

  private var terminal: Terminal { invocation.terminal }

  init(_ plan: ApplyPlan, _ applied: AppliedJobs, _ invocation: Invocation) {
    self.plan = plan
    self.applied = applied
    self.invocation = invocation
    leftovers = plan.leftovers
    waits = !invocation.has("detach") || !plan.stops.isEmpty
  }

  /// - Returns: a `JobExitStatus`.
  mutating func run() throws -> Int32 {
    var status = JobExitStatus.failed
    defer { if status != JobExitStatus.succeeded { explainPruning() } }

    try applyChanges()
    if waits, invocation.has("detach") { terminal.print("Waiting for the folder's jobs to work before pruning") }

    // Before any deployment is awaited, because that may need a job which cannot be placed yet.
    for registration in registrations where !plan.stops.isEmpty {
      _ = try waitMakingWay(for: registration) { $0.isAboutPlacement }
    }
    try followEvaluations()
    status = try waits ? judgeJobs() : JobExitStatus.succeeded

    if status == JobExitStatus.succeeded {
      for leftover in leftovers {
        if try applied.stillOwns(leftover) {
          try prune(leftover)
        } else if leftover.running != nil {
          terminal.print("Job \"\(leftover.key.id)\" is left alone: another run has pruned it or taken it over")
        }
      }
    }
    return status
  }

  // MARK: Applying

  private mutating func applyChanges() throws {
    for change in plan.settings { try CommandFailure.wrapping("Error applying \(change.path)", change.apply) }
    let jobs: [PlannedJob] = try plan.settings.isEmpty ? plan.jobs : plannedAgain()
    defer { recordOwnership() }

    // A CSI volume needs its plugin, and other jobs need the volumes.
    for planned in jobs where !planned.job.csiPluginIDs.isEmpty { try register(planned) }
    if !plan.volumes.isEmpty { try followEvaluations() }
    for change in plan.volumes { try CommandFailure.wrapping("Error applying \(change.path)", change.apply) }
    for planned in jobs where planned.job.csiPluginIDs.isEmpty { try register(planned) }
  }

  /// The new settings may refuse a job, which must be known before the first job is registered.
  private func plannedAgain() throws -> [PlannedJob] {
    var problems: Problems = .init()
    let jobs: [PlannedJob] = try problems.collect(plan.jobs.map(\.entry)) {
      try PlannedJob($0, invocation, waitsForSettings: false)
    }
    try problems.throwIfAny(outcome: "No job or volume was changed.")
    return jobs
  }

  private mutating func register(_ planned: PlannedJob) throws {
    var index = planned.current?.jobModifyIndex ?? 0
    var evaluation = Identifier.none

    if planned.isChanged || planned.isRetried {
      try releaseVolumes(for: planned)
      let response = try CommandFailure.wrapping("Error applying \(planned.entry.path)", planned.register)
      terminal.print("Registered job \"\(planned.job.id)\"")
      index = response.jobModifyIndex
      evaluation = response.evalID
    }

    let watch = VerdictWatch(planned.job.identity, since: index, planned.invocation)
    registrations.append(Registration(planned: planned, watch: watch, evaluation: evaluation))
  }

  /// A token that may submit jobs and not write variables can still apply.
  private func recordOwnership() {
    do { try applied.record(registrations.map(\.planned)) } catch {
      terminal.printError(
        "Warning: a later -prune will not know these jobs, as the variable \(AppliedJobs.path) was not written: \(error)"
      )
    }
  }

  // MARK: Waiting

  private mutating func followEvaluations() throws {
    for (position, registration) in registrations.enumerated() where !registration.evaluation.isNone {
      let home = registration.planned.invocation.replacing(["detach": "\(!waits)"])
      registrations[position].status = try follow(registration.evaluation, home)
      registrations[position].evaluation = .none
    }
  }

  private mutating func judgeJobs() throws -> Int32 {
    for registration in registrations { try settle(registration) }

    // A job may have failed, or found its capacity, while a later job was awaited. So all are asked again.
    var statuses: [Int32] = []
    for registration in registrations {
      let verdict = try registration.watch.wait()
      if let verdict { registration.watch.report(verdict) }
      statuses.append(try verdict?.exitStatus ?? statusWithoutVerdict(of: registration))
    }

    // A deployment that somebody's newer version has cancelled leaves a job that works, but not as the folder says.
    let hasFailed = (statuses + registrations.compactMap(\.status)).contains(JobExitStatus.failed)
    return hasFailed ? JobExitStatus.failed : statuses.max() ?? JobExitStatus.succeeded
  }

  /// Waits for one job, and shows a deployment that begins only after a dependency is met or a predecessor has stopped.
  private mutating func settle(_ registration: Registration) throws {
    let planned = registration.planned
    let verdict = try waitMakingWay(for: registration) { $0.deploymentID.isNone || !$0.waitReason.isZero }
    if let verdict, verdict.outcome == .pending, planned.isChanged {
      _ = try Monitor(planned.invocation).deployment(verdict.deploymentID)
    }

    // Batch work counts as working while it runs. But where others depend on its result, only the result will do.
    let isBatch = planned.job.type == .batch || planned.job.type == .sysbatch
    let needsResult =
      isBatch && !planned.job.launchesChildren && plan.jobs.contains { $0.job.awaitsEnd(of: planned.job.identity) }
    if needsResult, planned.isChanged { terminal.print("Waiting for job \"\(planned.job.id)\" to end") }

    var pacer = PollPacer(planned.invocation.client)
    while try registration.watch.wait()?.outcome == .succeeded, needsResult,
      let status = try planned.invocation.client.health(of: planned.job.identity)?.status,
      ![.complete, .scaledToZero, .stopped, .active].contains(status)
    {
      pacer.pause()
    }
  }

  /// On servers that give no verdicts, the deployment of the job's version is all there is to go by.
  private func statusWithoutVerdict(of registration: Registration) throws -> Int32 {
    if let status = registration.status { return status }

    let planned = registration.planned
    let path = "/v1/job/\(planned.job.id.pathEncoded)/deployment"
    guard let deployment: Deployment = try planned.invocation.client.optional(path),
      deployment.jobVersion == planned.current?.version, deployment.jobCreateIndex == planned.current?.createIndex,
      deployment.isActive || deployment.status == .failed
    else { return JobExitStatus.succeeded }

    return try Monitor(planned.invocation).deployment(deployment.id)
  }

  // MARK: Pruning

  private func predecessors(of planned: PlannedJob, where isNeeded: (Succession) -> Bool) -> [AppliedJobs.Leftover] {
    leftovers.filter { leftover in
      guard let old = leftover.running else { return false }

      let region = planned.invocation.settings.region
      let sharesRegion = region == leftover.invocation.settings.region || region == old.region
      return sharesRegion && isNeeded(Succession(old: old, new: planned.job))
    }
  }

  private func earlierWriters(of planned: PlannedJob) -> [AppliedJobs.Leftover] {
    predecessors(of: planned) { $0.takesOverVolume(after: planned.isNew ? nil : planned.current) }
  }

  /// Several jobs may take over from one writer, such as a migration and a database. The first must not stop it in vain.
  private func requirePlacesForSuccessors(of writer: JobIdentity) throws {
    for successor in plan.jobs where earlierWriters(of: successor).contains(where: { $0.key == writer }) {
      let pruned = predecessors(of: successor) { _ in true }.map(\.key)
      let obstacles = try successor.obstacles(without: pruned, ignoringDependency: true)
      if obstacles.isEmpty { continue }

      let refusal = "Job \"\(successor.job.id)\" is not registered: it takes over a volume of job \"\(writer.id)\"."
      throw CommandFailure(Printed(list: [refusal] + obstacles), status: JobExitStatus.blocked)
    }
  }

  /// Stops the jobs whose volumes a job takes over, and waits until their tasks have ended.
  private mutating func releaseVolumes(for planned: PlannedJob) throws {
    guard !earlierWriters(of: planned).isEmpty else { return }

    // An old job is stopped only for a successor that can then start at once.
    try awaitPrerequisites(of: planned)
    for writer in earlierWriters(of: planned) { try requirePlacesForSuccessors(of: writer.key) }

    for leftover in earlierWriters(of: planned) {
      try pruneEarly(leftover, for: planned, needing: "a volume")

      let deadline = Clock.monotonicNanoseconds + Self.longestStop.count
      let path = "/v1/job/\(leftover.key.id.pathEncoded)/allocations"
      try leftover.invocation.client.watch(path) { (all: [AllocationListStub]) -> Void? in
        if all.allSatisfy(\.clientStatus.isTerminal) { return () }
        if Clock.monotonicNanoseconds < deadline { return nil }
        throw CommandFailure(
          "Job \"\(leftover.key.id)\" may still write to its volume after \(Self.longestStop). Apply again when it has ended"
        )
      }
    }
  }

  /// Waits until the `dependency` blocks of a job that is not registered yet would let it start.
  private mutating func awaitPrerequisites(of planned: PlannedJob) throws {
    let prerequisites = planned.job.prerequisites
    if !prerequisites.isEmpty { terminal.print("Waiting for the jobs that job \"\(planned.job.id)\" depends on") }
    for registration in registrations where prerequisites.contains(registration.planned.job.identity) {
      _ = try waitMakingWay(for: registration) { _ in true }
    }

    var pacer = PollPacer(invocation.client)
    while true {
      // This is read before the plan is made, or a job that ends in between would seem to hold the successor for good.
      let others = try prerequisites.compactMap(planned.invocation.client.health)
      let fresh = try PlannedJob(planned.entry, invocation, waitsForSettings: false)
      guard fresh.isHeldByOtherJobs else { return }

      let hasFailed = fresh.plan?.waitReasons.values.contains(.dependencyFailed) == true
      guard !hasFailed, others.contains(where: { $0.status == .running }) else {
        throw CommandFailure(
          "Job \"\(planned.job.id)\" is not registered: \(Printed(message: fresh.plan?.warnings ?? ""))" as Printed,
          status: hasFailed ? JobExitStatus.failed : JobExitStatus.blocked)
      }

      pacer.pause()
    }
  }

  /// Waits as `VerdictWatch.wait` does, and stops the old jobs that turn out to be in the way.
  private mutating func waitMakingWay(for registration: Registration, while isAwaited: (JobVerdict) -> Bool) throws
    -> JobVerdict?
  {
    while true {
      let verdict = try registration.watch.wait(while: isAwaited)
      let isUnplaced = verdict?.outcome == .blocked && verdict?.isAboutPlacement == true
      guard isUnplaced, try stopBlockers(of: registration) else { return verdict }
    }
  }

  /// Stops the jobs whose ports, volumes or capacity a blocked job needs, if the scheduler would then place it.
  /// - Returns: whether a job was stopped.
  private mutating func stopBlockers(of registration: Registration) throws -> Bool {
    var blockers = predecessors(of: registration.planned) { _ in true }
    guard !blockers.isEmpty, try registration.planned.obstacles(without: blockers.map(\.key)).isEmpty else {
      return false
    }

    // As many as possible keep running.
    for candidate in blockers {
      let others = blockers.filter { $0.key != candidate.key }
      if try registration.planned.obstacles(without: others.map(\.key)).isEmpty { blockers = others }
    }

    for blocker in blockers {
      try pruneEarly(blocker, for: registration.planned, needing: "the port, volume or capacity")
    }
    return !blockers.isEmpty
  }

  private mutating func pruneEarly(_ leftover: AppliedJobs.Leftover, for planned: PlannedJob, needing need: String)
    throws
  {
    let conflict = "Job \"\(planned.job.id)\" needs \(need) of job \"\(leftover.key.id)\""
    guard try applied.stillOwns(leftover) else {
      leftovers.removeAll(where: leftover.isSame)
      throw CommandFailure("\(conflict), which another run has pruned or taken over meanwhile. Apply again")
    }

    terminal.print("\(conflict), which is stopped first")
    try prune(leftover)
    stoppedEarly.append(leftover)
  }

  private mutating func prune(_ leftover: AppliedJobs.Leftover) throws {
    let evaluation = try applied.prune(leftover)
    leftovers.removeAll(where: leftover.isSame)

    if leftover.running != nil { terminal.print("Stopped job \"\(leftover.key.id)\"") }
    // Its allocations count as stopping only after this evaluation.
    if !evaluation.isNone { _ = try Monitor(leftover.invocation).evaluation(evaluation) }
  }

  /// Says what has become of the old jobs in a run that has not succeeded.
  private func explainPruning() {
    for leftover in leftovers where leftover.running != nil {
      terminal.printError(
        "Job \"\(leftover.key.id)\" is not pruned until the folder's jobs work; "
          + "`serai job stop \(leftover.commandTarget)` stops it now")
    }
    for leftover in stoppedEarly {
      terminal.printError(
        "Job \"\(leftover.key.id)\" was stopped for its successor. To go back, restore its file, remove the successor's, "
          + "and apply again with -prune")
    }
  }
}
