internal import Async
public import Codec
internal import Explain
internal import Linux
public import Log
internal import Model
internal import Notifier
public import Server
internal import State

/// A certificate that an agent of the region uses.
public struct WatchedCertificate: Sendable {
  let kind: String
  let name: String
  let end: Timestamp
  /// The command that replaces it; nil unless its end is near.
  let fix: String?

  /// Every field.
  public init(kind: String, name: String, end: Timestamp, fix: String?) {
    self.kind = kind
    self.name = name
    self.end = end
    self.fix = fix
  }
}

/// Runs a `Notifier` for each webhook while its server leads.
public actor NotificationService {
  // Grouping, flapping and retries depend on time passing, not only on changes of the state.
  private static let tickInterval: Duration = .seconds(1)
  /// Certificates, members and the age of failures change without a change of the state.
  private static let longestSurveyPause: Duration = .seconds(5)
  /// The survey rests this many times as long as it has taken, so a large cluster costs a twentieth of a thread.
  private static let surveyRest: Int = 19

  private let server: Server
  private let webhooks: [Webhook]
  private let certificates: @Sendable () -> [WatchedCertificate]
  private let logger: Logger
  private var loop: Task<Void, Never>?
  /// The last survey of this term; nil before the first.
  private var observations: [Observation]?

  /// - Parameter uiURL: this agent's address, for blocks without `ui_url`.
  public init(
    _ blocks: [NotifyConfiguration], server: Server, uiURL: String, logger: Logger,
    certificates: @escaping @Sendable () -> [WatchedCertificate]
  ) {
    self.server = server
    self.certificates = certificates
    self.logger = logger
    webhooks = blocks.map { Webhook($0, region: server.configuration.region, uiURL: uiURL) }
  }

  /// Begins to notify whenever the server leads.
  public func start() {
    guard !webhooks.isEmpty else { return }
    loop = Task { await server.whileLeading { await self.lead() } }
  }

  /// Stops at once. The next leader sends what is not recorded as delivered.
  public func stop() { loop?.cancel() }

  /// Posts a test message once, to the webhook of a name or to all.
  /// - Returns: by webhook, what went wrong; empty if it took the message.
  public func test(_ name: String?) async -> [String: String] {
    let sender: String = server.configuration.name
    let notice: Observation = .init(
      .node, id: "test", .fine, summary: "This is a test of notifications from server \"\(sender)\"", name: sender,
      page: "")

    var problems: [String: String] = [:]
    for webhook in webhooks where name == nil || webhook.configuration.name == name {
      problems[webhook.configuration.name] = await webhook.post([notice]).problem
    }
    return problems
  }

  private func lead() async {
    observations = nil
    await withDiscardingTaskGroup { group in
      group.addTask { await self.keepSurveying() }
      // A webhook that hangs delays no other.
      for webhook in webhooks { group.addTask { await self.serve(webhook) } }
    }
  }

  private func keepSurveying() async {
    var last: (index: UInt64, time: ContinuousClock.Instant)?
    var pause: Duration = Self.tickInterval
    while await sleep(for: pause) {
      let state: StateReader = server.reader
      let began: ContinuousClock.Instant = .now
      if let last, last.index == state.index, began - last.time < Self.longestSurveyPause { continue }

      guard let found = try? await survey(state) else { continue }
      observations = found.observations
      last = (state.index, began)
      pause = max(Self.tickInterval, found.took * Self.surveyRest)
    }
  }

  private func survey(_ state: StateReader) async throws -> (observations: [Observation], took: Duration) {
    try await server.dryRuns.run { [server, certificates] dryRun, _ in
      let began: ContinuousClock.Instant = .now
      let waits: WaitReport = .init(dryRun)
      let survey: ClusterSurvey = .init(state: state, now: server.now) {
        server.lastHealth(ofJob: $0.key) ?? JobHealth(of: $0, in: state, waits: waits)
      }
      let all = survey.observations + Self.servers(around: server) + certificates().map(Observation.init)
      return (all, ContinuousClock.now - began)
    }
  }

  /// The servers of the region, each known by its Raft id.
  private static func servers(around leader: Server) -> [Observation] {
    let raft = leader.raftStatus
    let members = leader.poolMembers.filter { $0.region == leader.configuration.region }
    var all = members.map { Observation(server: $0.name, id: $0.id, status: $0.status) }
    all.append(Observation(server: leader.configuration.name, id: raft.id, status: .alive))

    // Gossip forgets a failed server when the others restart. It is still lost for as long as Raft counts on it.
    let known = Set(all.map(\.fingerprint))
    let peers = raft.peers.map { Observation(server: $0.address, id: $0.id, status: .failed) }
    return all + peers.filter { !known.contains($0.fingerprint) }
  }

  private func serve(_ webhook: Webhook) async {
    let name: String = webhook.configuration.name
    let record: DeliveryRecord = .init(of: name, on: server)
    var stored: Set<AlertFingerprint> = await load(record, of: name)
    var notifier: Notifier = .init(webhook.configuration.timing, delivered: stored)
    var isStoreFailing: Bool = false

    while await sleep(for: Self.tickInterval) {
      guard let observations else { continue }
      notifier.observe(observations.filter(webhook.configuration.subscribes), at: Self.uptime)

      if let notices = notifier.nextMessage(at: Self.uptime) {
        let (outcome, problem) = await webhook.post(notices, mostBytes: notifier.mostBytes)
        notifier.finish(outcome, at: Self.uptime)
        log(outcome, ["webhook": name, "events": "\(notices.count)", "error": problem])
      }

      guard notifier.delivered != stored, !Task.isCancelled else { continue }
      do {
        try await record.store(notifier.delivered)
        stored = notifier.delivered
        isStoreFailing = false
      } catch {
        if !isStoreFailing {
          logger.warn(
            "failed to record notifications; a new leader may repeat them", ["webhook": name, "error": "\(error)"])
        }
        isStoreFailing = true
      }
    }
  }

  /// To repeat a notice is better than to send none, so a record that cannot be read counts as empty.
  private func load(_ record: DeliveryRecord, of name: String) async -> Set<AlertFingerprint> {
    let attempts: Int = 5
    var backoff: Backoff = .init(first: .seconds(1), limit: .seconds(5))
    while true {
      do { return try await record.load() } catch {
        if backoff.attempts < attempts, await backoff.wait() { continue }
        if !Task.isCancelled {
          logger.warn("failed to read which notifications were sent", ["webhook": name, "error": "\(error)"])
        }
        return []
      }
    }
  }

  private func log(_ outcome: Notifier.Outcome, _ fields: KeyValuePairs<String, String>) {
    switch outcome {
    case .delivered, .deliveredFirst: break
    case .mayBeTooLong: logger.info("a notification was rejected; a shorter one will be sent", fields)
    case .rejected: logger.error("a notification was rejected, and its first event is dropped", fields)
    case .failed: if !Task.isCancelled { logger.warn("failed to send a notification; it will be sent again", fields) }
    }
  }

  private static var uptime: Nanoseconds { Nanoseconds(Clock.monotonicNanoseconds) }
}

extension Observation {
  fileprivate init(server name: String, id: Identifier, status: ServerMember.Status) {
    // Raft may know only the first half of an id.
    let key: String = id.isNone ? name : "\(id.high)"
    let hasFailed: Bool = status == .failed
    self.init(
      .node, id: "server/\(key)", hasFailed ? .problem : .fine,
      summary: "Server \"\(name)\" " + (hasFailed ? "is lost" : status == .alive ? "is alive" : "has left"),
      cause: hasFailed ? "it does not answer the other servers" : "", name: name, page: "servers")
  }

  fileprivate init(_ certificate: WatchedCertificate) {
    self.init(
      .certificate, id: "\(certificate.kind)/\(certificate.name)", certificate.fix == nil ? .fine : .problem,
      summary: "The \(certificate.kind) certificate of \"\(certificate.name)\" "
        + (certificate.fix == nil ? "is valid until" : "expires at") + " \(certificate.end)",
      cause: certificate.fix.map { "replace it with: \($0)" } ?? "", name: certificate.name, page: "servers")
  }
}
