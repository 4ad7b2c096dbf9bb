internal import Linux

/// Runs blocking work on a new thread. A pool would deadlock: the stages of a layer wait for each other.
func onThread<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws(ImageError) -> Value {
  let result: Result<Value, any Error> = await withCheckedContinuation { continuation in
    do {
      // libarchive keeps large buffers on the stack.
      try DetachedThread.start(named: "image", stackBytes: 2 << 20) {
        continuation.resume(returning: Result { try body() })
      }
    } catch {
      continuation.resume(returning: .failure(error))
    }
  }
  return try result.mapError { ImageError($0) }.get()
}

/// The outcome of asynchronous work as a value, for child tasks and continuations.
func outcome<Value>(of body: () async throws -> Value) async -> Result<Value, ImageError> {
  do { return .success(try await body()) } catch { return .failure(ImageError(error)) }
}
