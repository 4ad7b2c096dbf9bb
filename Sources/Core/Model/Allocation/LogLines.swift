public import Codec

/// Lines of a task's log that follow each other and have one time: a frame of `GET /v1/client/fs/logs/:id` when it searches.
public struct LogLines: Record {
  /// The lines, with their line ends. Base64 in JSON.
  public var data: Blob = .init()
  /// The name of the log file in which they end.
  public var file: String = ""
  /// Where they end in that file. A request with `file` and this `offset` continues after them.
  public var end: Int64 = 0
  /// When their first bytes were written, by the node's clock; zero, or null in JSON, if that was not recorded.
  public var time: Timestamp?
  /// Only in the last frame, which has no data: how many bytes were left unread because of `limit`.
  public var remaining: Int64?

  /// Every field at its default.
  public init() {}

  /// The field list.
  public mutating func visit<V: FieldVisitor>(_ v: inout V) {
    v.field(1, "Data", &data, .omitEmpty)
    v.field(2, "File", &file)
    v.field(3, "End", &end)
    v.field(4, "Time", &time)
    v.field(5, "Remaining", &remaining, .omitEmpty)
  }
}

extension Timestamp {
  /// What `init(logBound:now:)` takes, for an error message.
  public static let logBoundForms: String =
    "give a duration such as 10m or 1d, a date such as 2026-07-23, or a time such as 2026-07-23T04:22:08Z"

  /// Reads the `since` or `until` of a log: how long ago, or a time in RFC 3339, which may end after its day, minute or second.
  /// A time without a zone is in UTC, as the times of log lines are.
  public init?(logBound text: String, now: Timestamp) {
    let start = String(text.map { $0 == " " ? "T" : $0 })
    let endings = ["", "Z", ":00Z", "T00:00:00Z"]

    if let time = endings.lazy.compactMap({ Timestamp(parsing: start + $0) }).first {
      self = time
    } else if let age = Self.age(text), age >= .zero {
      self = now + Nanoseconds(-age.count)
    } else {
      return nil
    }
  }

  /// A duration that may begin with whole days, such as `1d12h`.
  private static func age(_ text: String) -> Nanoseconds? {
    guard let (count, rest) = text.cut(atFirst: "d") else { return Nanoseconds(parsing: text) }

    let hoursPerDay = 24
    return UInt16(count).flatMap { Nanoseconds(parsing: "\(Int($0) * hoursPerDay)h\(rest)") }
  }
}
