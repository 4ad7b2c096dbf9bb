package import Codec
package import Model

/// An allocation's part in template rollouts, pure: when it takes the changes that it holds back, and what follows from its
/// health after that.
package struct TemplateTurn: Record {
  /// What the decision to take changes depends on.
  package struct Situation: Sendable {
    /// The servers' last order.
    package var order: TemplateOrder?
    /// False if the servers, or the group, do not roll templates out.
    package var takesTurns: Bool = true
    /// The servers have been away for longer than it waits.
    package var isAlone: Bool = false
    /// No other allocation of its group waits for it.
    package var isSingle: Bool = false
    /// Its tasks run and its checks pass.
    package var works: Bool = true
    /// A task has used up its restarts.
    package var hasFailedTask: Bool = false
    /// See `HeldValueWatch`.
    package var hasStoppedWorking: Bool = false
    /// Why a task is being set up anyway.
    package var restart: Restart?

    package init() {}
  }

  package enum Restart: Sendable { case afterFailure, byUser }

  /// What the servers are told.
  package private(set) var status: TemplateStatus = TemplateStatus()
  /// When the splay is over, on the steady clock.
  package private(set) var askAt: Timestamp = .zeroValue
  private var lastRequest: UInt64 = 0
  /// It runs the values from before `status.taken`.
  private var hasReverted: Bool = false
  /// The halted changes that it has started without. It knows of them before it gets an order.
  private var avoided: [SourceChange] = []
  /// Its present turn is with a halted change. It returns from that also without `auto_revert`.
  package private(set) var isRetry: Bool = false

  /// The values that it has left for newer ones before it got healthy. If the turn fails, replacements must not get these either.
  private var superseded: [SourceChange] = []

  private static let rememberedFailures: Int = 64

  package init() {}

  /// After a reboot, which leaves no values to hold. What has broken the allocation stays halted.
  package init(afterFailing changes: [SourceChange], because reason: String) {
    status.failed = changes
    status.failure = reason
  }

  package mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Status", &status)
    v.field(2, "AskAt", &askAt)
    v.field(3, "LastRequest", &lastRequest)
    v.field(4, "HasReverted", &hasReverted)
    v.field(5, "Avoided", &avoided)
    v.field(6, "IsRetry", &isRetry)
    v.field(7, "Superseded", &superseded)
  }

  /// A task starts with the values from before these changes, which have halted the rollout.
  package mutating func avoid(_ changes: [SourceChange]) { avoided += changes.filter { !avoided.has($0) } }

  /// Whether all that it holds back has broken an allocation.
  package func isHalted(by order: TemplateOrder?) -> Bool {
    let ordered: [SourceChange] = order.flatMap { $0.verdict == .halt ? $0.changes : nil } ?? []
    return !status.waiting.isEmpty && status.waiting.allSatisfy((status.failed + avoided + ordered).has)
  }

  /// Sets all changes that are held back now. An order about other changes does not count for these.
  package mutating func hold(_ changes: [SourceChange], splay: Nanoseconds, now: Moment) {
    let changes: [SourceChange] = changes.map(basedOnWorkingValue)
    guard changes.withoutBases != status.waiting.withoutBases else { return status.waiting = changes }

    if status.waiting.isEmpty {
      askAt = now.steady + (changes.allSatisfy((status.failed + avoided).has) ? .zero : splay)
    }
    (status.waiting, status.request) = (changes, 0)
  }

  /// The changes that it runs with, and has not been healthy with.
  private var unproven: [SourceChange] { status.phase == .idle || hasReverted ? [] : status.taken }

  private func basedOnWorkingValue(_ change: SourceChange) -> SourceChange {
    guard let tried = unproven.first(where: { $0.source == change.source }) else { return change }

    var based: SourceChange = change
    based.base = tried.base
    return based
  }

  /// Whether the allocation restarts with the changes now. If its phase is `trying` then, its health is to be watched.
  package mutating func takes(in situation: Situation, now: Moment) -> Bool {

    // A failed allocation would never run with the changes, and they would be blamed for its failure.
    if status.waiting.isEmpty || situation.hasFailedTask { return false }
    if status.request == 0, now.steady >= askAt || situation.restart != nil {
      // By the clock, so that it differs from those before a restart of the host.
      lastRequest = max(lastRequest + 1, UInt64(clamping: now.wall.nanoseconds / 1_000))
      status.request = lastRequest
    }
    let hasAsked: Bool = status.request != 0
    let verdict: TemplateOrder.Verdict? = situation.order.flatMap { $0.request == status.request ? $0.verdict : nil }
    if verdict == .force || !situation.takesTurns && hasAsked { return take(.idle) }
    if verdict == .take { return take(.trying) }
    if isHalted(by: situation.order) {
      // A password may have been rotated since the halt. What no longer works has nothing to lose by trying again.
      return situation.hasStoppedWorking && status.phase != .trying && take(.trying, isRetry: true)
    }
    if situation.restart == .byUser || situation.restart != nil && (situation.isSingle || status.phase == .broken) {
      return take(.trying)
    }
    // Nobody gains if it finishes its turn first.
    let cutsTurnShort: Bool = hasAsked && (situation.isSingle || !situation.works)
    switch status.phase {
    // Its tasks notice the same change one after the other.
    case .trying:
      return (status.waiting.allSatisfy(status.taken.has) || cutsTurnShort) && take(.trying)
    case .reverting: return cutsTurnShort && take(.trying)
    case .idle, .broken: return situation.isAlone && take(.trying)
    }
  }

  private mutating func take(_ phase: TemplateStatus.Phase, isRetry: Bool = false) -> Bool {
    self.isRetry = isRetry
    avoided = []

    let changes: [SourceChange] = status.waiting
    let unproven: [SourceChange] = unproven
    status.taken = unproven.filter { old in !changes.contains { $0.source == old.source } } + changes
    let tried: [SourceChange] = status.phase == .trying ? superseded + unproven : []
    superseded = tried.filter { !status.taken.has($0) }.suffix(Self.rememberedFailures)
    if phase == .idle { status.failed.removeAll(where: changes.has) }
    (status.phase, status.waiting, status.request, hasReverted) = (phase, [], 0, false)
    return true
  }

  /// It has been healthy for `min_healthy_time`.
  package mutating func becameHealthy() {
    if !hasReverted { status.failed.removeAll(where: status.taken.has) }
    status.phase = .idle
  }

  /// A task has failed, or `healthy_deadline` is over.
  /// - Parameter works: its tasks run and its checks pass, although not for long enough.
  /// - Returns: whether it goes back to the values before.
  package mutating func becameUnhealthy(_ reason: String, canRevert: Bool, works: Bool = false) -> Bool {
    guard status.phase == .trying else {
      if status.phase == .reverting { status.phase = .broken }
      return false
    }
    let earlier: [SourceChange] =
      status.failed.filter { !status.taken.has($0) } + superseded.filter { !status.failed.has($0) }
    (status.failed, status.failure) = (earlier.suffix(Self.rememberedFailures) + status.taken, reason)

    // The values before a retry had stopped working, so going back would only take a serving instance down.
    hasReverted = canRevert && !(isRetry && works)
    status.phase = hasReverted ? .reverting : .broken
    return hasReverted
  }
}
