internal import Codec
internal import Devices
internal import Linux
internal import Model

/// Keeps the inventory current by probing every GPU once in a fingerprint period.
///
/// Healthy GPUs are probed by one lasting helper, which also watches for XID errors. Unhealthy ones are probed by a new
/// helper each time: they cannot hold up the others, and between probes nothing keeps them open against a reset.
final class Monitor {
  private(set) var inventory: Inventory
  /// What the agent is told. It follows the inventory whenever a round is complete or something fails.
  private(set) var groups: [NodeDeviceResource] = []
  private(set) var hasFinishedRound: Bool = false
  private let warnings: Warnings
  private let lasting: Session
  private let retrying: Session
  /// The quarantine that the lasting helper began with.
  private var avoided: Set<Int> = []
  private var isInRound: Bool = false
  private var nextRound: Int64 = 0
  /// The newest statistics by device id, and when they were last asked for.
  private var samples: [String: JSONValue] = [:]
  private var measuredAt: Int64?

  private static let second: Int64 = 1_000_000_000

  init(_ settings: PluginSettings, warnings: Warnings) {
    inventory = Inventory(settings)
    self.warnings = warnings
    lasting = Session(callTimeout: settings.callTimeout)
    retrying = Session(callTimeout: settings.callTimeout)
  }

  var channels: [LineChannel?] { [lasting.channel, retrying.channel] }
  /// When `advance` must be called at the latest.
  var deadline: Int64? { [isInRound ? nil : nextRound, lasting.deadline, retrying.deadline].compactMap { $0 }.min() }
  var isMeasuring: Bool { lasting.queue.contains(where: \.measures) }

  /// - Parameter readable: for each of `channels` whether it has input.
  func advance(readable: [Bool]) {
    let now: Int64 = Clock.monotonicNanoseconds
    if !isInRound, now >= nextRound {
      (isInRound, nextRound) = (true, now + inventory.settings.fingerprintPeriod.count)
      lasting.submit(.open)
    }
    var hasNews: Bool = false
    for event in lasting.advance(isReadable: readable[0]) { hasNews = handle(event, now: now) || hasNews }
    for event in retrying.advance(isReadable: readable[1]) {
      // Only the lasting helper speaks for the driver.
      if case .finished(.open, _) = event { continue }
      _ = handle(event, now: now)
      hasNews = hasNews || !isInRound
    }
    if retrying.queue.isEmpty { retrying.close() }
    if isInRound, !lasting.queue.contains(where: { $0 == .open || $0.describes }) {
      (isInRound, hasFinishedRound, hasNews) = (false, true, true)
      if inventory.driverFault == nil { inventory.finishRound() }
    }
    guard hasNews else { return }
    groups = inventory.groups
    if lasting.queue.isEmpty, inventory.quarantined != avoided {
      avoided = inventory.quarantined
      lasting.close()
      nextRound = min(nextRound, now + Self.second)
    }
  }

  /// - Returns: whether the agent should hear of it before the round is over.
  private func handle(_ event: Session.Event, now: Int64) -> Bool {
    switch event {
    case .xid(let xid):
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
      if let gpu = reply.gpu { inventory.probed(gpu, at: index, now: now) }
      return false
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
    let quarantined: Set<Int> = inventory.quarantined
    for index in 0..<driver.gpuCount {
      let isSuspect: Bool = quarantined.contains(index)
      (isSuspect ? retrying : lasting).submit(Query(index: index, describes: true, measures: isSuspect))
    }
    return false
  }

  // MARK: Statistics

  /// Asks for new statistics, at most once a second: one scrape of the metrics asks for every allocation.
  func measure() {
    let now: Int64 = Clock.monotonicNanoseconds
    if inventory.driverFault != nil || measuredAt.map({ now - $0 < Self.second }) == true { return }
    measuredAt = now
    for index in Set(inventory.offers.compactMap(\.index)).subtracting(inventory.quarantined).sorted() {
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
