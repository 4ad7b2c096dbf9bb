internal import Async

/// Runs blocking work that waits for no other thread, with its failure as an `ImageError`.
func blocking<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws(ImageError) -> Value {
  try await outcome { try await BlockingPool.shared.run(body) }.get()
}

/// The outcome of asynchronous work as a value, for child tasks and continuations.
func outcome<Value>(of body: () async throws -> Value) async -> Result<Value, ImageError> {
  do { return .success(try await body()) } catch { return .failure(ImageError(error)) }
}
