internal import Codec
internal import Devices

/// An error report of the driver.
///
/// Source: NVIDIA's "Xid Errors" documentation, and the immediate actions of its Xid catalog.
struct XID: Record {
  /// Of the GPU; "" when the driver does not say which.
  var uuid: String = ""
  var code: Int = 0
  /// The MIG GPU instance that it is confined to.
  var gpuInstance: Int?

  /// The catalog says to restart the application. The GPU works on.
  private static let ofApplications: Set<Int> = [
    8, 11, 13, 25, 31, 32, 39, 40, 41, 60, 68, 69, 70, 71, 72, 75, 76, 77, 80, 82, 83, 84, 85, 86, 88, 89, 94, 96, 97,
    98, 99, 100, 101, 102, 103, 104, 105, 126, 127, 128, 129, 130, 131, 132, 133, 134, 135, 139,
  ]
  /// The catalog says to ignore them.
  private static let ignorable: Set<Int> = [
    14, 37, 38, 43, 44, 63, 66, 67, 92, 93, 106, 107, 108, 121, 137, 141, 152, 153, 157, 160, 161,
  ]
  /// They only accompany another event. 154 announces every change of the recovery action, also to "none".
  private static let accompanying: Set<Int> = [45, 154, 171, 172]
  /// The catalog advises a reset, but a program can cause it at will. It counts only if the driver then asks for the reset.
  private static let contextSwitchTimeout: Int = 109
  /// Harmless in themselves, but the driver may have a new `Symptom` to tell.
  private static let changingState: Set<Int> = [63, 94, contextSwitchTimeout, 154]

  /// The GPU has stopped, or its results cannot be trusted.
  private static let fatal: Set<Int> = [46, 62, 79, 95, 110, 119, 120, 140, 143, 158]
  /// Memory, a link or another part has failed. The driver ends the work that was hit; the rest can finish before the reset.
  private static let partial: Set<Int> = [48, 64, 74, 136, 155, 156]
  private static let meanings: [Int: String] = [
    48: "double-bit ECC error", 54: "auxiliary power is not connected", 62: "microcontroller halt",
    64: "memory remapping failed", 74: "NVLink error", 79: "lost from the bus", 95: "uncontained memory error",
    119: "GSP timeout", 120: "GSP error",
  ]

  /// The codes that take no GPU out of service. `ignored_xids` adds to them.
  static let harmless: Set<Int> = ofApplications.union(ignorable).union(accompanying).union([contextSwitchTimeout])

  /// Whether the GPU should be probed at once. Damage must be seen before a reset, or the reset goes unnoticed.
  var needsProbe: Bool { needsReset || Self.changingState.contains(code) }

  /// One that names no GPU counts against all of them, so it must neither end their work nor last.
  var needsReset: Bool { !uuid.isEmpty && (Self.fatal.contains(code) || Self.partial.contains(code)) }

  var problem: DeviceProblem {
    let meaning: String = Self.meanings[code].map { " (\($0))" } ?? ""
    let advice: String = needsReset ? "reset the GPU, then run `serai node device enable <node> <device>`" : "see dmesg"
    return DeviceProblem(severity, cause: "xid", "critical XID \(code)\(meaning): \(advice)")
  }

  private var severity: DeviceProblem.Severity {
    if needsReset { return Self.fatal.contains(code) ? .fatal : .faulty }

    // A program may cause the others, so they do not excuse its failure.
    return .withdrawn
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "UUID", &uuid)
    v.field(2, "Code", &code)
    v.field(3, "GI", &gpuInstance, .omitEmpty)
  }
}
