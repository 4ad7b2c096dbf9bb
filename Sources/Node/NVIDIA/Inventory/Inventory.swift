internal import Codec

/// The GPUs that are known and their health, from the results of probes. Pure: time is an input.
struct Inventory {
  struct Entry {
    /// As last described.
    var gpu: GPU
    /// Nil while NVML does not list it.
    var index: Int?
    var fault: Fault?
    /// The last critical XID and its time, by the MIG GPU instance that it is confined to; nil for the whole GPU.
    var xids: [Int?: (xid: XID, at: Int64)] = [:]

    /// Why the whole GPU is unhealthy.
    var problem: String? {
      let reasons: [String] = [fault?.reason ?? "", xids[nil]?.xid.reason ?? "", gpu.resetReason].filter { !$0.isEmpty }
      return reasons.isEmpty ? nil : reasons.joined(separator: "; ")
    }
  }

  let settings: PluginSettings
  private(set) var driver: Driver?
  private(set) var driverFault: Fault?
  /// By UUID.
  private(set) var entries: [String: Entry] = [:]
  /// Faults of GPUs that have never told their UUID, by index.
  private(set) var unidentified: [Int: Fault] = [:]

  init(_ settings: PluginSettings) { self.settings = settings }

  /// The indexes of unhealthy GPUs.
  var quarantined: Set<Int> {
    Set(entries.values.filter { $0.problem != nil }.compactMap(\.index)).union(unidentified.keys)
  }

  mutating func driverAnswered(_ answer: Driver) {
    // Indexes shift when a GPU comes or goes.
    if answer.gpuCount != driver?.gpuCount {
      for uuid in entries.keys { entries[uuid]?.index = nil }
      unidentified = [:]
    }
    (driver, driverFault) = (answer, nil)
  }

  mutating func driverFailed(_ fault: Fault) { driverFault = fault }

  /// A GPU has answered all calls.
  mutating func probed(_ gpu: GPU, at index: Int, now: Int64) {
    place(gpu, at: index)
    entries[gpu.uuid]?.gpu = gpu
    entries[gpu.uuid]?.fault = nil
    let held = entries[gpu.uuid]?.xids.filter { now - $0.value.at < settings.xidHoldPeriod.count }
    entries[gpu.uuid]?.xids = held ?? [:]
  }

  /// - Parameter identity: the UUID and name, if the GPU still told them.
  mutating func failed(_ fault: Fault, at index: Int, identity: GPU?) {
    if let identity { place(identity, at: index) }
    guard let uuid = entries.first(where: { $0.value.index == index })?.key else {
      unidentified[index] = fault
      return
    }
    entries[uuid]?.fault = fault
  }

  mutating func note(_ xid: XID, now: Int64) {
    guard xid.isCritical else { return }
    for (uuid, entry) in entries where uuid == xid.uuid || xid.uuid.isEmpty {
      let isConfined: Bool = entry.gpu.instances.contains { $0.gpuInstance != nil && $0.gpuInstance == xid.gpuInstance }
      entries[uuid]?.xids[isConfined ? xid.gpuInstance : nil] = (xid, now)
    }
  }

  /// Every listed GPU was probed. One that left in good health was removed on purpose and is forgotten; one that had
  /// failed stays, so that the reason is shown.
  mutating func finishRound() {
    for (uuid, entry) in entries where entry.index == nil {
      if entry.problem == nil { entries[uuid] = nil } else { entries[uuid]?.fault = .lost }
    }
  }

  private mutating func place(_ gpu: GPU, at index: Int) {
    for (uuid, entry) in entries where entry.index == index && uuid != gpu.uuid { entries[uuid]?.index = nil }
    entries[gpu.uuid, default: Entry(gpu: gpu)].index = index
    unidentified[index] = nil
  }
}
