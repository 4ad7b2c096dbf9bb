public import Codec
public import Model
import Reconciler
public import State

/// What nodes, operators and views are told about the rollout of template values. The reconciler decides it.
public enum TemplateRollouts {
  /// The values that a task of a group should not start with, the newest first.
  public static func changesToAvoid(inGroup name: String, of key: JobKey, in state: StateReader) -> [SourceChange] {
    let values = state.records(of: name, in: key)?.rollout.values ?? []
    return values.reversed().filter { $0.status == .halted }.map(\.candidate)
  }

  /// The versions of variables that a task on this node should start with, whatever their newest values are: those that the group
  /// holds on to until an allocation is healthy with a newer one. So a new value reaches every allocation in a turn, where it can
  /// halt the rollout.
  public static func heldVersions(inGroup name: String, of key: JobKey, on node: Identifier, in state: StateReader)
    -> [VariableRevision]
  {
    guard let records = state.records(of: name, in: key) else { return [] }
    let named = records.instances.flatMap(\.value.value.allocations).compactMap { state.allocation($0)?.value }
    let live = named.filter { !$0.isTerminal }
    guard let starting = live.filter({ $0.nodeID == node }).max(by: { $0.createIndex < $1.createIndex }) else {
      return []
    }

    // A new version of the job may need the new values.
    let holders = live.filter { $0.runs(starting.job.value) || starting.deploymentStatus?.healthy != nil }
    let held = holders.flatMap { $0.heldChanges + ($0.templates.phase == .trying ? $0.templates.taken : []) }
    if held.isEmpty { return [] }

    let settled = live.filter {
      $0.templates.phase == .idle && Availability(of: $0, ignoresChecks: false, state).isAvailable
    }
    var versions: [VariableRevision] = []
    for change in held where records.rollout.values.record(of: change, .promoted) == nil {
      guard let base = change.base, !versions.contains(base) else { continue }
      let isProven = settled.contains {
        $0.id != starting.id && !$0.heldChanges.contains { $0.source == change.source }
      }
      if !isProven { versions.append(base) }
    }
    return versions.sorted { $0.modifyIndex > $1.modifyIndex }
  }

  /// The orders that let all changes of a job's templates through at once.
  public static func promotion(of key: JobKey, in state: StateReader) -> [TemplateOrder] {
    state.allocations(ofJob: key).map(\.value).filter(\.asksForTemplateTurn).map { $0.order(.force) }
  }

  /// What a job's health says of a group's rollout; nil without one.
  /// - Parameter all: the group's allocations.
  package static func progress(inGroup name: String, of key: JobKey, _ all: [StoredAllocation], _ state: StateReader)
    -> (text: String, haltedBy: Identifier?)?
  {
    guard let records = state.records(of: name, in: key) else { return nil }

    // A disconnected allocation's last report would stand for as long as its node is away.
    let heard = all.filter { !$0.isTerminal && $0.clientStatus != .unknown }.sorted { $0.nameIndex < $1.nameIndex }
    let asking = heard.filter(\.asksForTemplateTurn)
    let promote = "`serai job promote -templates \(key.asCommandTarget)`"
    let remedy = asking.isEmpty ? "" : "; set a new value, or restart all with this one by \(promote)"
    func halted(_ changes: [SourceChange], by id: Identifier, _ reason: String) -> (String, Identifier) {
      let text = "the rollout of \(changes.summary) is halted, because allocation \(id.description.prefix(8))"
      return ("\(text) did not get healthy: \(reason)\(remedy)", id)
    }

    for allocation in asking {
      guard let halt = records.rollout.values.halt(of: allocation.templates.waiting) else { continue }
      return halted(allocation.templates.waiting, by: halt.haltedBy, halt.reason)
    }
    for broken in heard where [.broken, .reverting].contains(broken.templates.phase) {
      guard broken.templates.taken.contains(where: { records.rollout.values.record(of: $0, .halted) != nil }) else {
        continue
      }
      return halted(broken.templates.taken, by: broken.id, broken.templates.failure)
    }

    let taking = heard.filter(\.hasTemplateTurn)
    guard let status = (asking + taking).first?.templates else { return nil }

    var cause = ""
    if taking.isEmpty, let budget = state.budget(of: name, in: key) {
      if let unavailable = budget.unavailable?.value {
        cause = " for allocation \(unavailable.id.description.prefix(8)) to get healthy"
        let isDown = budget[.failing] > 0
        if isDown, unavailable.job.value.runsOnEveryNode {
          cause += "; if the fault is its node's, drain \"\(unavailable.nodeName)\""
        }
        if isDown || asking.contains(where: \.wasHalted) { cause += remedy }
      } else if budget[.down] + budget[.unplaced] > 0 {
        cause = " for the missing instances; \(promote) does not wait"
      }
    }

    let changes = status.waiting.isEmpty ? status.taken : status.waiting
    return ("rolling out \(changes.summary): \(taking.count) restarting, \(asking.count) waiting\(cause)", nil)
  }
}

extension StoredAllocation {
  /// It has had no turn since a halt.
  fileprivate var wasHalted: Bool {
    templateOrder.map { $0.request != 0 && ($0.verdict == .halt || $0.verdict == .wait) } ?? false
  }

  /// What it holds back. After a reboot only its order tells.
  fileprivate var heldChanges: [SourceChange] { templates.waiting + (wasHalted ? templateOrder?.changes ?? [] : []) }
}
