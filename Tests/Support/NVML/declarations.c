// Compiles only if the declarations in CNVML.h agree with NVIDIA's nvml.h, which has to be on the include path.
#include <stddef.h>

#include "../../../CShims/CNVML/include/CNVML.h"

// The linter compiles this file without NVIDIA's header.
#ifdef WITH_NVIDIA_HEADER
#define NVML_NO_UNVERSIONED_FUNC_DEFS
#include <nvml.h>

#define CONSTANT(name, value) _Static_assert(NVML_##name == value, #name);
SERAI_NVML_CONSTANTS(CONSTANT)
_Static_assert(nvmlEventTypeXidCriticalError == SERAI_NVML_EVENT_XID_CRITICAL, "event type");
_Static_assert(nvmlMemory_v2 == SERAI_NVML_MEMORY_V2 && nvmlTemperature_v1 == SERAI_NVML_TEMPERATURE_V1, "versions");
_Static_assert(nvmlGpuFabricInfo_v3 == SERAI_NVML_FABRIC_V3, "fabric version");

#define MEMBER_SIZE(type, member) sizeof(((type *)0)->member)
#define FIELD(ours, our, theirs, their) \
  _Static_assert(sizeof(ours) == sizeof(theirs) && _Alignof(ours) == _Alignof(theirs), #ours); \
  _Static_assert(offsetof(ours, our) == offsetof(theirs, their) && MEMBER_SIZE(ours, our) == MEMBER_SIZE(theirs, their), #our)
FIELD(serai_nvml_memory, total, nvmlMemory_t, total);
FIELD(serai_nvml_memory, used, nvmlMemory_t, used);
FIELD(serai_nvml_memory_v2, total, nvmlMemory_v2_t, total);
FIELD(serai_nvml_memory_v2, used, nvmlMemory_v2_t, used);
FIELD(serai_nvml_temperature, sensor, nvmlTemperature_t, sensorType);
FIELD(serai_nvml_temperature, degrees, nvmlTemperature_t, temperature);
FIELD(serai_nvml_bar1, total, nvmlBAR1Memory_t, bar1Total);
FIELD(serai_nvml_bar1, used, nvmlBAR1Memory_t, bar1Used);
FIELD(serai_nvml_utilization, gpu, nvmlUtilization_t, gpu);
FIELD(serai_nvml_utilization, memory, nvmlUtilization_t, memory);
FIELD(serai_nvml_pci, domain, nvmlPciInfo_t, domain);
FIELD(serai_nvml_pci, bus, nvmlPciInfo_t, bus);
FIELD(serai_nvml_pci, device, nvmlPciInfo_t, device);
FIELD(serai_nvml_pci, id, nvmlPciInfo_t, busId);
FIELD(serai_nvml_event, device, nvmlEventData_t, device);
FIELD(serai_nvml_event, type, nvmlEventData_t, eventType);
FIELD(serai_nvml_event, data, nvmlEventData_t, eventData);
FIELD(serai_nvml_event, gpu_instance, nvmlEventData_t, gpuInstanceId);
FIELD(serai_nvml_fabric, status, nvmlGpuFabricInfo_t, status);
FIELD(serai_nvml_fabric, state, nvmlGpuFabricInfo_t, state);
FIELD(serai_nvml_fabric_v3, status, nvmlGpuFabricInfo_v3_t, status);
FIELD(serai_nvml_fabric_v3, state, nvmlGpuFabricInfo_v3_t, state);
FIELD(serai_nvml_field, field, nvmlFieldValue_t, fieldId);
FIELD(serai_nvml_field, result, nvmlFieldValue_t, nvmlReturn);
FIELD(serai_nvml_field, value, nvmlFieldValue_t, value.uiVal);

// The layouts agree, so our types may stand for NVIDIA's in the signatures. An enum is compatible with unsigned.
#define serai_nvml_device nvmlDevice_t
#define serai_nvml_event_set nvmlEventSet_t
#define serai_nvml_memory nvmlMemory_t
#define serai_nvml_memory_v2 nvmlMemory_v2_t
#define serai_nvml_temperature nvmlTemperature_t
#define serai_nvml_bar1 nvmlBAR1Memory_t
#define serai_nvml_utilization nvmlUtilization_t
#define serai_nvml_pci nvmlPciInfo_t
#define serai_nvml_event nvmlEventData_t
#define serai_nvml_field nvmlFieldValue_t
#define serai_nvml_fabric nvmlGpuFabricInfo_t
#define serai_nvml_fabric_v3 nvmlGpuFabricInfoV_t
#define SIGNATURE(name, parameters) \
  _Static_assert(__builtin_types_compatible_p(__typeof__(&name), unsigned(*) parameters), #name);
SERAI_NVML_FUNCTIONS(SIGNATURE)
_Static_assert(__builtin_types_compatible_p(__typeof__(&nvmlErrorString), const char *(*)(unsigned)), "nvmlErrorString");
#ifdef WITH_MISTAKE
SIGNATURE(nvmlDeviceGetMinorNumber, (serai_nvml_device, unsigned long *))
#endif
#endif
