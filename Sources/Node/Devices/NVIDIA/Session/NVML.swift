internal import CNVML

/// The loaded library. Any call may hang or crash, so only the helper process has one.
final class NVML {
  typealias Device = OpaquePointer?

  let functions: serai_nvml
  let path: String
  /// The first result of an optional call that says the GPU or the driver has failed.
  private var failure: Fault?
  private var eventSet: OpaquePointer?
  /// The UUIDs of the GPUs whose XID errors are watched.
  private var watched: [Device: String] = [:]

  private static let fatalResults: [UInt32] = [
    SERAI_NVML_ERROR_GPU_IS_LOST, SERAI_NVML_ERROR_RESET_REQUIRED, SERAI_NVML_ERROR_LIB_RM_VERSION_MISMATCH,
  ].map(\.rawValue)

  init() throws(Fault) {
    var loaded = serai_nvml()
    if let problem = serai_nvml_load(&loaded) {
      throw Fault(reason: "NVML cannot be loaded: \(String(cString: problem))", meansNoHardware: true)
    }
    functions = loaded
    path = loaded.path.map { String(cString: $0) } ?? ""
  }

  // MARK: Required calls

  func initialize() throws(Fault) {
    try require("nvmlInit", functions.nvmlInit_v2?() ?? functions.nvmlInitWithFlags?(0) ?? functions.nvmlInit?())
  }

  func driver() throws(Fault) -> Driver {
    var count: UInt32 = 0
    try require("nvmlDeviceGetCount", functions.nvmlDeviceGetCount_v2?(&count) ?? functions.nvmlDeviceGetCount?(&count))
    var driver = Driver(gpuCount: Int(min(count, 1024)), libraryPath: path)
    driver.version = (try? text("nvmlSystemGetDriverVersion") { functions.nvmlSystemGetDriverVersion?($0, $1) }) ?? ""
    let cuda: Int32? =
      optional(0) { functions.nvmlSystemGetCudaDriverVersion?($0) }
      ?? optional(0) { functions.nvmlSystemGetCudaDriverVersion_v2?($0) }
    if let cuda, cuda > 0 { driver.cudaVersion = "\(cuda / 1000).\(cuda % 1000 / 10)" }
    return driver
  }

  func device(at index: Int) throws(Fault) -> Device {
    failure = nil
    var device: Device = nil
    let index = UInt32(clamping: index)
    try require(
      "nvmlDeviceGetHandleByIndex",
      functions.nvmlDeviceGetHandleByIndex_v2?(index, &device) ?? functions.nvmlDeviceGetHandleByIndex?(index, &device))
    return device
  }

  func uuid(of device: Device) throws(Fault) -> String {
    try text("nvmlDeviceGetUUID") { functions.nvmlDeviceGetUUID?(device, $0, $1) }
  }

  func name(of device: Device) throws(Fault) -> String {
    try text("nvmlDeviceGetName") { functions.nvmlDeviceGetName?(device, $0, $1) }
  }

  private func text(_ function: String, _ call: (UnsafeMutablePointer<CChar>, UInt32) -> UInt32?) throws(Fault)
    -> String
  {
    var buffer = [CChar](repeating: 0, count: 256)
    try require(function, call(&buffer, SERAI_NVML_DEVICE_UUID_V2_BUFFER_SIZE.rawValue))
    if buffer[0] == 0 { throw Fault(reason: "\(function) returned an empty string") }
    return String(decoding: buffer.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
  }

  private func require(_ function: String, _ result: UInt32?) throws(Fault) {
    guard let result else { throw Fault(reason: "\(path) has no function \(function): reinstall the NVIDIA driver") }
    if result == SERAI_NVML_SUCCESS.rawValue { return }
    let text: String = functions.nvmlErrorString?(result).map { String(cString: $0) } ?? "unknown error"
    throw Fault(code: result, of: function, text: text)
  }

  // MARK: Optional calls

  /// What a call writes; nil when the function is missing, unsupported or fails.
  func optional<Value>(_ initial: Value, _ call: (UnsafeMutablePointer<Value>) -> UInt32?) -> Value? {
    var value: Value = initial
    guard let result = call(&value) else { return nil }
    if failure == nil, Self.fatalResults.contains(result) { failure = Fault(code: result, of: "", text: "") }
    return result == SERAI_NVML_SUCCESS.rawValue ? value : nil
  }

  func number(_ call: (UnsafeMutablePointer<UInt32>) -> UInt32?) -> Int? { optional(0, call).map { Int($0) } }

  /// Throws if an optional call since `device(at:)` has found the GPU broken.
  func checkOptionalCalls() throws(Fault) { if let failure { throw failure } }

  func shutDown() {
    if let eventSet { _ = functions.nvmlEventSetFree?(eventSet) }
    (eventSet, watched) = (nil, [:])
    _ = functions.nvmlShutdown?()
  }

  // MARK: XID errors

  var isWatching: Bool { !watched.isEmpty }

  func watch(_ device: Device, uuid: String) {
    if watched[device] == uuid { return }
    if eventSet == nil { eventSet = optional(OpaquePointer?.none) { functions.nvmlEventSetCreate?($0) } ?? nil }
    guard let eventSet else { return }
    let result: UInt32? = functions.nvmlDeviceRegisterEvents?(
      device, UInt64(SERAI_NVML_EVENT_XID_CRITICAL.rawValue), eventSet)
    if result == SERAI_NVML_SUCCESS.rawValue { watched[device] = uuid }
  }

  /// The errors that were reported since the last call.
  func takeXIDs() -> [XID] {
    var found: [XID] = []
    for _ in 0..<(isWatching ? 64 : 0) {
      var event = serai_nvml_event()
      event.gpu_instance = .max
      let result: UInt32? =
        functions.nvmlEventSetWait_v2?(eventSet, &event, 1) ?? functions.nvmlEventSetWait?(eventSet, &event, 1)
      guard result == SERAI_NVML_SUCCESS.rawValue else { break }
      guard event.type & UInt64(SERAI_NVML_EVENT_XID_CRITICAL.rawValue) != 0 else { continue }
      let xid = XID(
        uuid: watched[event.device] ?? event.device.flatMap { try? uuid(of: $0) } ?? "",
        code: Int(clamping: event.data),
        gpuInstance: event.gpu_instance == .max ? nil : Int(event.gpu_instance))
      if !found.contains(xid) { found.append(xid) }
    }
    return found
  }
}
