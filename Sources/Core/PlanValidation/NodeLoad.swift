import Codec
import State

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

    // A full node has hundreds of bookings, so these four are summed without hashing.
    var cpu = 0
    var memory = 0
    var disk = 0
    var allocations = 0

    for booking in bookings where !handedOver.contains(booking.id) {
      let predecessor = booking.sharesWith.flatMap { id in bookings.first { $0.id == id } }
      // A standby whose predecessor has ended has lost its claim. It is checked again if a plan releases it.
      if booking.sharesWith != nil, predecessor == nil { continue }

      cpu += booking.need(\.cpu, beyond: predecessor)
      memory += booking.need(\.memory, beyond: predecessor)
      disk += booking.need(\.disk, beyond: predecessor)
      if predecessor == nil { allocations += 1 }

      let shared = predecessor?.exclusiveAmounts ?? [:]
      for (resource, amount) in booking.exclusiveAmounts {
        amounts[resource, default: 0] += max(amount - shared[resource, default: 0], 0)
      }
    }

    amounts[.cpu] = cpu
    amounts[.memory] = memory
    amounts[.disk] = disk
    amounts[.allocations] = allocations
  }

  /// The load before any of the allocations has ended: without those that wait, and with all that they wait for.
  init(ofStarted bookings: [Booking]) {
    let present = Set(bookings.map(\.id))
    self.init(bookings.filter { !$0.startsAfter.contains(where: present.contains) }) { _ in false }
  }

  var resources: [Resource] { Array(amounts.keys) }

  subscript(resource: Resource) -> Int {
    let own = amounts[resource, default: 0]
    guard case .port(let number, .some) = resource else { return own }
    return own + amounts[.port(number, address: nil), default: 0]
  }
}
