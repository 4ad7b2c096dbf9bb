internal import Codec
internal import HTTP
internal import Linux
internal import Locks
internal import Model

/// `job logs -f`: prints the logs of a job's allocations as they are written, until the job has ended.
///
/// An agent takes 100 connections from one address by default. So a limited number of logs get a streaming request, and the
/// others are polled.
final class JobLogFollower: Sendable {
  private struct Entry: Sendable {
    var log: TaskLog
    /// Its last request failed, and that has been said.
    var isFailing: Bool = false
    /// A stream has read it until its task ended.
    var hasStreamed: Bool = false
  }

  private struct State {
    /// The logs that wait for their next request, with the monotonic time at which it is due.
    var queue: [(entry: Entry, due: Int64)] = []
    var unfinished: Int = 0
    /// The logs whose tasks may still write.
    var growing: Set<TaskLog.Name> = []
    var missed: Set<Identifier> = []
    var streams: Int = 0
    var polls: Int = 0
    /// When a failure was last printed, on the monotonic clock.
    var lastWarning: Int64?
    /// Ends the command.
    var refusal: APIError?
    /// The allocations are to be listed at once.
    var needsRefresh: Bool = false
    /// A blocking query reports changes of the allocations, so that they need not be listed at each interval.
    var isWatching: Bool = false
    var hasReturned: Bool = false
  }

  private static let maxStreams: Int = 40
  private static let maxPolls: Int = 8
  private static let interval: Int64 = 500_000_000
  /// A large job changes all the time, and each change costs two lists. So the watch pauses this long for each allocation.
  private static let pausePerAllocation: Int64 = 1_000_000
  private static let watchPauses: ClosedRange<Int64> = 20_000_000...2 * interval

  private let selection: JobLogSelection
  private let invocation: Invocation
  private let state: Mutex<State> = Mutex(State())
  private let requestEnded: Semaphore = Semaphore()

  init(_ selection: JobLogSelection, _ invocation: Invocation) {
    (self.selection, self.invocation) = (selection, invocation)
  }

  /// - Parameters:
  ///   - first: the allocations that exist now.
  ///   - begun: logs of theirs that continue where they are. Others are printed from their beginning.
  ///   - ignored: allocations that are left out.
  func follow(
    _ first: [AllocationListStub], continuing begun: [TaskLog] = [], filter: LogFilter = .init(),
    ignoring ignored: Set<Identifier>
  ) throws {
    let continued: [TaskLog.Name: TaskLog] = Dictionary(begun.map { ($0.name, $0) }) { $1 }
    var known: Set<TaskLog.Name> = []
    func note(_ allocations: [AllocationListStub]) {
      var growing: Set<TaskLog.Name> = []
      var added: [(entry: Entry, due: Int64)] = []
      for allocation in allocations where !ignored.contains(allocation.id) {
        // A task that has ended can be restarted for as long as its allocation has not.
        for name in selection.logs(of: allocation) {
          if !allocation.hasEnded { growing.insert(name) }
          guard known.insert(name).inserted else { continue }
          added.append((Entry(log: continued[name] ?? TaskLog(name, tail: nil, filter: filter, invocation)), 0))
        }
      }
      state.withLock { state in
        let ended: Set<TaskLog.Name> = state.growing.subtracting(growing)
        state.growing = growing
        // The last request for a log need not wait.
        for index in state.queue.indices where ended.contains(state.queue[index].entry.log.name) {
          state.queue[index].due = 0
        }
        state.queue += added
        state.unfinished += added.count
      }
    }
    note(first)

    try DetachedThread.start(stackBytes: 1 << 20) { [self] in watchAllocations() }
    defer { state.withLock { $0.hasReturned = true } }

    var isFailing: Bool = false
    while true {
      let isAsked: Bool = try serve(until: Clock.monotonicNanoseconds + Self.interval)

      // A job can end without a change of its allocations, which matters once no log is left to follow. A parent's watch sees
      // that too.
      let isQuiet: Bool = state.withLock { $0.isWatching && ($0.unfinished > 0 || selection.isParent) }
      if isQuiet, !isAsked, !isFailing { continue }

      do {
        // Asked first: a job that has ended gets no further allocations.
        let hasEnded: Bool = try state.withLock { $0.unfinished == 0 } && selection.jobHasEnded()
        let allocations: [AllocationListStub] = try selection.allocations()
        note(allocations)
        if hasEnded, allocations.allSatisfy(\.hasEnded), state.withLock({ $0.unfinished == 0 && $0.refusal == nil }) {
          return
        }
        isFailing = false
      } catch {
        if let refusal = error as? APIError, refusal.isAboutPermission { throw error }
        if !isFailing { invocation.terminal.printError("Failed to list the job's allocations, retrying: \(error)") }
        isFailing = true
      }
    }
  }

  /// The allocations with a log that was not there to be read to its end.
  var missed: Set<Identifier> { state.withLock { $0.missed } }

  /// Has `follow` look at the job at once. May be called from any thread.
  func refresh() {
    state.withLock { $0.needsRefresh = true }
    requestEnded.signal()
  }

  /// Calls `refresh` after each change of the job's allocations, until `follow` has returned.
  private func watchAllocations() {
    var index: UInt64 = 0
    while !state.withLock({ $0.hasReturned }) {
      let answer = selection.waitForChange(after: index)
      state.withLock { $0.isWatching = answer != nil }
      if answer != nil { refresh() }

      var pause: Int64 = Self.interval
      if let answer, answer.index != index, let count = answer.count {
        let wanted = Int64(count) * Self.pausePerAllocation
        pause = min(max(wanted, Self.watchPauses.lowerBound), Self.watchPauses.upperBound)
      }
      index = answer?.index ?? 0
      Clock.sleep(nanoseconds: pause)
    }
  }

  /// Starts the requests that are due, each on a thread.
  /// - Returns: whether it has ended early for `refresh`.
  private func serve(until end: Int64) throws -> Bool {
    repeat {
      if let refusal = state.withLock({ $0.refusal }) { throw refusal }
      while let (entry, isLast, streams) = takeNext() {
        try DetachedThread.start(stackBytes: 1 << 20) { [self] in request(entry, isLast: isLast, streams: streams) }
      }
      if state.withLock({ exchange(&$0.needsRefresh, with: false) }) { return true }
    } while requestEnded.wait(until: end) && Clock.monotonicNanoseconds < end
    return false
  }

  private func takeNext() -> (entry: Entry, isLast: Bool, streams: Bool)? {
    state.withLock { state in
      guard state.polls < Self.maxPolls,
        let index = state.queue.firstIndex(where: { $0.due <= Clock.monotonicNanoseconds })
      else { return nil }
      let entry: Entry = state.queue.remove(at: index).entry
      let isLast: Bool = !state.growing.contains(entry.log.name)
      let streams: Bool = !isLast && state.streams < Self.maxStreams
      if streams { state.streams += 1 } else { state.polls += 1 }
      return (entry, isLast, streams)
    }
  }

  /// An agent that goes away fails all requests at once, and one message tells it.
  private func mayWarn() -> Bool {
    let now: Int64 = Clock.monotonicNanoseconds
    return state.withLock { state in
      if let last = state.lastWarning, now - last < 10_000_000_000 { return false }
      state.lastWarning = now
      return true
    }
  }

  /// - Parameter isLast: the allocation had ended before this request.
  private func request(_ entry: Entry, isLast: Bool, streams: Bool) {
    var (entry, isDone): (Entry, Bool) = (entry, isLast)
    var refusal: APIError?
    do {
      try entry.log.print(follow: streams, mayGrow: !isLast)
      (entry.isFailing, entry.hasStreamed) = (false, streams)
    } catch {
      let answer: APIError? = error as? APIError
      if answer?.isAboutPermission == true {
        refusal = answer
      } else if error is LogSearchUnsupported {
        invocation.terminal.printError("Failed to read \(entry.log.name): \(error)")
        isDone = true
      } else if answer?.status == .tooManyRequests {
        isDone = false
      } else if answer?.isMissingOnNode == true {
        let id: Identifier = entry.log.name.allocation
        if isLast, !entry.hasStreamed { _ = state.withLock { $0.missed.insert(id) } }
      } else if !entry.isFailing {
        if isLast || mayWarn() {
          invocation.terminal.printError("Failed to read \(entry.log.name)\(isLast ? "" : ", retrying"): \(error)")
        }
        entry.isFailing = true
      }
    }
    if isDone { entry.log.finish() }
    state.withLock { [entry, isDone, refusal] state in
      if streams { state.streams -= 1 } else { state.polls -= 1 }
      state.refusal = state.refusal ?? refusal
      if isDone {
        state.unfinished -= 1
        if state.unfinished == 0 { state.needsRefresh = true }
      } else {
        let hasJustEnded: Bool = !isLast && !state.growing.contains(entry.log.name)
        state.queue.append((entry, hasJustEnded ? 0 : Clock.monotonicNanoseconds + Self.interval))
      }
    }
    requestEnded.signal()
  }
}
