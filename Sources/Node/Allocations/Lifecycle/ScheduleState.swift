/// Whether a task may run now, and why. The raw values are those of the API.
public enum ScheduleState: String, Sendable {
  /// Its schedule lets it run, or it has none.
  case scheduledRun = ""
  /// It is outside of its schedule's window.
  case scheduledPause = "scheduled_pause"
  /// A user has it run whatever its schedule says.
  case forcedRun = "force_run"
  /// A user has paused it.
  case forcedPause = "force_pause"

  var isPaused: Bool { self == .scheduledPause || self == .forcedPause }
  package var isForced: Bool { self == .forcedRun || self == .forcedPause }
}

/// What a user asks of a task with `alloc pause`. The raw values are those of the API.
public enum ScheduleOverride: String, Sendable {
  case pause, run
  /// Follow the schedule again.
  case scheduled
}
