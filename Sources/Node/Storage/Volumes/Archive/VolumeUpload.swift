internal import Async
internal import Locks
internal import Transfer
internal import Workload

/// The archive of an import, which comes in one request for each piece. It holds one piece at a time.
final class VolumeUpload: ByteSource {
  private struct State {
    var piece: [UInt8]?
    var offset: Int64 = 0
    var isClosed: Bool = false
  }

  /// Chosen by the caller, so that the pieces of two callers cannot mix.
  let id: String
  private let state: Mutex<State> = .init(State())
  private let changed: Signal = .init()
  private let onPiece: @Sendable () async throws -> Void

  init(id: String, onPiece: @escaping @Sendable () async throws -> Void) {
    self.id = id
    self.onPiece = onPiece
  }

  /// Waits until the piece before has been taken. An empty piece ends the archive.
  func add(_ piece: [UInt8], at offset: Int64) async throws(ClientError) {
    await changed.wait { state.withLock { $0.piece == nil || $0.isClosed } }

    try state.withLock { state throws(ClientError) in
      guard !state.isClosed else { throw ClientError(.conflict, "the import has ended") }
      guard state.piece == nil, offset == state.offset else {
        throw ClientError(.invalid, "the next piece begins at offset \(state.offset)")
      }
      state.piece = piece
      state.offset += Int64(piece.count)
    }
    changed.notify()
  }

  func read() async throws -> [UInt8]? {
    await changed.wait(for: VolumeArchiver.stallLimit) { state.withLock { $0.piece != nil } }
    guard let piece = state.withLock({ $0.piece.take() }) else { throw VolumeArchiver.stalled }

    changed.notify()
    try await onPiece()
    return piece.isEmpty ? nil : piece
  }

  func close() {
    state.withLock { $0.isClosed = true }
    changed.notify()
  }
}
