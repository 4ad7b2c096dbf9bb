internal import Codec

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
    let days = Int(local / 86_400) - (local % 86_400 < 0 ? 1 : 0)
    let rest = Int(local &- Int64(days) &* 86_400)
    (hour, minute, second) = (rest / 3600, rest / 60 % 60, rest % 60)
    weekday = ((days + 4) % 7 + 7) % 7
    let date = Timestamp.civilFromDays(Int64(days))
    (year, month, day) = (Int(date.year), Int(date.month), Int(date.day))
  }

  /// Days of the month.
  static func length(of month: Int, in year: Int) -> Int {
    let isLeap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)
    return [31, isLeap ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31][month - 1]
  }

  /// Seconds since 1970 as if the time were UTC.
  var seconds: Int64 {
    Timestamp.daysFromCivil(Int64(year), Int64(month), Int64(day)) * 86_400
      + Int64(hour * 3600 + minute * 60 + second)
  }

  /// 1 for 1 January.
  var dayOfYear: Int { (1..<month).reduce(day) { $0 + Self.length(of: $1, in: year) } }
}
