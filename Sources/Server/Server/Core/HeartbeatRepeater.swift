internal import Linux
internal import Locks
internal import Log
internal import Raft

/// Repeats a leader's last heartbeats while its core is busy with one long step.
///
/// Taking over and collecting garbage read the whole state, which can take longer than the election timeout. The followers
/// would elect another leader, who would have the same work to do.
///
/// To a follower a repetition is a message that the network has delivered twice. It carries its first time of sending, so the
/// answer extends no lease and confirms no read.
final class HeartbeatRepeater: Sendable {
  /// A core that is silent for this many election timeouts may be stuck, and its followers are left to replace it.
  /// That election must end before the requests that wait on the followers time out.
  private static let timeoutsOfPatience: Int64 = 12
  /// The core's own heartbeats are often a little late.
  private static let intervalsBeforeRepeating: Int64 = 2

  private struct Heartbeat {
    let message: Message
    /// In `Clock.monotonicNanoseconds`.
    let sentAt: Int64
  }

  private struct Contents {
    /// By follower. Empty unless this server leads others.
    var heartbeats: [ServerID: Heartbeat] = [:]
    var members: Membership = .init([])
    var isClosed: Bool = false
  }

  private let contents: Mutex<Contents> = .init(Contents())
  private let wakeUp: Semaphore = .init()
  private let interval: Int64
  private let electionTimeout: Int64
  private let logger: Logger
  private let send: @Sendable ([Message]) -> Void

  /// Starts a thread, because the cooperative pool is at its busiest just after an election.
  init(limits: Limits, logger: Logger, send: @escaping @Sendable ([Message]) -> Void) throws(SystemError) {
    interval = Int64(clamping: limits.heartbeatInterval)
    electionTimeout = Int64(clamping: limits.electionTimeout)
    self.logger = logger
    self.send = send
    try DetachedThread.start(named: "heartbeats") { [self] in run() }
  }

  /// Learns what a leader's core has just sent.
  func note(_ messages: [Message], members: Membership) {
    if messages.isEmpty { return }

    let now: Int64 = Clock.monotonicNanoseconds
    let wasIdle: Bool = contents.withLock { contents in
      let wasIdle: Bool = contents.heartbeats.isEmpty
      contents.members = members
      for var message in messages {
        guard case .append(var append) = message.body else { continue }
        append.entries = []
        message.body = .append(append)
        contents.heartbeats[message.to] = Heartbeat(message: message, sentAt: now)
      }
      return wasIdle
    }
    if wasIdle { wakeUp.signal() }
  }

  /// This server leads nobody, and must not keep the others from an election.
  func forget() {
    contents.withLock { $0.heartbeats.removeAll() }
  }

  /// Ends the thread.
  func close() {
    contents.withLock { $0 = Contents(isClosed: true) }
    wakeUp.signal()
  }

  private func run() {
    while let (heartbeats, members) = contents.withLock({
      $0.isClosed ? nil : (Array($0.heartbeats.values), $0.members)
    }) {
      guard let newest = heartbeats.map(\.sentAt).max() else {
        wakeUp.wait()
        continue
      }

      let now: Int64 = Clock.monotonicNanoseconds
      let silence: Int64 = now - newest
      if silence / Self.timeoutsOfPatience >= electionTimeout {
        forget()
        logger.warn("the leader has made no progress for seconds: the other servers may elect another")
      } else if silence / Self.intervalsBeforeRepeating >= interval {
        send(heartbeats.map(\.message).filter { members.member($0.to) != nil })
      }
      _ = wakeUp.wait(until: now + interval)
    }
  }
}
