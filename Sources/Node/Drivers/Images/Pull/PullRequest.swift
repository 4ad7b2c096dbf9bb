internal import Linux
internal import Locks
public import Net

/// An image to pull, and on whose behalf.
public struct PullRequest: Sendable {
  /// When the registry is asked about an image that is cached.
  public enum Policy: Hashable, Sendable {
    /// Never.
    case ifMissing
    /// Always, unless an operator has loaded the image. While the registry is down or limits requests, `fallbackDigest` serves.
    case refresh
    /// Always, and the pull fails without an answer.
    case always
  }

  /// The image.
  public var reference: ImageReference
  /// When the registry is asked.
  public var policy: Policy
  /// What the tag has stood for in the caller's job version. Without it, a refresh waits for the registry or fails: any other
  /// cached image may be older than the version.
  public var fallbackDigest: String?
  /// Only callers with the same number share a pull, because one that is under way may have read the tag before a push.
  public var generation: UInt64 = 0
  /// Whether a refresh is spared if the registry has named the cached image for this generation or a later one.
  public var reusesAnswer: Bool = false
  /// The task's own; nil for those of the node.
  public var credentials: RegistryCredentials?
  /// Whether to go on without credentials when they cannot be read or are refused.
  public var ignoresAuthFailure: Bool = false
  /// Whether the registry's certificate is verified.
  public var verifiesTLS: Bool = true
  /// Where it may connect; nil for anywhere.
  public var dialGuard: DialGuard?
  /// How long the caller waits.
  public var timeout: Duration = .seconds(300)

  /// A pull that refreshes the tag `latest` and takes any other from the cache.
  public init(_ reference: ImageReference) {
    self.reference = reference
    policy = reference.isLatest ? .refresh : .ifMissing
  }
}

/// How far a pull has come.
public struct ImageProgress: Equatable, Sendable, CustomStringConvertible {
  /// The image's full name.
  public var image: String
  /// The layers that are ready.
  public var finishedLayers: Int = 0
  /// All layers.
  public var layers: Int = 0
  /// Compressed bytes that are here.
  public var finishedBytes: Int64 = 0
  /// Compressed bytes of all layers.
  public var bytes: Int64 = 0
  /// Why nothing moves; empty while something does.
  public var note: String = ""

  /// The text of a task event.
  public var description: String {
    let prefix = "Downloading image \(image)"
    if !note.isEmpty { return "\(prefix): \(note)" }
    let amount = finishedBytes == 0 ? Self.size(bytes) : "\(Self.size(finishedBytes)) of \(Self.size(bytes))"
    let count = (finishedBytes == 0 ? "" : "\(finishedLayers) of ") + "\(layers) layer\(layers == 1 ? "" : "s")"
    return "\(prefix): \(count), \(amount)"
  }

  private static func size(_ bytes: Int64) -> String {
    bytes < 1 << 20 ? "\((bytes + 1023) >> 10) KiB" : "\(bytes >> 20).\(((bytes & 0xFFFFF) * 10) >> 20) MiB"
  }
}

/// Adds up the progress of a pull's layers and reports it at intervals.
final class ProgressTracker: Sendable {
  private struct State {
    var progress: ImageProgress
    /// Monotonic nanoseconds; nil until a download has begun.
    var reportedAt: Int64?
  }

  private static let intervalNanoseconds: Int64 = 10_000_000_000

  private let state: Mutex<State>
  private let report: @Sendable (ImageProgress) -> Void

  init(image: String, report: @escaping @Sendable (ImageProgress) -> Void) {
    state = Mutex(State(progress: ImageProgress(image: image)))
    self.report = report
  }

  func expect(_ layers: [Descriptor]) {
    let bytes = layers.reduce(0) { Self.sum($0, $1.size) }
    state.withLock { $0.progress = ImageProgress(image: $0.progress.image, layers: layers.count, bytes: bytes) }
  }

  /// Sizes come from the registry, and so does their number.
  private static func sum(_ total: Int64, _ size: Int64) -> Int64 { min(total + min(size, 1 << 50), 1 << 50) }

  /// Reports at once, unless something was reported within the interval.
  func add(bytes: Int64) {
    let now = Clock.monotonicNanoseconds
    let due = state.withLock { state -> ImageProgress? in
      state.progress.finishedBytes = Self.sum(state.progress.finishedBytes, bytes)
      if let last = state.reportedAt, now - last < Self.intervalNanoseconds { return nil }
      state.reportedAt = now
      return state.progress
    }
    if let due { report(due) }
  }

  /// - Parameter cachedBytes: its size, if it was not downloaded.
  func finishLayer(cachedBytes: Int64) {
    state.withLock {
      $0.progress.finishedLayers += 1
      $0.progress.finishedBytes = Self.sum($0.progress.finishedBytes, cachedBytes)
    }
  }

  func note(_ text: String) {
    var progress = state.withLock { $0.progress }
    progress.note = text
    report(progress)
  }
}
