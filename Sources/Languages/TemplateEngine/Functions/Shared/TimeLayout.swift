/// A time layout: the reference time `Mon Jan 2 15:04:05 -0700 MST 2006`, written the way other times are to be.
///
/// It is split once into items, and the same items drive writing and reading.
struct TimeLayout {
  enum Field { case year, yearOfCentury, month, day, dayOfYear, weekday, hour, hourOfHalfDay, minute, second, halfDay }

  enum Item {
    case literal(UInt8)
    /// Written with at least `width` characters.
    case number(Field, width: Int, fill: Unicode.Scalar = "0")
    /// One of `names`; the first stands for the value `first`.
    case name(Field, names: [String], first: Int)
    case zoneName
    /// A sign and `parts` two-digit numbers: hours, minutes, seconds. With `allowsZ`, UTC is `Z`.
    case offset(parts: Int, separator: String, allowsZ: Bool)
    /// Fractional seconds. With `isTrimmed`, trailing zeros are left out.
    case fraction(mark: UInt8, digits: Int, isTrimmed: Bool)
  }

  /// The words of the reference time, longest first.
  private static let vocabulary: [(word: [UInt8], items: [Item])] = {
    func short(_ names: [String]) -> [String] { names.map { String($0.prefix(3)) } }
    var words: [String: Item] = [
      "January": .name(.month, names: CivilTime.months, first: 1),
      "Jan": .name(.month, names: short(CivilTime.months), first: 1),
      "Monday": .name(.weekday, names: CivilTime.days, first: 0),
      "Mon": .name(.weekday, names: short(CivilTime.days), first: 0),
      "PM": .name(.halfDay, names: ["AM", "PM"], first: 0), "pm": .name(.halfDay, names: ["am", "pm"], first: 0),
      "MST": .zoneName, "2006": .number(.year, width: 4), "06": .number(.yearOfCentury, width: 2),
      "15": .number(.hour, width: 2), "_2": .number(.day, width: 2, fill: " "), "002": .number(.dayOfYear, width: 3),
      "__2": .number(.dayOfYear, width: 3, fill: " "),
    ]
    for (number, field) in zip(1..., [Field.month, .day, .hourOfHalfDay, .minute, .second]) {
      words["\(number)"] = .number(field, width: 1)
      words["0\(number)"] = .number(field, width: 2)
    }
    for (parts, separator) in [(1, ""), (2, ""), (3, ""), (2, ":"), (3, ":")] {
      let digits = ["07", "00", "00"].prefix(parts).joined(separator: separator)
      for sign in ["-", "Z"] {
        words[sign + digits] = .offset(parts: parts, separator: separator, allowsZ: sign == "Z")
      }
    }
    var entries: [(word: [UInt8], items: [Item])] = words.map { (Array($0.key.utf8), [$0.value]) }
    entries.append((Array("_2006".utf8), [.literal(UInt8(ascii: "_")), .number(.year, width: 4)]))
    return entries.sorted { $0.word.count > $1.word.count }
  }()

  private(set) var items: [Item] = []

  init(_ layout: [UInt8]) {
    var rest = layout[...]
    while let first = rest.first {
      let (found, length) = Self.fraction(rest) ?? Self.word(rest) ?? ([.literal(first)], 1)
      items += found
      rest.removeFirst(length)
    }
  }

  private static func word(_ text: ArraySlice<UInt8>) -> ([Item], Int)? {
    guard let entry = vocabulary.first(where: { $0.word.first == text.first && text.starts(with: $0.word) }) else {
      return nil
    }
    // "Janet" and "Month" are ordinary words.
    let isAbbreviation = entry.word.elementsEqual("Jan".utf8) || entry.word.elementsEqual("Mon".utf8)
    if isAbbreviation, let next = text.dropFirst(3).first, (0x61...0x7A).contains(next) { return nil }
    return (entry.items, entry.word.count)
  }

  /// `.000` or `,999`.
  private static func fraction(_ text: ArraySlice<UInt8>) -> ([Item], Int)? {
    guard let mark = text.first, ".,".utf8.contains(mark) else { return nil }
    let digits = text.dropFirst().prefix(while: \.isDecimalDigit)
    guard let digit = digits.first, "09".utf8.contains(digit), digits.allSatisfy({ $0 == digit }) else { return nil }
    return ([.fraction(mark: mark, digits: digits.count, isTrimmed: digit == UInt8(ascii: "9"))], digits.count + 1)
  }
}

extension TemplateTime {
  /// `2006-01-02T15:04:05Z07:00`.
  static let rfc3339: [UInt8] = Array("2006-01-02T15:04:05Z07:00".utf8)

  /// Writes the time in a layout.
  func formatted(_ layout: [UInt8]) -> [UInt8] {
    let civil = CivilTime(self)
    let values: [TimeLayout.Field: Int] = [
      .year: civil.year, .yearOfCentury: max(civil.year % 100, 0), .month: civil.month, .day: civil.day,
      .dayOfYear: civil.dayOfYear, .weekday: civil.weekday, .hour: civil.hour,
      .hourOfHalfDay: (civil.hour + 11) % 12 + 1,
      .minute: civil.minute, .second: civil.second, .halfDay: civil.hour / 12,
    ]
    return TimeLayout(layout).items.flatMap { item -> [UInt8] in
      switch item {
      case .literal(let byte): return [byte]
      case .name(let field, let names, let first): return Array(names[values[field, default: first] - first].utf8)
      case .number(let field, let width, let fill):
        let value = values[field, default: 0]
        let digits = String(value.magnitude)
        let padding = String(repeating: Character(fill), count: max(width - digits.count, 0))
        return Array("\(value < 0 ? "-" : "")\(padding)\(digits)".utf8)
      case .zoneName: return Array((zone.isEmpty ? offsetText(2, "") : zone).utf8)
      case .offset(let parts, let separator, let allowsZ):
        return Array((allowsZ && offset == 0 ? "Z" : offsetText(parts, separator)).utf8)
      case .fraction(let mark, let count, let isTrimmed):
        var digits = Array(String(nanoseconds).zeroPadded(to: 9).utf8.prefix(count))
        while isTrimmed, digits.last == UInt8(ascii: "0") { digits.removeLast() }
        return digits.isEmpty ? [] : [mark] + digits
      }
    }
  }

  private func offsetText(_ parts: Int, _ separator: String) -> String {
    let size = Int(offset.magnitude)
    let numbers = [size / 3600, size / 60 % 60, size % 60].prefix(parts).map { String($0).zeroPadded(to: 2) }
    return (offset < 0 ? "-" : "+") + numbers.joined(separator: separator)
  }
}
