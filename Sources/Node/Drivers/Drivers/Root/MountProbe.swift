internal import Async
internal import Isolation
internal import Linux
internal import Locks

/// Finds the mounts in a task's root whose server does not answer. Whoever looked at one would wait for as long as that lasts.
final class MountProbe: Sendable {
  static let shared: MountProbe = .init()

  private let patience: Duration
  private let ask: @Sendable (String) -> Void
  /// By mount point, until when an open question is waited for. A mount has at most one, so it delays only the first starts.
  private let deadlines: Mutex<[String: ContinuousClock.Instant]> = .init([:])
  private let answers: Signal = .init()

  /// - Parameter ask: blocks until a mount answers. An error is an answer too, and no cache spares statfs(2) the question.
  init(
    patience: Duration = .seconds(3),
    ask: @escaping @Sendable (String) -> Void = { _ = try? FileDescriptor.open($0, [.path]).fileSystem() }
  ) {
    self.patience = patience
    self.ask = ask
  }

  /// The host's mounts, and those around the entries that do not answer.
  func look(around entries: [ChrootEntry]) async -> (mounts: MountTable, silent: [String]) {
    let mounts: MountTable = await BlockingPool.shared.run { MountTable() }
    return (mounts, await silent(among: mounts.servedMountPoints(around: entries.map(\.source))))
  }

  func silent(among points: Set<String>) async -> [String] {
    for point in points { beginAsking(point) }

    while true {
      let mark: Signal.Mark = answers.mark
      let open = deadlines.withLock { $0.filter { points.contains($0.key) } }
      guard let last = open.values.max(), last > .now, !Task.isCancelled else { return open.keys.sorted() }
      _ = await answers.wait(after: mark, for: last - .now)
    }
  }

  private func beginAsking(_ point: String) {
    let isNew: Bool = deadlines.withLock { deadlines in
      guard deadlines[point] == nil else { return false }
      deadlines[point] = .now + patience
      return true
    }
    guard isNew else { return }

    BlockingPool.mounts.submit { [self] in
      ask(point)
      deadlines.withLock { $0[point] = nil }
      answers.notify()
    }
  }
}
