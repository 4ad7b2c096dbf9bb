internal import Locks

/// Lets a bounded number of tasks work at once. Those that wait take turns by namespace, and within one by job, so a job with
/// many allocations delays another by one turn, not by all of its own.
final class FairTurns: Sendable {
  struct Owner: Sendable {
    let namespace: String
    let job: String
  }

  /// Values that wait under keys. A key goes to the end of the line when it has been served.
  private struct Line<Value> {
    var entries: [(key: String, value: Value)] = []

    mutating func change(_ key: String, from empty: Value, _ edit: (inout Value) -> Void) {
      if !entries.contains(where: { $0.key == key }) { entries.append((key, empty)) }
      for index in entries.indices where entries[index].key == key { edit(&entries[index].value) }
    }

    /// - Parameter take: takes something from the first key's value, and says whether more is left.
    mutating func serve<Taken>(_ take: (inout Value) -> (taken: Taken?, hasMore: Bool)) -> Taken? {
      guard !entries.isEmpty else { return nil }
      var first: (key: String, value: Value) = entries.removeFirst()
      let (taken, hasMore): (Taken?, Bool) = take(&first.value)
      if hasMore { entries.append(first) }
      return taken
    }
  }

  private struct State {
    var free: Int
    var lastTicket: UInt64 = 0
    /// Tickets by namespace and job. Those of cancelled tasks are skipped.
    var line: Line<Line<[UInt64]>> = Line()
    var waiting: [UInt64: CheckedContinuation<Bool, Never>] = [:]

    mutating func nextTicket() -> UInt64? {
      line.serve { jobs in
        let ticket: UInt64? = jobs.serve { tickets in (tickets.removeFirst(), !tickets.isEmpty) }
        return (ticket, !jobs.entries.isEmpty)
      }
    }
  }

  private let state: Mutex<State>

  init(atOnce: Int) { state = Mutex(State(free: atOnce)) }

  /// How many tasks wait.
  var waitingCount: Int { state.withLock { $0.waiting.count } }

  /// Runs `work` in its turn. Nil if the task is cancelled while it waits.
  func take<Value>(for owner: Owner, _ work: () async -> Value) async -> Value? {
    guard await waitForTurn(of: owner) else { return nil }
    defer { passOn() }
    return await work()
  }

  private func waitForTurn(of owner: Owner) async -> Bool {
    let ticket: UInt64 = state.withLock { state in
      state.lastTicket += 1
      return state.lastTicket
    }
    return await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let answer: Bool? = state.withLock { state in
          if Task.isCancelled { return false }
          guard state.free == 0 else {
            state.free -= 1
            return true
          }
          state.waiting[ticket] = continuation
          state.line.change(owner.namespace, from: Line()) { $0.change(owner.job, from: []) { $0.append(ticket) } }
          return nil
        }
        if let answer { continuation.resume(returning: answer) }
      }
    } onCancel: {
      state.withLock { $0.waiting.removeValue(forKey: ticket) }?.resume(returning: false)
    }
  }

  private func passOn() {
    let next: CheckedContinuation<Bool, Never>? = state.withLock { state in
      while let ticket = state.nextTicket() {
        if let waiter = state.waiting.removeValue(forKey: ticket) { return waiter }
      }
      state.free += 1
      return nil
    }
    next?.resume(returning: true)
  }
}
