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

  /// Faults of an application, after which the GPU works on.
  private static let ofApplications: Set<Int> = [13, 31, 43, 45, 68, 109]
  /// The GPU has stopped, or its results cannot be trusted.
  private static let fatal: Set<Int> = [46, 48, 62, 64, 79, 95, 110, 119, 120, 140, 143, 158]
  /// A link or another part has failed. Work that does not use it can finish before the reset.
  private static let partial: Set<Int> = [74, 136, 155, 156]
  /// It ends only the application whose memory was hit.
  private static let containedMemoryError: Int = 94
  private static let meanings: [Int: String] = [
    48: "double-bit ECC error", 62: "microcontroller halt", 63: "memory remapping pending",
    64: "memory remapping failed", 74: "NVLink error", 79: "lost from the bus", 92: "high single-bit ECC error rate",
    94: "contained memory error", 95: "uncontained memory error", 119: "GSP timeout", 120: "GSP error",
  ]

  var isCritical: Bool { !Self.ofApplications.contains(code) }

  /// One that names no GPU counts against all of them, so it must neither end their work nor last.
  var needsReset: Bool { !uuid.isEmpty && (Self.fatal.contains(code) || Self.partial.contains(code)) }

  var problem: DeviceProblem {
    let meaning: String = Self.meanings[code].map { " (\($0))" } ?? ""
    let advice: String = needsReset ? "reset the GPU, then run `serai node device enable`" : "see dmesg"
    return DeviceProblem(severity, cause: "xid", "critical XID \(code)\(meaning): \(advice)")
  }

  private var severity: DeviceProblem.Severity {
    if needsReset { return Self.fatal.contains(code) ? .fatal : .faulty }

    // A program may cause the others. If they excused its failure, it would run again without end.
    return code == Self.containedMemoryError ? .faulty : .withdrawn
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "UUID", &uuid)
    v.field(2, "Code", &code)
    v.field(3, "GI", &gpuInstance, .omitEmpty)
  }
}
