package import Codec
public import Model
public import State

/// Decides which allocations of a group may restart with changed templates. All that it needs is in their records.
public struct TemplateTurns {
  private let state: StateReader
  private let all: [StoredAllocation]
  private let limit: Int
  private let count: Int
  private let isDeploying: Bool
  private let lacksRoom: Bool
  /// Those that hold changes back and have no turn, the one whose last turn is longest ago first.
  private let asking: [StoredAllocation]
  /// The changes that have broken an allocation, as orders to halt.
  private var halts: [TemplateOrder] = []

  package init(_ group: TaskGroup, of job: Job, _ all: [StoredAllocation], _ state: StateReader) {
    (self.state, self.all, count) = (state, all, group.count ?? 1)
    limit = job.rollingUpdate(of: group).map { $0.maxParallel ?? 1 } ?? .max
    let key: JobKey = JobKey(job.namespace ?? "default", job.id)
    isDeploying = state.latestDeployment(ofJob: key)?.value.status == .running
    lacksRoom = state.job(key)?.queued[group.name] ?? 0 > 0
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
      guard let first = own.first(where: \.needsTemplateOrder), let group = job.group(named: name) ?? first.group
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
        if !allocation.isInTemplateHalt {
          entry.orders.append(order)
        }
      } else if isHeardOf(allocation) {
        candidates.append(allocation)
      }
    }
    // The old value may be back, so that nothing is left to roll out.
    let withdrawn: [StoredAllocation] = all.filter(\.hasWithdrawnFromHalt)
    entry.orders += withdrawn.map { $0.order(.wait) }
    if !withdrawn.isEmpty || candidates.contains(where: \.hasNewValueSinceHalt) {
      entry.rescheduling.allocations += unreplaced.map(\.id)
    }
    if candidates.isEmpty { return }
    var (free, freeForDown): (Int, Int) = (limit - busy.count, limit - all.count(where: \.hasTemplateTurn))
    // One that is unproven may not serve although it seems to.
    for allocation in candidates.filter(isUnproven) + candidates.filter({ !isUnproven($0) }) {
      // One that does not serve takes nothing away. But it may be down only for a moment, so few get a value that is unproven.
      let isServing: Bool = serves(allocation)
      if isServing
        ? free > 0 : freeForDown > 0 || allocation.templates.phase == .broken || isProven(allocation.templates.waiting)
      {
        entry.orders.append(allocation.order(.take))
        (free, freeForDown) = (isServing ? free - 1 : free, freeForDown - 1)
      } else if allocation.wasHalted, allocation.hasNewValueSinceHalt || allocation.isInTemplateHalt {
        entry.orders.append(allocation.order(.wait))
      }
    }
  }

  private func isProven(_ changes: [SourceChange]) -> Bool {
    all.lazy.map(\.templates).contains { status in
      status.phase == .idle && changes.allSatisfy { status.taken.has($0) && !status.failed.has($0) }
    }
  }

  /// Nil unless every change that the allocation holds back has broken one.
  private func halt(of allocation: StoredAllocation) -> TemplateOrder? {
    let waiting: [SourceChange] = allocation.templates.waiting
    guard waiting.allSatisfy({ change in halts.contains { $0.changes.has(change) } }) else { return nil }
    return halts.first { waiting.contains(where: $0.changes.has) }
  }

  /// Those that count against `max_parallel`. An allocation that is down for good holds nothing up, except in a running deployment
  /// and after a halt: then the last value may be the cause, and the next must not take another one down.
  private var busy: [StoredAllocation] {
    let missing: Set<Identifier> = Set(unreplaced.map(\.id))
    let isResuming: Bool =
      asking.contains(where: \.wasHalted)
      || all.contains { $0.templates.phase == .broken || missing.contains($0.id) && !$0.templates.failed.isEmpty }
    return all.filter { allocation in
      let isDeployed: Bool =
        isDeploying && !allocation.deploymentID.isNone && allocation.deploymentStatus?.canary != true
      // What finds no room, or is of a failed deployment, would be waited for for ever.
      if allocation.isTerminal {
        return (isDeployed || isResuming) && !lacksRoom && missing.contains(allocation.id)
          && state.deployment(allocation.deploymentID)?.value.status != .failed
      }
      guard isHeardOf(allocation) else { return false }
      if allocation.isStandby || allocation.hasTemplateTurn { return true }
      if allocation.asksForTemplateTurn { return !serves(allocation) }
      return isUnproven(allocation) || (isDeployed || isResuming) && !serves(allocation)
    }
  }

  private func isUnproven(_ allocation: StoredAllocation) -> Bool {
    guard allocation.deploymentStatus?.healthy == nil, allocation.deploymentStatus?.canary != true else { return false }
    if allocation.deploymentID.isNone { return allocation.job.value.type == .service }
    return allocation.group?.update?.healthCheck != "manual"
  }

  /// The failed allocations whose place is still empty.
  private var unreplaced: [StoredAllocation] {
    var seen: Set<String> = []
    return all.filter { !$0.isStandby }.sorted {
      ($0.isTerminal ? 0 : 1, $0.createIndex) > ($1.isTerminal ? 0 : 1, $1.createIndex)
    }.filter {
      seen.insert($0.job.value.runsOnEveryNode ? "\($0.nodeID)" : "\($0.nameIndex)").inserted
        && $0.clientStatus == .failed && !$0.isServerTerminal && $0.nameIndex < count
    }
  }

  private func isHeardOf(_ allocation: StoredAllocation) -> Bool {
    allocation.contact(in: state) == .heard
  }

  private func serves(_ allocation: StoredAllocation) -> Bool {
    if allocation.templates.phase == .broken { return false }
    let health: AllocationHealth = AllocationHealth(allocation, state)
    let ignoresChecks: Bool = allocation.group?.update?.healthCheck == "task_states"
    return health.isRunning && (health.problem?.severity != .fault || health.isOfCheck && ignoresChecks)
  }

  /// What a job's health says of the rollout; nil without one.
  package var progress: (text: String, haltedBy: Identifier?)? {
    let remedy: String =
      asking.first.map {
        "; set a new value, or restart all with this one by `serai job promote -templates \($0.jobKey.id)`"
      } ?? ""
    func halted(_ changes: [SourceChange], by id: Identifier, _ reason: String) -> String {
      "the rollout of \(changes.summary) is halted, because allocation \(id.description.prefix(8)) did not get healthy: \(reason)\(remedy)"
    }
    for allocation in asking {
      if let halt = halt(of: allocation) {
        return (halted(allocation.templates.waiting, by: halt.haltedBy, halt.reason), halt.haltedBy)
      }
    }
    if let broken = all.first(where: { !$0.isTerminal && [.broken, .reverting].contains($0.templates.phase) }) {
      return (halted(broken.templates.taken, by: broken.id, broken.templates.failure), broken.id)
    }
    let taking: [StoredAllocation] = all.filter(\.hasTemplateTurn)
    guard let status = (asking + taking).first?.templates else { return nil }
    let changes: [SourceChange] = status.waiting.isEmpty ? status.taken : status.waiting
    let cause: String =
      (taking.isEmpty ? busy.first : nil).map {
        " for allocation \($0.id.description.prefix(8)) to get healthy"
          + (asking.contains(where: \.wasHalted) ? remedy : "")
      } ?? ""
    return ("rolling out \(changes.summary): \(taking.count) restarting, \(asking.count) waiting\(cause)", nil)
  }
}

extension StoredAllocation {
  /// Whether it holds changes of templates back, and has not been told to take them.
  fileprivate var asksForTemplateTurn: Bool { !isTerminal && templates.request != 0 && !hasTemplateTurn }

  /// Whether it holds back a value that has broken an allocation, and that its replacement would get.
  public var isInTemplateHalt: Bool {
    asksForTemplateTurn && templateOrder?.verdict == .halt && templateOrder?.request == templates.request
  }

  /// Whether it runs with a value that it does not get healthy with.
  var isBrokenByTemplate: Bool { !isTerminal && condition.templates?.phase == .broken }

  /// Whether the leader has to look after its part in a template rollout.
  public var needsTemplateOrder: Bool { asksForTemplateTurn || hasWithdrawnFromHalt }

  /// It has had no turn since a halt.
  fileprivate var wasHalted: Bool {
    templateOrder.map { $0.request != 0 && ($0.verdict == .halt || $0.verdict == .wait) } ?? false
  }
  fileprivate var hasNewValueSinceHalt: Bool { wasHalted && templateOrder?.request != templates.request }
  fileprivate var hasWithdrawnFromHalt: Bool { wasHalted && !isTerminal && templates.waiting.isEmpty }

  fileprivate var templates: TemplateStatus { condition.templates ?? TemplateStatus() }

  fileprivate func order(_ verdict: TemplateOrder.Verdict) -> TemplateOrder {
    var order: TemplateOrder = TemplateOrder()
    (order.allocation, order.request, order.verdict, order.changes) = (
      id, templates.request, verdict, templates.waiting
    )
    return order
  }
}
