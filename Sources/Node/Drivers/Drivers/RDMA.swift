package import Model

/// What `device "rdma" {}` means for a task, besides device nodes.
package enum RDMA {
  package static let vendor: String = "linux"
  package static let type: String = "rdma"
  package static let model: String = "verbs"

  /// Whether a `device` block of the task names the built-in device.
  static func isRequested(by task: JobTask) -> Bool {
    let names: [String] = [type, "\(vendor)/\(type)", "\(vendor)/\(type)/\(model)"]
    return (task.resources?.devices ?? []).contains { names.contains($0.name) }
  }

  /// Whether the built-in device is among those of a task.
  package static func isAmong(_ devices: [AllocatedDeviceResource]) -> Bool {
    devices.contains { $0.vendor == vendor && $0.type == type }
  }
}
