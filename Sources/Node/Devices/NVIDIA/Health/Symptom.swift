internal import Codec
internal import Devices

/// A state that the driver reports for as long as it lasts.
enum Symptom: String, ClosedText {
  case uncorrectedErrors, retirementPending, remappingPending, remappingFailed, resetRequested
  case fabricRecovering, fabricPending, fabricFailed

  /// Whether only a reset ends it, so that its end shows that there was one.
  var lastsUntilReset: Bool {
    switch self {
    case .uncorrectedErrors, .retirementPending, .remappingPending, .resetRequested: true
    case .remappingFailed, .fabricRecovering, .fabricPending, .fabricFailed: false
    }
  }

  var problem: DeviceProblem? {
    switch self {
    // The count includes errors that the GPU has contained.
    case .uncorrectedErrors: nil
    case .retirementPending:
      .init(.faulty, cause: "memory", "a faulty memory page is retired at the next reset (nvidia-smi --gpu-reset)")
    case .remappingPending:
      .init(.faulty, cause: "memory", "a faulty memory row is remapped at the next reset (nvidia-smi --gpu-reset)")
    case .remappingFailed:
      .init(.faulty, cause: "memory", "remapping a faulty memory row has failed: have the GPU repaired")
    case .resetRequested:
      .init(
        .faulty, cause: "reset", "the driver asks for a reset or reboot: see \"GPU Recovery Action\" in nvidia-smi -q")
    case .fabricRecovering:
      .init(
        .unavailable, cause: "fabric", "the NVLink fabric must recover: see \"GPU Recovery Action\" in nvidia-smi -q")
    case .fabricPending:
      .init(
        .unavailable, cause: "fabric", "the GPU has not joined the NVLink fabric: check that nvidia-fabricmanager runs")
    case .fabricFailed:
      .init(
        .faulty, cause: "fabric", "the GPU has failed to join the NVLink fabric: see the log of nvidia-fabricmanager")
    }
  }
}

/// What a probe has found. A symptom whose query was not answered is in neither list.
struct Findings: Record {
  var present: [Symptom] = []
  var absent: [Symptom] = []

  mutating func note(_ symptom: Symptom, isPresent: Bool) {
    if isPresent { present.append(symptom) } else { absent.append(symptom) }
  }

  mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Present", &present, .omitEmpty)
    v.field(2, "Absent", &absent, .omitEmpty)
  }
}
