import Codec
import Model
import State

// A new template value rolls out like a version: each holder asks for a turn, and row 13 gives it within the budget. A value is
// halted only if it fails in a turn that `counts`. What a node tries by itself halts nothing.
extension Goal {
  /// Old decisions are forgotten, because two values can have the same mark.
  private static let mostValues: Int = 16

  /// Row 15: the group's values after what the holder reports; nil if they stay as they are.
  func decidedValues(by member: Member) -> [ValueRollout]? {
    guard let holder = member.holder?.stored?.value, let order = holder.templateOrder,
      let status = holder.condition.templates
    else { return nil }

    var values = rollout.values
    func decide(_ decision: ValueRollout) {
      guard values.record(of: decision.candidate, decision.status) == nil else { return }
      values.removeAll { [$0.candidate].has(decision.candidate) }
      values = values.suffix(Self.mostValues - 1) + [decision]
    }

    let isOrderPending = order.request == status.request
    if order.verdict == .force, isOrderPending {
      for value in order.changes where values.record(of: value, .resumed) == nil {
        decide(ValueRollout(value, .promoted))
      }
    }

    // A promotion ends with the next value of its source. If the promoted value is set again, it is watched like any other.
    // Its record stays, or a holder that has yet to follow the promotion would renew it for ever.
    for value in holder.isTerminal || member.holder?.isReachable != true || status.request == 0 ? [] : status.waiting {
      for old in values where old.status == .promoted && old.candidate.source == value.source {
        if old.candidate.mark != value.mark { decide(ValueRollout(old.candidate, .resumed)) }
      }
    }

    let isOver = holder.isClientTerminal || !isOrderPending && status.phase != .trying
    if member.record.ticket?.cause == .value, member.record.ticket?.counts == true, order.verdict == .take, isOver {
      // The node may have cut the turn short for newer values, which it lists after those of the order.
      for value in status.failed.drop(while: { !order.changes.has($0) })
      where values.record(of: value, .promoted) == nil {
        decide(ValueRollout(value, .halted, by: holder.id, reason: status.failure))
      }
    }

    // A halt ends when its witness gets healthy with the value after all, or an allocation that was told to hold it back does.
    values.removeAll { halt in
      let isHealthy = status.phase == .idle && status.taken.has(halt.candidate) && !status.failed.has(halt.candidate)
      let wasConcerned = halt.haltedBy == holder.id || order.verdict == .halt && order.changes.has(halt.candidate)
      return halt.status == .halted && isHealthy && wasConcerned
    }
    return values == rollout.values ? nil : values
  }

  /// Row 16: what a holder has to be told outside of a turn.
  func order(for member: Member) -> TemplateOrder? {
    guard let holder = member.liveHolder?.stored?.value, let status = holder.condition.templates else { return nil }
    guard member.record.ticket?.cause != .value || holder.hasTemplateTurn == false, !member.hasOrder else { return nil }
    let last = holder.templateOrder

    if holder.asksForTemplateTurn {
      // A disconnected allocation goes on asking, however often it is ordered.
      if status.waiting.allSatisfy({ rollout.values.record(of: $0, .promoted) != nil }) {
        return last?.verdict == .force && last?.request == status.request ? nil : holder.order(.force)
      }

      if let halt = rollout.values.halt(of: status.waiting) {
        var order = holder.order(.halt)
        order.haltedBy = halt.haltedBy
        order.reason = halt.reason
        return holder.isInTemplateHalt ? nil : order
      }
    } else if !status.waiting.isEmpty || status.phase != .idle {
      return nil
    }

    // It has another value now, or the old one is back, or the halt is over.
    return last?.verdict == .halt ? holder.order(.wait) : nil
  }

  func wantsValue(_ holder: Copy) -> Bool {
    guard let allocation = holder.stored?.value, allocation.asksForTemplateTurn else { return false }
    let status = allocation.templates
    if rollout.values.halt(of: status.waiting) != nil { return false }

    // A restart before its first verdict would leave open whether the version or the value has failed. And if it is down and
    // has failed with these values before, its node tries them again with back-off.
    return holder.serves || holder.condition == .failing && !status.waiting.allSatisfy(status.failed.has)
  }
}
