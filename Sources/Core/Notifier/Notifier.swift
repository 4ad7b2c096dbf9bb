public import Codec

/// Decides what one webhook is told, and when.
///
/// It compares what is observed with what has been announced. A new leader therefore needs only the fingerprints that
/// were delivered, and finds the rest again by itself. All times are those of one monotonic clock.
public struct Notifier: Sendable {
  /// How long it waits.
  public struct Timing: Sendable {
    /// How long a problem must have lasted.
    let alertAfter: Nanoseconds
    /// How long all must have been fine before a problem is over.
    let recoverAfter: Nanoseconds
    /// How long the first notice of a message waits for others.
    let groupWait: Nanoseconds

    /// Every field.
    public init(alertAfter: Nanoseconds, recoverAfter: Nanoseconds, groupWait: Nanoseconds) {
      self.alertAfter = alertAfter
      self.recoverAfter = recoverAfter
      self.groupWait = groupWait
    }
  }

  /// What has become of a message.
  public enum Outcome: Sendable {
    case delivered
    /// The webhook has taken a message with only the first notices.
    case deliveredFirst(Int)
    /// The webhook has rejected a message of this size, which can be shorter. No webhook says in a common way whether the
    /// size was its reason.
    case mayBeTooLong(bytes: Int)
    /// The webhook has rejected even the shortest form of the message, which spells out only the first notice. That notice is
    /// dropped.
    case rejected
    /// It is sent again, no sooner than the webhook has asked.
    case failed(retryAfter: Nanoseconds)
  }

  /// A problem from its first sight until all has been fine for `recoverAfter`.
  private struct Incident {
    let since: Nanoseconds
    var fineSince: Nanoseconds?
    var isAnnounced: Bool
    /// Nil until this leader has observed it.
    var subject: Observation?
  }

  static let retryPauses: [Nanoseconds] = [1, 2, 5, 10, 30, 60, 120, 300].map { .seconds($0) }
  /// The most notices that wait. The rest stay unannounced, and follow when the webhook has caught up.
  static let largestBacklog: Int = 1000

  private let timing: Timing
  private var incidents: [AlertFingerprint: Incident] = [:]
  /// Notices that are not delivered yet, oldest first.
  private var backlog: [Observation] = []
  /// How many of them are being sent.
  private var sending: Int = 0
  private var nextAttempt: Nanoseconds = .zero
  private var failedAttempts: Int = 0

  /// How long the next message may be. Each rejection halves it, until the backlog is empty.
  public private(set) var mostBytes: Int = .max
  /// The problems and failures that the webhook knows of: what the next leader starts from.
  public private(set) var delivered: Set<AlertFingerprint>

  /// - Parameter delivered: as the last leader has stored it.
  public init(_ timing: Timing, delivered: Set<AlertFingerprint>) {
    self.timing = timing
    self.delivered = delivered
    for fingerprint in delivered { incidents[fingerprint] = Incident(since: .zero, isAnnounced: true) }
  }

  /// Takes in the condition of everything. What is not among it is gone, which ends its problem as a recovery does.
  public mutating func observe(_ all: [Observation], at now: Nanoseconds) {
    let before: [AlertFingerprint: Incident] = incidents
    var gone: [AlertFingerprint: Incident] = before
    incidents = [:]
    for observation in all {
      let fingerprint: AlertFingerprint = observation.fingerprint
      guard incidents[fingerprint] == nil else { continue }
      gone[fingerprint] = nil

      var incident: Incident? = advance(before[fingerprint], by: observation, at: now)
      if observation.condition == .problem || incident?.subject == nil { incident?.subject = observation }
      incidents[fingerprint] = incident
    }

    for (fingerprint, known) in gone.sorted(by: { $0.key < $1.key }) {
      guard known.isAnnounced, fingerprint.topic.canRecover else { continue }
      let removal: Observation = .init(removalOf: fingerprint, lastSeen: known.subject)
      let incident: Incident? = advance(known, by: removal, at: now)
      incidents[fingerprint] = incident
    }

    let pending: Set<AlertFingerprint> = Set(backlog.map(\.fingerprint))
    delivered = delivered.filter { incidents[$0] != nil || pending.contains($0) }
  }

  /// - Returns: nil when there is no incident any more.
  private mutating func advance(_ known: Incident?, by observation: Observation, at now: Nanoseconds) -> Incident? {
    switch observation.condition {
    case .problem, .failure:
      var incident: Incident = known ?? Incident(since: now, isAnnounced: false)
      incident.fineSince = nil
      // A short recovery does not restart the wait, so that a crash loop is announced too.
      let isDue: Bool = observation.condition == .failure || now - incident.since >= timing.alertAfter
      if isDue, !incident.isAnnounced { incident.isAnnounced = enqueue(observation, at: now) }
      return incident

    case .undecided:
      var incident: Incident? = known
      incident?.fineSince = nil
      return incident

    case .fine:
      guard var incident = known else { return nil }
      let fineSince: Nanoseconds = incident.fineSince ?? now
      incident.fineSince = fineSince
      guard now - fineSince >= timing.recoverAfter else { return incident }
      guard incident.isAnnounced else { return nil }
      return enqueue(observation, at: now) ? nil : incident
    }
  }

  /// - Returns: false if the backlog is full.
  private mutating func enqueue(_ notice: Observation, at now: Nanoseconds) -> Bool {
    guard backlog.count < Self.largestBacklog else { return false }
    if backlog.count == sending { nextAttempt = now + timing.groupWait }
    backlog.append(notice)
    return true
  }

  /// The notices of the message that is due, if one is. `finish` must follow before there is another.
  public mutating func nextMessage(at now: Nanoseconds) -> [Observation]? {
    guard sending == 0, !backlog.isEmpty, now >= nextAttempt else { return nil }
    sending = backlog.count
    return backlog
  }

  /// Takes the result of sending the last message.
  public mutating func finish(_ outcome: Outcome, at now: Nanoseconds) {
    defer { sending = 0 }
    if case .failed(let asked) = outcome {
      nextAttempt = now + max(asked, Self.retryPauses[min(failedAttempts, Self.retryPauses.count - 1)])
      failedAttempts += 1
      return
    }

    failedAttempts = 0
    if case .mayBeTooLong(let bytes) = outcome {
      mostBytes = bytes / 2
      return
    }
    if case .deliveredFirst(let count) = outcome {
      assert(count > 0 && count < sending)
      sending = count
    }
    // The webhook has not seen the other notices, and may take them.
    if case .rejected = outcome { sending = 1 }

    for notice in backlog.prefix(sending) {
      if notice.condition == .fine {
        delivered.remove(notice.fingerprint)
      } else {
        delivered.insert(notice.fingerprint)
      }
    }
    backlog.removeFirst(sending)
    if backlog.isEmpty { mostBytes = .max }
  }
}
