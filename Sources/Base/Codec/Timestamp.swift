internal import BaseEncoding

/// A point in time: nanoseconds since 1970-01-01T00:00:00Z. In JSON RFC 3339 with up to nine digits of fraction; zero means
/// "never" and is `null`. Go's zero time, `0001-01-01T00:00:00Z`, is read as zero.
public struct Timestamp: FieldValue, Hashable, Comparable, CustomStringConvertible {
  /// Nanoseconds since 1970-01-01T00:00:00Z; 0 means "never" and is shown as year 1.
  public var nanoseconds: Int64

  /// The instant so many nanoseconds after 1970.
  public init(nanoseconds: Int64) { self.nanoseconds = nanoseconds }

  /// Earlier is less.
  public static func < (left: Timestamp, right: Timestamp) -> Bool { left.nanoseconds < right.nanoseconds }
  /// A later instant; stops at the ends of the range instead of overflowing.
  public static func + (left: Timestamp, right: Nanoseconds) -> Timestamp {
    Timestamp(nanoseconds: (Nanoseconds(left.nanoseconds) + right).count)
  }
  /// The time between two instants.
  public static func - (left: Timestamp, right: Timestamp) -> Nanoseconds {
    Nanoseconds(left.nanoseconds) - Nanoseconds(right.nanoseconds)
  }

  /// Reads RFC 3339: `2006-01-02T15:04:05.999999999Z`, or with an offset such as `+01:00`. Nil for anything else, and for
  /// times that 64 bits of nanoseconds can't hold (before September 1677, after April 2262) but Go's zero time.
  public init?(parsing text: String) {
    if text == Timestamp.zeroText {
      self.init(nanoseconds: 0)
      return
    }
    guard let time = OffsetTime(parsing: text),
      let nanoseconds = Int64(exactly: Int128(time.seconds) * 1_000_000_000 + Int128(time.nanoseconds))
    else { return nil }
    self.init(nanoseconds: nanoseconds)
  }

  private static let zeroText = "0001-01-01T00:00:00Z"

  /// RFC 3339 in UTC, trailing zeros of the fraction left out.
  public var description: String {
    if nanoseconds == 0 { return Timestamp.zeroText }
    var text = TextBuffer()
    append(to: &text)
    return String(decoding: text.bytes(), as: UTF8.self)
  }

  private func append(to text: inout TextBuffer) {
    let billion: Int64 = 1_000_000_000
    let (quotient, remainder) = nanoseconds.quotientAndRemainder(dividingBy: billion)
    let (seconds, fraction) = remainder < 0 ? (quotient - 1, remainder + billion) : (quotient, remainder)
    let days = Gregorian.day(of: seconds)
    let rest = seconds - days * 86_400
    let (year, month, day) = Gregorian.date(days: days)
    text.append(decimal: UInt64(year))
    text.append(0x2D)
    text.append(twoDigits: Int64(month), 0x2D)
    text.append(twoDigits: Int64(day), 0x54)
    text.append(twoDigits: rest / 3600, 0x3A)
    text.append(twoDigits: rest / 60 % 60, 0x3A)
    text.append(twoDigits: rest % 60, fraction > 0 ? 0x2E : 0x5A)
    if fraction == 0 { return }
    var digits = fraction
    var width = 9
    while digits % 10 == 0 {
      digits /= 10
      width -= 1
    }
    text.append(decimal: UInt64(digits), width: width)
    text.append(0x5A)
  }

  /// Never.
  public static var zeroValue: Timestamp { Timestamp(nanoseconds: 0) }
  /// Whether it is `zeroValue`, which the binary format leaves out.
  public var isZero: Bool { nanoseconds == 0 }
  /// Writes RFC 3339 text in UTC, or `null` for "never".
  public func write(to writer: inout JSONWriter) {
    if nanoseconds == 0 { return writer.writeNull() }
    writer.text.append(0x22)
    append(to: &writer.text)
    writer.text.append(0x22)
  }
  /// Reads RFC 3339 text in any zone.
  public mutating func read(from reader: inout JSONReader, at index: Int) {
    if reader.isNull(at: index) { return }
    guard reader.kind(at: index) == .string else { return reader.fail(at: index, expected: "a time") }
    let text = reader.string(at: index)
    guard let value = Timestamp(parsing: text) else {
      return reader.fail(at: index, "expected a time such as \"2006-01-02T15:04:05Z\", got \"\(text)\"")
    }
    self = value
  }
  /// A zigzag number of nanoseconds.
  public static var wire: WireType { .varint }
  /// As `wire` says, without a key before it.
  public func write(to writer: inout BinaryWriter) { writer.zigzag(nanoseconds) }
  /// Reads what `write(to:)` wrote; anything else is the reader's error.
  public mutating func read(from reader: inout BinaryReader) { nanoseconds = reader.zigzag() }
  /// As the structural diff compares and shows it.
  public var tree: FieldTree { .scalar(description) }
}
