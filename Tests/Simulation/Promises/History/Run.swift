/// One process of a main task, from its start to its end.
final class Run: CustomStringConvertible {
  /// Later than any history, and still safe to add to.
  static let never: Milliseconds = .max / 2

  let start: TaskObservation
  private(set) var signalledAt: Milliseconds?
  private(set) var endedAt: Milliseconds = Run.never
  /// Nil while it runs.
  private(set) var outcome: TaskObservation.Event?
  private(set) var lastToken: String?
  private var service: [(from: Milliseconds, to: Milliseconds)] = []

  init(_ start: TaskObservation) { self.start = start }

  var description: String {
    "\(start.job).\(start.group)[\(start.index)] \(start.allocation.prefix(8)) on node \(start.node)"
  }

  func note(_ task: TaskObservation) {
    guard outcome == nil else { return }
    switch task.event {
    case .started: break
    case .wrote: lastToken = task.token
    case .beganServing: service.append((task.time, Self.never))
    case .stoppedServing: stopServing(at: task.time)
    case .signalled:
      signalledAt = signalledAt ?? task.time
      stopServing(at: task.time)
    case .finished, .crashed, .killed:
      endedAt = task.time
      outcome = task.event
      stopServing(at: task.time)
    }
  }

  private func stopServing(at time: Milliseconds) {
    if service.last?.to == Self.never { service[service.count - 1].to = time }
  }

  /// Whether it has served without a break for so long.
  func served(for length: Milliseconds, by end: Milliseconds) -> Bool {
    service.contains { min($0.to, end) - $0.from >= length }
  }

  func servedThroughout(from start: Milliseconds, to end: Milliseconds) -> Bool {
    service.contains { $0.from <= start && $0.to >= end }
  }

  /// Whether it served at some moment of this time.
  func served(from start: Milliseconds, to end: Milliseconds) -> Bool {
    service.contains { $0.from <= end && $0.to >= start }
  }
}

/// What the API said of one allocation over time.
final class AllocationLife: CustomStringConvertible {
  let first: AllocationView
  /// Its job, in the first view that had the allocation.
  let job: JobView
  /// It was placed between these two times.
  let placedAfter: Milliseconds
  let placedBy: Milliseconds
  private(set) var changes: [(time: Milliseconds, view: AllocationView)] = []

  init(_ first: AllocationView, of job: JobView, after: Milliseconds, by: Milliseconds) {
    self.first = first
    self.job = job
    placedAfter = after
    placedBy = by
  }

  var last: AllocationView { changes.last?.view ?? first }
  /// When the API first showed that the servers had stopped it.
  var stoppedAt: Milliseconds { firstTime { $0.desiredStatus != "run" } ?? Run.never }
  var description: String { "\(job.id).\(first.group)[\(first.index)] \(first.id.prefix(8)) on node \(first.node)" }

  func note(_ view: AllocationView, at time: Milliseconds) {
    if changes.last?.view != view { changes.append((time, view)) }
  }

  func firstTime(_ condition: (AllocationView) -> Bool) -> Milliseconds? { changes.first { condition($0.view) }?.time }
  func wasEver(_ condition: (AllocationView) -> Bool) -> Bool { firstTime(condition) != nil }
}
