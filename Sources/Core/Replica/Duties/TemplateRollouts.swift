internal import Codec
internal import Model
internal import Scheduler
internal import State

/// Hands out the turns of template rollouts. Only jobs in which an allocation asks for one are looked at.
struct TemplateRollouts {
  private var asking: Set<JobKey> = []
  private var changed: Set<JobKey> = []

  var isQuiet: Bool { changed.isEmpty }

  mutating func begin(_ state: StateReader) {
    self = TemplateRollouts()
    for (_, allocation) in state.allocations where allocation.value.condition.templates != nil {
      note(allocation.value)
    }
  }

  mutating func note(_ allocation: StoredAllocation) {
    if allocation.needsTemplateOrder { asking.insert(allocation.jobKey) }
    if !asking.isEmpty { note(allocation.jobKey) }
  }

  mutating func note(_ key: JobKey) { if asking.contains(key) { changed.insert(key) } }

  mutating func note(node: Node, _ state: StateReader) {
    if !asking.isEmpty { for allocation in state.allocations(onNode: node.id) { note(allocation.value) } }
  }

  /// - Parameter isQueueBusy: whether the scheduler has yet to see if waiting work fits now.
  mutating func next(_ state: StateReader, isQueueBusy: Bool, random: inout RandomBits) -> LogEntry? {
    // The budget leaves out instances that fit nowhere, and that may just have changed.
    func isDecidable(_ key: JobKey) -> Bool {
      !isQueueBusy || state.job(key)?.queued.values.contains { $0 > 0 } != true
    }

    while let key = changed.filter(isDecidable).min() {
      changed.remove(key)
      // The scheduler goes first: it may replace what has failed, or what would restart in vain.
      let isDue: Bool = state.pendingEvaluations(ofJob: key).contains { $0.value.waitUntil == nil }
      if isDue, !state.schedulerConfiguration.pauseEvalBroker { continue }
      let groups: [TemplateTurns] = TemplateTurns.ofGroups(of: key, in: state)
      if groups.isEmpty { asking.remove(key) }
      var entry: TemplateOrders = TemplateOrders()
      entry.keepsDecisions = true
      for group in groups { group.decide(into: &entry) }
      if !entry.rescheduling.allocations.isEmpty, let job = state.job(key) {
        entry.rescheduling.transition.forceReschedule = true
        entry.rescheduling.evaluations = [Evaluation(of: job.spec.value, because: .allocFailure, random: &random)]
      }
      if !entry.orders.isEmpty { return .templateOrders(entry) }
    }
    return nil
  }
}
