internal import Codec
internal import Devices
internal import DriverManagement
internal import Drivers
internal import Lifecycle
internal import Log
internal import Model
internal import Workload

/// Reserves a task's devices with their plugins.
final class DeviceHook: TaskHook {
  static let name: String = "devices"

  private let devices: DeviceManager
  private var reservation: DeviceReservation?
  /// The defaults of a task that could open every device of the host.
  private var hostVariables: [String: String] = [:]

  /// A job must not override the variables that say which devices the task holds.
  var variables: [String: String] { reservation?.envs ?? [:] }

  var variableOrigin: VariableOrigin { .devices }

  init(_ devices: DeviceManager) { self.devices = devices }

  /// Reserves for every start, because an upgraded plugin may provide the same device differently.
  func prerun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    if context.plan.devices(of: task.name).isEmpty { return }
    await hold(for: task, in: context)
    guard await devices.loans.waitForBorrowers(of: context.deviceUser(task)) else {
      throw .setup("the task's devices are still lent to another task", isTemporary: true)
    }
    try await reserve(for: task, in: context)
  }

  func restore(_ task: HookTask, pid: Int, in context: isolated any HookContext) async {
    if !context.plan.devices(of: task.name).isEmpty { await hold(for: task, in: context) }
  }

  func postrun(_ task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    if !context.plan.devices(of: task.name).isEmpty { devices.loans.hold([], for: context.deviceUser(task)) }
  }

  private func hold(for task: HookTask, in context: isolated any HookContext) async {
    let ids: [String] = await devices.unshared(among: context.plan.devices(of: task.name))
    devices.loans.hold(ids, for: context.deviceUser(task))
  }

  private func reserve(for task: HookTask, in context: isolated any HookContext) async throws(HookFailure) {
    do throws(DeviceError) {
      reservation = try await devices.reserve(context.plan.devices(of: task.name))
    } catch {
      throw .setup(error.message, isTemporary: true)
    }
    let isPrivileged: Bool = [.bool(true), .string("true")].contains(context.config(of: task)["privileged"])
    hostVariables = !task.isIsolated || isPrivileged ? reservation?.hostEnvs ?? [:] : [:]
  }

  func poststart(_ task: HookTask, isRecovered: Bool, in context: isolated any HookContext) {
    guard isRecovered, !context.plan.devices(of: task.name).isEmpty else { return }
    Task {
      do throws(HookFailure) { try await self.reserve(for: task, in: context) } catch {
        context.log.warn(
          "commands in this task will lack its devices' variables",
          ["task": task.name, "error": error.event.displayMessage])
      }
    }
  }

  /// The job's own variables may refer to the devices'.
  func apply(to input: inout TaskEnvironmentInput) {
    for more in [hostVariables, variables] { input.base.merge(more) { _, device in device } }
  }

  func apply(to start: inout TaskStart, _ task: HookTask, in context: isolated any HookContext) throws(ClientError) {
    // An external driver is told everything and decides for itself.
    let isolation = task.driver.capabilities.isExternal ? .image : task.driver.capabilities.isolation
    if let reservation, isolation != .none, !task.driver.capabilities.isExternal {
      try NodeDevices.requireGPUNodes(in: reservation, task: task.name)
    }
    try NodeDevices.apply(reservation ?? DeviceReservation(), to: &start, isolation)
    start.details?.deviceVariables = variables
  }
}
