internal import Async
internal import Codec
internal import Devices
internal import Model

/// The devices of a plugin that speaks Nomad's protocol.
actor ExternalDevices: PluginRole, DeviceSource {
  private let program: String
  private weak var manager: DeviceManager?
  private var connection: PluginConnection?
  private var groups: [NodeDeviceResource] = []
  private var latest: [DeviceGroupStatistics] = []

  init(program: String, manager: DeviceManager) { (self.program, self.manager) = (program, manager) }

  func serve(_ connection: PluginConnection, _ record: PluginRecord, ready: @Sendable () async -> Void) async throws {
    self.connection = connection
    let measuring = Task {
      let request = Wrapper(content: TimeMessage(seconds: 1))
      repeat {
        // Devices are usable without statistics.
        try? await follow(connection.stream(.device, "Stats", request, of: DeviceStatsResponse.self))
      } while await sleep(for: .seconds(5))
    }
    defer { measuring.cancel() }
    try await connection.followFingerprints(.device, of: DeviceFingerprint.self) { @Sendable found in
      await self.publish(found.groups.map(\.resource))
      await ready()
    }
  }

  func lost(_ reason: String) async {
    (connection, latest) = (nil, [])
    var unhealthy: [NodeDeviceResource] = groups
    for group in unhealthy.indices {
      for index in unhealthy[group].instances.indices {
        unhealthy[group].instances[index].healthy = false
        unhealthy[group].instances[index].healthDescription = "device plugin \"\(program)\": \(reason)"
      }
    }
    await publish(unhealthy)
  }

  func reserve(_ ids: [String]) async throws -> DeviceReservation {
    guard let connection else { throw PluginError("it does not run now") }
    let answer = try await connection.call(.device, "Reserve", ReserveRequest(ids: ids), as: Wrapper<Reservation>.self)
    var result = DeviceReservation()
    result.envs = answer.content?.variables ?? [:]
    result.mounts = (answer.content?.mounts ?? []).map { given in
      var mount = DeviceMount()
      (mount.taskPath, mount.hostPath, mount.readOnly) = (given.taskPath, given.hostPath, given.isReadOnly)
      // Such a plugin describes a container; a task that sees the host does without.
      mount.isolatedOnly = true
      return mount
    }
    result.devices = (answer.content?.devices ?? []).map { given in
      var node = DeviceNodeSpec()
      (node.taskPath, node.hostPath, node.isolatedOnly) = (given.taskPath, given.hostPath, true)
      if !given.permissions.isEmpty { node.cgroupPermissions = given.permissions }
      return node
    }
    return result
  }

  func statistics() -> [DeviceGroupStatistics] { latest }

  private func follow(_ stream: AsyncThrowingStream<DeviceStatsResponse, any Error>) async throws {
    for try await response in stream { latest = response.groups.map(\.statistics) }
  }

  private func publish(_ found: [NodeDeviceResource]) async {
    groups = found
    await manager?.update(program, groups: found, source: self)
  }
}

extension DeviceGroup {
  var resource: NodeDeviceResource {
    var group = NodeDeviceResource()
    (group.vendor, group.type, group.name) = (vendor, type, name)
    group.instances = devices.map { found in
      var device = NodeDevice()
      (device.id, device.healthy, device.healthDescription) = (found.id, found.isHealthy, found.healthDescription)
      device.locality = found.pciBusID.map { id in
        var locality = NodeDeviceLocality()
        locality.pciBusID = id.value
        return locality
      }
      return device
    }
    for entry in attributes {
      guard let given = entry.value, given.float.allSatisfy(\.isFinite) else { continue }
      var attribute = DeviceAttribute()
      (attribute.float, attribute.int, attribute.unit) = (given.float.last, given.int.last, given.unit)
      (attribute.string, attribute.bool) = (given.string.last, given.bool.last)
      group.attributes[entry.key] = attribute
    }
    return group
  }
}

extension DeviceGroupStats {
  var statistics: DeviceGroupStatistics {
    var group = DeviceGroupStatistics()
    (group.vendor, group.type, group.name) = (vendor, type, name)
    for entry in instances {
      let time = Timestamp(nanoseconds: entry.value?.time?.totalNanoseconds ?? 0)
      group.instanceStats[entry.key] = [
        "Summary": entry.value?.summary?.json ?? .null, "Stats": entry.value?.stats?.json ?? .null,
        "Timestamp": .string(time.description),
      ]
    }
    return group
  }
}

extension StatObject {
  fileprivate var json: JSONValue {
    var (inner, values) = (JSONObject(), JSONObject())
    for entry in nested { inner[entry.key] = entry.value?.json }
    for entry in attributes { values[entry.key] = entry.value?.json }
    return ["Nested": inner.isEmpty ? .null : .object(inner), "Attributes": .object(values)]
  }
}

extension StatValue {
  fileprivate var json: JSONValue {
    var object = JSONObject()
    object["FloatNumeratorVal"] = floatNumerator.flatMap { $0.value.isFinite ? .double($0.value) : nil }
    object["FloatDenominatorVal"] = floatDenominator.flatMap { $0.value.isFinite ? .double($0.value) : nil }
    object["IntNumeratorVal"] = intNumerator.map { .int($0.value) }
    object["IntDenominatorVal"] = intDenominator.map { .int($0.value) }
    object["StringVal"] = string.map { .string($0.value) }
    object["BoolVal"] = bool.map { .bool($0.value) }
    object["Unit"] = .string(unit)
    object["Desc"] = .string(description)
    return .object(object)
  }
}
