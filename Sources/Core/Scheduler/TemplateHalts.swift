public import Codec
public import Model
public import State

/// Which changes of templates have halted the rollout of a group: its stored `ValueRollout` records, brought up to date with what
/// its allocations report now.
///
/// A change is halted when an allocation did not get healthy with it. The halt ends when that allocation gets healthy after
/// all, or when another one has left the old value because it stopped working, and is healthy with the new one.
public struct TemplateHalts {
  /// The changes that an operator has let through.
  let promoted: [SourceChange]
  /// The orders that store the end of a halt. The report that ends it outlasts neither a reboot nor its allocation.
  let endings: [TemplateOrder]
  private let halts: [ValueRollout]

  /// - Parameter all: the allocations of the group.
  init(inGroup name: String, of key: JobKey, _ all: [StoredAllocation], _ state: StateReader) {
    let stored = (state.job(key)?.valueRollouts ?? []).filter { $0.group == name }
    promoted = stored.filter { $0.status == .promoted }.map(\.candidate)

    endings = all.filter(\.hasOvercomeHalt).compactMap(\.haltOrder).map { halt in
      var ending = halt
      ending.verdict = .wait
      ending.request = 0
      return ending
    }

    let failures = Self.blamedValues(among: all, state)
    var found: [ValueRollout] = []
    for allocation in all {
      for value in failures[allocation.id] ?? [] {
        let resumed = stored.first { $0.status == .resumed && [$0.candidate].has(value) }
        if resumed.map(allocation.hasHadTurn) ?? true { found.append(allocation.halt(of: value)) }
      }
    }

    // A stored halt outlasts the allocation that failed, but that allocation can take it back.
    found += stored.filter { halt in
      guard halt.status == .halted else { return false }
      guard let cause = state.allocation(halt.haltedBy)?.value else { return true }
      return !cause.isHealthy(with: [halt.candidate]) && !cause.blamelessValues.has(halt.candidate)
    }

    let overcome = endings.flatMap(\.changes)
    halts = found.filter { !overcome.has($0.candidate) }
  }

  /// Rule 4: returns, by allocation, the values that it has failed with and had not been down before.
  private static func blamedValues(among all: [StoredAllocation], _ state: StateReader) -> [Identifier: [SourceChange]]
  {
    // A short outage can take every allocation down. Handing a bad value to all of them would make that outage permanent, so
    // every failure counts until one of them serves again.
    lazy var servesSomewhere: Bool = all.contains { $0.hasTemplateTurn ? $0.isTakenByValue : $0.mayServe(state) }

    var blamed: [Identifier: [SourceChange]] = [:]
    for allocation in all where !allocation.templates.failed.isEmpty {
      blamed[allocation.id] = allocation.templates.failed.filter { value in
        !allocation.isTryingAgain(value) && !(allocation.blamelessValues.has(value) && servesSomewhere)
      }
    }
    return blamed
  }

  /// The values that a task of a group should not start with. What serving allocations report comes first.
  public static func changesToAvoid(inGroup name: String, of key: JobKey, in state: StateReader) -> [SourceChange] {
    let all: [StoredAllocation] = allocations(inGroup: name, of: key, in: state)

    // A failure from before `job stop` keeps nobody from the present value.
    let lastStop: UInt64 = state.job(key)?.lastStoppedVersion ?? 0
    let witnesses: [StoredAllocation] = all.filter { $0.job.value.version ?? 0 >= lastStop }.sorted {
      $0.createIndex > $1.createIndex
    }
    let serving: [StoredAllocation] = witnesses.filter { Availability(of: $0, ignoresChecks: false, state).serves }

    var known: [SourceChange] = []
    for allocation in serving + witnesses {
      let own: [SourceChange] = allocation.templates.failed + (allocation.haltOrder?.changes ?? [])
      for change in own where !known.contains(change) { known.append(change) }
    }
    for stored in state.job(key)?.valueRollouts ?? [] where stored.group == name && stored.status == .halted {
      if !known.has(stored.candidate) { known.append(stored.candidate) }
    }
    if known.isEmpty { return [] }

    let found = TemplateHalts(inGroup: name, of: key, all, state)
    return known.filter { found.isHalted($0) && !found.promoted.has($0) }
  }

  /// The versions of variables that a task on this node should start with, whatever their newest values are: those that the group
  /// holds on to until an allocation is healthy with a newer one. So a new value reaches every allocation in a turn, where it can
  /// halt the rollout.
  public static func heldVersions(inGroup name: String, of key: JobKey, on node: Identifier, in state: StateReader)
    -> [VariableRevision]
  {
    let live: [StoredAllocation] = allocations(inGroup: name, of: key, in: state).filter { !$0.isTerminal }
    guard let starting = live.filter({ $0.nodeID == node }).max(by: { $0.createIndex < $1.createIndex }) else {
      return []
    }

    // A new version of the job may need the new values.
    let holders: [StoredAllocation] = live.filter {
      $0.runs(starting.job.value) || starting.deploymentStatus?.healthy != nil
    }
    let held: [SourceChange] = holders.flatMap {
      $0.heldChanges + ($0.templates.phase == .trying ? $0.templates.taken : [])
    }
    if held.isEmpty { return [] }

    let settled: [StoredAllocation] = live.filter {
      $0.templates.phase == .idle && Availability(of: $0, ignoresChecks: false, state).isAvailable
    }
    let promoted: [SourceChange] = TemplateHalts(inGroup: name, of: key, live, state).promoted

    var versions: [VariableRevision] = []
    for change in held where !promoted.has(change) {
      guard let base = change.base, !versions.contains(base) else { continue }
      let isProven: Bool = settled.contains {
        $0.id != starting.id && !$0.heldChanges.contains { $0.source == change.source }
      }
      if !isProven { versions.append(base) }
    }
    return versions.sorted { $0.modifyIndex > $1.modifyIndex }
  }

  private static func allocations(inGroup name: String, of key: JobKey, in state: StateReader) -> [StoredAllocation] {
    guard let job = state.job(key)?.spec.value else { return [] }
    return state.allocations(ofJob: key).map(\.value).filter {
      $0.groupName == name && $0.job.value.createIndex == job.createIndex
    }
  }

  /// Nil unless every change that the allocation holds back is halted.
  func halt(of allocation: StoredAllocation) -> ValueRollout? {
    let waiting: [SourceChange] = allocation.templates.waiting
    guard waiting.allSatisfy(isHalted) else { return nil }
    return halts.first { waiting.has($0.candidate) }
  }

  private func isHalted(_ change: SourceChange) -> Bool { halts.contains { [$0.candidate].has(change) } }
}

extension StoredAllocation {
  /// Whether it holds back a value that has broken an allocation.
  public var isInTemplateHalt: Bool { asksForTemplateTurn && haltOrder?.request == templates.request }

  /// It has had no turn since a halt.
  var wasHalted: Bool {
    templateOrder.map { $0.request != 0 && ($0.verdict == .halt || $0.verdict == .wait) } ?? false
  }

  /// Whether it has failed with a value while it served, and others of its group have had no turn since a halt.
  func isCauseOfOpenHalt(_ state: StateReader) -> Bool {
    guard clientStatus == .failed, !templates.failed.allSatisfy(blamelessValues.has) else { return false }

    return state.allocations(ofJob: jobKey).lazy.map(\.value).contains {
      $0.groupName == groupName && !$0.isTerminal && $0.wasHalted
    }
  }

  /// What it holds back. After a reboot only its order tells.
  fileprivate var heldChanges: [SourceChange] { templates.waiting + (wasHalted ? templateOrder?.changes ?? [] : []) }

  var hasAskedSinceHalt: Bool { wasHalted && templateOrder?.request != templates.request }

  /// It says that nothing is left to roll out. After a reboot it says nothing at all, which is no withdrawal.
  var hasWithdrawnFromHalt: Bool {
    guard wasHalted, !isTerminal, let status = condition.templates, status.waiting.isEmpty else { return false }

    // Its node may try the value by itself also after the order has changed from halt to wait.
    let isTryingHaltedValue: Bool = status.phase != .idle && templateOrder?.changes.allSatisfy(status.taken.has) == true
    return !isTryingHaltedValue && !hasOvercomeHalt
  }

  fileprivate var haltOrder: TemplateOrder? { templateOrder.flatMap { $0.verdict == .halt ? $0 : nil } }

  /// It was told to hold a change back, took it because the old value stopped working, and got healthy.
  var hasOvercomeHalt: Bool { haltOrder.map { isHealthy(with: $0.changes) } ?? false }

  func isHealthy(with changes: [SourceChange]) -> Bool {
    let status: TemplateStatus = templates
    return status.phase == .idle && changes.allSatisfy { status.taken.has($0) && !status.failed.has($0) }
  }

  /// Whether its failure with a value came after that value's rollout was resumed.
  fileprivate func hasHadTurn(since resumed: ValueRollout) -> Bool {
    if createIndex > resumed.index { return true }
    guard let order = templateOrder, order.verdict == .take, order.index >= resumed.index else { return false }
    return order.changes.has(resumed.candidate) && templates.request != order.request && templates.phase != .trying
  }

  /// Whether it has had no order, and has never been available. Its node tries values by itself when a task keeps failing.
  var hasOnlyFailedUnasked: Bool { templateOrder == nil && (isOnTrial || deploymentStatus?.healthy == false) }

  /// Whether it has no verdict, and either waits for one or replaces an allocation that has failed.
  var isOnTrial: Bool { isUntried || deploymentStatus?.healthy == nil && rescheduleTracker != nil }

  /// The values that it got while it was down, and the newer ones for which its node has cut that turn short.
  var blamelessValues: [SourceChange] {
    if hasOnlyFailedUnasked { return templates.failed }

    guard let order = templateOrder, order.verdict == .take, order.changes.allSatisfy(valuesTriedWhileDown.has) else {
      return valuesTriedWhileDown
    }
    return valuesTriedWhileDown + templates.failed.drop { !order.changes.has($0) }
  }

  /// Whether it has recovered and got a new turn with a value. Its node reports the earlier failure until that turn is over.
  fileprivate func isTryingAgain(_ value: SourceChange) -> Bool {
    guard let order = templateOrder, order.verdict == .take, order.changes.has(value), isTakenByValue else {
      return false
    }
    return order.request == templates.request || templates.phase == .trying && templates.taken.has(value)
  }

  fileprivate func halt(of value: SourceChange) -> ValueRollout {
    var halt = ValueRollout()
    halt.candidate = value
    halt.haltedBy = id
    halt.reason = templates.failure
    return halt
  }
}
