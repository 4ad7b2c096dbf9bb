public import Linux

extension DetachedThread {
  /// Runs `body` at once on a new thread that ends with it. This is for what no `BlockingPool` can serve: calls that wait for
  /// each other, which a queue would deadlock, and calls that change their thread's namespaces or ids.
  /// - Throws: what `body` throws, or a `SystemError` if no thread can be started.
  public static func run<Value: Sendable>(
    named name: String, stackBytes: Int = 2 << 20, _ body: @escaping @Sendable () throws -> Value
  ) async throws -> Value {
    try await withCheckedThrowingContinuation { continuation in
      do {
        try start(named: name, stackBytes: stackBytes) { continuation.resume(with: Result(catching: body)) }
      } catch {
        continuation.resume(throwing: error)
      }
    }
  }
}
