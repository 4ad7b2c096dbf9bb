internal import Synchronization

/// When a source of the reactor wants to be called although nothing has come for it.
///
/// Setting it costs nothing; only a time that is earlier than the one that the reactor has noted must be told to it
/// (`Reactor.schedule`). So ten thousand connections whose deadlines move on with every message cost their reactor one look
/// at each now and then.
package final class Alarm: Sendable {
  private let due: Atomic<UInt64>
  /// The time under which the reactor's queue has it; `.max` when it has not.
  let queued = Atomic<UInt64>(.max)
  /// The source's token; 0 before it is watched.
  let token = Atomic<UInt64>(0)

  /// - Parameter time: monotonic nanoseconds; `.max` for never.
  package init(_ time: UInt64 = .max) { due = Atomic(time) }

  /// Monotonic nanoseconds; `.max` for never.
  package var time: UInt64 {
    get { due.load(ordering: .sequentiallyConsistent) }
    set { due.store(newValue, ordering: .sequentiallyConsistent) }
  }
}

/// Times and the tokens that they belong to, the earliest first: a binary heap.
struct AlarmQueue {
  private var places: [(time: UInt64, token: UInt64)] = []

  /// The earliest time; `.max` when there is none.
  var first: UInt64 { places.first?.time ?? .max }

  mutating func insert(_ time: UInt64, _ token: UInt64) {
    var place = places.count
    places.append((time, token))
    while place > 0, places[(place - 1) / 2].time > time {
      places.swapAt(place, (place - 1) / 2)
      place = (place - 1) / 2
    }
  }

  mutating func removeFirst() -> (time: UInt64, token: UInt64)? {
    guard let first = places.first, let last = places.popLast() else { return nil }
    if places.isEmpty { return first }
    places[0] = last
    var place = 0
    while true {
      var least = place
      for child in [2 * place + 1, 2 * place + 2] where child < places.count && places[child].time < places[least].time
      {
        least = child
      }
      if least == place { return first }
      places.swapAt(place, least)
      place = least
    }
  }
}
