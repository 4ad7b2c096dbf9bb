internal import Codec
internal import Model

/// What the servers know of what this node's templates ask for. Each question is asked once, however many templates
/// have it, and its answer is followed as long as somebody looks.
actor TemplateCatalog {
  private struct Entry {
    var answer: ServerAnswer
    var lastUse: ContinuousClock.Instant
  }

  private let servers: ServerLink
  private let node: Identifier
  private let secretID: Identifier
  private var entries: [ServerQuery: Entry] = [:]
  /// How many questions wait at a server for news.
  private var waiting = 0

  /// How long a server waits for news before it answers all the same.
  private static let wait = Nanoseconds.seconds(30)
  /// More don't wait, and are asked again every few seconds: each takes one of the calls that the connection allows, and
  /// heartbeats need it, too.
  private static let mostWaiting = 1024
  /// An answer that nobody has looked at for this long is followed no more.
  private static let idleTTL = Duration.seconds(10)
  /// Between two attempts while no server answers, and between two looks for news.
  private static let pause = Duration.seconds(1)

  init(servers: ServerLink, node: Identifier, secretID: Identifier) {
    self.servers = servers
    self.node = node
    self.secretID = secretID
  }

  /// The newest answer that is known; the first time, the servers'. Waits until one of them can be asked.
  /// - Throws: when the task is cancelled.
  func answer(to query: ServerQuery) async throws(ClientError) -> ServerAnswer {
    while true {
      if let known = entries[query] {
        entries[query]?.lastUse = .now
        return known.answer
      }
      if let answer = await ask(query) {
        if entries[query] == nil {
          entries[query] = Entry(answer: answer, lastUse: .now)
          Task { await follow(query) }
        }
      } else {
        // No server answers, and nothing tells when one does.
        try await rest()
      }
    }
  }

  /// Returns when the servers have said something else than a template was made of.
  /// - Throws: when the task is cancelled.
  func waitForNews(since answers: [(query: ServerQuery, index: UInt64)]) async throws(ClientError) {
    while answers.allSatisfy({ index(of: $0.query) == $0.index }) { try await rest() }
  }

  /// Between two looks: what is waited for may be said by any of many answers, or by a server that is not there yet.
  private func rest() async throws(ClientError) {
    do { try await Task.sleep(for: Self.pause) } catch {
      throw ClientError(.conflict, "what templates ask the servers was given up")
    }
  }

  /// The log index of what is known; greater when there is something new.
  func index(of query: ServerQuery) -> UInt64 {
    entries[query]?.lastUse = .now
    return entries[query]?.answer.index ?? 0
  }

  private func follow(_ query: ServerQuery) async {
    while let entry = entries[query] {
      if ContinuousClock.now - entry.lastUse > Self.idleTTL { break }
      let answer: ServerAnswer?
      if waiting < Self.mostWaiting {
        waiting += 1
        answer = await ask(query, since: entry.answer.index, wait: Self.wait)
        waiting -= 1
      } else {
        // Not all in one moment.
        try? await Task.sleep(for: Self.idleTTL * Double.random(in: 0.5...1))
        answer = await ask(query, since: entry.answer.index)
      }
      if let answer {
        entries[query]?.answer = answer
      } else {
        // No server answers, and without the pause it would ask without end.
        try? await Task.sleep(for: Self.pause)
      }
    }
    entries[query] = nil
  }

  /// Nil when no server answers.
  private func ask(
    _ query: ServerQuery, since index: UInt64 = 0, wait: Nanoseconds = .zero
  ) async -> ServerAnswer? {
    switch query {
    case .service(let name, let namespace): return await services(name, namespace, index, wait)
    case .services(let namespace): return await services("", namespace, index, wait)
    case .variable(let path, let namespace):
      return await variables(path, namespace, isPrefix: false, index, wait)
    case .variables(let prefix, let namespace):
      return await variables(prefix, namespace, isPrefix: true, index, wait)
    }
  }

  private func services(
    _ name: String, _ namespace: String, _ index: UInt64, _ wait: Nanoseconds
  ) async -> ServerAnswer? {
    var request = NodeServicesRequest()
    (request.nodeID, request.secretID) = (node, secretID)
    (request.namespace, request.name) = (namespace, name)
    (request.index, request.wait) = (index, wait)
    let response: NodeServicesResponse? = await call(ClientRPC.services, request, wait)
    return response.map { ServerAnswer.services($0) }
  }

  private func variables(
    _ path: String, _ namespace: String, isPrefix: Bool, _ index: UInt64, _ wait: Nanoseconds
  ) async -> ServerAnswer? {
    var request = NodeVariablesRequest()
    (request.nodeID, request.secretID) = (node, secretID)
    (request.namespace, request.path, request.isPrefix) = (namespace, path, isPrefix)
    (request.index, request.wait) = (index, wait)
    let response: NodeVariablesResponse? = await call(ClientRPC.variables, request, wait)
    return response.map { ServerAnswer.variables($0) }
  }

  private func call<Request: Record, Answer: Record>(
    _ method: String, _ request: Request, _ wait: Nanoseconds
  ) async -> Answer? {
    // Whoever needs it tries again, and by then perhaps with another server.
    try? await servers.blockingCall(method, request, timeout: .nanoseconds(wait.count) + ServerLink.callTimeout)
  }
}
