internal import AWS
internal import Async

/// Brings artifacts to where tasks find them.
public enum ArtifactFetch {
  /// Waits before the second and third attempt when the server or the network failed.
  private static let retryDelays: [Duration] = [.seconds(1), .seconds(3)]
  /// A longer `Retry-After` is cut short.
  private static let longestPause: Duration = .seconds(60)
  /// A slow server holds a thread for as long as a transfer may take.
  private static let transfers: BlockingPool = BlockingPool(named: "artifact", threads: 1024)

  /// Fetches one artifact: what was at its place is replaced. Blocks no thread of Swift's pool. A cancelled task ends the
  /// transfer.
  public static func run(_ request: ArtifactRequest, limits: ArtifactLimits) async throws(ArtifactError) {
    for delay in retryDelays {
      do throws(ArtifactError) {
        return try await once(request, limits)
      } catch {
        guard error.kind == .temporary else { throw error }
        // A server does not say when it is back, except by `Retry-After`.
        guard await sleep(for: max(delay, min(error.retryAfter ?? .zero, longestPause))) else {
          throw ArtifactError(.cancelled, "the artifact is no longer wanted")
        }
      }
    }
    try await once(request, limits)
  }

  private static func once(_ request: ArtifactRequest, _ limits: ArtifactLimits) async throws(ArtifactError) {
    let role: Result<AWSCredentials?, AWSError> = await InstanceRole.credentials(for: request, limits)
    try await transfers.runCancellable { cancellation throws(ArtifactError) in
      try ArtifactTransfer(request, limits, isCancelled: { cancellation.isCancelled }).run(role: role)
    }
  }
}
