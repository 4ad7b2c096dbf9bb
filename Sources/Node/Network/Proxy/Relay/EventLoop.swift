internal import CNet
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
    let events: UInt32
    /// Tells an event of a closed descriptor from one of the next with its number.
    let token: UInt64
  }

  /// Monotonic nanoseconds, as of the last wake-up.
  private(set) var now: Int64 = Clock.monotonicNanoseconds
  private let epoll: FileDescriptor
  /// By descriptor.
  private var watches: [Watch?] = []
  private var generation: UInt64 = 0
  private var deadlines: [ObjectIdentifier: (time: Int64, handler: any DeadlineHandler)] = [:]
  /// No deadline is earlier.
  private var earliest: Int64 = .max
  private var ready: [serai_net_ready] = Array(repeating: serai_net_ready(), count: 64)

  init() throws(ProxyError) {
    let number: Int32 = serai_net_epoll_create()
    guard number >= 0 else { throw ProxyError("epoll_create1 failed: \(Errno(rawValue: -number))") }
    epoll = FileDescriptor(adopting: number)
  }

  /// Keeps `handler` until it waits for nothing, which it must before the descriptor is closed.
  /// - Returns: false if the kernel has no room for it.
  @discardableResult func watch(_ number: Int32, reading: Bool, writing: Bool, _ handler: any EventHandler) -> Bool {
    let index = Int(number)
    if index >= watches.count { watches += Array(repeating: nil, count: index + 1 - watches.count) }
    let events: UInt32 = (reading ? SERAI_NET_EPOLLIN : 0) | (writing ? SERAI_NET_EPOLLOUT : 0)
    let before: UInt32 = watches[index]?.events ?? 0
    if events == before { return true }
    generation &+= 1
    let token: UInt64 = watches[index]?.token ?? generation << 32 | UInt64(index)
    // A descriptor that stays in the set without events would still report a hang-up at every wait.
    let operation: Int32 = events == 0 ? EPOLL_CTL_DEL : before == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD
    let isDone: Bool = serai_net_epoll_control(epoll.number, operation, number, events, token) == 0
    if isDone || events == 0 {
      watches[index] = events == 0 ? nil : Watch(handler: handler, events: events, token: token)
    }
    return isDone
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
    let wait: Int32 = deadlines.isEmpty ? -1 : Int32(clamping: max(earliest - now, 0) / 1_000_000 + 1)
    let count: Int32 = serai_net_epoll_wait(epoll.number, &ready, Int32(ready.count), wait)
    now = Clock.monotonicNanoseconds
    for index in 0..<Int(max(count, 0)) {
      let event: serai_net_ready = ready[index]
      guard let watch = watches[Int(event.token & 0xffff_ffff)], watch.token == event.token else { continue }
      let hasFailed: Bool = event.events & (SERAI_NET_EPOLLHUP | SERAI_NET_EPOLLERR) != 0
      let events: UInt32 = hasFailed ? watch.events : watch.events & event.events
      watch.handler.handle(isReadable: events & SERAI_NET_EPOLLIN != 0, isWritable: events & SERAI_NET_EPOLLOUT != 0)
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
