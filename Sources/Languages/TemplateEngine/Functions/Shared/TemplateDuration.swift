/// A length of time, written like `1h2m3.5s`.
public struct TemplateDuration: Hashable, Sendable {
  /// Its length.
  public let nanoseconds: Int64

  /// A length.
  public init(nanoseconds: Int64) {
    self.nanoseconds = nanoseconds
  }

  private static let units: [String: UInt64] = [
    "ns": 1, "us": 1_000, "µs": 1_000, "μs": 1_000, "ms": 1_000_000, "s": 1_000_000_000,
    "m": 60_000_000_000, "h": 3_600_000_000_000,
  ]

  /// Reads an optional sign and numbers with units: `1.5h`, `-2m3s`, `300ms`. Only `0` needs no unit.
  public init(parsing text: ByteString) throws(FunctionFailure) {
    let sign = text.bytes.prefix(1).filter("+-".utf8.contains)
    var rest = text.bytes.dropFirst(sign.count)
    var total: Int128 = 0
    if !rest.elementsEqual("0".utf8) {
      repeat {
        guard let term = Self.takeTerm(&rest) else {
          throw FunctionFailure(
            Quoting.quoted(text) + " is not a duration; write numbers with units, such as 1h30m or 1.5s")
        }
        total += term
      } while !rest.isEmpty && total <= 1 << 63
    }
    guard let nanoseconds = Int64(exactly: sign == [UInt8(ascii: "-")] ? -total : total) else {
      throw FunctionFailure("the duration " + Quoting.quoted(text) + " is longer than 292 years")
    }
    self.nanoseconds = nanoseconds
  }

  /// Consumes a number and its unit, and returns their product in whole nanoseconds.
  private static func takeTerm(_ rest: inout ArraySlice<UInt8>) -> Int128? {
    func isNumeric(_ byte: UInt8) -> Bool { byte.isDecimalDigit || byte == UInt8(ascii: ".") }
    let number = rest.prefix(while: isNumeric)
    let name = rest[number.endIndex...].prefix { !isNumeric($0) }
    rest = rest[name.endIndex...]
    let parts = number.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
    guard parts.count <= 2, number.contains(where: \.isDecimalDigit),
      let unit = units[String(decoding: name, as: UTF8.self)],
      let whole = NumberSyntax.unsigned([UInt8(ascii: "0")] + parts[0], base: 10)
    else { return nil }
    // From the last digit to the first, which is exact for any number of digits.
    let fraction = parts.dropFirst().joined().reversed().reduce(UInt64(0)) { ($0 + UInt64($1 - 0x30) * unit) / 10 }
    return Int128(whole) * Int128(unit) + Int128(fraction)
  }
}

extension TemplateDuration: CustomStringConvertible {
  /// `1h2m3.5s`, `1.5ms`, `0s`.
  public var description: String {
    guard nanoseconds != 0 else { return "0s" }
    let sign = nanoseconds < 0 ? "-" : ""
    let value = nanoseconds.magnitude
    func decimal(_ value: UInt64, _ unit: UInt64) -> String {
      var digits = String(value % unit + unit).dropFirst()
      while digits.last == "0" { digits.removeLast() }
      return "\(value / unit)" + (digits.isEmpty ? "" : ".\(digits)")
    }
    switch value {
    case ..<1_000: return "\(sign)\(value)ns"
    case ..<1_000_000: return "\(sign)\(decimal(value, 1_000))µs"
    case ..<1_000_000_000: return "\(sign)\(decimal(value, 1_000_000))ms"
    default:
      let minutes = value / 60_000_000_000
      let seconds = decimal(value % 60_000_000_000, 1_000_000_000) + "s"
      if minutes == 0 { return sign + seconds }
      if minutes < 60 { return "\(sign)\(minutes)m\(seconds)" }
      return "\(sign)\(minutes / 60)h\(minutes % 60)m\(seconds)"
    }
  }
}
