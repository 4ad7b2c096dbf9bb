public import Async
public import Codec
public import Model

/// A plugin that is kept running by somebody else than the `DeviceManager`.
public protocol DeviceSource: Sendable {
  /// What a task needs in order to use these devices.
  func reserve(_ ids: [String]) async throws -> DeviceReservation
  /// What its devices do now.
  func statistics() async -> [DeviceGroupStatistics]
}

/// Keeps a node's device plugins running and knows their devices.
///
/// A plugin that ends is started again, after a pause that grows; until it answers, its devices are there but not healthy,
/// so nothing new is placed on them and what runs is left alone.
public actor DeviceManager {
  /// A plugin that is to run.
  public struct Plugin: Sendable {
    /// Its program.
    public var file: PluginFile
    /// Further arguments of its command line.
    public var arguments: [String]
    /// The `config` of its `plugin` block.
    public var config: JSONObject
    /// Its environment beyond a standard `PATH` and `LANG`.
    public var environment: [String: String] = [:]
    /// It comes with the agent, and yields to an operator's plugin that offers devices of the same vendor.
    public var isBundled: Bool = false

    /// A plugin.
    public init(file: PluginFile, arguments: [String] = [], config: JSONObject = JSONObject()) {
      self.file = file
      self.arguments = arguments
      self.config = config
    }
  }

  /// Devices for a task that the scheduler has given none.
  public struct Loan: Sendable {
    /// What it gets.
    public let ids: [String]
    /// What it has named and others hold.
    public let withheld: [String]
    /// What it needs in order to use them.
    public let reservation: DeviceReservation
  }

  struct Running {
    let plugin: Plugin
    var process: PluginProcess?
    var groups: [NodeDeviceResource] = []
    var problems: [String: DeviceProblem] = [:]
    var policy: DevicePolicy = .init()
    var backoff: Backoff = Backoff(first: .seconds(1), limit: .seconds(60), jitter: false)
    /// Counts starts: what an earlier process still says is not heard.
    var generation = 0
    /// It said that this host has nothing for it, and is started again by `refresh`.
    var isUnavailable: Bool = false
    /// It speaks another protocol, and is not started here.
    var isHandedOver: Bool = false
    var source: (any DeviceSource)?

    func group(of id: String) -> NodeDeviceResource? { groups.first { $0.instances.contains { $0.id == id } } }
    func device(_ id: String) -> NodeDevice? { group(of: id)?.instances.first { $0.id == id } }
  }

  private static let answerTime = Duration.seconds(10)

  /// Who holds and who has borrowed the devices.
  public nonisolated let loans: DeviceLoans = DeviceLoans()
  /// Notified when a device's health has changed or its check has ended.
  public nonisolated let changes: Signal = .init()
  private var running: [String: Running] = [:]
  let report: @Sendable (String) -> Void
  private var onChange: @Sendable () async -> Void = {}
  private var onHandshake: @Sendable (Plugin, String) async -> Void = { _, _ in }
  private var isStopped = false

  /// Empty until `start`.
  private(set) var nodeID: String = ""
  let stateFile: String?
  var withdrawn: WithdrawnDevices = .init()
  /// The write of `stateFile` that is under way.
  var writing: Task<Void, any Error>?
  var history: RunHistory = .init()
  /// By device id, each with the task that ends it.
  var pauses: [String: (pause: DevicePause, timer: Task<Void, Never>)] = [:]
  /// By device id.
  var checks: [String: CheckState] = [:]
  /// The device ids of each task that may have processes.
  var users: [String: [String]] = [:]
  /// How many calls of `onChange` are under way.
  private(set) var announcements: Int = 0

  /// - Parameters:
  ///   - plugins: those to run.
  ///   - stateFile: where it remembers the devices that are out of service.
  ///   - report: told, in sentences for the agent's log, what goes wrong.
  public init(_ plugins: [Plugin], stateFile: String? = nil, report: @escaping @Sendable (String) -> Void) {
    self.stateFile = stateFile
    for plugin in plugins { running[plugin.file.name] = Running(plugin: plugin) }
    self.report = report
  }

  /// Starts all plugins and returns when each has told its devices or failed.
  /// - Parameter onChange: called when the devices of `groups` have become others.
  public func start(node: String = "", onChange: @escaping @Sendable () async -> Void) async {
    nodeID = node
    self.onChange = onChange
    await loadWithdrawn()
    await withTaskGroup(of: Void.self) { group in
      for name in running.keys { group.addTask { await self.launch(name) } }
    }
  }

  /// The programs that the operator has installed.
  public var installed: [Plugin] { running.values.map(\.plugin).filter { !$0.isBundled } }

  /// Leaves the programs that speak Nomad's plugin protocol to somebody else. To be called before `start`.
  /// - Parameters:
  ///   - known: the names of those that are known to; they are not started.
  ///   - found: gets each other one, with its handshake, after the process that printed it was ended.
  public func handOver(known: Set<String>, found: @escaping @Sendable (Plugin, String) async -> Void) {
    for name in known { running[name]?.isHandedOver = true }
    onHandshake = found
  }

  /// Takes the devices of a plugin that was handed over.
  public func update(_ name: String, groups: [NodeDeviceResource], source: any DeviceSource) async {
    running[name]?.source = source
    await set(groups, of: name)
  }

  /// Ends all plugins.
  public func stop() {
    isStopped = true
    for plugin in running.values { plugin.process?.stop() }
  }

  /// The node's devices, alike ones together, in a defined order.
  public var groups: [NodeDeviceResource] {
    active.flatMap { _, plugin in
      plugin.groups.map { listed in
        var group: NodeDeviceResource = listed
        for (index, device) in listed.instances.enumerated() {
          guard let problem = problem(of: device, at: plugin) else { continue }
          group.instances[index].healthy = false
          group.instances[index].healthDescription = problem.reason
        }
        return group
      }
    }
  }

  func owner(of id: String) -> Running? { active.first { $0.value.device(id) != nil }?.value }

  /// The plugins whose devices count, by name.
  var active: [(key: String, value: Running)] {
    let vendors = Set(running.values.filter { !$0.plugin.isBundled }.flatMap { $0.groups.map(\.vendor) })
    return running.sorted { $0.key < $1.key }.filter { _, entry in
      !entry.plugin.isBundled || !entry.groups.contains { vendors.contains($0.vendor) }
    }
  }

  /// Asks every plugin what is there now.
  public func refresh() async {
    for name in running.keys.sorted() {
      if running[name]?.isUnavailable == true { await launch(name) } else { await fingerprint(name) }
    }
    await repeatFailedChecks()
  }

  /// What a task needs in order to use devices that an allocation holds.
  /// - Throws: which device is not there, or what its plugin says.
  public func reserve(_ held: [AllocatedDeviceResource]) async throws(DeviceError) -> DeviceReservation {
    var all = DeviceReservation()
    var joined: [String: [String]] = [:]
    for device in held {
      let kind = "\(device.vendor)/\(device.type)/\(device.name)"
      let owner = active.first { _, plugin in
        plugin.groups.contains { group in
          group.vendor == device.vendor && group.type == device.type && group.name == device.name
            && device.deviceIDs.allSatisfy { id in group.instances.contains { $0.id == id } }
        }
      }
      guard let owner else {
        throw DeviceError(
          "no plugin of this node has device \(kind) \(device.deviceIDs.joined(separator: ", ")) any more")
      }
      let reservation: DeviceReservation = try await reserve(device, kind: kind, at: owner.value)
      all.merge(reservation)
      // A variable that lists the devices has to list those of all the task's device blocks.
      for (name, value) in reservation.envs where value == device.deviceIDs.joined(separator: ",") {
        joined[name, default: []].append(value)
        all.envs[name] = joined[name]?.joined(separator: ",")
      }
    }
    return all
  }

  private func reserve(
    _ device: AllocatedDeviceResource, kind: String, at owner: Running
  ) async throws(DeviceError) -> DeviceReservation {
    let name: String = owner.plugin.file.name
    if let source = owner.source {
      do { return try await source.reserve(device.deviceIDs) } catch { throw DeviceError(name, "Reserve: \(error)") }
    }
    guard let process = owner.process else {
      throw DeviceError(name, "it does not run now, so \(kind) can't be handed out")
    }
    var request = DevicePluginRequest()
    request.method = "Reserve"
    (request.vendor, request.type, request.name) = (device.vendor, device.type, device.name)
    request.deviceIDs = device.deviceIDs
    return try await process.call(request, timeout: Self.answerTime).reservation
  }

  /// Those of a task's devices that it shares with nobody.
  public func unshared(among held: [AllocatedDeviceResource]) -> [String] {
    let shared: [String] = groups.flatMap(\.instances).filter { $0.shares > 1 }.map(\.id)
    return held.flatMap(\.deviceIDs).filter { !shared.contains($0) }
  }

  /// Lends a task the GPUs that it names and that nobody holds alone; nil on a node that lends none.
  public func borrow(_ names: [String], for task: String) async throws(DeviceError) -> Loan? {
    guard let lender = active.first(where: { $0.value.plugin.isBundled })?.value else { return nil }
    guard let process = lender.process else {
      let lends: Bool = [.bool(true), .string("true")].contains(lender.plugin.config["lend_gpus"])
      guard lends, !lender.isUnavailable else { return nil }
      throw DeviceError(lender.plugin.file.name, "it is being restarted, and lends no GPU until it runs")
    }
    var request = DevicePluginRequest()
    (request.method, request.deviceIDs) = ("Select", names)
    let selected: DevicePluginAnswer = try await process.call(request, timeout: Self.answerTime)
    if selected.isUnavailable { return nil }

    let usable: [String] = selected.deviceIDs.filter { withdrawn.problems(of: $0).isEmpty }
    if let id = selected.deviceIDs.first(where: { !usable.contains($0) }), usable.isEmpty || !names.contains("all") {
      throw DeviceError("NVIDIA_VISIBLE_DEVICES names \(id), which is unhealthy: \(problem(of: id)?.reason ?? "")")
    }

    let ids: [String] = loans.lend(usable, to: task)
    (request.method, request.deviceIDs) = ("Reserve", ids)
    do throws(DeviceError) {
      let reservation: DeviceReservation = try await process.call(request, timeout: Self.answerTime).reservation
      return Loan(ids: ids, withheld: usable.filter { !ids.contains($0) }, reservation: reservation)
    } catch {
      loans.record(loan: [], of: task)
      throw error
    }
  }

  /// What the devices do now; a plugin that can't tell is left out.
  public func statistics() async -> [DeviceGroupStatistics] {
    var all: [DeviceGroupStatistics] = []
    for (_, plugin) in active {
      all += await plugin.source?.statistics() ?? []
      guard let process = plugin.process else { continue }
      var request = DevicePluginRequest()
      request.method = "Statistics"
      if let answer = try? await process.call(request, timeout: .seconds(2)) { all += answer.statistics }
    }
    return all
  }

  // MARK: One plugin

  private func launch(_ name: String) async {
    guard !isStopped, var plugin = running[name], !plugin.isHandedOver else { return }
    plugin.generation += 1
    plugin.isUnavailable = false
    let generation = plugin.generation
    running[name] = plugin
    do {
      let process = try PluginProcess(
        plugin.plugin.file, arguments: plugin.plugin.arguments, environment: plugin.plugin.environment,
        onEvent: { [weak self] in Task { await self?.fingerprint(name) } },
        onEnd: { [weak self] error in Task { await self?.ended(name, generation, error) } })
      running[name]?.process = process
      guard try await introduce(process, plugin.plugin) else {
        // The next generation: this process's end is no failure.
        running[name]?.generation += 1
        running[name]?.process = nil
        running[name]?.isUnavailable = true
        process.stop()
        return await set([], of: name)
      }
      running[name]?.backoff.reset()
      await fingerprint(name)
    } catch let error as DeviceError {
      if let handshake = error.handshake {
        running[name]?.process = nil
        running[name]?.isHandedOver = true
        return await onHandshake(plugin.plugin, handshake)
      }
      report(error.message)
      // Its end is followed by the next start; one that answered badly is ended for that.
      running[name]?.process?.stop()
    } catch {
      report("device plugin \"\(name)\" can't be started: \(error)")
      await ended(name, generation, nil)
    }
  }

  /// - Returns: whether the plugin has anything to do on this host.
  private func introduce(_ process: PluginProcess, _ plugin: Plugin) async throws -> Bool {
    var request = DevicePluginRequest()
    request.method = "Describe"
    let description = try await process.call(request, timeout: Self.answerTime)
    guard description.protocolVersion == DevicePluginProtocol.version else {
      throw DeviceError(
        plugin.file.name,
        "it speaks version \(description.protocolVersion) of the protocol, this agent version "
          + "\(DevicePluginProtocol.version): install the plugin that belongs to this agent")
    }
    request.method = "Configure"
    request.config = plugin.config
    let answer: DevicePluginAnswer = try await process.call(request, timeout: Self.answerTime)
    running[plugin.file.name]?.policy = answer.policy ?? DevicePolicy()
    return !answer.isUnavailable
  }

  func fingerprint(_ name: String, method: String = "Fingerprint", ids: [String] = []) async {
    guard let process = running[name]?.process else { return }
    var request = DevicePluginRequest()
    request.method = method
    request.deviceIDs = ids
    do throws(DeviceError) {
      let answer: DevicePluginAnswer = try await process.call(request, timeout: Self.answerTime)
      guard running[name]?.process === process else { return }
      await set(answer.groups, problems: answer.problems, of: name)
    } catch {
      report(error.message)
    }
  }

  private func set(_ groups: [NodeDeviceResource], problems: [String: DeviceProblem] = [:], of name: String) async {
    guard running[name]?.groups != groups || running[name]?.problems != problems else { return }
    running[name]?.groups = groups
    running[name]?.problems = problems
    await announce()
  }

  func announce() async {
    announcements += 1
    changes.notify()
    // A task of its own: the servers must hear of it even if the caller is cancelled.
    await Task { await onChange() }.value
    announcements -= 1
    changes.notify()
  }

  private func ended(_ name: String, _ generation: Int, _ error: DeviceError?) async {
    guard !isStopped, let plugin = running[name], plugin.generation == generation, error?.handshake == nil else {
      return
    }
    running[name]?.process = nil
    let pause: Duration = running[name]?.backoff.next() ?? .zero
    if let error { report("\(error.message); it is started again in \(pause)") }
    Task { [weak self] in if await sleep(for: pause) { await self?.launch(name) } }
    await set(
      plugin.groups.map { group in
        var group = group
        for index in group.instances.indices where plugin.problems[group.instances[index].id] == nil {
          group.instances[index].healthy = false
          group.instances[index].healthDescription = error?.message ?? "its plugin does not run"
        }
        return group
      }, problems: plugin.problems, of: name)
  }
}
