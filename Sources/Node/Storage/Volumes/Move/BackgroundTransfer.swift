internal import Async
internal import Locks
internal import Transfer
internal import Workload

/// A transfer that outlasts the calls that ask for it, and a change of leader.
final class BackgroundTransfer<Request: Equatable & Sendable, Value: Sendable>: Sendable {
  /// By it a repeated call is told from a new one.
  let request: Request
  private let result: Mutex<Result<Value, ClientError>?> = .init(nil)
  private let ended: Signal = .init()
  private let task: Mutex<Task<Void, Never>?> = .init(nil)

  /// - Parameter work: runs inside `transferring`.
  init(_ request: Request, _ work: @escaping @Sendable () async throws -> Value) {
    self.request = request

    let started: Task<Void, Never> = Task {
      let outcome: Result<Value, ClientError>
      do throws(ClientError) { outcome = .success(try await transferring(work)) } catch { outcome = .failure(error) }
      self.result.withLock { $0 = outcome }
      self.ended.notify()
    }
    task.withLock { $0 = started }
  }

  var isRunning: Bool { result.withLock { $0 == nil } }

  /// Nil while it is still running.
  func outcome(within limit: Duration) async -> Result<Value, ClientError>? {
    await ended.wait(for: limit) { !isRunning }
    return result.withLock { $0 }
  }

  /// Returns when it writes no more.
  func stop() async {
    let running: Task<Void, Never>? = task.withLock { $0 }
    running?.cancel()
    await running?.value
  }
}
