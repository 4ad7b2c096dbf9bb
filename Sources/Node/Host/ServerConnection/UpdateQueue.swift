internal import Async
package import Codec
internal import Locks
package import Model

/// What the servers have to be told about allocations, the latest word on each. What somebody may be waiting for goes out at
/// once, with all that waits; mere events wait a moment for company.
package final class UpdateQueue: Sendable {
  private struct State {
    var waiting: [Identifier: AllocationClientUpdate] = [:]
    /// In order of their first change.
    var order: [Identifier] = []
    /// Of which the servers have not confirmed the latest word: it waits or is on its way.
    var unconfirmed: Set<Identifier> = []
    /// What waits is to go now.
    var isDue = false
    /// It will be, in a moment.
    var isTimed = false

    var isClosed = false
    var numbering: ReportNumbering = .init(epoch: 0)
  }

  private let state = Mutex(State())
  private let becomingDue: Signal = Signal()
  /// How long events wait.
  private let batchInterval: Duration

  package init(batchInterval: Duration = .milliseconds(50)) { self.batchInterval = batchInterval }

  /// Replaces what waits for the same allocation.
  package func put(_ update: AllocationClientUpdate, atOnce: Bool = true) {
    let startsTimer: Bool = state.withLock { state in
      if state.waiting.updateValue(update, forKey: update.id) == nil { state.order.append(update.id) }
      state.unconfirmed.insert(update.id)
      if atOnce { state.isDue = true }
      if state.isDue || state.isTimed { return false }
      state.isTimed = true
      return true
    }
    if atOnce { becomingDue.notify() }
    guard startsTimer else { return }
    Task { [weak self, batchInterval] in
      await sleep(for: batchInterval)
      self?.state.withLock { ($0.isTimed, $0.isDue) = (false, !$0.order.isEmpty) }
      self?.becomingDue.notify()
    }
  }

  /// Takes back what could not be sent, unless something newer waits.
  func putBack(_ updates: [AllocationClientUpdate]) {
    state.withLock { state in
      for update in updates where state.waiting[update.id] == nil {
        state.waiting[update.id] = update
        state.order.append(update.id)
      }
      state.isDue = true
    }
  }

  /// Sets the epoch of this agent's reports, before the first is sent.
  package func begin(epoch: UInt32) { state.withLock { $0.numbering = ReportNumbering(epoch: epoch) } }

  /// What was taken, as it is to be sent.
  func numbered(_ updates: [AllocationClientUpdate]) -> [AllocationClientUpdate] {
    state.withLock { state in updates.map { state.numbering.numbered($0) } }
  }

  /// Takes back what the servers ignored for an earlier agent's higher number. It goes out again with a number above that.
  func putBack(_ updates: [AllocationClientUpdate], supersededBy sequence: UInt64) {
    state.withLock { $0.numbering.advance(past: sequence) }
    putBack(updates)
  }

  /// The servers have these.
  func confirm(_ updates: [AllocationClientUpdate]) {
    state.withLock { state in
      for update in updates where state.waiting[update.id] == nil { state.unconfirmed.remove(update.id) }
    }
  }

  /// Whether the servers know all that this client has to say of an allocation.
  package func isConfirmed(_ id: Identifier) -> Bool { state.withLock { !$0.unconfirmed.contains(id) } }

  /// Everything that waits, at most `limit` allocations; waits until there is something due. Nil when the queue is closed.
  /// One taker at a time.
  package func take(limit: Int = 1000) async -> [AllocationClientUpdate]? {
    while true {
      let taken = state.withLock { state -> [AllocationClientUpdate]? in
        if state.isClosed { return nil }
        if !state.isDue { return [] }
        let ids = state.order.prefix(limit)
        state.order.removeFirst(ids.count)
        state.isDue = !state.order.isEmpty
        return ids.compactMap { state.waiting.removeValue(forKey: $0) }
      }
      guard let taken else { return nil }
      if !taken.isEmpty { return taken }
      guard await becomingDue.wait(until: { state.withLock { $0.isClosed || $0.isDue } }) else { return nil }
    }
  }

  /// Ends the taker.
  package func close() {
    state.withLock { $0.isClosed = true }
    becomingDue.notify()
  }

  package var isEmpty: Bool { state.withLock { $0.order.isEmpty } }
}
