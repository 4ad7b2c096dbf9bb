internal import Artifact
internal import Async
internal import Digests
internal import Linux

/// Fetches, decompresses and unpacks one layer in three concurrent stages, without storing the blob. The result may be
/// used only if `run` returns: both digests are verified by then.
///
/// The stages wait for each other and for lower layers, so each has a thread of its own. In a pool, those that wait could
/// hold every thread while the one that they wait for is queued.
struct LayerPipeline: Sendable {
  let blob: Descriptor
  let diffID: ContentDigest
  let budget: ImageBudget
  private let compressed: ChunkQueue = ChunkQueue()
  private let tar: ChunkQueue = ChunkQueue()

  init(blob: Descriptor, diffID: ContentDigest, budget: ImageBudget) {
    self.blob = blob
    self.diffID = diffID
    self.budget = budget
  }

  func run(
    from source: any BlobSource, in staging: String, lowerLayers: @escaping @Sendable () throws -> [String]
  ) async throws(ImageError) -> LayerUnpacker.Summary {
    guard blob.size <= budget.limits.imageBytes else { throw budget.tooLarge }
    let fetching = Task {
      switch await outcome(of: { try await source.read(blob, into: compressed) }) {
      case .success: compressed.finish()
      case .failure(let error): compressed.fail(error)
      }
    }
    let result: Result<LayerUnpacker.Summary, ImageError> = await withTaskCancellationHandler {
      async let decoding = outcome {
        do { try await DetachedThread.run(named: "image-decode") { try decode() } } catch {
          throw stop(ImageError(error))
        }
      }
      let written = await outcome {
        try await DetachedThread.run(named: "image-write") { try write(in: staging, lowerLayers) }
      }
      if case .failure(let error) = written { tar.fail(error) }
      if case .failure(let error) = written, error.kind != .refused { compressed.fail(error) }
      return await decoding.flatMap { written }
    } onCancel: {
      _ = stop(.cancelled)
    }
    fetching.cancel()
    await fetching.value
    return try result.get()
  }

  private func stop(_ error: ImageError) -> ImageError {
    compressed.fail(error)
    tar.fail(error)
    return error
  }

  private func decode() throws {
    let input = try HashedStream(blob.digest, compressed)
    do {
      let next = try Decompressor.decompressing(hasDigest: true, input.next)
      var total: Int64 = 0
      while case let chunk = try next(), !chunk.isEmpty {
        total += Int64(chunk.count)
        // Headers, padding and trailing bytes are not charged to the budget, but must end too.
        guard total / 2 - (1 << 20) <= budget.limits.imageBytes else { throw budget.tooLarge }
        try tar.push(chunk)
      }
    } catch {
      // Damage in transit looks like a malformed archive at first, but a retry can repair it.
      if ImageError(error).kind == .refused { try input.finish("it") }
      throw error
    }
    try input.finish("it")
    tar.finish()
  }

  private func write(in staging: String, _ lowerLayers: @escaping () throws -> [String]) throws -> LayerUnpacker.Summary
  {
    let input = try HashedStream(diffID, tar)
    let summary = try LayerUnpacker.unpack(input.next, in: staging, budget: budget, lowerLayers: lowerLayers)
    try input.finish("its uncompressed content")
    return summary
  }
}

/// Reads a queue and verifies the digest of all that passed.
private final class HashedStream {
  private let expected: ContentDigest
  private let queue: ChunkQueue
  private var digest: Digest

  init(_ expected: ContentDigest, _ queue: ChunkQueue) throws {
    self.expected = expected
    self.queue = queue
    digest = try Digest(expected.algorithm)
  }

  func next() throws -> [UInt8] {
    let chunk = try queue.pop()
    digest.add(chunk)
    return chunk
  }

  /// Reads to the end and compares.
  func finish(_ what: String) throws {
    while try !next().isEmpty {}
    try expected.verify(ContentDigest(expected.algorithm, value: digest.value()), of: what)
  }
}
