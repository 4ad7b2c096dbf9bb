package import Async
internal import Codec
internal import Locks
package import Log
package import Model
internal import Transport
package import Workload

/// Follows the topics of the catalog that this node uses, over one stream. A change wakes only the readers of its topic.
package final class CatalogFeed: Sendable {
  /// Some topics at one moment.
  package struct Reading: Sendable {
    /// Grows when any of them changes.
    package var index: UInt64 = 0
    /// In the order in which they were asked for.
    package var topics: [CatalogRecords] = []
  }

  private struct State {
    var followed: FollowedTopics = FollowedTopics()
    /// Why the copies may be out of date.
    var problem: ClientError?
    var work: Task<Void, Never>?
  }

  private let servers: ServerLink
  private let log: Logger
  private let observer: Signal?
  private let interest: Signal = Signal()
  private let recovered: Signal = Signal()
  private let state: Mutex<State> = Mutex(State())

  /// Nothing is asked before the first use.
  /// - Parameter observer: is notified when `version` may have changed.
  package init(servers: ServerLink, log: Logger, observer: Signal? = nil) {
    (self.servers, self.log, self.observer) = (servers, log, observer)
  }

  package func stop() {
    state.withLock { state in
      state.work = state.work ?? Task {}
      return state.work
    }?.cancel()
  }

  /// They tell that a read of the servers that has failed may succeed now.
  package var recovery: [Signal] { [recovered, servers.registration] }

  // MARK: - Reading

  /// The topics as soon as their index is not `index`, or as they are after `wait`.
  /// - Throws: `.forbidden` if the server refuses one, and another error while no server can be asked.
  package func read(_ topics: [CatalogTopic], after index: UInt64, wait: Duration) async throws(ClientError) -> Reading
  {
    if let topic = topics.first(where: { !$0.isValid }) {
      throw ClientError(.forbidden, "the name \"\(topic.name.prefix(40))…\" is too long for the catalog")
    }
    hold(topics)
    defer { release(topics) }
    let end: ContinuousClock.Instant = .now + wait
    while true {
      let isOver: Bool = .now >= end || Task.isCancelled
      let (reading, marks): (Reading?, [(signal: Signal, mark: Signal.Mark)]) = try state.withLock {
        state throws(ClientError) in
        let entries: [FollowedTopics.Entry] = topics.compactMap { state.followed.entries[$0] }
        if let problem = state.problem { throw problem }
        if let refusal = entries.compactMap(\.refusal).first { throw ClientError(.forbidden, refusal) }
        let hasNews: Bool = entries.allSatisfy(\.isCurrent) && entries.map(\.version).max() != index
        return (hasNews || isOver ? Self.reading(topics, &state) : nil, entries.map { ($0.changes, $0.changes.mark) })
      }
      if let reading { return reading }
      if isOver { throw ClientError(.conflict, "no server has answered yet") }
      await Signal.wait(forAnyOf: marks, for: end - .now)
    }
  }

  /// The last copies, which are then kept current for a day. It never waits.
  /// - Returns: nil before the first answer; and for how long the newest of the topics has been asked for.
  @discardableResult package func lookUp(_ topics: [CatalogTopic]) -> (reading: Reading?, age: Duration) {
    use(topics) { state, now in
      for topic in topics { state.followed.entries[topic]?.lookedUp = now }
      return (
        Self.reading(topics, &state), now - (topics.compactMap { state.followed.entries[$0]?.began }.max() ?? now)
      )
    }
  }

  /// The last copies of topics that are followed already; nil before the first answer.
  package func lastReading(of topics: [CatalogTopic]) -> Reading? { state.withLock { Self.reading(topics, &$0) } }

  /// Returns when there is a first copy of a topic, or after `wait`.
  package func waitForCopy(of topic: CatalogTopic, for wait: Duration) async {
    hold([topic])
    await state.withLock { $0.followed.entries[topic]?.changes }?.wait(for: wait) {
      state.withLock { $0.followed.entries[topic]?.copy.isKnown == true }
    }
    release([topic])
  }

  /// Follows topics until they are released.
  package func hold(_ topics: [CatalogTopic]) {
    use(topics) { state, _ in for topic in topics { state.followed.entries[topic]?.holders += 1 } }
  }

  package func release(_ topics: [CatalogTopic]) {
    state.withLock { for topic in topics { $0.followed.release(topic, now: .now) } }
  }

  /// Differs whenever `copies` does.
  package var version: UInt64 { state.withLock { $0.followed.version } }

  /// All that is known of some kinds. It follows nothing new.
  package func copies(of kinds: Set<CatalogTopic.Kind>) -> [CatalogTopic: CatalogRecords] {
    state.withLock { state in
      state.followed.entries.keys.filter { kinds.contains($0.kind) }.reduce(into: [:]) {
        $0[$1] = state.followed.entries[$1]?.copy.records()
      }
    }
  }

  private func use<Value: Sendable>(_ topics: [CatalogTopic], _ body: (inout State, ContinuousClock.Instant) -> Value)
    -> Value
  {
    let now: ContinuousClock.Instant = .now
    let (added, value): (Int, Value) = state.withLock { state in
      if state.work == nil { state.work = Task { await keepFollowing() } }
      return (topics.count { $0.isValid && state.followed.add($0, now: now) }, body(&state, now))
    }
    if added > 0 { interest.notify() }
    return value
  }

  private static func reading(_ topics: [CatalogTopic], _ state: inout State) -> Reading? {
    var reading: Reading = Reading()
    for topic in topics {
      guard let records = state.followed.entries[topic]?.copy.records() else { return nil }
      reading.topics.append(records)
      reading.index = max(reading.index, state.followed.entries[topic]?.version ?? 0)
    }
    return reading
  }

  // MARK: - The stream

  private func keepFollowing() async {
    var backoff: Backoff = Backoff(first: .milliseconds(50), limit: .seconds(2))
    while !Task.isCancelled {
      let connection: RPCConnection
      do { connection = try await servers.connection(timeout: servers.failoverTime) } catch {
        // The link logs it.
        fail(error)
        await sleep(for: .milliseconds(10))
        if (try? await servers.connection(timeout: .seconds(3600))) != nil { recover() }
        continue
      }
      let began: ContinuousClock.Instant = .now
      do { try await follow(over: connection) } catch {
        if connection.isClosed || .now - began > .seconds(30) { backoff.reset() }
        if backoff.attempts == 2 {
          log.warn("failed to follow the catalog: services stay as last known, retrying", ["error": "\(error)"])
        }
        if backoff.attempts >= 2 { fail(error) }
      }
      state.withLock { $0.followed.isConnected = false }
      await backoff.wait()
    }
  }

  private func follow(over connection: RPCConnection) async throws {
    var request: NodeCatalogRequest = NodeCatalogRequest()
    (request.nodeID, request.secretID) = servers.credentials
    let stream: RPCStream = try await connection.openStream(
      method: ClientRPC.followCatalog, body: Binary.encode(request))
    state.withLock { $0.followed.isConnected = true }
    // What fails there fails the reading too.
    let writer: Task<Void, Never> = Task { await keepTelling { try? await stream.write(ClientRPC.frame($0)) } }
    defer {
      writer.cancel()
      stream.cancel()
    }
    try await servers.whileBlocked { [self] in
      var batches: CatalogBatchReader = CatalogBatchReader()
      while let bytes = try await stream.read() { try batches.read(bytes, apply) }
    }
    throw RPCError(.unavailable, "\(connection.remoteAddress) ended the stream of the catalog")
  }

  /// Nothing expires without a server, because it could not be fetched again.
  private func keepTelling(_ send: (CatalogInterest) async -> Void) async {
    var sweep: ContinuousClock.Instant = .now + .seconds(60)
    while !Task.isCancelled {
      let mark: Signal.Mark = interest.mark
      if .now >= sweep {
        let before: UInt64 = version
        state.withLock { $0.followed.expire(now: .now) }
        if version != before { observer?.notify() }
        sweep = .now + .seconds(60)
      }
      while let next = state.withLock({ Task.isCancelled ? nil : $0.followed.takeInterest() }) { await send(next) }
      await interest.wait(after: mark, for: sweep - .now)
    }
  }

  private func apply(_ batch: [TopicUpdate], at index: UInt64) {
    let signals: [Signal] = state.withLock { $0.followed.apply(batch, at: index) }
    recover()
    for signal in signals { signal.notify() }
    if !signals.isEmpty { observer?.notify() }
  }

  private func recover() { if state.withLock({ $0.problem.take() }) != nil { recovered.notify() } }

  private func fail(_ error: any Error) {
    let signals: [Signal] = state.withLock { state in
      state.problem = ClientError(.system, "read the catalog: \(error)")
      return state.followed.entries.values.map(\.changes)
    }
    for signal in signals { signal.notify() }
  }
}

extension CatalogTopic {
  /// Whether a server can read its name.
  fileprivate var isValid: Bool { name.utf8.count < 256 || CatalogTopic(parsing: description) != nil }
}
