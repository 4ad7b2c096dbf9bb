internal import Cron
internal import Linux
internal import Locks

/// The time zones of this host, from the files of the tz database (tzfile(5)).
enum TimeZoneDatabase {
  private static let known = Mutex<[String: TimeZone]>([:])

  /// A zone by its name in the database; "UTC" is there on every host, "Local" is the host's own. Each is read once.
  /// - Returns: nil for a name that there is no zone of.
  static func zone(_ name: String) -> TimeZone? {
    if name == "UTC" || name.isEmpty { return .utc }
    if let zone = known.withLock({ $0[name] }) { return zone }
    guard let zone = TimeZone.named(name, read: { try? Files.read($0, limit: TimeZone.largestFile) }) else {
      return nil
    }
    known.withLock { $0[name] = zone }
    return zone
  }
}
