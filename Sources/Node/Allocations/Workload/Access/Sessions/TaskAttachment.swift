internal import Async
package import Drivers
internal import Locks

/// Where an attached task's runner and its one caller meet. It serves one start, so the command never runs twice.
package final class TaskAttachment: Sendable {
  struct State: Sendable {
    var isClaimed: Bool = false
    var streams: TaskStreams?
    /// What the task waits for before its start.
    var progress: String = ""
    var handle: TaskHandle?
    var end: Result<TaskOutcome, DriverError>?
  }

  /// How long a task that is ready to start holds its room for a caller.
  private static let timeout: Duration = .seconds(60)

  private let stored: Mutex<State> = Mutex(State())
  private let changed: Signal = Signal()

  package init() {}

  var state: State { stored.withLock { $0 } }

  // MARK: - The runner's side

  /// Waits for the caller's streams.
  package func takeStreams() async throws(DriverError) -> TaskStreams {
    await wait(for: Self.timeout) { $0.streams != nil || $0.end != nil }
    let streams: TaskStreams? = change { $0.streams.take() }
    guard let streams else {
      throw DriverError(.configuration, "no caller is attached to the task: start it again with `task run`")
    }
    return streams
  }

  package func note(progress: String) { change { $0.progress = progress } }

  /// - Returns: false if nobody is there for the task, which must be killed then.
  package func started(_ handle: TaskHandle) -> Bool {
    change { state in
      guard state.isClaimed, state.end == nil else { return false }
      state.handle = handle
      return true
    }
  }

  /// The first end counts.
  package func finish(_ end: Result<TaskOutcome, DriverError>) {
    change { state in (state.end, state.streams) = (state.end ?? end, nil) }
  }

  // MARK: - The caller's side

  /// - Returns: false if another caller came first.
  func claim(with streams: TaskStreams) -> Bool {
    change { state in
      if state.isClaimed { return false }
      (state.isClaimed, state.streams) = (true, state.end == nil ? streams : nil)
      return true
    }
  }

  /// False if the time was over or the task was cancelled before.
  @discardableResult
  func wait(for limit: Duration? = nil, until condition: (State) -> Bool) async -> Bool {
    await changed.wait(for: limit) { condition(state) }
  }

  private func change<Value: Sendable>(_ body: (inout State) -> Value) -> Value {
    defer { changed.notify() }
    return stored.withLock { body(&$0) }
  }
}
