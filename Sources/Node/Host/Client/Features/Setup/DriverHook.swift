internal import Async
internal import Codec
internal import Drivers
internal import Lifecycle
internal import Model
internal import ServerConnection
internal import Workload

/// Has the driver prepare the task, for example pull its image. It follows artifacts and templates, which may supply an
/// image's archive, name or credentials.
final class DriverHook: TaskHook {
  static let name: String = "driver"

  /// Empty unless the servers keep track of its digest.
  var state: TaggedImage = TaggedImage()
  /// The options with which a standby has got its image. Its first start does not ask the registry again.
  private var prepared: [JSONValue?]?
  private let servers: ServerLink
  private let versions: VersionImages
  private let updates: Signal = Signal()

  /// How long a start waits to learn which digest its deployment runs.
  private static let agreementTimeout: Duration = .seconds(15)

  init(servers: ServerLink, versions: VersionImages) {
    self.servers = servers
    self.versions = versions
  }

  func apply(to update: inout AllocationClientUpdate) {
    if !state.name.isEmpty { update.condition.images[state.name] = state.digest }
  }

  func update(in context: isolated any HookContext) {
    // After an update in place, and under the next agent, the version runs this image too.
    if !state.name.isEmpty, !context.machine.isStopping { versions.record(state, of: context.plan) }
    updates.notify()
  }

  func prepare(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) -> Readiness {
    guard task.driver.capabilities.preparesTasks else { return .ready }

    let variables: [String] = Self.imageOptions(task.spec.config).flatMap {
      Interpolation.names(in: JSON.text($0 ?? .null))
    }
    if context.results(of: task.name).lacksVariables, !variables.isEmpty {
      return .deferred("the image", because: .laterVariables)
    }

    let config: JSONObject = context.config(of: task)
    do throws(HookFailure) { try await prerun(task, in: context) } catch {
      guard let cause = supplierOfImage(in: config, of: task, in: context) else { throw error }
      return .deferred(error.event.displayMessage, because: cause)
    }
    prepared = Self.imageOptions(config)
    return .ready
  }

  private func supplierOfImage(in config: JSONObject, of task: HookTask, in context: isolated any HookContext)
    -> Deferral.Cause?
  {
    let suppliers: Suppliers = context.suppliers(of: task)
    guard let archive = task.driver.imageArchive(config, in: context.directories(of: task.name)) else {
      return suppliers.ofDownloads
    }
    return suppliers.of(MissingInput("", hostPaths: [archive], isInMount: true))
  }

  private static func imageOptions(_ config: JSONObject) -> [JSONValue?] {
    ["image", "load", "auth"].map { config[$0] }
  }

  func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    guard task.driver.capabilities.preparesTasks else { return }
    if prepared.take().map({ $0 != Self.imageOptions(context.config(of: task)) }) ?? true {
      try await fetch(for: task, in: context)
      guard await awaitAgreement(for: task, in: context) else { return }
    }
    if let wanted = context.plan.imageDigests[state.name], wanted != state.digest {
      try await fetch(for: task, in: context)
    }
  }

  /// Nodes that pull a tag at the same time may get different images. The servers say which one counts.
  /// - Returns: whether it had to ask them, and they have answered.
  private func awaitAgreement(for task: HookTask, in context: isolated any HookContext) async -> Bool {
    let (plan, name): (AllocationPlan, String) = (context.plan, state.name)
    let isAlone: Bool =
      plan.job.type == .service && plan.job.taskGroups.count == 1 && plan.group.tasks.count == 1
      && max(plan.group.count ?? 1, plan.group.update?.canary ?? 0) == 1
    guard !name.isEmpty, !isAlone, !plan.allocation.deploymentID.isNone,
      context.machine.members[task.name]?.machine.attempt == 0
    else { return false }
    context.hookStateChanged()
    let deadline: ContinuousClock.Instant = .now + Self.agreementTimeout
    while context.plan.imageDigests[name] == nil {
      guard await updates.wait(after: updates.mark, for: max(deadline - .now, .zero)) else {
        if !Task.isCancelled {
          context.note(.driver, "The servers have named no digest for \(name): using \(state.digest)", of: task.name)
        }
        return false
      }
    }
    return true
  }

  private func fetch(for task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    let name: String = task.name
    var request: TaskPreparationRequest = TaskPreparationRequest(
      allocationID: context.id, taskName: name, config: context.config(of: task),
      directories: context.directories(of: name))
    request.digests = context.plan.imageDigests
    request.earlierDigests = versions.digests(of: context.plan)
    if !state.name.isEmpty { request.earlierDigests[state.name] = state.digest }
    request.refreshesAllTags = context.plan.job.hasSafeDefaults

    let history: ImageHistory = context.plan.allocation.imageHistory ?? ImageHistory()
    request.repeatedDigests = history.digests
    request.isFirstVersion = context.plan.job.version ?? 0 == 0
    request.isLaunch = history.parentIndex != 0
    request.generation = context.plan.job.isLongRunning ? context.plan.job.jobModifyIndex ?? 0 : history.parentIndex

    request.dialGuard = context.dialGuard(for: .image)
    request.isStrict = context.plan.namespace.isStrict
    request.insistsOnDigest =
      context.machine.isStandby && !context.plan.group.pinnedImages.isEmpty
      && !context.plan.allocation.deploymentID.isNone
    // Through a stream, so that the events keep their order and all precede the start.
    let (events, continuation) = AsyncStream<TaskEvent>.makeStream()
    let reporting = Task { for await event in events { context.report(event, of: name) } }
    var failure: DriverError?
    do throws(DriverError) {
      let image: TaggedImage? = try await task.driver.prepare(request) {
        continuation.yield(.driverMessage($0, at: Moment.now.wall))
      }
      if let image { versions.record(image, of: context.plan) }
      state =
        image.flatMap { context.plan.job.isLongRunning && context.redacted($0.name, of: name) == $0.name ? $0 : nil }
        ?? TaggedImage()
      if context.plan.group.pinnedImages[state.name] == state.digest {
        let text: String =
          "Using \(state.name)@\(state.digest): this version of the job is pinned to that digest until the next `job run -refresh-images`"
        continuation.yield(.driverMessage(text, at: Moment.now.wall))
      }
    } catch {
      failure = error
    }
    continuation.finish()
    await reporting.value
    guard let failure else { return }
    throw HookFailure(event: .driverFailure(failure.message, at: Moment.now.wall), isTemporary: failure.isRecoverable)
  }

  func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    guard task.driver.capabilities.preparesTasks else { return }
    do throws(DriverError) {
      try await task.driver.cleanUp(
        allocation: context.id, task: task.name, directories: context.directory.task(task.name))
    } catch {
      throw HookFailure(error.message, isTemporary: true)
    }
  }
}

extension AllocationPlan {
  /// What the group's tags are to stand for.
  fileprivate var imageDigests: [String: String] {
    group.pinnedImages.merging(allocation.agreedImages) { pinned, _ in pinned }
  }
}
