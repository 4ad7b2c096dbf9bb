internal import Async
internal import Codec
internal import Linux
internal import Model

/// Joins what plugins say of their devices with what operators and task results say.
extension DeviceManager {
  /// How long a task's move waits for the servers to hear of its cause.
  private static let announcementWait: Duration = .seconds(5)

  /// What is wrong with a device now; nil if it is healthy.
  public func problem(of id: String) -> DeviceProblem? {
    guard let plugin = owner(of: id), let device = plugin.device(id) else {
      return active.lazy.compactMap { $0.value.problems[id] }.first ?? .gone
    }
    return problem(of: device, at: plugin)
  }

  func problem(of device: NodeDevice, at plugin: Running) -> DeviceProblem? {
    var problems: [DeviceProblem] = withdrawn.problems(of: device.id)
    if let paused = pauses[device.id] { problems.append(paused.pause.problem) }
    if !device.healthy {
      var reported: DeviceProblem = plugin.problems[device.id] ?? DeviceProblem(.unavailable, cause: "plugin", "")
      reported.reason = device.healthDescription
      problems.append(reported)
    }
    guard var problem = DeviceProblem(combining: problems) else { return nil }

    // A plugin does not know its node, so the command that it offers is completed here.
    problem.reason.replace("<node> <device>", with: "\(nodeID) \(shellWord(device.id))")
    return problem
  }

  /// The problems of some devices by id, once the servers have heard of them. Work that moved any earlier could be placed
  /// on the same device again.
  public func announcedProblems(of ids: [String]) async -> [String: DeviceProblem] {
    if ids.allSatisfy({ problem(of: $0) == nil }) { return [:] }
    await changes.wait(for: Self.announcementWait) { announcements == 0 }
    return ids.reduce(into: [:]) { $0[$1] = problem(of: $1) }
  }

  /// Has the devices examined now. A task usually dies of a fault long before the next fingerprint would find it.
  public func probe(_ ids: [String]) async {
    for (name, plugin) in active where plugin.policy.tracksHealth {
      let own: [String] = ids.filter { plugin.device($0) != nil }
      if !own.isEmpty { await fingerprint(name, method: "Probe", ids: own) }
    }
  }

  // MARK: Operators

  /// The device with this id, or else those whose ids begin with it. A withdrawn device counts even while it is missing.
  public func ids(matching prefix: String) -> [String] {
    let all: Set<String> = withdrawn.ids.union(groups.flatMap(\.instances).map(\.id))
    return all.contains(prefix) ? [prefix] : all.filter { $0.utf8.starts(with: prefix.utf8) }.sorted()
  }

  /// Prevents starts on a device. That is on disk when this returns.
  public func disable(_ id: String, reason: String) async throws(DeviceError) {
    try await store { $0.disabled[id] = reason }
  }

  /// Returns a device to service, and has its plugin forget past errors. What is still wrong keeps it unhealthy.
  public func enable(_ id: String) async throws(DeviceError) {
    history.forgetFailures(on: id)
    if checks[id] == .done { checks[id] = nil }
    try await store { $0.enable(id) }
    await endPause(of: id)

    guard let owner = owner(of: id), owner.policy.tracksHealth else { return }
    await fingerprint(owner.plugin.file.name, method: "Forget", ids: [id])
  }

  // MARK: Quarantine

  /// Takes note of a run that has succeeded, or has failed quickly.
  public func record(_ work: DeviceWork, on ids: [String], succeeded: Bool) async {
    for id in ids {
      guard let owner = owner(of: id), owner.policy.quarantineAfter > 0 else { continue }

      // With several devices, or with neighbours that may have taken its memory, a failure points at no device.
      let isConclusive: Bool = ids.count == 1 && owner.device(id)?.slots == 1 && problem(of: id) == nil
      guard succeeded || isConclusive else { continue }
      let now: Timestamp = .init(nanoseconds: Clock.bootNanoseconds)
      let isNewFailure: Bool = history.record(work, on: id, succeeded: succeeded, now: now)

      let peers: [String] = owner.group(of: id)?.instances.map(\.id) ?? []
      for suspect in peers where withdrawn.quarantined[suspect] == nil {
        let jobs: Int = history.jobsFailingOnly(on: suspect, among: peers)
        guard jobs >= owner.policy.quarantineAfter else { continue }
        await enforce { $0.quarantine(suspect, among: peers, afterJobs: jobs) }
      }

      // A paused device lets a task move without using an attempt, so one job must not pause it again and again.
      guard isNewFailure, withdrawn.quarantined[id] == nil else { continue }
      let inService: [String] = peers.filter { withdrawn.quarantined[$0] == nil }
      if let pause = history.pause(of: id, among: inService, afterJobs: owner.policy.quarantineAfter) {
        await begin(pause, of: id)
      }
    }
  }

  private func begin(_ pause: DevicePause, of id: String) async {
    let timer: Task<Void, Never> = Task {
      if await sleep(for: .nanoseconds(pause.length.count)) { await endPause(of: id) }
    }
    pauses.updateValue((pause, timer), forKey: id)?.timer.cancel()
    await announce()
  }

  private func endPause(of id: String) async {
    guard let paused = pauses.removeValue(forKey: id) else { return }
    paused.timer.cancel()
    await announce()
  }

  // MARK: Storage

  func loadWithdrawn() async {
    guard let stateFile else { return }
    do {
      withdrawn = try await BlockingPool.shared.run {
        guard Files.exists(stateFile) else { return WithdrawnDevices() }
        return try JSON.decode(WithdrawnDevices.self, from: Files.read(stateFile))
      }
    } catch {
      report("\(stateFile) cannot be read, so disabled and quarantined devices are in service again: \(error)")
    }
  }

  /// Applies a finding of the agent's own, even if it cannot be stored.
  func enforce(_ change: (inout WithdrawnDevices) -> Void) async {
    do throws(DeviceError) {
      try await store(change)
    } catch {
      report(error.message)
      change(&withdrawn)
      await announce()
    }
  }

  /// Writes a change to disk and then applies it, one change at a time.
  private func store(_ change: (inout WithdrawnDevices) -> Void) async throws(DeviceError) {
    while let writing { _ = await writing.result }
    var changed: WithdrawnDevices = withdrawn
    change(&changed)
    if changed == withdrawn { return }

    let write: Task<Void, any Error> = Task { [changed, stateFile] in
      defer { writing = nil }
      if let stateFile {
        try await BlockingPool.shared.run { try Files.replace(stateFile, with: JSON.encode(changed), durable: true) }
      }
      withdrawn = changed
    }
    writing = write
    do { try await write.value } catch { throw DeviceError("the state of the devices cannot be stored: \(error)") }
    await announce()
  }
}
