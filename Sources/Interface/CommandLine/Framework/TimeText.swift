import Glibc
import Model

/// Times and spans as the command line prints them.
enum TimeText {
  /// RFC 3339 to the second in the local zone, `2026-07-23T12:22:08+08:00`, or in UTC; "N/A" for 0 (never).
  static func absolute(nanoseconds: Int64, inUTC: Bool = false) -> String {
    guard nanoseconds > 0 else { return "N/A" }
    var seconds = time_t(nanoseconds / 1_000_000_000)
    var fields = tm()
    if inUTC { gmtime_r(&seconds, &fields) } else { localtime_r(&seconds, &fields) }
    return format(fields)
  }

  private static func format(_ fields: tm) -> String {
    func two(_ number: Int) -> String { number < 10 ? "0\(number)" : "\(number)" }
    let date = "\(Int(fields.tm_year) + 1900)-\(two(Int(fields.tm_mon) + 1))-\(two(Int(fields.tm_mday)))"
    let clock = "\(two(Int(fields.tm_hour))):\(two(Int(fields.tm_min))):\(two(Int(fields.tm_sec)))"
    let offset = fields.tm_gmtoff / 60
    if offset == 0 { return "\(date)T\(clock)Z" }
    let sign = offset < 0 ? "-" : "+"
    return "\(date)T\(clock)\(sign)\(two(abs(offset) / 60)):\(two(abs(offset) % 60))"
  }

  /// "13m17s ago", "2d3h ago", "in 5s" for the future: the two largest units that matter.
  static func relative(nanoseconds: Int64, now: Int64) -> String {
    guard nanoseconds > 0 else { return "N/A" }
    let seconds = (now - nanoseconds) / 1_000_000_000
    return seconds < 0 ? "in \(spanText(seconds: -seconds))" : "\(spanText(seconds: seconds)) ago"
  }
}
