internal import Linux
internal import Locks

/// A bounded stream of bytes from one producer, a task or a thread, to one consumer thread.
package final class ChunkQueue: Sendable {
  /// The size of chunk that makes the cost of waking a thread negligible.
  static let chunkBytes: Int = 256 << 10
  private static let capacity: Int = 8

  private struct State {
    var chunks: [[UInt8]] = []
    var isFinished: Bool = false
    var failure: ImageError?
    var resumeProducer: (@Sendable () -> Void)?
  }

  private let state: Mutex<State> = Mutex(State())
  private let changed: Semaphore = Semaphore()

  package init() {}

  /// Adds a chunk and suspends while the queue is full.
  package func send(_ chunk: [UInt8]) async throws(ImageError) {
    await withCheckedContinuation { continuation in add(chunk) { continuation.resume() } }
    try check()
  }

  /// Adds a chunk and blocks while the queue is full.
  func push(_ chunk: [UInt8]) throws(ImageError) {
    let room = Semaphore()
    add(chunk) { room.signal() }
    room.wait()
    try check()
  }

  /// Blocks until there is a chunk. Empty at the end.
  package func pop() throws(ImageError) -> [UInt8] {
    while true {
      try check()
      let (chunk, resume) = state.withLock { state -> ([UInt8]?, (@Sendable () -> Void)?) in
        guard !state.chunks.isEmpty else { return (state.isFinished ? [] : nil, nil) }
        let chunk = state.chunks.removeFirst()
        return (chunk, state.chunks.count <= Self.capacity / 2 ? state.resumeProducer.take() : nil)
      }
      resume?()
      if let chunk { return chunk }
      changed.wait()
    }
  }

  package func finish() {
    state.withLock { $0.isFinished = true }
    changed.signal()
  }

  /// Makes both sides throw. The first error counts.
  package func fail(_ error: ImageError) {
    let resume = state.withLock { state in
      state.failure = state.failure ?? error
      return state.resumeProducer.take()
    }
    resume?()
    changed.signal()
  }

  private func check() throws(ImageError) {
    if let failure = state.withLock({ $0.failure }) { throw failure }
  }

  private func add(_ chunk: [UInt8], whenRoom resume: @escaping @Sendable () -> Void) {
    let hasRoom = state.withLock { state in
      if !chunk.isEmpty { state.chunks.append(chunk) }
      if state.chunks.count < Self.capacity || state.failure != nil { return true }
      state.resumeProducer = resume
      return false
    }
    changed.signal()
    if hasRoom { resume() }
  }
}
