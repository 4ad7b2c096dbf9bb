internal import Codec
internal import Devices
internal import Drivers
internal import Log
internal import Model

/// Reserves a task's devices with their plugins, and reports those that fail while it runs.
final class DeviceHook: TaskHook {
  static let name: String = "devices"

  private var reservation: DeviceReservation?
  /// The problem that was last reported for each device.
  private var problems: [String: String] = [:]

  /// A job must not override the variables that say which devices the task holds.
  var variables: [String: String] { reservation?.envs ?? [:] }

  /// Reserves for every start, because an upgraded plugin may provide the same device differently.
  func prerun(_ task: HookTask, in runner: isolated AllocationRunner) async throws(HookFailure) {
    let held = runner.heldDevices(of: task.name)
    if held.isEmpty { return }
    do throws(DeviceError) {
      reservation = try await runner.context.devices.reserve(held)
    } catch {
      throw .setup(error.message, isTemporary: true)
    }
  }

  func poststart(_ task: HookTask, isRecovered: Bool, in runner: isolated AllocationRunner) {
    // Commands run by `alloc exec` need the variables; they go without if the plugin fails.
    if isRecovered { Task { try? await self.prerun(task, in: runner) } }
  }

  /// The job's own variables may refer to the devices'.
  func apply(to input: inout TaskEnvironmentInput) { input.base.merge(variables) { _, device in device } }

  func apply(to start: inout TaskStart, _ task: HookTask, in runner: isolated AllocationRunner) throws(ClientError) {
    // An external driver is told everything and decides for itself.
    let isolation = task.driver.capabilities.isExternal ? .image : task.driver.capabilities.isolation
    try NodeDevices.apply(reservation ?? DeviceReservation(), to: &start, isolation)
    start.details?.deviceVariables = variables
  }

  /// Reports the changes since the last call as task events.
  fileprivate func report(_ current: [String: String], of name: String, in runner: isolated AllocationRunner) {
    let before = problems
    problems = current
    for (device, problem) in current.sorted(by: { $0.key < $1.key }) where before[device] != problem {
      runner.log.warn(
        "a device of a running task is unhealthy", (key: "task", value: name), (key: "device", value: device),
        (key: "problem", value: problem))
      runner.report(.deviceTrouble("Device \(device) \(problem); the task runs on", at: Moment.now.wall), of: name)
    }
    for device in before.keys.sorted() where current[device] == nil {
      runner.report(.deviceTrouble("Device \(device) is well again", at: Moment.now.wall), of: name)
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

extension AllocationRunner {
  func heldDevices(of name: String) -> [AllocatedDeviceResource] {
    allocation.allocatedResources?.tasks[name]?.devices ?? []
  }

  /// Records which devices of running tasks have failed or recovered. The tasks keep running; if one exits, its restarts
  /// fail for as long as its device is missing.
  func devicesChanged(_ groups: [NodeDeviceResource]) {
    for name in machine.order where machine.members[name]?.machine.isRunning == true {
      let problems = DeviceHook.problems(of: heldDevices(of: name), in: groups)
      hook(DeviceHook.self, of: name)?.report(problems, of: name, in: self)
    }
  }
}
