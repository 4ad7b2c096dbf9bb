internal import Async
internal import ClientConfig
internal import Lifecycle
internal import Locks
internal import Workload

/// The queries that this node's templates depend on. Each is asked once, however many templates have it.
final class FollowedQueries: Sendable {
  private struct Entry { weak var followed: FollowedQuery? }

  private let entries: Mutex<(byKey: [String: Entry], sweepAt: Int)> = Mutex(([:], 64))

  /// The query is followed for as long as anybody holds the result.
  func follow(_ query: any TemplateQuery, settings: TemplateSettings) -> FollowedQuery {
    // Looking at a weak reference may make this the query's last owner. Its end cancels tasks, so it must outlive the lock.
    var survivors: [String: FollowedQuery] = [:]
    defer { withExtendedLifetime(survivors) {} }

    return entries.withLock { entries in
      if let followed = entries.byKey[query.key]?.followed { return followed }
      if entries.byKey.count >= entries.sweepAt {
        survivors = entries.byKey.compactMapValues(\.followed)
        entries.byKey = survivors.mapValues { Entry(followed: $0) }
        entries.sweepAt = 2 * entries.byKey.count + 64
      }
      let followed = FollowedQuery(query, retry: settings[keyPath: query.retry])
      entries.byKey[query.key] = Entry(followed: followed)
      return followed
    }
  }
}

/// Keeps the answer to one query current, and the last good one while its source is away.
final class FollowedQuery: Sendable {
  /// The source has not answered since some time.
  struct Outage: Sendable {
    var system: String
    var since: Moment
    /// Why the last attempt failed.
    var message: String
    /// Whether the node's `attempts` are used up.
    var isExhausted: Bool = false
  }

  /// What is known now.
  struct Reading: Sendable {
    /// Nil before the first one.
    var answer: (any TemplateAnswer)?
    /// Counts the changes of the answer's content.
    var version: UInt64 = 0
    var outage: Outage?
  }

  private struct State {
    var query: any TemplateQuery
    var reading: Reading = Reading()
    /// Whether renderings still wait for the first answer.
    var isAwaited: Bool = true
  }

  /// What the background tasks share with the object, which they must not keep alive.
  private final class Shared: Sendable {
    let state: Mutex<State>
    let firstAnswer: Signal = Signal()
    let changes: Signal = Signal()

    init(_ query: any TemplateQuery) { state = Mutex(State(query: query)) }

    func wakeWaiters() {
      state.withLock { $0.isAwaited = false }
      firstAnswer.notify()
    }
  }

  private let shared: Shared
  private let tasks: [Task<Void, Never>]

  /// How long a rendering waits for a first answer before it counts as missing.
  private static let firstAnswerTimeout: Duration = .seconds(5)
  /// The longest `Retry-After` that is obeyed.
  private static let longestRetryAfter: Duration = .seconds(60)

  init(_ query: any TemplateQuery, retry: TemplateSettings.Retry) {
    let shared = Shared(query)
    self.shared = shared
    tasks = [
      Task { await Self.follow(shared, retry) },
      Task {
        await sleep(for: Self.firstAnswerTimeout)
        shared.wakeWaiters()
      },
    ]
  }

  deinit { for task in tasks { task.cancel() } }

  /// - Parameter query: the reader's own form of the query, which is asked from now on: the credentials in an earlier
  ///   reader's may have ended with its task.
  func reading(by query: any TemplateQuery) -> Reading {
    shared.state.withLock { state in
      state.query = query
      return state.reading
    }
  }

  /// Tells of a new version, and of each failure and recovery.
  var changes: Signal { shared.changes }

  /// Returns when there is an answer, when the source fails or takes too long, or when the task is cancelled.
  func waitForFirstAnswer() async {
    await shared.firstAnswer.wait { shared.state.withLock { !$0.isAwaited } }
  }

  private static func follow(_ shared: Shared, _ retry: TemplateSettings.Retry) async {
    var backoff: Backoff = retry.pauses
    var content: [UInt8]?
    while !Task.isCancelled {
      let (query, last) = shared.state.withLock { ($0.query, $0.reading) }
      do throws(TemplateSourceError) {
        let answer = try await fetch(query, after: last)
        let newContent = answer.content
        let reading = Reading(answer: answer, version: last.version + (newContent == content ? 0 : 1))
        shared.state.withLock { $0.reading = reading }
        shared.wakeWaiters()
        if reading.version != last.version || last.outage != nil { shared.changes.notify() }
        content = newContent
        backoff.reset()
      } catch {
        let outage = Outage(
          system: query.system, since: last.outage?.since ?? .now, message: error.message,
          isExhausted: retry.attempts > 0 && backoff.attempts >= retry.attempts)
        shared.state.withLock { $0.reading.outage = outage }
        shared.changes.notify()
        // One failure may be chance.
        if last.outage != nil { shared.wakeWaiters() }
        await Signal.wait(
          forAnyOf: error.recovery, for: backoff.next(atLeast: min(error.retryAfter ?? .zero, longestRetryAfter)))
      }
    }
  }

  private static func fetch<Query: TemplateQuery>(
    _ query: Query, after last: Reading
  ) async throws(TemplateSourceError) -> any TemplateAnswer {
    try await query.fetch(after: last.answer as? Query.Answer, waits: last.outage == nil)
  }
}

/// An answer as a rendering used it. It keeps its query followed.
struct UsedAnswer: Sendable {
  let query: any TemplateQuery
  let followed: FollowedQuery
  /// At the time of the rendering.
  let reading: FollowedQuery.Reading

  init(_ query: any TemplateQuery, _ followed: FollowedQuery) {
    self.query = query
    self.followed = followed
    reading = followed.reading(by: query)
  }

  var current: FollowedQuery.Reading { followed.reading(by: query) }
}

extension [UsedAnswer] {
  /// To be taken before a look at them, for `Signal.wait(forAnyOf:)`.
  var marks: [(signal: Signal, mark: Signal.Mark)] { map { ($0.followed.changes, $0.followed.changes.mark) } }
}
