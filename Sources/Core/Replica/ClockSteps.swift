internal import Codec
internal import State

/// What a leader does about a wall clock that was set, here or on the leader before.
///
/// Timers that exist only in memory move with the step at once. Stored times are mended by one `ClockCorrection`, before
/// anything else is decided or written by the new clock.
extension Replica {
  mutating func noteClockStep(_ step: Nanoseconds) {
    output.notices.append(Notice(.warning, "the wall clock jumped by \(step)"))
    duties.shift(by: step, state.reader)

    if isLeading { uncorrectedStep = (uncorrectedStep ?? .zero) + step }
  }

  func needsClockCorrection(at now: Timestamp) -> Bool {
    (uncorrectedStep != nil || state.reader.time.isAhead(of: now)) && isLeading
  }

  /// - Returns: whether it has looked at the stored times.
  @discardableResult
  mutating func correctClock(at instant: Instant) -> Bool {
    let now: Timestamp = instant.wall
    guard needsClockCorrection(at: now), proposalFailure == nil else { return false }

    let step: Nanoseconds = uncorrectedStep ?? .zero
    uncorrectedStep = nil

    var correction: ClockCorrection = .init()
    correction.stepForward = step > ClockCorrection.tolerance ? step : .zero
    correction.periodicJobs = duties.launches.stalledJobs(state.reader, now: now)
    let entry: LogEntry = .clockCorrection(correction)

    // An ordinary election finds nothing to correct, and writes nothing.
    if !state.reader.time.isAhead(of: now) {
      var trial: State = state
      let changes: Changes? = try? trial.apply(entry, index: state.reader.index + 1, time: now).get()
      if changes?.records.isEmpty != false, changes?.instances == nil { return true }
    }

    if let failure = enqueue(entry, token: nil, at: instant) {
      output.notices.append(Notice(.warning, "failed to correct stored times: \(failure)"))
      return false
    }
    output.notices.append(Notice(.warning, "corrected stored times that did not fit this server's wall clock"))
    duties.rereadTimes(state, now: now)
    return true
  }
}
