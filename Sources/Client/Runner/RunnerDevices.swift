internal import Codec
internal import Log
internal import Model

/// What becomes of tasks whose devices fail while they run.
extension AllocationRunner {
  /// Tells of running tasks which of their devices are gone or ill, and which are well again. The tasks run on: only they
  /// know what a device is to them. A task that ends for it is started again as its `restart` block says, and that start
  /// fails as long as its device is not there.
  func devicesChanged(_ groups: [NodeDeviceResource]) {
    for name in machine.order where machine.members[name]?.machine.isRunning == true {
      let held = heldDevices(of: name)
      if held.isEmpty { continue }
      let ailing = Self.ailing(held, in: groups)
      let before = ailingDevices[name] ?? [:]
      if ailing == before { continue }
      ailingDevices[name] = ailing
      for (device, problem) in ailing.sorted(by: { $0.key < $1.key }) where before[device] != problem {
        log.warn(
          "a device of a running task is unhealthy", (key: "task", value: name), (key: "device", value: device),
          (key: "problem", value: problem))
        report(.deviceTrouble("Device \(device) \(problem); the task runs on", at: Moment.now.wall), of: name)
      }
      for device in before.keys.sorted() where ailing[device] == nil {
        report(.deviceTrouble("Device \(device) is well again", at: Moment.now.wall), of: name)
      }
    }
  }

  /// What is wrong with each of the devices, by `vendor/type/name[id]`.
  static func ailing(_ held: [AllocatedDeviceResource], in groups: [NodeDeviceResource]) -> [String: String] {
    var ailing: [String: String] = [:]
    for device in held {
      let group = groups.first { $0.vendor == device.vendor && $0.type == device.type && $0.name == device.name }
      for id in device.deviceIDs {
        let name = "\(device.vendor)/\(device.type)/\(device.name)[\(id)]"
        guard let instance = group?.instances.first(where: { $0.id == id }) else {
          ailing[name] = "is gone from this node"
          continue
        }
        if instance.healthy { continue }
        let why = instance.healthDescription
        ailing[name] = why.isEmpty ? "is unhealthy" : "is unhealthy: \(why)"
      }
    }
    return ailing
  }
}
