package import Codec
public import Model
public import State

/// Decides which allocations of a group may restart with changed templates. ``TemplateHalts`` knows the halts, and the group's
/// ``DisruptionBudget`` sets the pace.
public struct TemplateTurns {
  private let state: StateReader
  private let all: [StoredAllocation]
  private let limit: Int
  private let count: Int
  private let job: Job
  private let budget: DisruptionBudget
  /// Those that hold changes back and have no turn, the one whose last turn is longest ago first.
  private let asking: [StoredAllocation]
  private let halts: TemplateHalts

  package init(_ group: TaskGroup, of job: Job, _ records: [Shared<StoredAllocation>], _ state: StateReader) {
    let all: [StoredAllocation] = records.map(\.value)
    (self.state, self.all, count) = (state, all, group.count ?? 1)
    self.job = job
    limit = job.rollingUpdate(of: group).map { $0.maxParallel ?? 1 } ?? .max
    budget = DisruptionBudget(
      for: .update, in: group, of: job, records, asking: Set(all.filter(\.asksForTemplateTurn).map(\.id)), state)
    asking = all.filter(\.asksForTemplateTurn).sorted {
      ($0.templateOrder?.index ?? 0, $0.nameIndex, $0.id) < ($1.templateOrder?.index ?? 0, $1.nameIndex, $1.id)
    }
    halts = TemplateHalts(inGroup: group.name, of: job.storedKey, all, state)
  }

  /// One for each group of a job in which an allocation asks for a turn.
  public static func ofGroups(of key: JobKey, in state: StateReader) -> [TemplateTurns] {
    guard let job = state.job(key)?.spec.value else { return [] }
    let all: [Shared<StoredAllocation>] = state.allocations(ofJob: key).filter {
      $0.value.job.value.createIndex == job.createIndex
    }
    return Dictionary(grouping: all, by: \.value.groupName).sorted { $0.key < $1.key }.compactMap { name, own in
      guard let first = own.first(where: \.value.needsTemplateOrder),
        let group = job.group(named: name) ?? first.value.group
      else { return nil }
      return TemplateTurns(group, of: job, own, state)
    }
  }

  /// The orders that let all changes through at once.
  public var promotion: [TemplateOrder] { asking.map { $0.order(.force) } }

  /// Adds what is to be ordered now.
  public func decide(into entry: inout TemplateOrders) {
    entry.orders += halts.endings

    var candidates: [StoredAllocation] = []
    for allocation in asking {
      if allocation.templates.waiting.allSatisfy(halts.promoted.has) {
        // A disconnected allocation goes on asking, however often it is ordered.
        let isOrdered = allocation.templateOrder.map {
          $0.verdict == .force && $0.request == allocation.templates.request
        }
        if isOrdered != true { entry.orders.append(allocation.order(.force)) }
      } else if let halt = halts.halt(of: allocation) {
        var order: TemplateOrder = allocation.order(.halt)
        (order.haltedBy, order.reason) = (halt.haltedBy, halt.reason)
        if !allocation.isInTemplateHalt {
          entry.orders.append(order)
          // It tries a halted value by itself only when it is down.
          let blameless = allocation.templates.waiting.filter {
            !allocation.templates.failed.has($0) || allocation.blamelessValues.has($0)
          }
          entry.note(blameless, of: allocation, isDown: true)
        }
      } else if isHeardOf(allocation) {
        candidates.append(allocation)
      }
    }
    // The old value may be back, so that nothing is left to roll out.
    let withdrawn: [StoredAllocation] = all.filter(\.hasWithdrawnFromHalt)
    entry.orders += withdrawn.map { $0.order(.wait) }

    // After a failed retry or a reboot, an allocation asks again for the same value.
    let hasOtherValue = candidates.contains {
      $0.hasAskedSinceHalt && !$0.templates.waiting.allSatisfy(($0.templateOrder?.changes ?? []).has)
    }
    if !withdrawn.isEmpty || hasOtherValue {
      entry.rescheduling.allocations += unreplaced.map(\.id)
    }

    var budget: DisruptionBudget = budget
    for allocation in candidates.sorted(by: { self.budget.order(of: $0.id) < self.budget.order(of: $1.id) }) {
      if mayRestart(allocation, within: budget) {
        entry.note(allocation.templates.waiting, of: allocation, isDown: provesNothingByFailing(allocation))
        entry.orders.append(allocation.order(.take))
        budget.charge(allocation.id)
      } else if allocation.wasHalted, allocation.hasAskedSinceHalt || allocation.isInTemplateHalt {
        entry.orders.append(allocation.order(.wait))
      }
    }
  }

  private func provesNothingByFailing(_ allocation: StoredAllocation) -> Bool {
    // An allocation that the last value has broken counts for the next.
    if allocation.isTakenByValue { return false }

    // An allocation that has yet to serve may be failing because of its version.
    return allocation.isDown(state) || allocation.isOnTrial && !allocation.mayServe(state)
  }

  private func mayRestart(_ allocation: StoredAllocation, within budget: DisruptionBudget) -> Bool {
    // It has failed with these values and is still down. Its node tries them again, with back-off.
    let status = allocation.templates
    let hasTried = status.waiting.allSatisfy { status.failed.has($0) && allocation.valuesTriedWhileDown.has($0) }
    if hasTried, !allocation.mayServe(state) { return false }

    // A check without a result is about to say whether its failure with a value would count.
    if allocation.mayServe(state), !allocation.serves(state) { return false }

    if isRepair(allocation) { return true }

    // A restart before its first verdict would leave open whether the version or the value has failed.
    if allocation.isStarting(state) { return false }

    return budget.permits(stopping: allocation.id, maxParallel: limit)
  }

  /// One that is down may be so only for a moment, so it waits for its turn at an unproven value. It has nothing to lose if
  /// its present value has broken it, or if another allocation is healthy with the new one.
  private func isRepair(_ allocation: StoredAllocation) -> Bool {
    guard !budget.serves(allocation.id) else { return false }
    return allocation.templates.phase == .broken || isProven(allocation.templates.waiting)
  }

  private func isProven(_ changes: [SourceChange]) -> Bool {
    // A forced turn is not watched, so it proves nothing.
    all.contains { $0.templateOrder?.verdict != .force && $0.isHealthy(with: changes) }
  }

  /// The failed allocations whose place is still empty.
  private var unreplaced: [StoredAllocation] {
    Instance.lastAllocations(of: job, among: all.map { Shared($0) }).filter {
      $0.clientStatus == .failed && !$0.isServerTerminal && $0.nameIndex < count
    }
  }

  private func isHeardOf(_ allocation: StoredAllocation) -> Bool {
    allocation.contact(in: state) == .heard
  }

  /// What a job's health says of the rollout; nil without one.
  package var progress: (text: String, haltedBy: Identifier?)? {
    // A disconnected allocation's last report would stand for as long as its node is away.
    let asking: [StoredAllocation] = asking.filter { $0.clientStatus != .unknown }
    let remedy: String =
      asking.first.map {
        "; set a new value, or restart all with this one by `serai job promote -templates \($0.jobKey.asCommandTarget)`"
      } ?? ""
    func halted(_ changes: [SourceChange], by id: Identifier, _ reason: String) -> String {
      "the rollout of \(changes.summary) is halted, because allocation \(id.description.prefix(8)) did not get healthy: \(reason)\(remedy)"
    }
    for allocation in asking {
      if let halt = halts.halt(of: allocation) {
        return (halted(allocation.templates.waiting, by: halt.haltedBy, halt.reason), halt.haltedBy)
      }
    }

    let counted: [StoredAllocation] = all.filter { $0.isTakenByValue && $0.clientStatus != .unknown }
    if let broken = counted.first(where: { [.broken, .reverting].contains($0.templates.phase) }) {
      return (halted(broken.templates.taken, by: broken.id, broken.templates.failure), broken.id)
    }
    let taking: [StoredAllocation] = all.filter(\.hasTemplateTurn)
    guard let status = (asking + taking).first?.templates else { return nil }
    let changes: [SourceChange] = status.waiting.isEmpty ? status.taken : status.waiting

    var cause: String = ""
    if taking.isEmpty, let unavailable = budget.unavailable?.value {
      cause = " for allocation \(unavailable.id.description.prefix(8)) to get healthy"
      if job.runsOnEveryNode, unavailable.isDown(state) {
        cause += "; if the fault is its node's, drain \"\(unavailable.nodeName)\""
      }
      if asking.contains(where: \.wasHalted) || unavailable.isDown(state) { cause += remedy }
    } else if taking.isEmpty, let first = asking.first, !budget.permits(stopping: first.id, maxParallel: limit) {
      cause = " for the missing instances; `serai job promote -templates \(first.jobKey.asCommandTarget)` does not wait"
    }
    return ("rolling out \(changes.summary): \(taking.count) restarting, \(asking.count) waiting\(cause)", nil)
  }
}

extension StoredAllocation {
  /// Whether it holds changes of templates back, and has not been told to take them.
  var asksForTemplateTurn: Bool { !isTerminal && templates.request != 0 && !hasTemplateTurn }

  /// Whether it runs with a value that it does not get healthy with.
  var isBrokenByTemplate: Bool { !isTerminal && condition.templates?.phase == .broken }

  /// Whether the leader has to look after its part in a template rollout.
  public var needsTemplateOrder: Bool { asksForTemplateTurn || hasWithdrawnFromHalt || hasOvercomeHalt }

  var templates: TemplateStatus { condition.templates ?? TemplateStatus() }

  fileprivate func order(_ verdict: TemplateOrder.Verdict) -> TemplateOrder {
    var order: TemplateOrder = TemplateOrder()
    (order.allocation, order.request, order.verdict, order.changes) = (
      id, templates.request, verdict, templates.waiting
    )
    return order
  }
}

extension TemplateOrders {
  /// Rule 4: stores whether an allocation's failure with these values will say anything about them.
  fileprivate mutating func note(_ values: [SourceChange], of allocation: StoredAllocation, isDown: Bool) {
    // The node forgets old failures, which keeps this list short too.
    let known = allocation.hasOnlyFailedUnasked ? allocation.templates.failed : allocation.valuesTriedWhileDown
    let earlier = known.filter { allocation.templates.failed.has($0) && !values.has($0) }

    var tried = ValuesTriedWhileDown()
    tried.allocation = allocation.id
    tried.changes = earlier + (isDown ? values.withoutBases : [])
    if tried.changes != allocation.valuesTriedWhileDown { triedWhileDown.append(tried) }
  }
}
