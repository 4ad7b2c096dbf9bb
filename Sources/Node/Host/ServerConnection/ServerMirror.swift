internal import Async
internal import Locks
package import Workload

/// A part of the servers' state of which a client keeps a copy.
package protocol MirroredContents: Sendable {
  associatedtype Response: Sendable

  /// Empty.
  init()
  /// Grows with each change.
  var index: UInt64 { get }
  static func index(of response: Response) -> UInt64
  /// Takes over what has changed.
  mutating func apply(_ response: Response)
}

/// Keeps a copy current with a single blocking query, from its first use on.
package final class ServerMirror<Contents: MirroredContents>: Sendable {
  package typealias Fetch = @Sendable (_ index: UInt64, _ wait: Duration) async throws(ClientError) -> Contents.Response

  private struct State {
    var contents: Contents?
    /// Why the copy may be out of date.
    var problem: ClientError?
    var following: Task<Void, Never>?
  }

  /// How long a server waits for news before it answers all the same.
  private static var wait: Duration { .seconds(60) }
  /// Fewer failures in a row are what a change of servers causes.
  private static var toleratedFailures: Int { 2 }

  private let fetch: Fetch
  private let pause: Duration
  private let changes: Signal = Signal()
  private let state: Mutex<State> = Mutex(State())

  /// - Parameter pause: between two queries, so that a burst of changes costs the servers few answers.
  package init(pause: Duration, fetch: @escaping Fetch) {
    self.pause = pause
    self.fetch = fetch
  }

  /// Nil until the servers have answered for the first time.
  package var contents: Contents? {
    start()
    return state.withLock { $0.contents }
  }

  /// Begins to follow the servers, unless it does so already.
  package func start() {
    state.withLock { state in
      if state.following == nil { state.following = Task { await follow() } }
    }
  }

  package func stop() { state.withLock { $0.following }?.cancel() }

  /// The copy as soon as its index is not `index`, or as it is after `wait`.
  /// - Throws: while the servers cannot be asked.
  package func contents(after index: UInt64, wait: Duration) async throws(ClientError) -> Contents {
    start()
    let mark: Signal.Mark = changes.mark
    let hasNews: Bool = state.withLock { $0.problem != nil || $0.contents.map { $0.index != index } == true }
    if !hasNews { await changes.wait(after: mark, for: wait) }
    return try state.withLock { state throws(ClientError) in

      if let problem = state.problem { throw problem }
      guard let contents = state.contents else { throw ClientError(.conflict, "no server has answered yet") }
      return contents
    }
  }

  private func follow() async {
    var (contents, known, failures) = (Contents(), UInt64(0), 0)
    while !Task.isCancelled {
      do throws(ClientError) {
        let response = try await fetch(known, failures == 0 && known > 0 ? Self.wait : .zero)
        failures = 0
        if Contents.index(of: response) < known {
          // This server is behind, or the cluster is a new one. It answers a first query only when it is current.
          known = 0
        } else {
          contents.apply(response)
          known = Contents.index(of: response)
          publish { ($0.contents, $0.problem) = (contents, nil) }
        }
      } catch {
        failures += 1
        if failures > Self.toleratedFailures { publish { $0.problem = error } }
      }
      // Spaces the queries; the jitter keeps clients from asking together.
      await sleep(for: (failures == 0 ? pause : .seconds(1)) * Double.random(in: 0.5...1.5))
    }
  }

  private func publish(_ change: (inout State) -> Void) {
    state.withLock { change(&$0) }
    changes.notify()
  }
}
