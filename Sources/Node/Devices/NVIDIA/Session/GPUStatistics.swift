internal import CNVML
internal import Codec
internal import Linux

/// One statistic of a device.
struct Figure {
  let name: String
  let unit: String
  let meaning: String
  let value: Int64
  /// What the value is a part of.
  let limit: Int64?

  /// Nil without a value.
  init?<Number: BinaryInteger>(
    _ name: String, _ unit: String, _ meaning: String, _ value: Number?, of limit: Number? = nil
  ) {
    guard let value else { return nil }
    (self.name, self.unit, self.meaning) = (name, unit, meaning)
    (self.value, self.limit) = (Int64(clamping: value), limit.map { Int64(clamping: $0) })
  }

  private var json: JSONValue {
    var object: JSONObject = ["Desc": .string(meaning), "Unit": .string(unit), "IntNumeratorVal": .int(value)]
    if let limit { object["IntDenominatorVal"] = .int(limit) }
    return .object(object)
  }

  /// An entry of the API's `InstanceStats`, whose summary is the first figure.
  static func instanceStatistics(_ figures: [Figure]) -> JSONValue {
    var attributes = JSONObject()
    for figure in figures { attributes[figure.name] = figure.json }
    return [
      "Summary": figures.first?.json ?? .null, "Stats": ["Attributes": .object(attributes)],
      "Timestamp": .string(Timestamp(nanoseconds: Clock.realtimeNanoseconds).description),
    ]
  }
}

// The names are those that Nomad's plugin reports, and two more for ECC totals.
extension NVML {
  /// The figures of a GPU, or of each of its MIG instances, by UUID. An instance has its own memory; the other figures
  /// are the whole board's.
  func measure(_ device: Device, uuid: String) -> [String: [Figure]] {
    let board: [Figure] = boardFigures(of: device)
    let parts = migInstances(of: device) ?? [(index: 0, handle: device, uuid: uuid)]
    return Dictionary(parts.map { ($0.uuid, memoryFigures(of: $0.handle) + board) }) { first, _ in first }
  }

  private func memoryFigures(of device: Device) -> [Figure] {
    [
      memory(of: device).flatMap {
        Figure("Memory state", "MiB", "Memory used / total", $0.used >> 20, of: $0.total >> 20)
      },
      bar1(of: device).flatMap {
        Figure("BAR1 buffer state", "MiB", "BAR1 used / total", $0.used >> 20, of: $0.total >> 20)
      },
    ].compactMap { $0 }
  }

  private func boardFigures(of device: Device) -> [Figure] {
    let f: serai_nvml = functions
    let rates = optional(serai_nvml_utilization()) { f.nvmlDeviceGetUtilizationRates?(device, $0) }
    var period: UInt32 = 0
    let encoder: Int? = number { f.nvmlDeviceGetEncoderUtilization?(device, $0, &period) }
    let decoder: Int? = number { f.nvmlDeviceGetDecoderUtilization?(device, $0, &period) }
    let watts: Int? = number { f.nvmlDeviceGetPowerUsage?(device, $0) }.map { $0 / 1000 }
    let limit: Int? = number { f.nvmlDeviceGetPowerManagementLimit?(device, $0) }.map { $0 / 1000 }
    let request = serai_nvml_temperature(
      version: SERAI_NVML_TEMPERATURE_V1.rawValue, sensor: SERAI_NVML_TEMPERATURE_GPU.rawValue, degrees: 0)
    let degrees: Int? =
      number { f.nvmlDeviceGetTemperature?(device, request.sensor, $0) }
      ?? optional(request) { f.nvmlDeviceGetTemperatureV?(device, $0) }.map { Int($0.degrees) }
    var figures: [Figure?] = [
      Figure("GPU utilization", "%", "Time in which kernels ran", rates?.gpu),
      Figure("Memory utilization", "%", "Time in which memory was read or written", rates?.memory),
      Figure("Encoder utilization", "%", "Time in which the video encoder worked", encoder),
      Figure("Decoder utilization", "%", "Time in which the video decoder worked", decoder),
      Figure("Power usage", "W", "Power drawn / limit", watts, of: limit),
      Figure("Temperature", "C", "Temperature of the GPU die", degrees),
    ]
    let (corrected, sinceLoad) = (SERAI_NVML_MEMORY_ERROR_TYPE_CORRECTED.rawValue, SERAI_NVML_VOLATILE_ECC.rawValue)
    for (name, place) in [
      ("L1", SERAI_NVML_MEMORY_LOCATION_L1_CACHE), ("L2", SERAI_NVML_MEMORY_LOCATION_L2_CACHE),
      ("memory", SERAI_NVML_MEMORY_LOCATION_DEVICE_MEMORY),
    ] {
      let count: UInt64? = optional(0) {
        f.nvmlDeviceGetMemoryErrorCounter?(device, corrected, sinceLoad, place.rawValue, $0)
      }
      figures.append(Figure("ECC \(name) errors", "#", "Corrected errors since the driver was loaded", count))
    }
    for (name, kind) in [("corrected", corrected), ("uncorrected", SERAI_NVML_MEMORY_ERROR_TYPE_UNCORRECTED.rawValue)] {
      let count: UInt64? = optional(0) { f.nvmlDeviceGetTotalEccErrors?(device, kind, sinceLoad, $0) }
      figures.append(Figure("ECC \(name) errors", "#", "All \(name) errors since the driver was loaded", count))
    }
    return figures.compactMap { $0 }
  }
}
