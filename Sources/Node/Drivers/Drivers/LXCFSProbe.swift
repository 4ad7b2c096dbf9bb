internal import Async
internal import Isolation

/// Asks lxcfs whether it works, without waiting long for a daemon that hangs.
///
/// A call into a FUSE file system cannot be cancelled, and holds its thread until the daemon answers. So all starts share the
/// one open question and its deadline: a hung daemon costs one thread, and delays only the first starts.
actor LXCFSProbe {
  static let shared: LXCFSProbe = .init()
  private static let timeoutSeconds: Int = 3

  /// The deadlines of the open questions, and the last answers, by mount point.
  private var deadlines: [String: ContinuousClock.Instant] = [:]
  private var problems: [String: String] = [:]
  private let answered: Async.Signal = .init()

  /// Returns why the lxcfs at this mount point cannot be used, or nil if it can.
  func problem(at directory: String) async -> String? {
    let deadline = deadlines[directory] ?? ask(directory)
    let remaining = max(deadline - ContinuousClock.now, .zero)

    let isAnswered = await answered.wait(for: remaining) { deadlines[directory] != deadline }
    return isAnswered ? problems[directory] : "timed out after \(Self.timeoutSeconds) s"
  }

  private func ask(_ directory: String) -> ContinuousClock.Instant {
    assert(deadlines[directory] == nil)
    let deadline = ContinuousClock.now + .seconds(Self.timeoutSeconds)
    deadlines[directory] = deadline

    Task {
      problems[directory] = await BlockingPool.mounts.run { LXCFS.problem(at: directory) }
      deadlines[directory] = nil
      answered.notify()
    }
    return deadline
  }
}
