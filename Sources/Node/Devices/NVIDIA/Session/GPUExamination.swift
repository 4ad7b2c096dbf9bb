internal import CNVML

// The queries that health is judged by.
extension NVML {
  /// Throws if the GPU fails the queries that reach its hardware. It may still tell its name, which the driver caches.
  func checkVitalSigns(of device: Device) throws(Fault) {
    var number: UInt32 = 0
    var memory: serai_nvml_memory = .init()
    var rates: serai_nvml_utilization = .init()
    let results: [UInt32?] = [
      functions.nvmlDeviceGetMemoryInfo?(device, &memory),
      functions.nvmlDeviceGetUtilizationRates?(device, &rates),
      functions.nvmlDeviceGetPowerUsage?(device, &number),
      functions.nvmlDeviceGetTemperature?(device, SERAI_NVML_TEMPERATURE_GPU.rawValue, &number),
    ]
    if let fault = Fault(vitalSigns: results.compactMap { $0 }) { throw fault }
  }

  func examine(_ device: Device) -> Findings {
    var findings: Findings = .init()
    examineMemory(of: device, &findings)
    examineRecoveryAction(of: device, &findings)
    examineFabric(of: device, &findings)
    return findings
  }

  private func examineMemory(of device: Device, _ findings: inout Findings) {
    let errors: UInt64? = optional(0) {
      functions.nvmlDeviceGetTotalEccErrors?(
        device, SERAI_NVML_MEMORY_ERROR_TYPE_UNCORRECTED.rawValue, SERAI_NVML_VOLATILE_ECC.rawValue, $0)
    }
    if let errors { findings.note(.uncorrectedErrors, isPresent: errors > 0) }

    if let pending = number({ functions.nvmlDeviceGetRetiredPagesPendingStatus?(device, $0) }) {
      findings.note(.retirementPending, isPresent: pending != 0)
    }

    var corrected: UInt32 = 0
    var uncorrected: UInt32 = 0
    var pending: UInt32 = 0
    if let failed = number({ functions.nvmlDeviceGetRemappedRows?(device, &corrected, &uncorrected, &pending, $0) }) {
      findings.note(.remappingFailed, isPresent: failed != 0)
      findings.note(.remappingPending, isPresent: pending != 0)
    }
  }

  private func examineRecoveryAction(of device: Device, _ findings: inout Findings) {
    var request: serai_nvml_field = .init()
    request.field = SERAI_NVML_FI_DEV_GET_GPU_RECOVERY_ACTION.rawValue
    guard let action = optional(request, { functions.nvmlDeviceGetFieldValues?(device, 1, $0) }),
      action.result == SERAI_NVML_SUCCESS.rawValue
    else { return }

    let fabricActions = [SERAI_NVML_GPU_RECOVERY_ACTION_DRAIN_P2P, SERAI_NVML_GPU_RECOVERY_ACTION_RECOVER_IMEX_DOMAIN]
    let isOfFabric: Bool = fabricActions.contains { $0.rawValue == action.value }
    findings.note(.fabricRecovering, isPresent: isOfFabric)
    findings.note(.resetRequested, isPresent: action.value != 0 && !isOfFabric)
  }

  /// On a board with NVSwitch, CUDA fails until the fabric manager has registered the GPU.
  private func examineFabric(of device: Device, _ findings: inout Findings) {
    var request: serai_nvml_fabric_v3 = .init()
    request.version = SERAI_NVML_FABRIC_V3.rawValue
    let fabric: (state: UInt8, status: UInt32)? =
      optional(serai_nvml_fabric()) { functions.nvmlDeviceGetGpuFabricInfo?(device, $0) }.map { ($0.state, $0.status) }
      ?? optional(request) { functions.nvmlDeviceGetGpuFabricInfoV?(device, $0) }.map { ($0.state, $0.status) }
    guard let fabric else { return }

    let hasFabric: Bool = fabric.state != SERAI_NVML_GPU_FABRIC_STATE_NOT_SUPPORTED.rawValue
    let isComplete: Bool = fabric.state == SERAI_NVML_GPU_FABRIC_STATE_COMPLETED.rawValue
    let isFine: Bool = [SERAI_NVML_SUCCESS.rawValue, SERAI_NVML_ERROR_NOT_SUPPORTED.rawValue].contains(fabric.status)
    findings.note(.fabricPending, isPresent: hasFabric && !isComplete)
    findings.note(.fabricFailed, isPresent: isComplete && !isFine)
  }
}
