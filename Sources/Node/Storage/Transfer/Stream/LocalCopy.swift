internal import Async
internal import Linux
internal import Locks

/// A temporary copy of a volume on its own node. It is made by the passes of a move, with both ends in this process.
package struct LocalCopy {
  package private(set) var tree: FileTree

  private let source: FileTree
  private let memory: SenderMemory
  private var receipt: TreeReceiver.Receipt?

  /// - Parameter path: an existing directory, which the caller deletes afterwards.
  package init(of source: FileTree, at path: String) throws {
    self.source = source
    memory = SenderMemory(in: Files.parent(of: path))
    tree = FileTree(volume: try .open(path, [.directory, .noFollow]))
    tree.isTemporary = true
  }

  /// Copies what has changed since the last pass. Call it inside `transferring`.
  /// - Parameters:
  ///   - isLive: tasks may be writing. Otherwise a source that changes meanwhile fails the pass with a conflict.
  ///   - check: called before each piece, and can end the pass.
  /// - Returns: the bytes that were copied.
  package mutating func update(isLive: Bool, check: @escaping @Sendable () async throws -> Void) async throws -> Int64 {
    let forth = MemoryPipe()
    let back = MemoryPipe()
    let sendingEnd = PipeEnd(input: back, output: forth, beforeWrite: check)
    let receivingEnd = PipeEnd(input: forth, output: back, beforeWrite: {})
    let lastReceipt = receipt.take()

    let totals = try await withThrowingTaskGroup(of: TreeReceiver.Totals?.self) { [source, tree, memory] group in
      group.addTask {
        try await TreeSender.sendPass(over: sendingEnd, isLive: isLive, memory: memory) { source }
        return nil
      }
      group.addTask { try await TreeReceiver.receive(tree, over: receivingEnd, after: lastReceipt) }

      // The failure of either end cancels the other.
      for try await case let totals? in group { return totals }
      throw CancellationError()
    }

    receipt = totals.receipt
    return totals.copiedBytes
  }
}

private struct PipeEnd: ByteChannel {
  let input: MemoryPipe
  let output: MemoryPipe
  let beforeWrite: @Sendable () async throws -> Void

  func read() async throws -> [UInt8]? { try await input.read() }

  func write(_ bytes: [UInt8]) async throws {
    try await beforeWrite()
    try await output.write(bytes)
  }
}

/// A bounded queue between one writer and one reader.
private final class MemoryPipe: Sendable {
  private static let mostPieces: Int = 16

  private let pieces: Mutex<[[UInt8]]> = .init([])
  private let changed: Signal = .init()

  func read() async throws -> [UInt8] {
    guard await changed.wait(until: { pieces.withLock { !$0.isEmpty } }) else { throw CancellationError() }

    defer { changed.notify() }
    return pieces.withLock { $0.removeFirst() }
  }

  func write(_ bytes: [UInt8]) async throws {
    await changed.wait { pieces.withLock { $0.count < Self.mostPieces } }
    try Task.checkCancellation()

    pieces.withLock { $0.append(bytes) }
    changed.notify()
  }
}
