internal import Codec
internal import Devices
internal import DriverManagement
internal import Drivers
internal import Hooks
internal import Lifecycle
internal import Log
internal import Model
internal import Workload

/// Reserves a task's devices with their plugins, and reports those that fail while it runs.
final class DeviceHook: TaskHook {
  static let name: String = "devices"

  private let devices: DeviceManager
  private var reservation: DeviceReservation?
  /// The defaults of a task that could open every device of the host.
  private var hostVariables: [String: String] = [:]
  /// The problem that was last reported for each device.
  private var problems: [String: String] = [:]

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
    try NodeDevices.apply(reservation ?? DeviceReservation(), to: &start, isolation)
    start.details?.deviceVariables = variables
  }

  /// Records which devices have failed or recovered. The task keeps running; if it exits, its restarts fail for as long as
  /// its device is missing.
  func devicesChanged(_ groups: [NodeDeviceResource], of name: String, in context: isolated any HookContext) {
    let (before, current) = (problems, Self.problems(of: context.plan.devices(of: name), in: groups))
    problems = current
    for (device, problem) in current.sorted(by: { $0.key < $1.key }) where before[device] != problem {
      context.log.warn("a device of a running task is unhealthy", ["task": name, "device": device, "problem": problem])
      context.report(.deviceTrouble("Device \(device) \(problem); the task runs on", at: Moment.now.wall), of: name)
    }
    for device in before.keys.sorted() where current[device] == nil {
      context.report(.deviceTrouble("Device \(device) is well again", at: Moment.now.wall), of: name)
    }
  }

  /// What is wrong with each of the held devices, by `vendor/type/name[id]`.
  static func problems(of held: [AllocatedDeviceResource], in groups: [NodeDeviceResource]) -> [String: String] {
    var problems: [String: String] = [:]
    for device in held {
      let group = groups.first { $0.vendor == device.vendor && $0.type == device.type && $0.name == device.name }
      for id in device.deviceIDs {
        let name = "\(device.vendor)/\(device.type)/\(device.name)[\(id)]"
        guard let instance = group?.instances.first(where: { $0.id == id }) else {
          problems[name] = "is gone from this node"
          continue
        }
        if instance.healthy { continue }
        let why = instance.healthDescription
        problems[name] = why.isEmpty ? "is unhealthy" : "is unhealthy: \(why)"
      }
    }
    return problems
  }
}
