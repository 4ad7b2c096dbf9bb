internal import Glibc
package import Linux
internal import Locks

/// Something with a descriptor that the reactor watches.
package protocol Pollable: AnyObject, Sendable {
  /// Handles readiness, on the reactor's thread. Must not block. True if there is more to do at once.
  /// - Parameter events: empty when it is called again because there was more to do.
  func ready(_ events: EventQueue.Interest, _ buffer: inout [UInt8]) -> Bool
  /// When `timer` is to be called; always the same object.
  var alarm: Alarm { get }
  func timer(now: UInt64)
  /// The reactor has stopped: lets go of the descriptor.
  func abandon()
  /// Nil unless its input is for a TLS handshake, which waits for the other sources.
  var handshakeStage: HandshakeStage? { get }
}

extension Pollable {
  package var handshakeStage: HandshakeStage? { nil }
}

/// One thread around epoll(7) that serves an agent's sockets for RPC and gossip, and their timers.
package final class Reactor: Sendable {
  /// Runs what may block. Returns false, and has not run it, where that can't be now.
  package typealias Blocking = (_ body: () -> Void) -> Bool

  fileprivate struct State {
    var sources: [UInt64: any Pollable] = [:]
    /// The few sources that do not wait for their turn.
    var urgent: [UInt64] = []
    var lastToken: UInt64 = 0
    var alarms = AlarmQueue()
    /// Until when the thread sleeps if nothing comes; 0 while it is awake and will look at the alarms by itself.
    var sleepsUntil: UInt64 = 0
    var stopping = false
  }

  private let state = Mutex(State())
  private let following = Callback<@Sendable (Blocking) -> Void>()
  /// The thread, as long as it is one that something follows up on; else 0.
  private let followedThread = Atomic<UInt64>(0)
  private let backupPoller = BackupPoller()
  private let thread = Mutex<JoinableThread?>(nil)
  private let queue: EventQueue
  private let wake: WakeUp
  private static let wakeToken: UInt64 = 0
  /// The thread does not wake up for alarms alone more often than this; one may be late by as much.
  private static let alarmGap: UInt64 = 5_000_000
  /// What a turn spends on handshakes, so that the servers' own messages are not late.
  private static let handshakeSlice: Int64 = 500_000

  init() throws(RPCError) {
    do throws(SystemError) {
      queue = try EventQueue()
      wake = try WakeUp()
      try queue.add(wake.descriptor.number, .readable, token: Self.wakeToken)
      let started = try JoinableThread(named: "rpc-reactor", stackBytes: 0) { [self] in run() }
      thread.withLock { $0 = started }
    } catch {
      throw .system("\(error.operation) for", "the RPC endpoint", error.errno.rawValue)
    }
  }

  /// Watches a descriptor, edge-triggered, both directions, until `remove`.
  package func add(_ source: any Pollable, _ descriptor: Int32) throws(RPCError) -> UInt64 {
    let token = state.withLock { state in
      state.lastToken += 1
      state.sources[state.lastToken] = source
      return state.lastToken
    }
    source.alarm.token.store(token, ordering: .sequentiallyConsistent)
    do throws(SystemError) {
      try queue.add(descriptor, [.readable, .writable, .peerClosed, .edgeTriggered], token: token)
    } catch {
      state.withLock { $0.sources[token] = nil }
      throw .system("epoll_ctl for", "a connection", error.errno.rawValue)
    }
    schedule(source.alarm)
    return token
  }

  package func remove(_ token: UInt64, _ descriptor: Int32) {
    // It fails for a descriptor that is not in the queue, which is the aim.
    try? queue.remove(descriptor)
    state.withLock { state in
      state.sources[token] = nil
      state.urgent.removeAll { $0 == token }
    }
  }

  /// Reads from a source in every turn that leaves others waiting. epoll reports sources in the order in which they became ready.
  func makeUrgent(_ token: UInt64) {
    state.withLock { state in
      if state.sources[token] != nil, !state.urgent.contains(token) { state.urgent.append(token) }
    }
  }

  /// Sees to it that a source is called in time; to be called when its alarm was set to an earlier time.
  package func schedule(_ alarm: Alarm) {
    // Most alarms move to later times: the queue finds that out when the earlier one is reached.
    guard alarm.time < alarm.queued.load(ordering: .sequentiallyConsistent) else { return }
    let token = alarm.token.load(ordering: .sequentiallyConsistent)
    guard token > 0 else { return }
    let wakes = state.withLock { state in
      let time = alarm.time
      guard time < alarm.queued.load(ordering: .sequentiallyConsistent) else { return false }
      alarm.queued.store(time, ordering: .sequentiallyConsistent)
      state.alarms.insert(time, token)
      return time < state.sleepsUntil
    }
    if wakes { wake.signal() }
  }

  /// `RPCEndpoint.followUp`.
  package func followUp(_ action: @escaping @Sendable (Blocking) -> Void) {
    following.set(action)
    wake.signal()
  }

  /// Whether the caller runs on this thread, and what `followUp` was given runs after it.
  package var isFollowedUp: Bool { followedThread.load(ordering: .relaxed) == UInt64(pthread_self()) }

  /// Ends the thread and waits for it; not from the thread itself.
  func stop() {
    state.withLock { $0.stopping = true }
    wake.signal()
    thread.withLock { $0.take() }?.join()
    backupPoller.stop()
  }

  /// Lets go of what it still watches; after `stop`.
  func clear() -> [any Pollable] {
    state.withLock { state in
      defer { state.sources = [:] }
      return Array(state.sources.values)
    }
  }

  /// - Parameter isBackupPoller: the reactor's own thread is held up, and this one makes room when it is back.
  private func run(isBackupPoller: Bool = false) {
    var buffer = [UInt8](repeating: 0, count: 256 << 10)
    var unfinished: [UInt64] = []
    var handshakes: HandshakeQueue = HandshakeQueue()
    var isDone: Bool { unfinished.isEmpty && handshakes.isEmpty }
    var lastAlarms: UInt64 = 0
    defer { followedThread.store(0, ordering: .relaxed) }
    while true {
      let timeout: Int32? = isDone ? sleep(notBefore: lastAlarms &+ Self.alarmGap) : 0
      // Waiting fails only for a closed queue.
      let ready: [EventQueue.Event] = (try? queue.wait(timeoutMilliseconds: timeout)) ?? []
      let hasBacklog: Bool = ready.count == EventQueue.eventsPerWait
      let again: [UInt64] = hasBacklog ? state.withLock { $0.urgent } + unfinished : unfinished
      unfinished = []
      for token in again { serve(token, [], &buffer, &unfinished) }
      for event in ready {
        if event.token == Self.wakeToken {
          wake.drain()
        } else if event.events.contains(.readable),
          let stage = state.withLock({ $0.sources[event.token] })?.handshakeStage
        {
          handshakes.add(event.token, event.events, at: stage)
        } else {
          serve(event.token, event.events, &buffer, &unfinished)
        }
      }
      if !handshakes.isEmpty {
        let end: Int64 = Clock.monotonicNanoseconds + Self.handshakeSlice
        while let (token, events) = handshakes.next() {
          serve(token, events, &buffer, &unfinished)
          if Clock.monotonicNanoseconds >= end { break }
        }
      }
      if let action = following.action {
        // What was handled before somebody wanted to follow up on it woke whom it had to.
        followedThread.store(UInt64(pthread_self()), ordering: .relaxed)
        // What is left to read here, nobody else knows of.
        action { body in !isBackupPoller && isDone && block(body) }
      }
      let (stopping, next) = state.withLock { state in
        state.sleepsUntil = 0
        return (state.stopping, state.alarms.first)
      }
      if stopping || isBackupPoller && isDone && backupPoller.isToLeave { return }
      if next < .max {
        let now = UInt64(Clock.monotonicNanoseconds)
        if next <= now {
          ring(now)
          lastAlarms = now
        }
      }
    }
  }

  private func block(_ body: () -> Void) -> Bool {
    guard
      backupPoller.isThere
        || backupPoller.start(named: "rpc-stand-in", serve: { [weak self] in self?.run(isBackupPoller: true) })
    else { return false }
    backupPoller.replace(during: body) { wake.signal() }
    return true
  }

  private func serve(
    _ token: UInt64, _ events: EventQueue.Interest, _ buffer: inout [UInt8], _ unfinished: inout [UInt64]
  ) {
    guard let source = state.withLock({ $0.sources[token] }) else { return }
    if source.ready(events, &buffer), !unfinished.contains(token) { unfinished.append(token) }
  }

  /// Says that the thread is about to sleep, and for how many milliseconds, rounded up; nil for ever.
  private func sleep(notBefore earliest: UInt64) -> Int32? {
    let until = state.withLock { state in
      let first = state.alarms.first
      // Time 0 is for what is to be done at once.
      state.sleepsUntil = first == 0 || first == .max ? first : max(first, earliest)
      return state.sleepsUntil
    }
    guard until < .max else { return nil }
    let now = UInt64(Clock.monotonicNanoseconds)
    return until <= now ? 0 : Int32(clamping: (until - now + 999_999) / 1_000_000)
  }

  /// Calls the sources whose alarms are due.
  private func ring(_ now: UInt64) {
    // Those first that are due now: one that wants to be called again at once must not keep the others waiting.
    for source in state.withLock({ $0.due(now) }) {
      if source.alarm.time <= now { source.timer(now: now) }
      schedule(source.alarm)
    }
  }
}

extension Reactor.State {
  /// The sources whose place in the queue is reached; what they want by now may be later.
  fileprivate mutating func due(_ now: UInt64) -> [any Pollable] {
    var due: [any Pollable] = []
    while alarms.first <= now, let (time, token) = alarms.removeFirst() {
      // One that was set to an earlier time has two places, and the later counts for nothing.
      guard let source = sources[token], source.alarm.queued.load(ordering: .sequentiallyConsistent) == time else {
        continue
      }
      source.alarm.queued.store(.max, ordering: .sequentiallyConsistent)
      due.append(source)
    }
    return due
  }
}
