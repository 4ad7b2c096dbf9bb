/// What is going to happen, in order of time and, at equal times, of being put in.
///
/// The heap moves places of events, not events: those are large and hold references, and moving them took a third of a run.
struct EventQueue {
  struct Item {
    let time: UInt64
    let event: Event
  }

  private struct Entry {
    let time: UInt64
    let number: UInt64
    let slot: Int

    func precedes(_ other: Entry) -> Bool { time != other.time ? time < other.time : number < other.number }
  }

  private var heap: [Entry] = []
  private var count: UInt64 = 0
  private var events: [Event?] = []
  private var freeSlots: [Int] = []

  mutating func put(_ event: Event, at time: UInt64) {
    count += 1
    let slot = freeSlots.popLast() ?? events.count
    if slot == events.count { events.append(event) } else { events[slot] = event }
    let entry = Entry(time: time, number: count, slot: slot)
    heap.append(entry)
    var child = heap.count - 1
    while child > 0 {
      let parent = (child - 1) / 2
      guard entry.precedes(heap[parent]) else { break }
      heap[child] = heap[parent]
      child = parent
    }
    heap[child] = entry
  }

  mutating func take() -> Item? {
    guard let first = heap.first, let last = heap.popLast(), let event = events[first.slot] else { return nil }
    events[first.slot] = nil
    freeSlots.append(first.slot)
    guard !heap.isEmpty else { return Item(time: first.time, event: event) }
    var parent = 0
    while true {
      var least = 2 * parent + 1
      guard least < heap.count else { break }
      if least + 1 < heap.count, heap[least + 1].precedes(heap[least]) { least += 1 }
      guard heap[least].precedes(last) else { break }
      heap[parent] = heap[least]
      parent = least
    }
    heap[parent] = last
    return Item(time: first.time, event: event)
  }
}

/// `host` is a place in the simulator's list; `epoch` counts a host's crashes, so that what was meant for the process
/// before one is dropped.
enum Event {
  case message(slot: Int)
  /// `due`: the time that it was set for.
  case tick(host: Int, epoch: Int, due: UInt64)
  case synced(host: Int, epoch: Int)
  case workload(WorkloadEvent)
  case fault(Int)
  /// Some fault is over.
  case ends
}
