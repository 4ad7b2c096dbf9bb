public import Codec
public import Cron

extension PeriodicConfig {
  /// Nil if its expressions or its zone can't be read here; servers refuse to register such a job.
  /// - Parameter zoneNamed: the zone of a name; nil where there is none.
  public func schedule(timeZone zoneNamed: (String) -> TimeZone?) -> CronSchedule? {
    let texts = ([spec ?? ""] + (specs ?? [])).filter { !$0.isEmpty }
    let expressions = texts.compactMap { try? CronExpression($0) }
    guard expressions.count == texts.count, !texts.isEmpty, let zone = zoneNamed(timeZone ?? "UTC") else { return nil }
    return CronSchedule(expressions, in: zone)
  }
}

extension CronSchedule {
  /// The first time after another one.
  public func nextLaunch(after time: Timestamp) -> Timestamp? {
    next(after: time.nanoseconds / 1_000_000_000).map { Timestamp(nanoseconds: $0 * 1_000_000_000) }
  }
}
