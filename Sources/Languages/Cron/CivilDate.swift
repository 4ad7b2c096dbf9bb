/// Days of the proleptic Gregorian calendar, counted from 1970-01-01. Nothing here knows of zones.
enum Calendar {
  static let secondsPerDay: Int64 = 86_400

  /// Days from 1970-01-01 to a date.
  static func days(year: Int, month: Int, day: Int) -> Int64 {
    func leapYears(before year: Int) -> Int64 {
      let last = Int64(year - 1)
      return floorDivide(last, 4) - floorDivide(last, 100) + floorDivide(last, 400)
    }
    var inYear = day - 1
    for earlier in stride(from: 1, to: month, by: 1) { inYear += length(ofMonth: earlier, year: year) }
    return Int64(year - 1970) * 365 + leapYears(before: year) - leapYears(before: 1970) + Int64(inYear)
  }

  /// The date of a day.
  static func date(days: Int64) -> (year: Int, month: Int, day: Int) {
    // 400 years have 146,097 days. The estimate from that is off by one year at most: begin one after it.
    var year = 1971 + Int(floorDivide(days * 400, 146_097))
    while Self.days(year: year, month: 1, day: 1) > days { year -= 1 }
    var (month, rest) = (1, Int(days - Self.days(year: year, month: 1, day: 1)))
    while rest >= length(ofMonth: month, year: year) {
      rest -= length(ofMonth: month, year: year)
      month += 1
    }
    return (year, month, rest + 1)
  }

  static func isLeap(_ year: Int) -> Bool { year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) }

  static func length(ofMonth month: Int, year: Int) -> Int {
    switch month {
    case 2: isLeap(year) ? 29 : 28
    case 4, 6, 9, 11: 30
    default: 31
    }
  }

  /// 0 for Sunday; 1970-01-01 was a Thursday.
  static func weekday(days: Int64) -> Int {
    let remainder = Int((days + 4) % 7)
    return remainder < 0 ? remainder + 7 : remainder
  }
}
