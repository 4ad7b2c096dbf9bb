internal import CNVML
internal import Codec
internal import Devices

/// Why calls to a GPU or to the driver fail.
struct Fault: Record, Error {
  enum Kind: String, ClosedText {
    /// Calls fail, hang or crash.
    case unresponsive
    case lost
    /// It refuses all use until it is reset.
    case reset
    /// The driver is at fault, as after an upgrade.
    case driver
  }

  var kind: Kind = .unresponsive
  /// For `node status`.
  var reason: String = ""
  /// The host has no loaded driver or no GPU, which is no failure unless it had some before.
  var meansNoHardware: Bool = false

  static let lost: Fault = .init(
    kind: .lost, reason: "the GPU is lost from the bus: check dmesg, then reset it or reboot")

  var problem: DeviceProblem {
    let severity: DeviceProblem.Severity =
      switch kind {
      case .driver: .unavailable
      case .unresponsive: .faulty
      case .lost, .reset: .fatal
      }
    return DeviceProblem(severity, cause: kind.rawValue, reason)
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Reason", &reason)
    v.field(2, "NoHardware", &meansNoHardware)
    v.field(3, "Kind", &kind)
  }
}

extension Fault {
  /// Results by which a sound GPU declines a query.
  private static let refusals: [UInt32] = [
    SERAI_NVML_ERROR_INVALID_ARGUMENT, SERAI_NVML_ERROR_NOT_SUPPORTED, SERAI_NVML_ERROR_NO_PERMISSION,
    SERAI_NVML_ERROR_FUNCTION_NOT_FOUND, SERAI_NVML_ERROR_NO_DATA, SERAI_NVML_ERROR_DEPRECATED,
  ].map(\.rawValue)

  /// What an NVML result means.
  /// - Parameter text: the library's own words for it.
  init(code: UInt32, of function: String, text: String) {
    switch code {
    case SERAI_NVML_ERROR_GPU_IS_LOST.rawValue: self = .lost
    case SERAI_NVML_ERROR_RESET_REQUIRED.rawValue:
      self.init(kind: .reset, reason: "the GPU requires a reset (nvidia-smi --gpu-reset)")
    case SERAI_NVML_ERROR_LIB_RM_VERSION_MISMATCH.rawValue:
      self.init(kind: .driver, reason: "driver/library version mismatch: reload NVIDIA's kernel modules or reboot")
    case SERAI_NVML_ERROR_DRIVER_NOT_LOADED.rawValue:
      self.init(kind: .driver, reason: "the NVIDIA kernel driver is not loaded", meansNoHardware: true)
    case SERAI_NVML_ERROR_GPU_NOT_FOUND.rawValue:
      self.init(kind: .driver, reason: "the NVIDIA driver finds no GPU", meansNoHardware: true)
    default: self.init(reason: "\(function) failed: \(text) (NVML error \(code))")
    }
  }

  /// Nil unless at least half of the supported queries have failed: one broken sensor does not stop a GPU from computing.
  init?(vitalSigns results: [UInt32]) {
    let supported: [UInt32] = results.filter { !Self.refusals.contains($0) }
    let failures: [UInt32] = supported.filter { $0 != SERAI_NVML_SUCCESS.rawValue }
    guard let code = failures.first, 2 * failures.count >= supported.count else { return nil }
    self.init(code: code, of: "queries of the GPU's state", text: "check nvidia-smi and dmesg")
  }
}
