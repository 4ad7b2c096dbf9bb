internal import Async
internal import Linux
internal import Transport
package import Workload

/// Runs a transfer, with its child tasks, off the cooperative pool, so that it may both block on files and await a stream.
/// - Throws: `.notFound` if the peer lacks the data, `.invalid` if repeating cannot help, and another kind if it can.
package func transferring<Value: Sendable>(_ body: @Sendable () async throws -> Value) async throws(ClientError)
  -> Value
{
  do {
    return try await withTaskExecutorPreference(TransferThreads.shared) { try await body() }
  } catch {
    throw classified(error)
  }
}

private func classified(_ error: any Error) -> ClientError {
  switch error {
  case let error as ClientError: error
  case let error as RPCError where error.code == .notFound: ClientError(.notFound, error.message)
  case let error as RPCError: ClientError(error.code == .invalid ? .invalid : .system, error.message)
  case let error as SystemError where Errno.lasting.contains(error.errno): ClientError(.invalid, "\(error)")
  default: ClientError(.system, "\(error)")
  }
}

private final class TransferThreads: TaskExecutor {
  static let shared: TransferThreads = .init()

  private let pool: BlockingPool = .init(named: "transfer", threads: 64)

  func enqueue(_ job: consuming ExecutorJob) {
    let job: UnownedJob = .init(job)
    pool.submit { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
  }
}
