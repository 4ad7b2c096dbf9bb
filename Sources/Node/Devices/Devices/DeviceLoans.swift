internal import Async
internal import Locks

/// Which devices of the node are held by one task alone, and which are lent to tasks that the scheduler has given none.
///
/// The scheduler does not know of loans, so a holder may come at any time. Its borrowers then end, and it waits for that.
public final class DeviceLoans: Sendable {
  /// Device ids, by task.
  private struct Ledger {
    var held: [String: [String]] = [:]
    var lent: [String: [String]] = [:]

    func isHeld(_ id: String) -> Bool { held.values.contains { $0.contains(id) } }
  }

  private let ledger: Mutex<Ledger> = Mutex(Ledger())
  private let changed: Signal = Signal()

  /// No devices are held or lent.
  public init() {}

  /// Records that a task has devices to itself; none to release them.
  public func hold(_ ids: [String], for task: String) {
    ledger.withLock { $0.held[task] = ids.isEmpty ? nil : ids }
    changed.notify()
  }

  /// Lends those of the devices that nobody holds.
  public func lend(_ ids: [String], to task: String) -> [String] {
    ledger.withLock { ledger in
      let free: [String] = ids.filter { !ledger.isHeld($0) }
      ledger.lent[task] = free.isEmpty ? nil : free
      return free
    }
  }

  /// Records what a task has borrowed, held or not; none when it has ended.
  public func record(loan ids: [String], of task: String) {
    ledger.withLock { $0.lent[task] = ids.isEmpty ? nil : ids }
    changed.notify()
  }

  func isLent(_ id: String) -> Bool { ledger.withLock { $0.lent.values.joined().contains(id) } }

  /// Waits until none of a holder's devices is lent. False if the wait is cancelled.
  public func waitForBorrowers(of task: String) async -> Bool {
    await wait { ledger in !ledger.lent.values.joined().contains { ledger.held[task]?.contains($0) == true } }
  }

  /// Waits until somebody holds one of a borrower's devices. False if the wait is cancelled.
  public func waitForRecall(from task: String) async -> Bool {
    await wait { ledger in ledger.lent[task]?.contains(where: ledger.isHeld) == true }
  }

  private func wait(until condition: (Ledger) -> Bool) async -> Bool {
    await changed.wait { ledger.withLock { condition($0) } }
  }
}
