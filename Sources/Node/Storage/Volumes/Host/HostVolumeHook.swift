internal import Async
package import Drivers
internal import Linux
package import Model
internal import Transfer
package import Workload

/// Gives a task the host volumes that it mounts.
package final class HostVolumeHook: TaskHook {
  package static let name: String = "volumes"

  private let dynamic: DynamicHostVolumes
  private let configured: [String: HostVolumeInfo]
  /// The host's directories that jobs may bind.
  private let bindablePaths: [String]

  package init(_ dynamic: DynamicHostVolumes, configured: [String: HostVolumeInfo], bindablePaths: [String]) {
    (self.dynamic, self.configured, self.bindablePaths) = (dynamic, configured, bindablePaths)
  }

  package func prepare(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) -> Readiness {
    // The servers place a standby ahead of a moving volume, and hold it back until the volume is here.
    let offered = dynamic.offered(beside: configured)
    let names = context.plan.group.volumes.values.filter { $0.type != "csi" }.map {
      $0.source(forAllocation: context.plan.index)
    }
    // What this node has meanwhile may be an old copy, or the record of one that an operator has deleted to make room.
    if names.contains(where: { configured[$0] == nil }), try await !hasPredecessorHere(context) { return .ready }
    for name in names where offered[name] == nil {
      if await dynamic.problem(ofVolumeNamed: name) == nil { return .ready }
    }

    try await prerun(task, in: context)

    let sources: [String] = (try? volumes(of: task, templates: false, in: context).map(\.source)) ?? []
    if sources.isEmpty { return .ready }
    let missing: String? = try await context.blocking("look for the host volumes") {
      sources.first { !Files.exists($0) }
    }
    guard let missing else { return .ready }

    let problem: String = "the directory \(missing) of a host volume does not exist on this node: create it"
    guard let cause = context.suppliers(of: task).of(MissingInput(problem, hostPaths: [missing])) else {
      throw .setup(problem)
    }
    return .deferred(problem, because: cause)
  }

  private func hasPredecessorHere(_ context: isolated any HookContext) async throws(HookFailure) -> Bool {
    let directory: String = "\(Files.parent(of: context.directory.path))/\(context.plan.allocation.previousAllocation)"
    return try await context.blocking("look for the previous allocation") { Files.exists(directory) }
  }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    if task.spec.volumeMounts.isEmpty { return }
    for request in context.plan.group.volumes.values where request.type != "csi" {
      try await waitForData(of: request.source(forAllocation: context.plan.index), task, in: context)
    }

    do throws(ClientError) {
      _ = try volumes(of: task, templates: false, in: context)
    } catch {
      throw .setup(error.message)
    }
  }

  /// A task must neither change a volume under an export nor find half of an import.
  private func waitForData(of name: String, _ task: HookTask, in context: isolated any HookContext)
    async throws(HookFailure)
  {
    if dynamic.locks.delaysStarts(name) {
      context.note(.taskSetup, "Waiting for the export or import of volume \"\(name)\"", of: task.name)
      guard await dynamic.locks.waitForStart(name) else { throw .setup("the start was cancelled") }
    }

    guard let path = dynamic.offered(beside: configured)[name]?.path else {
      guard let problem = await dynamic.problem(ofVolumeNamed: name) else { return }
      throw .setup("host volume \"\(name)\" is unavailable: \(problem)")
    }

    let staging: String = "\(path)/\(TarImport.stagingName)"
    guard await BlockingPool.mounts.run({ Files.exists(staging) }) else { return }
    throw .setup("an import into volume \"\(name)\" failed or was interrupted: import again, or remove \(staging)")
  }

  package func apply(to start: inout TaskStart, _ task: HookTask, in context: isolated any HookContext)
    throws(ClientError)
  {
    start.volumes += try volumes(of: task, templates: true, in: context)
  }

  private func volumes(
    of task: HookTask, templates: Bool, in context: isolated any HookContext
  ) throws(ClientError) -> [TaskVolume] {
    if task.spec.volumeMounts.isEmpty { return [] }

    let environment = context.environment(of: task, templates: templates)
    // Without a root of its own, a task's relative destinations are in its directory.
    let folder = task.isIsolated ? "" : context.directory.task(task.name).task
    return try TaskVolumes(
      task: task.spec, group: context.plan.group, index: context.plan.index,
      offered: dynamic.offered(beside: configured),
      writable: bindablePaths
    ).resolve(environment.interpolation, relativeTo: folder)
  }
}
