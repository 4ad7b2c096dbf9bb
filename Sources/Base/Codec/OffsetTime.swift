internal import BaseEncoding

/// A time as RFC 3339 writes it: in any year of four digits, and with its own offset from UTC.
package struct OffsetTime {
  /// Since 1970-01-01T00:00:00Z.
  package var seconds: Int64
  /// 0 to 999,999,999.
  package var nanoseconds: Int64 = 0
  /// Seconds east of UTC.
  package var offset: Int64 = 0

  package init(seconds: Int64) { self.seconds = seconds }

  /// Reads `2006-01-02T15:04:05.999999999Z`, or with an offset such as `+01:00`. As the RFC allows, `T` and `Z` may be in lower
  /// case, and a space may stand for `T`.
  package init?(parsing text: String) {
    let bytes = Array(text.utf8)
    var position = 0
    func number(_ digits: Int) -> Int64? {
      guard bytes.count - position >= digits else { return nil }
      var value: Int64 = 0
      for byte in bytes[position..<position + digits] {
        guard byte >= 0x30, byte <= 0x39 else { return nil }
        value = value * 10 + Int64(byte - 0x30)
      }
      position += digits
      return value
    }
    func skip(_ expected: UInt8...) -> Bool {
      guard position < bytes.count, expected.contains(bytes[position]) else { return false }
      position += 1
      return true
    }
    guard let year = number(4), skip(0x2D), let month = number(2), skip(0x2D), let day = number(2),
      skip(0x54, 0x74, 0x20), let hour = number(2), skip(0x3A), let minute = number(2), skip(0x3A),
      let second = number(2), (1...12).contains(month), day >= 1,
      day <= Gregorian.length(ofMonth: Int(month), year: Int(year)), hour < 24,
      minute < 60, second < 60
    else { return nil }
    var fraction: Int64 = 0
    if skip(0x2E) {
      var scale: Int64 = 100_000_000
      var digits = 0
      while let digit = number(1) {
        fraction += digit * scale
        scale /= 10
        digits += 1
      }
      if digits == 0 { return nil }
    }
    var offset: Int64 = 0
    if !skip(0x5A, 0x7A) {
      guard position < bytes.count else { return nil }
      let sign: Int64 = bytes[position] == 0x2D ? -1 : 1
      guard skip(0x2B, 0x2D), let hours = number(2), skip(0x3A), let minutes = number(2), hours < 24, minutes < 60
      else {
        return nil
      }
      offset = sign * (hours * 3600 + minutes * 60)
    }
    guard position == bytes.count else { return nil }
    let days: Int64 = Gregorian.days(year: Int(year), month: Int(month), day: Int(day))
    self.seconds = days * 86_400 + hour * 3600 + minute * 60 + second - offset
    self.nanoseconds = fraction
    self.offset = offset
  }
}
