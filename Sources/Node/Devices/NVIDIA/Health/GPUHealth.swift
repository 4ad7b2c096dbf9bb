internal import Codec
internal import Devices

/// The health of one GPU, from all the evidence. Pure: time is an input.
///
/// - A fault lasts until the GPU answers a whole probe.
/// - A symptom lasts until the driver denies it.
/// - An XID that needs a reset lasts until there was one. NVML counts no resets, so the proof is that the driver showed
///   damage after the XID and shows none now. Without such proof it takes a reboot or an operator's word.
/// - Any other critical XID lasts until it has not recurred for the hold period.
struct GPUHealth: Record {
  private struct HeldXID: Record {
    var xid: XID = .init()
    /// On the monotonic clock.
    var time: Int64 = 0
    /// Since then, the driver has shown a state that only a reset ends.
    var hasShownDamage: Bool = false

    mutating func visit<V: FieldVisitor>(_ v: inout V) {
      v.field(1, "XID", &xid)
      v.field(2, "Time", &time)
      v.field(3, "ShownDamage", &hasShownDamage)
    }
  }

  private(set) var fault: Fault?
  private var symptoms: [Symptom] = []
  private var xids: [HeldXID] = []

  /// Whether the GPU must not be kept open: its calls may hang, or it awaits a reset, which an open handle prevents.
  var needsRelease: Bool {
    let awaitsReset: Bool =
      symptoms.contains { $0.problem?.severity == .faulty } || xids.contains(where: \.xid.needsReset)
    return fault != nil || awaitsReset
  }

  /// Those of the whole GPU, and those of one of its MIG GPU instances.
  func problems(ofInstance instance: Int? = nil) -> [DeviceProblem] {
    let relevant: [XID] = xids.map(\.xid).filter { $0.gpuInstance == nil || $0.gpuInstance == instance }
    return [fault?.problem].compactMap { $0 } + relevant.map(\.problem) + symptoms.compactMap(\.problem)
  }

  mutating func answered(_ findings: Findings, now: Int64, holdPeriod: Nanoseconds) {
    fault = nil
    symptoms.removeAll(where: findings.absent.contains)
    symptoms += findings.present.filter { !symptoms.contains($0) }

    let isDamaged: Bool = symptoms.contains(where: \.lastsUntilReset)
    if isDamaged { noteDamage() }
    xids.removeAll { held in
      held.xid.needsReset ? held.hasShownDamage && !isDamaged : held.time <= now - holdPeriod.count
    }
  }

  mutating func failed(_ new: Fault) {
    let isFatal: Bool = new.problem.severity == .fatal
    if isFatal { noteDamage() }

    // A lost GPU whose calls begin to hang is still lost.
    if isFatal || fault?.problem.severity != .fatal { fault = new }
  }

  mutating func note(_ xid: XID, now: Int64) {
    let held: HeldXID = .init(xid: xid, time: now)
    if let index = xids.firstIndex(where: { $0.xid == xid }) { xids[index] = held } else { xids.append(held) }
  }

  /// An operator says that the GPU is repaired. The next probe finds what is still wrong.
  mutating func forget() {
    xids = []
    symptoms = []
  }

  mutating func forget(codes: Set<Int>) { xids.removeAll { codes.contains($0.xid.code) } }

  private mutating func noteDamage() {
    for index in xids.indices { xids[index].hasShownDamage = true }
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Fault", &fault, .omitEmpty)
    v.field(2, "Symptoms", &symptoms, .omitEmpty)
    v.field(3, "XIDs", &xids, .omitEmpty)
  }
}
