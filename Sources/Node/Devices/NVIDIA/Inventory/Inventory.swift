internal import Codec

/// The GPUs that are known and their health, from the results of probes. Pure: time is an input.
struct Inventory {
  struct Entry: Record {
    /// As last described.
    var gpu: GPU = .init()
    /// Nil while NVML does not list it.
    var index: Int?
    var health: GPUHealth = .init()

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "GPU", &gpu)
      v.field(2, "Index", &index)
      v.field(3, "Health", &health)
    }
  }

  /// What the next process needs. It has the healthy GPUs too: one that is lost meanwhile cannot tell its UUID.
  struct Snapshot: Record {
    var bootID: String = ""
    var gpuCount: Int = 0
    var entries: [String: Entry] = [:]
    var logSequence: UInt64?

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "BootID", &bootID)
      v.field(2, "Count", &gpuCount)
      v.field(3, "Entries", &entries)
      v.field(4, "LogSequence", &logSequence)
    }
  }

  let settings: PluginSettings
  private let bootID: String
  private var gpuCount: Int = 0
  private(set) var driver: Driver?
  private(set) var driverFault: Fault?
  /// By UUID.
  private(set) var entries: [String: Entry] = [:]
  /// Faults of GPUs that have never told their UUID, by index.
  private(set) var unidentified: [Int: Fault] = [:]
  /// The GPUs that have left in good health, by UUID.
  private(set) var removed: [String: GPU] = [:]
  /// The UUIDs of GPUs whose health is not current: it was restored or forgotten.
  private(set) var unprobed: Set<String> = []
  /// The last XID of the kernel's log that was counted; nil if the log has never been read.
  private var logSequence: UInt64?

  init(_ settings: PluginSettings, bootID: String = "", restoring snapshot: Snapshot? = nil) {
    self.settings = settings
    self.bootID = bootID
    guard let snapshot else { return }

    // A reboot resets every GPU, and begins a new log.
    guard snapshot.bootID == bootID else {
      logSequence = 0
      return
    }
    gpuCount = snapshot.gpuCount
    entries = snapshot.entries
    for uuid in entries.keys { entries[uuid]?.health.forget(codes: settings.ignoredXIDs) }
    unprobed = Set(entries.keys)
    logSequence = snapshot.logSequence
  }

  var snapshot: Snapshot { Snapshot(bootID: bootID, gpuCount: gpuCount, entries: entries, logSequence: logSequence) }

  /// The indexes of the GPUs that must not be kept open.
  var released: Set<Int> {
    Set(entries.values.filter(\.health.needsRelease).compactMap(\.index)).union(unidentified.keys)
  }

  mutating func driverAnswered(_ answer: Driver) {
    // Indexes shift when a GPU comes or goes.
    if answer.gpuCount != gpuCount {
      for uuid in entries.keys { entries[uuid]?.index = nil }
      unidentified = [:]
    }
    gpuCount = answer.gpuCount
    driver = answer
    driverFault = nil
  }

  /// Whatever the driver's error is, it does not tell which GPU is broken, and so ends no work.
  mutating func driverFailed(_ fault: Fault) {
    driverFault = fault
    driverFault?.kind = .driver
  }

  /// A GPU has answered all calls.
  mutating func probed(_ gpu: GPU, at index: Int, now: Int64) {
    place(gpu, at: index)
    entries[gpu.uuid]?.gpu = gpu
    entries[gpu.uuid]?.health.answered(gpu.findings, now: now, holdPeriod: settings.xidHoldPeriod)
    unprobed.remove(gpu.uuid)
  }

  /// - Parameter identity: the UUID and name, if the GPU still told them.
  mutating func failed(_ fault: Fault, at index: Int, identity: GPU?) {
    if let identity { place(identity, at: index) }
    guard let uuid = entries.first(where: { $0.value.index == index })?.key else {
      unidentified[index] = fault
      return
    }
    entries[uuid]?.health.failed(fault)
  }

  mutating func note(_ xid: XID, now: Int64) {
    if settings.ignoredXIDs.contains(xid.code) { return }

    for (uuid, entry) in entries where uuid == xid.uuid || xid.uuid.isEmpty {
      var own: XID = xid
      if !entry.gpu.instances.contains(where: { $0.gpuInstance == xid.gpuInstance }) { own.gpuInstance = nil }
      entries[uuid]?.health.note(own, now: now)
    }
  }

  /// The XIDs in a piece of the kernel's log that have not been counted. The very first piece has none: its GPUs may have
  /// been reset long ago, and be running work.
  mutating func takeNewXIDs(from reports: [KernelLog.Report]) -> [XID] {
    let counted: UInt64 = logSequence ?? .max
    logSequence = max(logSequence ?? 0, reports.last?.sequence ?? 0)

    return reports.filter { $0.sequence > counted }.compactMap { report in
      guard let uuid = entries.first(where: { $0.value.gpu.busID.hasPrefix(report.slot + ".") })?.key else {
        return nil
      }
      return XID(uuid: uuid, code: report.xid.code, gpuInstance: report.xid.gpuInstance)
    }
  }

  /// Forgets the past errors of the GPUs that these devices are on.
  mutating func forget(_ ids: [String]) {
    for offer in offers where ids.contains(offer.id) && offer.problem != nil {
      entries[offer.gpu.uuid]?.health.forget()
      unprobed.insert(offer.gpu.uuid)
    }
  }

  /// Every listed GPU was probed. One that left in good health is no longer offered; one that had failed stays, so that
  /// the reason is shown.
  mutating func finishRound() {
    // It may be among those that do not tell their UUID.
    let doubt: Fault? = unidentified.sorted { $0.key < $1.key }.map(\.value).first { $0.kind != .lost }

    for (uuid, entry) in entries where entry.index == nil {
      if entry.health.problems().isEmpty, unidentified.isEmpty {
        removed[uuid] = entries.removeValue(forKey: uuid)?.gpu
      } else {
        entries[uuid]?.health.failed(doubt ?? .lost)
      }
    }
  }

  private mutating func place(_ gpu: GPU, at index: Int) {
    for (uuid, entry) in entries where entry.index == index && uuid != gpu.uuid { entries[uuid]?.index = nil }
    entries[gpu.uuid, default: Entry(gpu: gpu)].index = index
    unidentified[index] = nil
    removed[gpu.uuid] = nil
  }
}
