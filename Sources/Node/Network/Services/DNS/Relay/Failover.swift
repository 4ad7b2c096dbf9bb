internal import DNS

/// Decides when each name server is asked for one query, and whose answer counts. Pure.
///
/// As with glibc, a server's answer counts when all servers before it have failed or timed out. But the task waits only one
/// timeout for the relay. So later servers are asked early, and their answers are held until just before the task gives up.
struct Failover {
  enum Outcome: Equatable {
    case answer([UInt8])
    /// The server cannot be reached, or cannot resolve the name.
    case failure
    case silence
  }

  enum Step: Equatable {
    case ask(server: Int)
    /// Until a server responds, or the query has this age.
    case wait(until: Duration)
    case finish(Outcome)
  }

  private let serverCount: Int
  /// The shorter of the asker's and the host's.
  private let timeout: Duration
  private let askersTimeout: Duration
  /// Of the servers that have been asked, in their order.
  private var outcomes: [Outcome] = []

  init(serverCount: Int, askersTimeout: Duration, hostsTimeout: Duration) {
    self.serverCount = serverCount
    self.askersTimeout = askersTimeout
    timeout = min(askersTimeout, hostsTimeout)
  }

  /// Between two servers, while none responds.
  private var stagger: Duration { timeout / 5 }
  /// How long a silent server keeps the later ones' answers back.
  private var holdTime: Duration { timeout * 9 / 10 }
  /// glibc still takes a late answer during its second attempt.
  private var lifetime: Duration { askersTimeout * 2 }

  mutating func record(_ outcome: Outcome, of server: Int) { outcomes[server] = outcome }

  mutating func next(at age: Duration) -> Step {
    let candidates: [Outcome] = outcomes.filter { $0 != .failure }
    if let answer = candidates.first(where: { $0 != .silence }) {
      let isHeld: Bool = candidates.first == .silence && age < holdTime
      return isHeld ? .wait(until: holdTime) : .finish(answer)
    }

    if outcomes.count < serverCount {
      let due: Duration = stagger * outcomes.count
      if outcomes.last == .silence, age < due { return .wait(until: due) }
      outcomes.append(.silence)
      return .ask(server: outcomes.count - 1)
    }

    if candidates.isEmpty { return .finish(.failure) }
    return age < lifetime ? .wait(until: lifetime) : .finish(.silence)
  }
}

extension Failover.Outcome {
  /// What a server's message means. Nil if it is no response to `query`, and must be ignored.
  init?(_ bytes: [UInt8], to query: DNSMessage) {
    guard let header = try? DNSMessage(headerOf: bytes), header.id == query.id, header.flags.contains(.response)
    else { return nil }

    // A truncated response may end inside a record, and a refusal may lack the question.
    let response: DNSMessage? = try? DNSMessage(parsing: bytes)
    if let question = response?.questions.first, question != query.questions.first { return nil }

    switch DNSMessage.Code(rawValue: header.code) {
    case .serverFailure, .notImplemented, .refused: self = .failure
    case .noError where response?.isReferral == true: self = .failure
    default: self = .answer(bytes)
    }
  }
}

extension DNSMessage {
  /// An empty response from a server that neither has the zone nor recurses says nothing about the name.
  fileprivate var isReferral: Bool {
    answers.isEmpty && additionals.isEmpty && flags.isDisjoint(with: [.authoritative, .recursionAvailable, .truncated])
  }
}
