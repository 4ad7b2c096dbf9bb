internal import Linux
internal import Synchronization

/// Brings artifacts to where tasks find them.
public enum ArtifactFetch {
  /// Waits before the second and third attempt when the server or the network failed.
  private static let retryDelays: [Duration] = [.seconds(1), .seconds(3)]

  /// Fetches one artifact: what was at its place is replaced. Blocks no thread of Swift's pool. A cancelled task ends the
  /// transfer.
  public static func run(_ request: ArtifactRequest, limits: ArtifactLimits) async throws(ArtifactError) {
    for delay in retryDelays {
      do throws(ArtifactError) {
        return try await once(request, limits)
      } catch {
        guard error.kind == .temporary else { throw error }
        do { try await Task.sleep(for: delay) } catch {
          throw ArtifactError(.cancelled, "the artifact is no longer wanted")
        }
      }
    }
    try await once(request, limits)
  }

  private static func once(_ request: ArtifactRequest, _ limits: ArtifactLimits) async throws(ArtifactError) {
    let cancellation = Cancellation()
    let result: Result<Void, ArtifactError> = await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        do throws(SystemError) {
          // libcurl and libarchive keep large buffers on the stack.
          try DetachedThread.start(stackBytes: 2 << 20) {
            continuation.resume(
              returning: Result { () throws(ArtifactError) in
                try ArtifactTransfer(request, limits, isCancelled: { cancellation.isCancelled }).run()
              })
          }
        } catch {
          continuation.resume(returning: .failure(ArtifactError(error, "start the download of an artifact")))
        }
      }
    } onCancel: {
      cancellation.cancel()
    }
    try result.get()
  }
}

private final class Cancellation: Sendable {
  private let flag = Atomic<Bool>(false)
  var isCancelled: Bool { flag.load(ordering: .relaxed) }
  func cancel() { flag.store(true, ordering: .relaxed) }
}
