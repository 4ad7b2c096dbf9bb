internal import Linux

/// What waits for a descriptor.
protocol EventHandler: AnyObject {
  func handle(isReadable: Bool, isWritable: Bool)
}

/// What waits for a time.
protocol DeadlineHandler: AnyObject {
  func deadlinePassed()
}

/// The proxy's one thread: level-triggered epoll, and deadlines.
final class EventLoop {
  private struct Watch {
    let handler: any EventHandler
    let events: EventQueue.Interest
    /// Tells an event of a closed descriptor from one of the next with its number.
    let token: UInt64
  }

  /// Monotonic nanoseconds, as of the last wake-up.
  private(set) var now: Int64 = Clock.monotonicNanoseconds
  private let queue: EventQueue
  /// By descriptor.
  private var watches: [Watch?] = []
  private var generation: UInt64 = 0
  private var deadlines: [ObjectIdentifier: (time: Int64, handler: any DeadlineHandler)] = [:]
  /// No deadline is earlier.
  private var earliest: Int64 = .max

  init() throws(ProxyError) {
    do throws(SystemError) { queue = try EventQueue() } catch { throw ProxyError("\(error)") }
  }

  /// Keeps `handler` until it waits for nothing, which it must before the descriptor is closed.
  /// - Returns: false if the kernel has no room for it.
  @discardableResult func watch(_ number: Int32, reading: Bool, writing: Bool, _ handler: any EventHandler) -> Bool {
    let index = Int(number)
    if index >= watches.count { watches += Array(repeating: nil, count: index + 1 - watches.count) }
    var events: EventQueue.Interest = reading ? .readable : []
    if writing { events.insert(.writable) }
    let before: EventQueue.Interest = watches[index]?.events ?? []
    if events == before { return true }
    generation &+= 1
    let token: UInt64 = watches[index]?.token ?? generation << 32 | UInt64(index)
    do throws(SystemError) {
      if events.isEmpty {
        // A descriptor that stays in the set without events would still report a hang-up at every wait.
        watches[index] = nil
        try queue.remove(number)
        return true
      }
      if before.isEmpty {
        try queue.add(number, events, token: token)
      } else {
        try queue.modify(number, events, token: token)
      }
      watches[index] = Watch(handler: handler, events: events, token: token)
      return true
    } catch {
      return false
    }
  }

  /// Replaces the handler's deadline; nil for none.
  func setDeadline(_ time: Int64?, for handler: any DeadlineHandler) {
    deadlines[ObjectIdentifier(handler)] = time.map { ($0, handler) }
    earliest = min(earliest, time ?? .max)
  }

  /// The time after a span that may be anything.
  func time(in nanoseconds: Int64) -> Int64 { now + min(max(nanoseconds, 0), 1 << 60) }

  /// Waits once, and runs the handlers that are due.
  func turn() {
    let wait: Int32? = deadlines.isEmpty ? nil : Int32(clamping: max(earliest - now, 0) / 1_000_000 + 1)
    // Waiting fails only for a closed queue.
    let ready: [EventQueue.Event] = (try? queue.wait(timeoutMilliseconds: wait)) ?? []
    now = Clock.monotonicNanoseconds
    for event in ready {
      guard let watch = watches[Int(event.token & 0xffff_ffff)], watch.token == event.token else { continue }
      let hasFailed: Bool = !event.events.isDisjoint(with: [.hangUp, .error])
      let events: EventQueue.Interest = hasFailed ? watch.events : watch.events.intersection(event.events)
      watch.handler.handle(isReadable: events.contains(.readable), isWritable: events.contains(.writable))
    }
    if now >= earliest { expire() }
  }

  private func expire() {
    for key in deadlines.filter({ $0.value.time <= now }).keys {
      // An earlier handler may have moved it.
      guard let deadline = deadlines[key], deadline.time <= now else { continue }
      deadlines[key] = nil
      deadline.handler.deadlinePassed()
    }
    earliest = deadlines.values.lazy.map(\.time).min() ?? .max
  }
}

/// A closure that runs at a time.
final class Alarm: DeadlineHandler {
  private let loop: EventLoop
  private let action: () -> Void
  private var isSet: Bool = false

  init(_ loop: EventLoop, _ action: @escaping () -> Void) { (self.loop, self.action) = (loop, action) }

  /// Does nothing while it is set.
  func set(milliseconds: Int64) {
    if isSet { return }
    isSet = true
    loop.setDeadline(loop.time(in: milliseconds * 1_000_000), for: self)
  }

  func deadlinePassed() {
    isSet = false
    action()
  }
}
