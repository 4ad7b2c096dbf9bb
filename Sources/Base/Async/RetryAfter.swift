internal import Glibc
public import Linux

/// The `Retry-After` header of HTTP (RFC 9110 §10.2.3).
public enum RetryAfter {
  /// No answer makes a caller wait for longer.
  public static let longest: Duration = .seconds(86_400)

  private static let months: [Substring] = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
  ]

  /// How long to wait, from a number of seconds or from a date such as `Sun, 06 Nov 1994 08:49:37 GMT`.
  /// - Parameter now: nanoseconds since 1970.
  public static func pause(_ header: String?, now: Int64 = Linux.Clock.realtimeNanoseconds) -> Duration? {
    guard let header else { return nil }
    if let seconds = UInt64(header) { return min(.seconds(Int64(clamping: seconds)), longest) }
    let parts: [Substring] = header.split { $0 == " " || $0 == ":" }
    guard parts.count == 8, let month = months.firstIndex(of: parts[2]) else { return nil }
    let numbers: [Int32] = [3, 1, 4, 5, 6].compactMap { UInt16(parts[$0]).map(Int32.init) }
    guard numbers.count == 5 else { return nil }
    var date: tm = tm()
    (date.tm_year, date.tm_mon, date.tm_mday) = (numbers[0] - 1900, Int32(month), numbers[1])
    (date.tm_hour, date.tm_min, date.tm_sec) = (numbers[2], numbers[3], numbers[4])
    return min(.seconds(max(0, Int64(timegm(&date)) - now / 1_000_000_000)), longest)
  }
}
