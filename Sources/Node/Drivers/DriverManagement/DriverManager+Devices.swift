package import Codec
internal import Devices
package import Model
package import Workload

/// What operators do with the node's devices, and see of their health.
extension DriverManager {
  /// The devices of all plugins, with their health.
  package var deviceGroups: [NodeDeviceResource] { get async { await devices.groups } }

  /// Returns why a device is unhealthy, in the words of the metrics' labels; nil for a healthy one.
  package func problem(ofDevice id: String) async -> (cause: String, severity: String)? {
    guard let problem = await devices.problem(of: id) else { return nil }
    return (problem.cause, problem.severity.rawValue)
  }

  private static let shortestDevicePrefix: Int = 8

  /// Returns the id of the only device that begins with `prefix`.
  package func deviceID(beginningWith prefix: String, node: Identifier) async throws(ClientError) -> String {
    let matches: [String] = await devices.ids(matching: prefix)
    guard let id = matches.first, !prefix.isEmpty else {
      throw ClientError(
        .notFound, "this node has no device \"\(prefix)\": `serai node status \(node)` lists its devices")
    }
    guard matches.count == 1 else {
      throw ClientError(.invalid, "\"\(prefix)\" matches several devices: \(matches.joined(separator: ", "))")
    }
    // As with every change, a few characters are not enough: `GPU-1` may be gone, and still begins `GPU-10`.
    guard id == prefix || prefix.utf8.count >= Self.shortestDevicePrefix else {
      throw ClientError(
        .notFound,
        "this node has no device \"\(prefix)\": for \(id), give at least \(Self.shortestDevicePrefix) characters")
    }
    return id
  }

  /// Takes a device out of service or returns it.
  /// - Returns: the device as it is afterwards.
  package func setDevice(_ id: String, enabled: Bool, reason: String) async throws(ClientError) -> NodeDevice {
    do throws(DeviceError) {
      if enabled { try await devices.enable(id) } else { try await devices.disable(id, reason: reason) }
    } catch {
      throw ClientError(.system, error.message)
    }

    if let device = await devices.groups.flatMap(\.instances).first(where: { $0.id == id }) { return device }
    var missing: NodeDevice = .init()
    missing.id = id
    missing.healthDescription = "it is gone from this node"
    return missing
  }
}
