internal import Async
internal import Linux

/// Waits between two looks at a file or directory that somebody follows: until it changes where the kernel tells, else for a
/// while.
struct GrowthWatch: Sendable {
  /// Relative to the allocation's directory.
  let path: String
  private var changes: FileChanges?
  private var lastChange: ContinuousClock.Instant?

  /// What is not written to is looked at again after this time all the same: its task may have ended.
  private static let pause = Duration.milliseconds(200)
  /// What is written to again and again is looked at so often and not more: the reader gets a few large pieces instead of many
  /// small ones.
  private static let interval = Duration.milliseconds(20)

  init(_ path: String) { self.path = path }

  /// - Throws: CancellationError.
  mutating func next(in files: AllocationFiles) async throws {
    if let lastChange { try await Task.sleep(until: lastChange + Self.interval, clock: .continuous) }
    guard let changes else {
      changes = await files.changes(of: path)
      // What was written between the last look and this moment nobody tells: it has to be looked for.
      if changes == nil { try await Task.sleep(for: Self.pause) }
      return
    }
    // Without a thread to be had the caller looks again at once, no more often than the interval says.
    try? await DetachedThread.run(named: "file-watch", stackBytes: 64 << 10) { changes.wait(milliseconds: 200) }
    lastChange = .now
    try Task.checkCancellation()
  }
}
