package import Codec
package import Cron
internal import Linux
package import Model

extension JobTask {
  /// Why this node can't follow the task's schedule; nil if it can, or if there is none.
  package var scheduleProblem: String? {
    guard let cron = schedule?.cron, Self.zone(cron.timezone) == nil else { return nil }
    return "schedule: this node has no time zone \"\(cron.timezone)\"; correct the name, or install the package tzdata"
  }

  /// Nil for a task without a schedule, and for one whose set-up is going to fail with `scheduleProblem`.
  package func scheduleWindow(at now: Timestamp) -> CronWindow.State? {
    guard let cron = schedule?.cron, let zone = Self.zone(cron.timezone),
      let window = try? CronWindow(start: cron.start, end: cron.end)
    else { return nil }
    return window.state(at: now.nanoseconds / 1_000_000_000, in: zone)
  }

  /// Without a name it is the node's own zone, which is UTC on a host that sets none.
  private static func zone(_ name: String) -> TimeZone? {
    let isLocal = name.isEmpty || name == "Local"
    let zone = TimeZone.named(isLocal ? "Local" : name) { try? Files.read($0, limit: TimeZone.largestFile) }
    return zone ?? (isLocal ? .utc : nil)
  }
}
