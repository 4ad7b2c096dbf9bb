internal import CNI
internal import Codec
internal import Drivers
internal import Model

/// Chooses a task's network namespace, and sets up one for the attempt alone where the driver asks for that. It runs
/// after the templates, whose variables the `config` block may use.
final class TaskNetworkHook: TaskHook {
  static let name: String = "task-network"

  /// Whose namespace the task is in.
  enum Owner: Equatable {
    case host
    /// The allocation's with mode `none`, which the supervisor keeps.
    case isolatedGroup
    case group
    /// Its own, with this mode.
    case task(String)

    init(_ asked: TaskNetworkRequest.Mode, group: NetworkResource?) {
      let shared: Owner = group?.hasOwnNamespace == true ? .group : group?.mode == "none" ? .isolatedGroup : .host
      switch asked {
      case .group: self = shared
      case .groupOrBridge: self = shared == .host ? .task("bridge") : shared
      case .host: self = .host
      case .own(let mode): self = .task(mode)
      }
    }
  }

  private(set) var owner: Owner = .host
  /// The task's own network while it is set up.
  private(set) var own: OwnNetwork?

  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    let asked = try runner.networkRequest(of: task)
    owner = Owner(asked.mode, group: runner.plan.group.networks.first)
    guard case .task(let mode) = owner else { return }
    let request: AttachmentRequest
    do throws(ClientError) {
      request = try runner.attachmentPlanner.request(for: task.spec, mode: mode, asked)
    } catch {
      throw .setup(error.message)
    }
    own = try await runner.attach(request, mode: mode)
    own?.portMap = asked.portMap
  }

  func restore(_ task: HookTask, pid: Int, in runner: isolated AllocationRunner) async {
    guard let asked = try? runner.networkRequest(of: task) else { return }
    owner = Owner(asked.mode, group: runner.plan.group.networks.first)
    guard case .task = owner else { return }
    own = await runner.context.networks.restore(AttachmentPlanner.id(ofTask: task.name, in: runner.id))
    own?.portMap = asked.portMap
    runner.updateHooks()
  }

  func exited(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    // Asked anew, because the attempt may have been an earlier agent's.
    let asked = (try? runner.networkRequest(of: task))?.mode ?? .group
    guard own != nil || asked != .group else { return }
    own = nil
    await runner.context.networks.detach(AttachmentPlanner.id(ofTask: task.name, in: runner.id))
  }

  func postrun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    try await exited(task, in: runner)
  }

  func apply(to input: inout TaskEnvironmentInput) { own?.apply(to: &input) }

  func apply(to start: inout TaskStart, _ task: HookTask, in runner: isolated AllocationRunner) throws(ClientError) {
    start.hasNoNetwork = owner == .isolatedGroup
    guard owner == .host, let port = runner.plan.ports.first(where: { $0.hostPort < 1024 }) else { return }
    start.hostIDsReason = "port \(port.hostPort) of the host's network is a privileged one"
  }
}

extension AllocationRunner {
  func networkRequest(of task: HookTask) throws(HookFailure) -> TaskNetworkRequest {
    do throws(DriverError) {
      return try task.driver.networkRequest(environment(of: task.spec, task.driver).interpolation(task.spec.config))
    } catch {
      throw HookFailure(event: .validationFailure(error.message, at: Moment.now.wall), isTemporary: false)
    }
  }
}
