internal import DriverManagement
internal import Log
public import Model
internal import Telemetry
public import Workload

/// What operators do with the node's devices, and see of their health.
extension Client {
  private static let maximumReasonBytes: Int = 256

  /// Takes a device out of service or returns it.
  /// - Parameter prefix: its id, or at least eight characters that begin no other.
  /// - Returns: the device as it is afterwards.
  public func setDevice(_ prefix: String, enabled: Bool, reason: String) async throws(ClientError) -> NodeDevice {
    guard context != nil else { throw ClientError(.conflict, "the client has not started yet") }
    let hasControls: Bool = reason.unicodeScalars.contains { $0.properties.generalCategory == .control }
    guard reason.utf8.count <= Self.maximumReasonBytes, !hasControls else {
      throw ClientError(.invalid, "the reason must be one line of at most \(Self.maximumReasonBytes) bytes")
    }

    let id: String = try await drivers.deviceID(beginningWith: prefix, node: nodeID)
    let device: NodeDevice = try await drivers.setDevice(id, enabled: enabled, reason: reason)
    log.info(enabled ? "enabled a device" : "disabled a device", ["device": id, "reason": reason])
    return device
  }

  func addDeviceHealth(_ labels: MetricLabels, to readings: inout MetricReadings) async {
    for group in await drivers.deviceGroups {
      for device in group.instances {
        var labels: MetricLabels = labels
        labels["device_vendor"] = group.vendor
        labels["device_type"] = group.type
        labels["device_model"] = group.name
        labels["device_id"] = device.id
        readings.gauge("client.host.device.healthy", device.healthy ? 1 : 0, labels)

        guard let problem = await drivers.problem(ofDevice: device.id) else { continue }
        labels["cause"] = problem.cause
        labels["severity"] = problem.severity
        readings.gauge("client.host.device.problem", 1, labels)
      }
    }
  }
}
