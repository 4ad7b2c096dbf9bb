internal import Codec
internal import Lifecycle

/// Decides when a task is told that its templates are stale, and that they are current again: once for each outage of a
/// system. Pure.
struct StalenessNotes: Sendable {
  private var reported: Set<String> = []

  static let opening: String = "Templates that read from"

  /// Shorter outages, such as the election of a leader, are not worth an event.
  static let grace: Nanoseconds = .seconds(3)

  var isStale: Bool { !reported.isEmpty }

  /// - Parameter outages: of all that the task's templates read.
  /// - Returns: the texts of the events to record.
  mutating func notes(for outages: [FollowedQuery.Outage], now: Moment) -> [String] {
    let ended = reported.subtracting(outages.map(\.system))
    reported.subtract(ended)
    var notes = ended.sorted().map { "\(Self.opening) \($0) are current again" }
    for outage in outages.sorted(by: { $0.since.steady < $1.since.steady })
    where now.steady - outage.since.steady >= Self.grace && reported.insert(outage.system).inserted {
      let since = Timestamp(nanoseconds: outage.since.wall.nanoseconds / 1_000_000_000 * 1_000_000_000)
      notes.append(
        "\(Self.opening) \(outage.system) are stale since \(since) and keep their last rendering: "
          + outage.message)
    }
    return notes
  }
}
