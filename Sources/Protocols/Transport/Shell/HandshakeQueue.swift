internal import Linux

/// How far a connection's TLS handshake is.
package enum HandshakeStage {
  /// It was accepted, and no work has gone into it.
  case fresh
  case begun
}

/// The connections whose TLS handshake has input. Each step takes a millisecond, and when a server fails, thousands come at once.
///
/// What is begun is finished first. Of the rest the newest is next: in the order of their arrival all would be served only after
/// their peers have given up.
struct HandshakeQueue {
  private var events: [UInt64: EventQueue.Interest] = [:]
  private var fresh: [UInt64] = []
  private var begun: ArraySlice<UInt64> = []

  var isEmpty: Bool { events.isEmpty }

  mutating func add(_ token: UInt64, _ new: EventQueue.Interest, at stage: HandshakeStage) {
    guard events.updateValue(new.union(events[token] ?? []), forKey: token) == nil else { return }
    if stage == .fresh { fresh.append(token) } else { begun.append(token) }
    // In a flood that never ends, the oldest have long been closed.
    if fresh.count > 1 << 16 {
      begun += fresh.prefix(1 << 15)
      fresh.removeFirst(1 << 15)
    }
  }

  mutating func next() -> (token: UInt64, events: EventQueue.Interest)? {
    (begun.popFirst() ?? fresh.popLast()).map { ($0, events.removeValue(forKey: $0) ?? []) }
  }
}
