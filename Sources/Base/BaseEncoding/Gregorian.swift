/// Days of the proleptic Gregorian calendar, counted from 1970-01-01. Nothing here knows of zones.
///
/// The conversions are Howard Hinnant's (chrono-Compatible Low-Level Date Algorithms): years are counted from March, and
/// an era is 400 years.
package enum Gregorian {
  package static let secondsPerDay: Int64 = 86_400

  /// Days from 1970-01-01 to a date.
  package static func days(year: Int, month: Int, day: Int) -> Int64 {
    let shifted: Int = month <= 2 ? year - 1 : year
    let era: Int = (shifted >= 0 ? shifted : shifted - 399) / 400
    let yearOfEra: Int = shifted - era * 400
    let dayOfYear: Int = (153 * (month + (month > 2 ? -3 : 9)) + 2) / 5 + day - 1
    return Int64(era * 146_097 + yearOfEra * 365 + yearOfEra / 4 - yearOfEra / 100 + dayOfYear - 719_468)
  }

  /// The date of a day.
  package static func date(days: Int64) -> (year: Int, month: Int, day: Int) {
    let shifted: Int = Int(days) + 719_468
    let era: Int = (shifted >= 0 ? shifted : shifted - 146_096) / 146_097
    let dayOfEra: Int = shifted - era * 146_097
    let yearOfEra: Int = (dayOfEra - dayOfEra / 1460 + dayOfEra / 36_524 - dayOfEra / 146_096) / 365
    let dayOfYear: Int = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
    let shiftedMonth: Int = (5 * dayOfYear + 2) / 153
    let month: Int = shiftedMonth < 10 ? shiftedMonth + 3 : shiftedMonth - 9
    return (yearOfEra + era * 400 + (month <= 2 ? 1 : 0), month, dayOfYear - (153 * shiftedMonth + 2) / 5 + 1)
  }

  /// The day in which a moment lies, given in seconds since 1970.
  package static func day(of moment: Int64) -> Int64 { moment / secondsPerDay - (moment % secondsPerDay < 0 ? 1 : 0) }

  package static func isLeap(_ year: Int) -> Bool { year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) }

  package static func length(ofMonth month: Int, year: Int) -> Int {
    switch month {
    case 2: isLeap(year) ? 29 : 28
    case 4, 6, 9, 11: 30
    default: 31
    }
  }

  /// 0 for Sunday; 1970-01-01 was a Thursday.
  package static func weekday(days: Int64) -> Int { Int((days + 4) % 7 + 7) % 7 }
}
