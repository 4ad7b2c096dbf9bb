internal import BaseEncoding

/// A moment as a calendar and a clock show it.
struct CivilTime {
  var year = 1
  var month = 1
  var day = 1
  var hour = 0
  var minute = 0
  var second = 0
  var weekday = 0

  static let months = [
    "January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November",
    "December",
  ]
  static let days = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"]

  init() {}

  init(_ time: TemplateTime) {
    let local = time.seconds &+ Int64(time.offset)
    let days = Gregorian.day(of: local)
    let rest = Int(local &- days &* 86_400)
    (hour, minute, second) = (rest / 3600, rest / 60 % 60, rest % 60)
    weekday = Gregorian.weekday(days: days)
    (year, month, day) = Gregorian.date(days: days)
  }

  /// Seconds since 1970 as if the time were UTC.
  var seconds: Int64 {
    Gregorian.days(year: year, month: month, day: day) * 86_400 + Int64(hour * 3600 + minute * 60 + second)
  }

  /// 1 for 1 January.
  var dayOfYear: Int { (1..<month).reduce(day) { $0 + Gregorian.length(ofMonth: $1, year: year) } }
}
