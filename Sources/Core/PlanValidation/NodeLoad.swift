import Codec

/// How much of each resource the allocations of a node use together.
///
/// Two allocations that never run at the same time may have the same resources:
/// - A standby counts only with what it needs beyond its predecessor. It takes nothing over until a plan releases it, so
///   work that preempts the predecessor can have the rest.
/// - A stopping allocation does not count if another waits for its end. Otherwise it counts until its node reports that end.
struct NodeLoad {
  private var amounts: [Resource: Int] = [:]

  init(_ bookings: [Booking], stopping isStopping: (Identifier) -> Bool) {
    let handedOver = Set(bookings.flatMap(\.awaited).filter(isStopping))
    let byID = Dictionary(bookings.map { ($0.id, $0) }) { first, _ in first }

    for booking in bookings where !handedOver.contains(booking.id) {
      // A standby whose predecessor has ended has lost its claim. It is checked again if a plan releases it.
      if let predecessor = booking.sharesWith, byID[predecessor] == nil { continue }

      let shared = booking.sharesWith.flatMap { byID[$0] }?.amounts ?? [:]
      for (resource, amount) in booking.amounts {
        amounts[resource, default: 0] += max(amount - shared[resource, default: 0], 0)
      }
    }
  }

  /// The load before any of the allocations has ended: without those that wait, and with all that they wait for.
  init(ofStarted bookings: [Booking]) {
    let present = Set(bookings.map(\.id))
    self.init(bookings.filter { present.isDisjoint(with: $0.startsAfter) }) { _ in false }
  }

  var resources: [Resource] { Array(amounts.keys) }

  subscript(resource: Resource) -> Int {
    let own = amounts[resource, default: 0]
    guard case .port(let number, .some) = resource else { return own }
    return own + amounts[.port(number, address: nil), default: 0]
  }
}
