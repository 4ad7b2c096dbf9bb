internal import Artifact
internal import Async
internal import Lifecycle
internal import Model
internal import Workload

/// Downloads a task's artifacts, once per allocation: a restarted task finds them as it left them.
final class ArtifactHook: TaskHook {
  static let name: String = ArtifactState.key

  var state: ArtifactState = ArtifactState()
  /// This agent has prepared the task, so a restart of the host cannot have damaged those files.
  private var isPrepared: Bool = false
  private var deferred: [TaskArtifact] = []
  private let limits: ArtifactLimits
  /// Whether the artifacts must fit into the group's `ephemeral_disk`.
  private let enforcesDisk: Bool

  init(limits: ArtifactLimits, enforcesDisk: Bool = false) { (self.limits, self.enforcesDisk) = (limits, enforcesDisk) }

  func apply(to results: inout TaskResults) { results.laterArtifacts = deferred }

  /// Stops at the first that has to wait, because a later one may overwrite its files.
  func prepare(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) -> Readiness {
    let artifacts: [TaskArtifact] = task.spec.artifacts
    if context.results(of: task.name).hasLostFiles, !isPrepared { state.prepared = 0 }
    isPrepared = true
    deferred = []
    if artifacts.isEmpty { return .ready }
    try await restoreSecrets(of: task, in: context)

    for (index, artifact) in artifacts.enumerated().dropFirst(state.prepared) {
      if let deferral = try await prepare(artifact, number: index + 1, for: task, in: context) {
        deferred = Array(artifacts[index...])
        return .deferred([deferral])
      }
      try await checkDisk(in: context)
      state.prepared = index + 1
      context.hookStateChanged()
    }
    return .ready
  }

  private func prepare(_ artifact: TaskArtifact, number: Int, for task: HookTask, in context: isolated any HookContext)
    async throws(HookFailure) -> Deferral?
  {
    let count: Int = task.spec.artifacts.count
    if let cause = context.causeToDefer(artifact, of: task) {
      let subject: String = number == count ? "artifact \(number)" : "artifacts \(number) to \(count)"
      return Deferral(subject, because: cause)
    }

    var event: TaskEvent = .downloadingArtifacts(at: Moment.now.wall)
    if count > 1 { event.displayMessage += " (\(number) of \(count))" }
    context.report(event, of: task.name)

    do throws(HookFailure) {
      try await fetch(artifact, for: task, in: context)
      return nil
    } catch {
      guard error.isTemporary, let cause = context.suppliers(of: task).ofDownloads else { throw error }
      return Deferral(error.event.displayMessage, because: cause)
    }
  }

  func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    if context.results(of: task.name).hasLostFiles, !isPrepared { state = ArtifactState() }
    if task.spec.artifacts.isEmpty { return }
    try await restoreSecrets(of: task, in: context)
    if state.isDownloaded { return }

    if state.prepared < task.spec.artifacts.count {
      context.report(.downloadingArtifacts(at: Moment.now.wall), of: task.name)
    }
    for artifact in task.spec.artifacts.dropFirst(state.prepared) {
      try await fetch(artifact, for: task, in: context)
      try await checkDisk(in: context)
    }
    state.isDownloaded = true
  }

  func secretsWereEmptied(_ task: HookTask) { state.lacksSecrets = state.isDownloaded || state.prepared > 0 }

  /// Fetches again what was in the task's secrets. Its other files stay as it left them.
  private func restoreSecrets(of task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    guard state.lacksSecrets else { return }

    let fetched: [TaskArtifact] = Array(task.spec.artifacts.prefix(state.isDownloaded ? .max : state.prepared))
    let suppliers: Suppliers = context.suppliers(of: task)
    let lost: [TaskArtifact] = fetched.filter { suppliers.destination(of: $0)?.isWithin(.secrets) == true }

    if !lost.isEmpty { context.report(.downloadingArtifacts(at: Moment.now.wall), of: task.name) }
    for artifact in lost { try await fetch(artifact, for: task, in: context) }
    state.lacksSecrets = false
  }

  private func fetch(
    _ artifact: TaskArtifact, for task: HookTask, in context: isolated any HookContext
  ) async throws(HookFailure) {
    let interpolation = context.interpolation(for: task)
    let source = interpolation(artifact.getterSource ?? "")
    let destination = interpolation(artifact.relativeDest ?? "local/")
    guard let place = TaskPath(destination, context.directories(of: task.name)) else {
      throw HookFailure("artifact \(source): destination \"\(destination)\" leads out of the task's directories")
    }
    let account = context.results(of: task.name).owner
    let owner = place.hostIDs(uid: account.uid, gid: account.gid)
    let request = ArtifactRequest(
      source: source, options: artifact.getterOptions.mapValues { interpolation($0) },
      headers: artifact.getterHeaders.mapValues { interpolation($0) },
      mode: ArtifactRequest.Mode(rawValue: artifact.getterMode ?? "") ?? .any,
      isInsecure: artifact.getterInsecure ?? false, directory: place.base, destination: place.relative,
      owner: ArtifactOwner(uid: owner.uid, gid: owner.gid))
    var limits = limits
    limits.dialGuard = context.dialGuard(for: .artifact)
    if context.plan.namespace.isStrict { (limits.hostPaths, limits.instanceRoleEnvironment) = ([], nil) }
    if enforcesDisk || context.plan.namespace.isStrict, let diskMB = context.plan.group.ephemeralDisk?.sizeMB {
      limits.downloadBytes = min(limits.downloadBytes, Int64(diskMB) << 20)
      limits.unpackedBytes = min(limits.unpackedBytes, Int64(diskMB) << 20)
    }
    do throws(ArtifactError) {
      try await ArtifactFetch.run(request, limits: limits)
    } catch {
      let use: SizedDisk.Usage? = await BlockingPool.node.run { [disk = context.directory.disk] in disk.usage() }
      let hint: String =
        use.map { " (ephemeral_disk allows \($0.limitBytes >> 20) MiB, and \($0.usedBytes >> 20) are used)" } ?? ""
      throw HookFailure(
        event: .artifactFailure(error.message + hint, at: Moment.now.wall), isTemporary: error.kind != .invalid)
    }
  }

  /// The disk watch begins only when the first task has started.
  private func checkDisk(in context: isolated any HookContext) async throws(HookFailure) {
    guard enforcesDisk || context.plan.namespace.isStrict, let diskMB = context.plan.group.ephemeralDisk?.sizeMB else {
      return
    }
    let (directory, tasks): (AllocationDirectory, [String]) = (context.directory, context.plan.group.tasks.map(\.name))
    let use: DiskUse = await BlockingPool.node.run { DiskUse(of: directory, tasks: tasks) }
    guard use.isFull || use.breaks(limit: UInt64(clamping: diskMB) << 20) else { return }
    throw HookFailure(event: use.event(.enforced, limitMB: diskMB, at: Moment.now.wall), isTemporary: false)
  }
}
