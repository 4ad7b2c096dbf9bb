import Codec
import Model
import State

/// What one allocation takes from its node.
struct Booking: Equatable {
  let id: Identifier
  var demand: Demand
  var ports: [PortMapping]
  let grants: [String: TaskGrant]
  let startsAfter: [Identifier]
  /// For a standby, the running allocation whose resources it will take over.
  var sharesWith: Identifier?

  init(_ allocation: StoredAllocation) {
    id = allocation.id
    demand = allocation.fullDemand
    ports = allocation.ports
    grants = allocation.grants
    startsAfter = allocation.startsAfter
    sharesWith = allocation.sharesRoom ? allocation.previousAllocation : nil
  }

  init(_ placement: Placement, demand: Demand) {
    id = placement.id
    self.demand = demand.adding(diskOverhead: Int32(clamping: placement.diskOverheadMB))
    ports = placement.ports
    grants = placement.grants
    startsAfter = placement.startsAfter
    sharesWith = placement.isStandby && startsAfter.contains(placement.previous) ? placement.previous : nil
  }

  /// The allocations whose resources it takes as soon as they have ended.
  var awaited: [Identifier] { startsAfter.filter { $0 != sharesWith } }

  /// How much of CPU, memory or disk it needs that its predecessor does not have.
  func need(_ amount: (Demand) -> Int32, beyond predecessor: Booking?) -> Int {
    max(Int(amount(demand)) - Int(predecessor.map { amount($0.demand) } ?? 0), 0)
  }

  /// Its ports, cores and devices.
  var exclusiveAmounts: [Resource: Int] {
    var amounts: [Resource: Int] = [:]

    // A group may give one port several labels.
    for port in ports where !port.ignoreCollision {
      let isWildcard = ["", "0.0.0.0", "::"].contains(port.hostIP)
      amounts[.port(port.value, address: isWildcard ? nil : port.hostIP)] = 1
    }

    for grant in grants.values {
      for core in grant.cores { amounts[.core(core), default: 0] += 1 }
      for device in grant.instances { amounts[.device(device), default: 0] += 1 }
    }
    return amounts
  }
}
