import Codec
import Model
import State

/// Keeps an `InstanceIndex` for each job that is evaluated in parts, from its first such evaluation on.
struct InstanceIndexes: Sendable {
  private var byJob: [JobKey: InstanceIndex] = [:]
  /// The log index of the state that the indexes describe.
  private var stateIndex: UInt64 = 0

  var isEmpty: Bool { byJob.isEmpty }

  /// Returns nil if the evaluation has to read the whole job.
  mutating func scope(of key: JobKey, _ state: StateReader) -> EvaluationScope? {
    guard let job = state.job(key), job.isEvaluatedInParts(state) else { return nil }

    if stateIndex != state.index { byJob = [:] }
    stateIndex = state.index

    if byJob[key]?.job !== job.spec { byJob[key] = InstanceIndex(job, state) }
    return byJob[key]?.scope(state)
  }

  /// Learns what an entry has changed. The caller must pass every entry.
  mutating func note(_ changes: Changes, _ state: StateReader) {
    stateIndex = state.index
    guard !isEmpty else { return }

    for record in changes.records {
      switch record {
      case .allocation(let allocation): byJob[allocation.value.jobKey]?.note(allocation.value, exists: true)
      case .allocationRemoved(let allocation): byJob[allocation.value.jobKey]?.note(allocation.value, exists: false)

      case .node(let node), .nodeRemoved(let node):
        for allocation in state.allocations(onNode: node.value.id) where !allocation.value.isTerminal {
          byJob[allocation.value.jobKey]?.note(allocation.value, exists: true)
        }

      case .job(let key, _), .jobRemoved(let key): dropIfUnused(key, state)
      case .evaluation(let evaluation): dropIfUnused(evaluation.value.jobKey, state)
      case .deployment(let deployment) where !deployment.value.isActive:
        dropIfUnused(JobKey(deployment.value.namespace, deployment.value.jobID), state)

      default: break
      }
    }
  }

  private mutating func dropIfUnused(_ key: JobKey, _ state: StateReader) {
    if byJob[key] != nil, state.job(key)?.isEvaluatedInParts(state) != true { byJob[key] = nil }
  }
}
