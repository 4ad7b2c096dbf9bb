import Codec
import Model
import State

/// The members of a gang that have not ended, on all nodes. Preempting any of them stops them all.
struct RunningGang {
  /// Sums are cut off here, so that those of many gangs still fit a `Demand`.
  private static let largestAmount: Int64 = 1 << 24

  let members: Set<Identifier>
  let nodes: Set<Identifier>
  let demand: Demand
  let devices: Int
  private let hasEvictedMember: Bool

  init(_ job: JobKey, _ state: StateReader) {
    let unfinished = state.allocations(ofJob: job).filter { !$0.value.isClientTerminal }
    let running = unfinished.filter { !$0.value.isServerTerminal }
    func sum(_ amount: (Demand) -> Int32) -> Int32 {
      Int32(clamping: min(running.reduce(0) { $0 + Int64(amount($1.value.demand)) }, Self.largestAmount))
    }

    members = Set(running.map(\.value.id))
    nodes = Set(running.map(\.value.nodeID))
    demand = Demand(cpu: sum(\.cpu), memory: sum(\.memory), disk: sum(\.disk))
    devices = running.reduce(0) { $0 + $1.value.deviceCount }

    // A node that was lost may return with a member of an earlier attempt.
    let placedAt = running.map(\.value.createIndex).min() ?? 0
    hasEvictedMember = unfinished.contains { $0.value.desiredStatus == .evict && $0.value.createIndex >= placedAt }
  }

  /// Whether it has lost a member to this plan or an earlier one. The others stop anyway, so preempting them costs nothing.
  func isBroken(byStopping stopped: Set<Identifier>) -> Bool { hasEvictedMember || !members.isDisjoint(with: stopped) }
}

extension StoredAllocation {
  /// A slot of a shared device counts as a device.
  var deviceCount: Int { grants.values.flatMap(\.devices).reduce(0) { $0 + $1.deviceIDs.count } }
}
