internal import Linux

/// Runs what blocks or computes for long on a thread of its own.
func offCooperativePool<Value: Sendable>(_ work: @escaping @Sendable () throws -> Value) async throws -> Value {
  try await withCheckedThrowingContinuation { continuation in
    do {
      // The scheduler needs as large a stack as it has on the server core.
      try DetachedThread.start(named: "autoscaler", stackBytes: 8 << 20) {
        continuation.resume(with: Result(catching: work))
      }
    } catch {
      continuation.resume(throwing: error)
    }
  }
}
