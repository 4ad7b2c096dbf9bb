public import Codec
public import Devices
public import Drivers
internal import GRPC
internal import Linux
public import Log

/// The programs of a node's `plugin_dir` that speak Nomad's plugin protocol, and the drivers and devices that they bring.
public actor PluginManager {
  /// Takes a driver's message for an allocation's task.
  public typealias EventHandler = @Sendable (_ allocation: Identifier, _ task: String, _ message: String) async -> Void

  private let settings: PluginSettings
  private let link: SupervisorLink
  private let devices: DeviceManager
  private let log: Logger
  /// These three are by the program's name.
  private var keepers: [String: PluginKeeper] = [:]
  private var externalDrivers: [String: ExternalDriver] = [:]
  private var sources: [String: ExternalDevices] = [:]
  private var onChange: @Sendable () async -> Void = {}
  private var onEvent: EventHandler = { _, _, _ in }
  private var isStopped: Bool = false

  /// - Parameter devices: finds out which programs speak this protocol, and gets their devices.
  public init(_ settings: PluginSettings, link: SupervisorLink, devices: DeviceManager, log: Logger) {
    (self.settings, self.link, self.devices, self.log) = (settings, link, devices, log)
  }

  /// Whether there is no such plugin.
  public var isEmpty: Bool { keepers.isEmpty }

  /// The drivers that are known so far, running or not.
  public var drivers: [any TaskDriver] { Array(externalDrivers.values) }

  /// Takes back the plugins of an earlier agent. To be called before the device manager starts.
  /// - Parameter onChange: called when a driver has appeared or has a new fingerprint.
  public func start(onChange: @escaping @Sendable () async -> Void, onEvent: @escaping EventHandler) async {
    (self.onChange, self.onEvent) = (onChange, onEvent)
    let installed: [DeviceManager.Plugin] = await devices.installed
    for (name, record) in storedRecords() {
      // A changed device plugin may speak the other protocol now.
      guard let plugin = installed.first(where: { $0.file.name == name }),
        record.info?.isDriver == true || record.signature == PluginKeeper.signature(of: plugin)
      else {
        await record.process?.kill()
        removeSocket(record.socket)
        for ending in ["record", "stdout", "stderr"] {
          try? Files.remove("\(settings.stateDirectory)/\(name).\(ending)")
        }
        continue
      }
      // Its tasks need their driver even while it cannot be started.
      if record.info?.isDriver == true { _ = try? role(of: name, record) }
      await keep(plugin, record)
    }
    await devices.handOver(known: Set(keepers.keys)) { [weak self] plugin, handshake in
      if let socket = try? Handshake.socketPath(in: handshake) { removeSocket(socket) }
      await self?.keep(plugin, PluginRecord())
    }
  }

  /// Returns when every plugin has sent a fingerprint or failed, or after ten seconds.
  public func waitForFirstAttempts() async {
    let deadline = ContinuousClock.now + .seconds(10)
    for keeper in keepers.values { await keeper.waitForFirstAttempt(within: deadline - .now) }
  }

  /// Ends the plugins, except drivers that have tasks: the next agent reattaches to those.
  public func stop() async {
    isStopped = true
    await withTaskGroup(of: Void.self) { group in
      for (name, keeper) in keepers {
        let driver: ExternalDriver? = externalDrivers[name]
        group.addTask { await keeper.stop(keepsProcess: await driver?.hasTasks == true) }
      }
    }
  }

  /// Ends an attempt that belongs to no allocation, if an external driver runs it.
  public func endOrphan(_ attempt: String) async {
    for driver in externalDrivers.values { await driver.endOrphan(attempt) }
  }

  private func storedRecords() -> [(name: String, record: PluginRecord)] {
    let entries = (try? FileDescriptor.open(settings.stateDirectory, [.readOnly, .directory]).entries()) ?? []
    return entries.map(\.name).sorted().filter { $0.hasSuffix(".record") }.compactMap { file in
      do {
        let bytes: [UInt8] = try Files.read("\(settings.stateDirectory)/\(file)")
        return (String(file.dropLast(".record".count)), try Protobuf.decode(PluginRecord.self, from: bytes))
      } catch {
        log.warn(
          "failed to read a plugin's record: its earlier process may still run", ["file": file, "error": "\(error)"])
        return nil
      }
    }
  }

  private func keep(_ plugin: DeviceManager.Plugin, _ record: PluginRecord) async {
    guard !isStopped else { return }
    let keeper = PluginKeeper(plugin, record: record, settings: settings, link: link, log: log) { [weak self] record in
      guard let self else { throw CancellationError() }
      return try await role(of: plugin.file.name, record)
    }
    keepers[plugin.file.name] = keeper
    await keeper.start()
  }

  private func role(of program: String, _ record: PluginRecord) throws(PluginError) -> any PluginRole {
    guard let info = record.info, info.isDriver else {
      let source: ExternalDevices = sources[program] ?? ExternalDevices(program: program, manager: devices)
      sources[program] = source
      return source
    }
    if let other = externalDrivers.first(where: { $0.value.name == info.name }) {
      if other.key == program { return other.value }
      throw PluginError("\(other.key) is the driver \"\(info.name)\" already: remove one of the two from plugin_dir")
    }
    let driver = ExternalDriver(
      name: info.name, record: record, settings: settings, link: link, log: log, onChange: onChange, onEvent: onEvent)
    externalDrivers[program] = driver
    return driver
  }
}
