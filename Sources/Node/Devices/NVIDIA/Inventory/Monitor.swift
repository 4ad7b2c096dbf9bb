internal import Codec
internal import Devices
internal import Linux
internal import Model

/// Keeps the inventory current by probing every GPU once in a fingerprint period.
///
/// One helper process probes the GPUs, and normally stays to watch for XID errors. But a GPU cannot be reset while a process
/// has it open, and NVML opens every GPU of the host as it starts. So while any GPU may need a reset, the helper is ended
/// whenever it is idle. XIDs then come from the kernel's log, and statistics from the probes.
final class Monitor {
  private(set) var inventory: Inventory
  /// What the agent is told. It follows the inventory whenever a round is complete or something fails.
  private(set) var groups: [NodeDeviceResource] = []
  private(set) var problems: [String: DeviceProblem] = [:]
  private(set) var hasFinishedRound: Bool = false
  private let warnings: Warnings
  private let file: HealthFile
  private var kernelLog: KernelLog?
  private let session: Session
  /// Whether the helper is ended between probes.
  private var releasesGPUs: Bool
  private var isInRound: Bool = false
  private var nextRound: Int64 = 0
  /// The newest statistics by device id, and when they were last asked for.
  private var samples: [String: JSONValue] = [:]
  private var measuredAt: Int64?

  private static let second: Int64 = 1_000_000_000

  init(_ settings: PluginSettings, dataDirectory: String?, warnings: Warnings) {
    self.warnings = warnings
    file = HealthFile(directory: dataDirectory, warnings: warnings)
    // Without a boot id, errors outlast a reboot, which is the safe side.
    inventory = Inventory(settings, bootID: (try? Proc.bootID()) ?? "", restoring: file.load())
    releasesGPUs = !inventory.released.isEmpty
    session = Session(callTimeout: settings.callTimeout)

    do throws(SystemError) {
      kernelLog = try KernelLog()
    } catch {
      warnings.say("XID errors are missed while the agent is down or a GPU awaits a reset: \(error)")
    }
  }

  var channel: LineChannel? { session.channel }
  var isMeasuring: Bool { session.queue.contains(where: \.measures) }

  /// When `advance` must be called at the latest.
  var deadline: Int64? {
    let reliesOnLog: Bool = releasesGPUs || (inventory.driverFault != nil && !inventory.entries.isEmpty)
    let logReading: Int64? = reliesOnLog ? Clock.monotonicNanoseconds + Self.second : nil
    return [session.deadline, isInRound ? nil : nextRound, logReading].compactMap { $0 }.min()
  }

  /// - Parameter isReadable: whether `channel` has input.
  func advance(isReadable: Bool) {
    let now: Int64 = Clock.monotonicNanoseconds
    if !isInRound, now >= nextRound {
      isInRound = true
      nextRound = .max
      session.submit(.open)
    }

    var hasNews: Bool = false
    for event in session.advance(isReadable: isReadable) { hasNews = handle(event, now: now) || hasNews }
    if isInRound, !session.queue.contains(where: { $0 == .open || $0.describes }) {
      finishRound(now: now)
      hasNews = true
    }

    // The log names GPUs by their PCI addresses, which the first round finds.
    if hasFinishedRound, !inventory.entries.isEmpty, let reports = kernelLog?.read() {
      for xid in inventory.takeNewXIDs(from: reports) { hasNews = handle(.xid(xid), now: now) || hasNews }
    }

    if hasNews {
      file.save(inventory.snapshot)
      groups = inventory.groups
      problems = inventory.problems
    }
    releaseGPUsIfNeeded(now: now)
  }

  private func finishRound(now: Int64) {
    isInRound = false
    hasFinishedRound = true
    if inventory.driverFault == nil { inventory.finishRound() }

    // The period counts from the end, so that even slow rounds leave time for a reset.
    nextRound = min(nextRound, now + inventory.settings.fingerprintPeriod.count)
  }

  private func releaseGPUsIfNeeded(now: Int64) {
    let isNeeded: Bool = !inventory.released.isEmpty
    if isNeeded != releasesGPUs {
      // A round collects the helper's last XIDs before it ends, or has a new helper watch every GPU again.
      releasesGPUs = isNeeded
      nextRound = now
    }

    if releasesGPUs, session.queue.isEmpty, now < nextRound { session.close() }
  }

  /// - Returns: whether the agent should hear of it now.
  private func handle(_ event: Session.Event, now: Int64) -> Bool {
    switch event {
    case .xid(let xid):
      if xid.needsProbe { nextRound = min(nextRound, now + Self.second) }
      inventory.note(xid, now: now)
      return !inventory.settings.ignoredXIDs.contains(xid.code)
    case .slowStart(let fault):
      // Only a round clears the driver's fault, and this start may be that of a single probe.
      nextRound = now
      return opened(Reply(fault: fault))
    case .finished(let query, let reply):
      samples.merge(reply.statistics) { $1 }
      guard let index = query.index else { return opened(reply) }
      if let fault = reply.fault {
        inventory.failed(fault, at: index, identity: reply.gpu)
        for offer in inventory.offers where offer.index == index { samples[offer.id] = nil }
        return true
      }
      guard let gpu = reply.gpu else { return false }
      inventory.probed(gpu, at: index, now: now)
      return !isInRound
    }
  }

  private func opened(_ reply: Reply) -> Bool {
    guard let driver = reply.driver else {
      let fault: Fault = reply.fault ?? Fault(reason: "NVML did not describe the driver")
      warnings.say("no GPU can be used: \(fault.reason)")
      inventory.driverFailed(fault)
      samples = [:]
      return true
    }
    inventory.driverAnswered(driver)

    // A suspect GPU may hang, so the others go first.
    let suspects: Set<Int> = inventory.released
    let all: Range<Int> = 0..<driver.gpuCount
    for index in all.filter({ !suspects.contains($0) }) + all.filter({ suspects.contains($0) }) {
      session.submit(Query(index: index, describes: true, measures: releasesGPUs))
    }
    return false
  }

  // MARK: Probes on demand

  func probe(_ ids: [String]) {
    if inventory.driverFault != nil { return }
    for index in indexes(of: ids) {
      session.submitAfresh(Query(index: index, describes: true, measures: true))
    }
  }

  func forget(_ ids: [String]) {
    inventory.forget(ids)
    file.save(inventory.snapshot)
  }

  func isProbing(_ ids: [String]) -> Bool {
    let queued: [Int] = session.queue.filter(\.describes).compactMap(\.index)
    return isInRound || !indexes(of: ids).isDisjoint(with: queued)
  }

  private func indexes(of ids: [String]) -> Set<Int> {
    Set(inventory.offers.filter { ids.contains($0.id) }.compactMap(\.index))
  }

  // MARK: Statistics

  /// Asks for new statistics, at most once a second: one scrape of the metrics asks for every allocation.
  func measure() {
    if releasesGPUs { return }

    let now: Int64 = Clock.monotonicNanoseconds
    if inventory.driverFault != nil || measuredAt.map({ now - $0 < Self.second }) == true { return }
    measuredAt = now
    for index in Set(inventory.offers.compactMap(\.index)).sorted() {
      session.submit(Query(index: index, measures: true))
    }
  }

  var statistics: [DeviceGroupStatistics] {
    let ids = Set(groups.flatMap { $0.instances.map(\.id) })
    samples = samples.filter { ids.contains($0.key) }
    return groups.compactMap { group in
      var statistics = DeviceGroupStatistics()
      (statistics.vendor, statistics.type, statistics.name) = (group.vendor, group.type, group.name)
      for device in group.instances { statistics.instanceStats[device.id] = samples[device.id] }
      return statistics.instanceStats.isEmpty ? nil : statistics
    }
  }
}
