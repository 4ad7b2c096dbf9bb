import BaseEncoding
import Codec
import Glibc

extension StandardFunctions {
  static func dates(_ host: FunctionHost) -> [String: Function] {
    [
      "timestamp": Function([], result: .string) { _, _ throws(FunctionFailure) in
        guard let now = host.now else { throw FunctionFailure("no clock is given") }
        return .string(OffsetTime(seconds: now() / 1_000_000_000).text)
      },
      "timeadd": Function([.init("timestamp", .string), .init("duration", .string)], result: .string) {
        a, _ throws(FunctionFailure) in
        var time = try OffsetTime.read(try a.string(0))
        time.add(nanoseconds: try duration(try a.string(1)))
        return .string(time.text)
      },
      "formatdate": Function([.init("format", .string), .init("time", .string)], result: .string) {
        a, _ throws(FunctionFailure) in
        .string(try OffsetTime.read(try a.string(1), argument: 1).formatted(try a.string(0)))
      },
    ]
  }

  /// A duration as `1h30m`, `-1.5s`, `300ms`, in nanoseconds.
  static func duration(_ text: String) throws(FunctionFailure) -> Int64 {
    guard let duration = Nanoseconds(parsing: text) else {
      throw FunctionFailure(
        "\"\(text)\" is no duration; write a number and a unit, such as 90s, 1h30m, 500ms", argument: 1)
    }
    return duration.count
  }
}

extension OffsetTime {
  /// Reads a time that is given to a function.
  static func read(_ text: String, argument: Int = 0) throws(FunctionFailure) -> OffsetTime {
    // HCL takes only a capital T and Z.
    guard !text.contains(where: "tz ".contains), let time = OffsetTime(parsing: text) else {
      throw FunctionFailure(
        "\"\(text)\" is no valid time in the form 2006-01-02T15:04:05Z or 2006-01-02T15:04:05+02:00", argument: argument
      )
    }
    return time
  }

  mutating func add(nanoseconds amount: Int64) {
    var total = nanoseconds + amount % 1_000_000_000
    seconds += amount / 1_000_000_000
    if total < 0 {
      total += 1_000_000_000
      seconds -= 1
    }
    seconds += total / 1_000_000_000
    nanoseconds = total % 1_000_000_000
  }

  // MARK: Calendar

  private struct Fields {
    var year, month, day, hour, minute, second, weekday: Int64
  }

  private var fields: Fields {
    // Years have four digits and durations at most 292 years, so the C library's range is not exceeded.
    var (local, date) = (time_t(seconds + offset), tm())
    gmtime_r(&local, &date)
    return Fields(
      year: Int64(date.tm_year) + 1900, month: Int64(date.tm_mon) + 1, day: Int64(date.tm_mday),
      hour: Int64(date.tm_hour), minute: Int64(date.tm_min), second: Int64(date.tm_sec), weekday: Int64(date.tm_wday))
  }

  // MARK: Text

  private static func digits(_ value: Int64, _ count: Int) -> String {
    (value < 0 ? "-" : "") + zeroPadded(value.magnitude, to: count)
  }

  private func zone(colon: Bool) -> String {
    let minutes = abs(offset) / 60
    return (offset < 0 ? "-" : "+") + Self.digits(minutes / 60, 2) + (colon ? ":" : "")
      + Self.digits(minutes % 60, 2)
  }

  /// RFC 3339 without a fraction of the second.
  var text: String {
    let f = fields
    let d = Self.digits
    return "\(d(f.year, 4))-\(d(f.month, 2))-\(d(f.day, 2))T\(d(f.hour, 2)):\(d(f.minute, 2)):\(d(f.second, 2))"
      + (offset == 0 ? "Z" : zone(colon: true))
  }

  private static let months = [
    "January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November",
    "December",
  ]
  private static let weekdays = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"]

  /// The time in a format of letter sequences (`YYYY-MM-DD'T'hh:mm`); text in single quotes and all that is no letter stays.
  func formatted(_ format: String) throws(FunctionFailure) -> String {
    let bytes = Array(format.utf8)
    var out: [UInt8] = []
    var i = 0
    while i < bytes.count {
      let c = bytes[i]
      if c == UInt8(ascii: "'") {
        i += 1
        while true {
          guard i < bytes.count else { throw FunctionFailure("a quote in the format is not closed", argument: 0) }
          if bytes[i] == c {
            guard i + 1 < bytes.count, bytes[i + 1] == c else { break }
            i += 1
          }
          out.append(bytes[i])
          i += 1
        }
        i += 1
        continue
      }
      guard (0x61...0x7A).contains(c | 0x20) else {
        out.append(c)
        i += 1
        continue
      }
      let start = i
      while i < bytes.count, bytes[i] == c { i += 1 }
      out += try field(String(decoding: bytes[start..<i], as: UTF8.self)).utf8
    }
    return String(decoding: out, as: UTF8.self)
  }

  private func field(_ verb: String) throws(FunctionFailure) -> String {
    let f = fields
    let d = Self.digits
    let half = f.hour % 12 == 0 ? 12 : f.hour % 12
    switch verb {
    case "YYYY": return d(f.year, 4)
    case "YY": return d(f.year % 100, 2)
    case "MMMM": return Self.months[Int(f.month) - 1]
    case "MMM": return String(Self.months[Int(f.month) - 1].prefix(3))
    case "MM": return d(f.month, 2)
    case "M": return d(f.month, 1)
    case "DD": return d(f.day, 2)
    case "D": return d(f.day, 1)
    case "EEEE": return Self.weekdays[Int(f.weekday)]
    case "EEE": return String(Self.weekdays[Int(f.weekday)].prefix(3))
    case "hh": return d(f.hour, 2)
    case "h": return d(f.hour, 1)
    case "HH": return d(half, 2)
    case "H": return d(half, 1)
    case "AA": return f.hour < 12 ? "AM" : "PM"
    case "aa": return f.hour < 12 ? "am" : "pm"
    case "mm": return d(f.minute, 2)
    case "m": return d(f.minute, 1)
    case "ss": return d(f.second, 2)
    case "s": return d(f.second, 1)
    case "ZZZZZ": return zone(colon: true)
    case "ZZZZ": return zone(colon: false)
    case "ZZZ": return offset == 0 ? "UTC" : zone(colon: false)
    case "Z": return offset == 0 ? "Z" : zone(colon: true)
    default:
      throw FunctionFailure("\"\(verb)\" is no field of date formats; text is written in single quotes", argument: 0)
    }
  }
}
