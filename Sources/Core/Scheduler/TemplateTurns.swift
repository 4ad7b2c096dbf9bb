import Codec
public import Model
public import State

/// Decides which allocations of a group may restart with changed templates. All that it needs is in their records.
public struct TemplateTurns {
  private let state: StateReader
  private let all: [StoredAllocation]
  private let limit: Int
  /// Those that hold changes back and have no turn, the one whose last turn is longest ago first.
  private let asking: [StoredAllocation]
  /// The changes that have broken an allocation, as orders to halt.
  private var halts: [TemplateOrder] = []

  init(_ group: TaskGroup, of job: Job, _ all: [StoredAllocation], _ state: StateReader) {
    (self.state, self.all) = (state, all)
    limit = job.rollingUpdate(of: group).map { $0.maxParallel ?? 1 } ?? .max
    asking = all.filter(\.asksForTemplateTurn).sorted {
      ($0.templateOrder?.index ?? 0, $0.nameIndex, $0.id) < ($1.templateOrder?.index ?? 0, $1.nameIndex, $1.id)
    }
    for allocation in all where !allocation.templates.failed.isEmpty {
      var halt: TemplateOrder = TemplateOrder()
      (halt.changes, halt.haltedBy, halt.reason) = (
        allocation.templates.failed, allocation.id, allocation.templates.failure
      )
      halts.append(halt)
    }
    // A halt outlasts the record of the allocation that caused it, and what a restart of its host has made it forget.
    for case let order? in asking.map(\.templateOrder)
    where order.verdict == .halt && state.allocation(order.haltedBy)?.value.condition.templates == nil {
      if !halts.contains(where: { $0.changes == order.changes }) { halts.append(order) }
    }
  }

  /// One for each group of a job in which an allocation asks for a turn.
  public static func ofGroups(of key: JobKey, in state: StateReader) -> [TemplateTurns] {
    guard let job = state.job(key)?.spec.value else { return [] }
    let all: [StoredAllocation] = state.allocations(ofJob: key).map(\.value).filter {
      $0.job.value.createIndex == job.createIndex
    }
    return Dictionary(grouping: all, by: \.groupName).sorted { $0.key < $1.key }.compactMap { name, own in
      guard let first = own.first(where: \.asksForTemplateTurn), let group = job.group(named: name) ?? first.group
      else { return nil }
      return TemplateTurns(group, of: job, own, state)
    }
  }

  /// The orders that let all changes through at once.
  public var promotion: [TemplateOrder] { asking.map { $0.order(.force) } }

  /// Adds what is to be ordered now.
  public func decide(into entry: inout TemplateOrders) {
    var promoted: [SourceChange] = []
    for case let order? in all.map(\.templateOrder) where order.verdict == .force {
      promoted += order.changes.filter { !promoted.has($0) }
    }
    var candidates: [StoredAllocation] = []
    for allocation in asking {
      if allocation.templates.waiting.allSatisfy(promoted.has) {
        entry.orders.append(allocation.order(.force))
      } else if let halt = halt(of: allocation) {
        var order: TemplateOrder = allocation.order(.halt)
        (order.haltedBy, order.reason) = (halt.haltedBy, halt.reason)
        if allocation.templateOrder?.verdict != .halt || allocation.templateOrder?.request != order.request {
          entry.orders.append(order)
        }
      } else if isHeardOf(allocation) {
        candidates.append(allocation)
      }
    }
    if candidates.isEmpty { return }
    var free: Int = limit - busy.count
    if candidates.contains(where: { $0.templateOrder?.verdict == .halt }) {
      entry.rescheduling.allocations += all.filter(isUnreplaced).map(\.id)
    }
    for allocation in candidates {
      // One that does not serve has nothing to lose.
      let costsTurn: Bool = serves(allocation)
      if free > 0 || !costsTurn {
        entry.orders.append(allocation.order(.take))
        if costsTurn { free -= 1 }
      } else if allocation.templateOrder?.verdict == .halt {
        entry.orders.append(allocation.order(.wait))
      }
    }
  }

  /// Nil unless every change that the allocation holds back has broken one.
  private func halt(of allocation: StoredAllocation) -> TemplateOrder? {
    let waiting: [SourceChange] = allocation.templates.waiting
    guard waiting.allSatisfy({ change in halts.contains { $0.changes.has(change) } }) else { return nil }
    return halts.first { waiting.contains(where: $0.changes.has) }
  }

  /// Those that count against `max_parallel`. An allocation that is down for good holds nothing up, except after a halt: then
  /// the last value may be the cause, and the next must not take another one down.
  private var busy: [StoredAllocation] {
    let isResuming: Bool =
      asking.contains { $0.templateOrder?.verdict == .halt || $0.templateOrder?.verdict == .wait }
      || all.contains { $0.templates.phase == .broken || isUnreplaced($0) && !$0.templates.failed.isEmpty }
    return all.filter { allocation in
      if allocation.isTerminal { return isResuming && isUnreplaced(allocation) }
      guard isHeardOf(allocation) else { return false }
      if allocation.isStandby || allocation.hasTemplateTurn { return true }
      if allocation.asksForTemplateTurn { return !serves(allocation) }
      return isUnproven(allocation) || isResuming && !serves(allocation)
    }
  }

  private func isUnproven(_ allocation: StoredAllocation) -> Bool {
    guard allocation.deploymentStatus?.healthy == nil, allocation.deploymentStatus?.canary != true else { return false }
    if allocation.deploymentID.isNone { return allocation.job.value.type == .service }
    return state.deployment(allocation.deploymentID)?.value.isActive == true
      && allocation.group?.update?.healthCheck != "manual"
  }

  private func isUnreplaced(_ allocation: StoredAllocation) -> Bool {
    allocation.clientStatus == .failed && !allocation.isServerTerminal && !allocation.isStandby
      && allocation.nextAllocation.isNone
      && allocation.job.value.version == state.job(allocation.jobKey)?.spec.value.version
  }

  private func isHeardOf(_ allocation: StoredAllocation) -> Bool {
    allocation.clientStatus != .unknown && state.node(allocation.nodeID)?.value.status == .ready
  }

  private func serves(_ allocation: StoredAllocation) -> Bool {
    if allocation.templates.phase == .broken { return false }
    let health: AllocationHealth = AllocationHealth(allocation, state)
    let ignoresChecks: Bool = allocation.group?.update?.healthCheck == "task_states"
    return health.isRunning && (health.trouble?.kind != .fault || health.isOfCheck && ignoresChecks)
  }

  /// What a job's health says of the rollout; nil without one.
  var progress: (text: String, haltedBy: Identifier?)? {
    for allocation in asking {
      guard let halt = halt(of: allocation) else { continue }
      let text: String =
        "the rollout of \(allocation.templates.waiting.summary) is halted, because allocation "
        + "\(halt.haltedBy.description.prefix(8)) did not get healthy: \(halt.reason); set a new value, or run "
        + "`serai job promote -templates \(allocation.jobKey.id)`"
      return (text, halt.haltedBy)
    }
    if let broken = all.first(where: { !$0.isTerminal && [.broken, .reverting].contains($0.templates.phase) }) {
      return (
        "not healthy with the change of \(broken.templates.taken.summary): \(broken.templates.failure)", broken.id
      )
    }
    let taking: [StoredAllocation] = all.filter(\.hasTemplateTurn)
    guard let status = (asking + taking).first?.templates else { return nil }
    let changes: [SourceChange] = status.waiting.isEmpty ? status.taken : status.waiting
    let cause: String =
      (taking.isEmpty ? busy.first : nil).map { " for allocation \($0.id.description.prefix(8)) to get healthy" } ?? ""
    return ("rolling out \(changes.summary): \(taking.count) restarting, \(asking.count) waiting\(cause)", nil)
  }
}

extension StoredAllocation {
  /// Whether it holds changes of templates back, and has not been told to take them.
  public var asksForTemplateTurn: Bool { !isTerminal && templates.request != 0 && !hasTemplateTurn }

  fileprivate var templates: TemplateStatus { condition.templates ?? TemplateStatus() }

  fileprivate func order(_ verdict: TemplateOrder.Verdict) -> TemplateOrder {
    var order: TemplateOrder = TemplateOrder()
    (order.allocation, order.request, order.verdict, order.changes) = (
      id, templates.request, verdict, templates.waiting
    )
    return order
  }
}
