internal import Codec
internal import Devices
internal import Linux
internal import Model

/// Keeps the inventory current by probing every GPU once in a fingerprint period.
///
/// One lasting helper probes the GPUs and watches for XID errors. Those that fail their calls or await a reset are probed by
/// a new helper each time: they cannot hold up the others, and between probes nothing keeps them open against a reset.
final class Monitor {
  private(set) var inventory: Inventory
  /// What the agent is told. It follows the inventory whenever a round is complete or something fails.
  private(set) var groups: [NodeDeviceResource] = []
  private(set) var problems: [String: DeviceProblem] = [:]
  private(set) var hasFinishedRound: Bool = false
  private let warnings: Warnings
  private let file: HealthFile
  private var kernelLog: KernelLog?
  private var lasting: Session
  /// The previous lasting helper. It watches for XIDs until its successor does.
  private var outgoing: Session?
  private let retrying: Session
  /// The GPUs that the lasting helper leaves alone.
  private var avoided: Set<Int>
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
    avoided = inventory.released
    lasting = Session(callTimeout: settings.callTimeout)
    retrying = Session(callTimeout: settings.callTimeout)

    do throws(SystemError) {
      kernelLog = try KernelLog()
    } catch {
      warnings.say("XID errors are missed while the agent is down or a GPU awaits a reset: \(error)")
    }
  }

  var channels: [LineChannel?] { [lasting.channel, retrying.channel, outgoing?.channel] }
  var isMeasuring: Bool { lasting.queue.contains(where: \.measures) }

  /// When `advance` must be called at the latest.
  var deadline: Int64? {
    let reliesOnLog: Bool = !avoided.isEmpty || (inventory.driverFault != nil && !inventory.entries.isEmpty)
    let logReading: Int64? = reliesOnLog ? Clock.monotonicNanoseconds + Self.second : nil
    let helpers: [Int64?] = [lasting.deadline, retrying.deadline, outgoing?.deadline]
    return (helpers + [isInRound ? nil : nextRound, logReading]).compactMap { $0 }.min()
  }

  /// - Parameter readable: for each of `channels` whether it has input.
  func advance(readable: [Bool]) {
    let now: Int64 = Clock.monotonicNanoseconds
    if !isInRound, now >= nextRound {
      isInRound = true
      nextRound = now + inventory.settings.fingerprintPeriod.count
      lasting.submit(.open)
    }

    var hasNews: Bool = false
    for event in events(readable: readable) { hasNews = handle(event, now: now) || hasNews }
    if retrying.queue.isEmpty { retrying.close() }
    if isInRound, !lasting.queue.contains(where: { $0 == .open || $0.describes }) {
      finishRound()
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
    let isIdle: Bool = lasting.queue.isEmpty && outgoing?.queue.isEmpty != false
    if isIdle, inventory.released != avoided { reassignGPUs(now: now) }
  }

  private func events(readable: [Bool]) -> [Session.Event] {
    let own: [Session.Event] = lasting.advance(isReadable: readable[0])
    var others: [Session.Event] = retrying.advance(isReadable: readable[1])
    if let outgoing {
      let isHandingOver: Bool = !outgoing.queue.isEmpty
      others += outgoing.advance(isReadable: readable[2])
      if isHandingOver, outgoing.queue.isEmpty { outgoing.close() }
    }

    // Only the lasting helper speaks for the driver.
    return own + others.filter { if case .finished(.open, _) = $0 { false } else { true } }
  }

  private func finishRound() {
    isInRound = false
    hasFinishedRound = true
    // It answers after the XIDs that it has not passed on yet.
    if outgoing?.channel != nil { outgoing?.submit(.open) }
    if inventory.driverFault == nil { inventory.finishRound() }
  }

  /// NVML lets go of a GPU only together with all others, so releasing one takes a new helper.
  private func reassignGPUs(now: Int64) {
    if !inventory.released.isSubset(of: avoided) {
      if outgoing?.channel == nil {
        let idle: Session = outgoing ?? Session(callTimeout: inventory.settings.callTimeout)
        outgoing = lasting
        lasting = idle
      }
      lasting.close()
    }

    // A GPU that has recovered is watched again before it gets work.
    for index in avoided.subtracting(inventory.released) where index < inventory.driver?.gpuCount ?? 0 {
      lasting.submit(Query(index: index, describes: true))
    }
    avoided = inventory.released
    nextRound = min(nextRound, now + Self.second)
  }

  /// - Returns: whether the agent should hear of it now.
  private func handle(_ event: Session.Event, now: Int64) -> Bool {
    switch event {
    case .xid(let xid):
      // The damage must be seen before the reset, or the reset goes unnoticed.
      if xid.needsReset { nextRound = min(nextRound, now + Self.second) }
      inventory.note(xid, now: now)
      return xid.isCritical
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
    let released: Set<Int> = inventory.released
    for index in 0..<driver.gpuCount {
      let isSuspect: Bool = released.contains(index)
      (isSuspect ? retrying : lasting).submit(Query(index: index, describes: true, measures: isSuspect))
    }
    return false
  }

  // MARK: Probes on demand

  func probe(_ ids: [String]) {
    if inventory.driverFault != nil { return }
    for index in indexes(of: ids) {
      let session: Session = avoided.contains(index) ? retrying : lasting
      session.submitAfresh(Query(index: index, describes: true, measures: true))
    }
  }

  func forget(_ ids: [String]) {
    inventory.forget(ids)
    file.save(inventory.snapshot)
  }

  func isProbing(_ ids: [String]) -> Bool {
    let queued: [Int] = (lasting.queue + retrying.queue).filter(\.describes).compactMap(\.index)
    return isInRound || !indexes(of: ids).isDisjoint(with: queued)
  }

  private func indexes(of ids: [String]) -> Set<Int> {
    Set(inventory.offers.filter { ids.contains($0.id) }.compactMap(\.index))
  }

  // MARK: Statistics

  /// Asks for new statistics, at most once a second: one scrape of the metrics asks for every allocation.
  func measure() {
    let now: Int64 = Clock.monotonicNanoseconds
    if inventory.driverFault != nil || measuredAt.map({ now - $0 < Self.second }) == true { return }
    measuredAt = now
    for index in Set(inventory.offers.compactMap(\.index)).subtracting(inventory.released).sorted() {
      lasting.submit(Query(index: index, measures: true))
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
