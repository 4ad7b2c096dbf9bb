internal import ClientConfig
package import Codec
package import Devices
package import Drivers
internal import Isolation
internal import Log
package import Model
package import Workload

/// What a client does with the devices that plugins find.
package enum NodeDevices {
  /// The plugins of the configured directory and the bundled one. Blocks.
  static func makeManager(_ configuration: ClientConfiguration, log: Logger) -> DeviceManager {
    let log = log.named("devices")
    var plugins: [DeviceManager.Plugin] = []
    if !configuration.pluginDirectory.isEmpty {
      let (files, problems) = PluginFile.all(in: configuration.pluginDirectory)
      for problem in problems { log.error("a device plugin can't be used", ["error": problem]) }
      plugins = files.map { file in
        DeviceManager.Plugin(
          file: file, arguments: configuration.pluginArguments[file.name] ?? [],
          config: configuration.plugins[file.name] ?? JSONObject())
      }
    }
    // Which protocol a program speaks shows in its first line, and one of Nomad's prints none without these.
    for index in plugins.indices { plugins[index].environment = Handshake.environment }
    if let bundled = BundledNVIDIAPlugin.plugin(configuration, besides: plugins.map(\.file.name), log: log) {
      for file in plugins.map(\.file) where BundledNVIDIAPlugin.supersededPrograms.contains(file.name) {
        log.info("Nomad's NVIDIA plugin is not started: the bundled one takes its place", ["path": file.path])
        plugins.removeAll { $0.file == file }
      }
      plugins.append(bundled)
    }
    for index in plugins.indices {
      plugins[index].environment[DevicePluginProtocol.dataDirectoryVariable] =
        "\(configuration.stateDirectory)/devices/\(plugins[index].file.name)"
    }
    plugins.append(RDMADevices.plugin)
    // The block would be obeyed where there is such a plugin; an operator who misspells its name must hear of it.
    let known = Set(
      plugins.map(\.file.name) + BundledNVIDIAPlugin.blockNames + [
        "docker", "exec", "java", "nomad-driver-podman", "podman", "qemu", "raw_exec",
      ])
    for name in configuration.plugins.keys.sorted() where !known.contains(name) {
      log.error(
        "a plugin block names neither a driver nor a program in plugin_dir: it has no effect",
        ["plugin": name, "known": known.sorted().joined(separator: ", ")])
    }
    let stateFile: String = "\(configuration.stateDirectory)/withdrawn-devices.json"
    return DeviceManager(plugins, stateFile: stateFile) { log.error("a device plugin failed", ["error": $0]) }
  }

  /// Refuses an isolated task whose plugin leaves its GPUs to NVIDIA's container runtime. Many programs would fall back to
  /// the CPU, and succeed.
  package static func requireGPUNodes(in reservation: DeviceReservation, task: String) throws(ClientError) {
    guard reservation.nvidia == nil, let ids = reservation.envs["NVIDIA_VISIBLE_DEVICES"] else { return }
    if reservation.devices.contains(where: { $0.taskPath.hasPrefix("/dev/nvidia") || $0.taskPath == "/dev/dxg" }) {
      return
    }

    throw ClientError(
      .invalid,
      "task \"\(task)\" cannot get its GPUs (\(ids)): their plugin provides no device node. "
        + "Remove it from plugin_dir, and use the bundled plugin serai-device-nvidia")
  }

  /// What of a reservation the driver lays into the task.
  /// - Throws: a sentence, where a driver without a root of the task's own would have to show something elsewhere.
  package static func apply(
    _ reservation: DeviceReservation, to request: inout TaskStart, _ isolation: DriverCapabilities.Isolation
  ) throws(ClientError) {
    if isolation != .none, !reservation.isolationError.isEmpty {
      throw ClientError(.invalid, "task \"\(request.taskName)\" cannot get its devices: \(reservation.isolationError)")
    }
    for (name, directories) in reservation.searchPaths.sorted(by: { $0.key < $1.key }) where isolation != .none {
      request.searchPaths += directories.map { "\(name)=\($0)" }
    }
    if isolation != .none, let driver = reservation.nvidia { request.gpuDriver = driver }
    for mount in reservation.mounts {
      if isolation == .none {
        guard mount.hostPath != mount.taskPath, !mount.isolatedOnly else { continue }
        throw ClientError(
          .invalid,
          "task \"\(request.taskName)\" sees the host's files, but its device needs \(mount.hostPath) at \(mount.taskPath): use driver exec"
        )
      }
      request.volumes.append(
        TaskVolume(
          source: mount.hostPath, target: mount.taskPath, isReadOnly: mount.readOnly, ids: .host))
    }
    for device in reservation.devices {
      if isolation == .none {
        guard device.hostPath != device.taskPath, !device.isolatedOnly else { continue }
        throw ClientError(
          .invalid,
          "task \"\(request.taskName)\" sees the host's files, but its device needs \(device.hostPath) at \(device.taskPath): use driver exec"
        )
      }
      request.devices.append(
        DeviceNode(
          device.hostPath, at: device.taskPath, readOnly: !device.cgroupPermissions.contains("w")))
    }
  }

  /// The statistics of the devices that a task holds, as the API shows them.
  package static func statistics(
    _ all: [DeviceGroupStatistics], of held: [AllocatedDeviceResource]
  ) -> [JSONValue] {
    held.compactMap { device in
      guard
        var group = all.first(where: {
          $0.vendor == device.vendor && $0.type == device.type && $0.name == device.name
        })
      else { return nil }
      group.instanceStats = group.instanceStats.filter { device.deviceIDs.contains($0.key) }
      return group.instanceStats.isEmpty ? nil : json(group)
    }
  }

  static func json(_ group: DeviceGroupStatistics) -> JSONValue {
    var object = JSONObject()
    object["Vendor"] = .string(group.vendor)
    object["Type"] = .string(group.type)
    object["Name"] = .string(group.name)
    var instances = JSONObject()
    for (id, value) in group.instanceStats.sorted(by: { $0.key < $1.key }) { instances[id] = value }
    object["InstanceStats"] = .object(instances)
    return .object(object)
  }
}
