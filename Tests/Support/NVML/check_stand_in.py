#!/usr/bin/env python3
"""Reads the stand-in NVML through NVIDIA's own Python bindings, which know the structures independently of us.

The state must be the one in NVMLTests.
"""

import ctypes

import pynvml as nvml


def check(found: object, expected: object) -> None:
    if found != expected:
        raise SystemExit(f"found {found!r}, expected {expected!r}")


def error_of(function: object, *arguments: object) -> int:
    try:
        function(*arguments)
    except nvml.NVMLError as error:
        return error.value
    return nvml.NVML_SUCCESS


nvml.nvmlInit()
check((nvml.nvmlSystemGetDriverVersion(), nvml.nvmlSystemGetCudaDriverVersion()), ("535.261.03", 12020))
check(nvml.nvmlDeviceGetCount(), 3)
gpu = nvml.nvmlDeviceGetHandleByIndex(0)
check((nvml.nvmlDeviceGetUUID(gpu), nvml.nvmlDeviceGetName(gpu)), ("GPU-a", "Tesla T4"))
check(nvml.nvmlDeviceGetMinorNumber(gpu), 2)
memory, bar1 = nvml.nvmlDeviceGetMemoryInfo(gpu), nvml.nvmlDeviceGetBAR1MemoryInfo(gpu)
check([size >> 20 for size in (memory.total, memory.used, bar1.bar1Total, bar1.bar1Used)], [16384, 1000, 256, 2])
check(nvml.nvmlDeviceGetMemoryInfo(gpu, nvml.nvmlMemory_v2).used >> 20, 1000)
check(nvml.nvmlDeviceGetTemperatureV(gpu, nvml.NVML_TEMPERATURE_GPU), 66)
pci = nvml.nvmlDeviceGetPciInfo(gpu)
check((pci.busId, pci.domain, pci.bus), ("0000ABCD:3C:00.0", 0xABCD, 0x3C))
check((nvml.nvmlDeviceGetPowerUsage(gpu), nvml.nvmlDeviceGetPowerManagementLimit(gpu)), (61500, 250000))
clocks = (nvml.NVML_CLOCK_GRAPHICS, nvml.NVML_CLOCK_MEM)
check([nvml.nvmlDeviceGetMaxClockInfo(gpu, clock) for clock in clocks], [1410, 1215])
check((nvml.nvmlDeviceGetMaxPcieLinkGeneration(gpu), nvml.nvmlDeviceGetMaxPcieLinkWidth(gpu)), (3, 16))
check((nvml.nvmlDeviceGetDisplayMode(gpu), nvml.nvmlDeviceGetPersistenceMode(gpu)), (0, 1))
check(nvml.nvmlDeviceGetCudaComputeCapability(gpu), (8, 0))
check(list(nvml.nvmlDeviceGetMemoryAffinity(gpu, 1, nvml.NVML_AFFINITY_SCOPE_NODE)), [2])
rates = nvml.nvmlDeviceGetUtilizationRates(gpu)
check((rates.gpu, rates.memory), (87, 34))
check((nvml.nvmlDeviceGetEncoderUtilization(gpu)[0], nvml.nvmlDeviceGetDecoderUtilization(gpu)[0]), (12, 5))
check(nvml.nvmlDeviceGetTemperature(gpu, nvml.NVML_TEMPERATURE_GPU), 66)
corrected = (nvml.NVML_MEMORY_ERROR_TYPE_CORRECTED, nvml.NVML_VOLATILE_ECC)
check(nvml.nvmlDeviceGetTotalEccErrors(gpu, *corrected), 6)
check(nvml.nvmlDeviceGetMemoryErrorCounter(gpu, *corrected, nvml.NVML_MEMORY_LOCATION_L2_CACHE), 2)
check(tuple(nvml.nvmlDeviceGetRemappedRows(gpu)), (3, 2, 1, 0))
check(nvml.nvmlDeviceGetRetiredPagesPendingStatus(gpu), 1)
fabric = nvml.c_nvmlGpuFabricInfo_v3_t()
nvml.nvmlDeviceGetGpuFabricInfoV(gpu, ctypes.byref(fabric))
check(fabric.state, nvml.NVML_GPU_FABRIC_STATE_IN_PROGRESS)
action = nvml.nvmlDeviceGetFieldValues(gpu, [nvml.NVML_FI_DEV_GET_GPU_RECOVERY_ACTION])[0]
check((action.nvmlReturn, action.valueType, action.value.uiVal), (0, nvml.NVML_VALUE_TYPE_UNSIGNED_INT, 2))

parent = nvml.nvmlDeviceGetHandleByIndex(1)
check(nvml.nvmlDeviceGetMigMode(parent)[0], nvml.NVML_DEVICE_MIG_ENABLE)
check(error_of(nvml.nvmlDeviceGetMigDeviceHandleByIndex, parent, 0), nvml.NVML_ERROR_NOT_FOUND)
instance = nvml.nvmlDeviceGetMigDeviceHandleByIndex(parent, 3)
check(nvml.nvmlDeviceGetUUID(instance), "MIG-m")
check((nvml.nvmlDeviceGetGpuInstanceId(instance), nvml.nvmlDeviceGetComputeInstanceId(instance)), (9, 1))
check(error_of(nvml.nvmlDeviceGetHandleByIndex, 2), nvml.NVML_ERROR_GPU_IS_LOST)

events = nvml.nvmlEventSetCreate()
nvml.nvmlDeviceRegisterEvents(parent, nvml.nvmlEventTypeXidCriticalError, events)
event = nvml.nvmlEventSetWait(events, 1)
check((nvml.nvmlDeviceGetUUID(event.device), event.eventData, event.gpuInstanceId), ("GPU-b", 94, 9))
check(error_of(nvml.nvmlEventSetWait, events, 1), nvml.NVML_ERROR_TIMEOUT)
nvml.nvmlEventSetFree(events)
nvml.nvmlShutdown()
print("agrees")
