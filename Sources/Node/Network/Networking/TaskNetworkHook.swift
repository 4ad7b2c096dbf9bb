internal import CNI
package import ClientConfig
package import Drivers
internal import Lifecycle
internal import Model
package import Workload

/// Chooses a task's network namespace, and sets up one for the attempt alone where the driver asks for that. It runs
/// after the templates, whose variables the `config` block may use.
package final class TaskNetworkHook: TaskHook {
  package static let name: String = "task-network"

  private let networks: ClientNetworks
  private let configuration: ClientConfiguration
  private var owner: NetworkOwner = .host
  private var own: OwnNetwork?

  package init(_ networks: ClientNetworks, _ configuration: ClientConfiguration) {
    (self.networks, self.configuration) = (networks, configuration)
  }

  package func apply(to results: inout TaskResults) { (results.networkOwner, results.network) = (owner, own) }

  package func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    let asked = try context.networkRequest(of: task)
    owner = NetworkOwner(asked.mode, group: context.plan.group.networks.first)
    guard case .task(let mode) = owner else { return }
    let request: AttachmentRequest
    do throws(ClientError) {
      request = try context.planner(configuration).request(
        for: task.spec, mode: mode, asked)
    } catch {
      throw .setup(error.message)
    }
    own = try await networks.attach(request, mode: mode)
    own?.portMap = asked.portMap
    own?.isAdvertised = asked.isNamed
    try await networks.limitConnections(of: own, to: context.plan.namespace.trafficLimits)
    context.reportSharedPorts(of: own, to: [task.name])
  }

  package func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    guard let asked = try? context.networkRequest(of: task) else { return }
    owner = NetworkOwner(asked.mode, group: context.plan.group.networks.first)
    guard case .task(let mode) = owner else { return }
    // `prerun` reports a bad request before the next start.
    let request = try? context.planner(configuration).request(for: task.spec, mode: mode, asked)
    own = await networks.restore(AttachmentPlanner.id(ofTask: task.name, in: context.id), as: request)
    own?.portMap = asked.portMap
    own?.isAdvertised = asked.isNamed
    context.updateHooks()
  }

  package func exited(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    // Asked anew, because the attempt may have been an earlier agent's.
    let asked = (try? context.networkRequest(of: task))?.mode ?? .group
    guard own != nil || asked != .group else { return }
    own = nil
    await networks.detach(AttachmentPlanner.id(ofTask: task.name, in: context.id))
  }

  package func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    try await exited(task, in: context)
  }

  package func apply(to input: inout TaskEnvironmentInput) { own?.apply(to: &input) }

  package func apply(to start: inout TaskStart, _ task: HookTask, in context: isolated any HookContext)
    throws(ClientError)
  {
    start.hasNoNetwork = owner == .isolatedGroup
    if start.lowPorts != nil { return }
    guard owner == .host, let port = context.plan.ports.first(where: { $0.hostPort < 1024 }) else { return }
    start.hostIDsReason = "port \(port.hostPort) of the host's network is a privileged one"
  }
}

extension HookContext {
  func networkRequest(of task: HookTask) throws(HookFailure) -> TaskNetworkRequest {
    do throws(DriverError) {
      return try task.driver.networkRequest(config(of: task))
    } catch {
      throw HookFailure(event: .validationFailure(error.message, at: Moment.now.wall), isTemporary: false)
    }
  }
}
