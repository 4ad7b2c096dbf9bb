internal import BaseEncoding

/// Reads a time item by item into a table of fields. `time` then checks and combines them.
private struct TimeReader {
  private typealias Field = TimeLayout.Field

  private var rest: ArraySlice<UInt8>
  private var values: [Field: Int] = [:]
  private var nanoseconds: Int = 0
  private var offset: Int = 0

  init?(_ text: [UInt8], _ layout: TimeLayout) {
    rest = text[...]
    for (index, item) in layout.items.enumerated() {
      guard read(item) else { return nil }
      // Seconds may have a fraction that the layout does not show.
      guard case .number(.second, _, _) = item else { continue }
      if case .fraction? = layout.items.dropFirst(index + 1).first { continue }
      _ = readFraction(marks: ".", digits: nil)
    }
    guard rest.isEmpty else { return nil }
  }

  private mutating func read(_ item: TimeLayout.Item) -> Bool {
    switch item {
    case .literal(let byte): return rest.popFirst() == byte
    case .number(let field, let width, let fill):
      if fill == " " { rest.removeFirst(rest.prefix(width - 1).prefix { $0 == .space }.count) }
      let value = number(digits: (fill == " " || field == .hour ? 1 : width)...max(width, 2))
      values[field] = value
      return value != nil
    case .name(let field, let names, let first):
      guard let position = names.firstIndex(where: { rest.starts(with: $0.utf8) { $0 | 0x20 == $1 | 0x20 } }) else {
        return false
      }
      rest.removeFirst(names[position].utf8.count)
      values[field] = first + position
      return true
    case .zoneName:
      // No zone but UTC is known, so a name does not move the time.
      let length = rest.prefix { (0x41...0x5A).contains($0) }.count
      if take("UTC") { return true }
      rest.removeFirst(length)
      return (3...5).contains(length)
    case .offset(let parts, let separator, let allowsZ):
      if allowsZ, take("Z") { return true }
      let sign = take("+") ? 1 : take("-") ? -1 : 0
      offset = 0
      for unit in [3600, 60, 1].prefix(parts) {
        guard unit == 3600 || take(separator), let count = number(digits: 2...2) else { return false }
        offset += sign * count * unit
      }
      return sign != 0
    case .fraction(_, let digits, let isTrimmed):
      return readFraction(marks: ".,", digits: isTrimmed ? nil : digits) || isTrimmed
    }
  }

  private mutating func take(_ text: String) -> Bool {
    guard rest.starts(with: text.utf8) else { return false }
    rest.removeFirst(text.utf8.count)
    return true
  }

  private mutating func number(digits: ClosedRange<Int>) -> Int? {
    let run = rest.prefix(digits.upperBound).prefix(while: \.isDecimalDigit)
    rest.removeFirst(run.count)
    return digits.contains(run.count) ? Int(String(decoding: run, as: UTF8.self)) : nil
  }

  /// Reads one of `marks` and exactly `digits` digits, or any number of them.
  private mutating func readFraction(marks: String, digits: Int?) -> Bool {
    let run = rest.dropFirst().prefix(digits ?? rest.count).prefix(while: \.isDecimalDigit)
    guard let mark = rest.first, marks.utf8.contains(mark), run.count >= digits ?? 1 else { return false }
    rest.removeFirst(run.count + 1)
    nanoseconds = (Array(run) + repeatElement(0x30, count: 9)).prefix(9).reduce(0) { $0 * 10 + Int($1 - 0x30) }
    return true
  }

  /// Nil when a field is out of range.
  var time: TemplateTime? {
    let ranges: [Field: ClosedRange<Int>] = [
      .month: 1...12, .hour: 0...23, .hourOfHalfDay: 0...12, .minute: 0...59, .second: 0...59,
    ]
    guard values.allSatisfy({ ranges[$0.key]?.contains($0.value) ?? true }) else { return nil }
    var civil = CivilTime()
    civil.year = values[.year] ?? values[.yearOfCentury].map { $0 + ($0 >= 69 ? 1900 : 2000) } ?? 0
    civil.month = values[.month] ?? 1
    civil.day = values[.day] ?? 1
    if let dayOfYear = values[.dayOfYear], values[.month] == nil {
      civil.day = dayOfYear
      while civil.month < 12, civil.day > Gregorian.length(ofMonth: civil.month, year: civil.year) {
        civil.day -= Gregorian.length(ofMonth: civil.month, year: civil.year)
        civil.month += 1
      }
    }
    guard (1...Gregorian.length(ofMonth: civil.month, year: civil.year)).contains(civil.day) else { return nil }
    civil.hour = values[.hour] ?? values[.hourOfHalfDay] ?? 0
    if let half = values[.halfDay] { civil.hour = civil.hour % 12 + half * 12 }
    civil.minute = values[.minute] ?? 0
    civil.second = values[.second] ?? 0
    return TemplateTime(
      seconds: civil.seconds - Int64(offset), nanoseconds: Int32(nanoseconds), offset: Int32(offset),
      zone: offset == 0 ? "UTC" : "")
  }
}

extension TemplateTime {
  /// Reads a time written in a layout; UTC where the layout has no offset. Nil when it does not fit.
  init?(_ text: [UInt8], layout: [UInt8]) {
    guard let time = TimeReader(text, TimeLayout(layout))?.time else { return nil }
    self = time
  }
}
