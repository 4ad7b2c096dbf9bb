internal import Glibc

/// The decimal digits of a finite, non-negative double: the value is 0.d₁d₂d₃… × 10^point.
///
/// The shortest form comes from the Swift runtime and every rounded form from the C library.
struct FloatDigits {
  /// Values from 0 to 9, without leading or trailing zeros; none for zero.
  let digits: [UInt8]
  let point: Int

  /// The fewest digits that read back as the same double.
  init(shortest value: Double) { self.init(text: value.description) }

  /// Reads `123.45` or `1.2345e+02`.
  private init(text: String) {
    let parts = text.split(separator: "e")
    let mantissa = parts.first ?? ""
    let all = mantissa.utf8.filter(\.isDecimalDigit).map { $0 - 0x30 }
    guard let first = all.firstIndex(where: { $0 != 0 }), let last = all.lastIndex(where: { $0 != 0 }) else {
      (digits, point) = ([], 0)
      return
    }
    digits = Array(all[first...last])
    point = mantissa.prefix { $0 != "." }.count - first + (parts.dropFirst().first.flatMap { Int($0) } ?? 0)
  }

  /// `value` in the notation of `verb`, one of `e E f g G b x X`. A negative precision asks for the shortest form.
  static func format(_ value: Double, verb: UInt8, precision: Int) -> [UInt8] {
    guard value.isFinite else { return Array((value.isNaN ? "NaN" : value < 0 ? "-Inf" : "+Inf").utf8) }
    let text = unsigned(
      value.magnitude, notation: Unicode.Scalar(verb | 0x20), precision: precision < 0 ? nil : precision)
    return Array(((value.sign == .minus ? "-" : "") + (verb & 0x20 == 0 ? text.uppercased() : text)).utf8)
  }

  /// A finite, non-negative value in the notation `e`, `f`, `g`, `b` or `x`.
  static func unsigned(_ value: Double, notation: Unicode.Scalar, precision: Int?) -> String {
    switch (notation, precision) {
    case ("b", _):
      let significand = value.significandBitPattern | (value.isNormal ? 1 << 52 : 0)
      return "\(significand)p" + signed(max(Int(value.exponentBitPattern), 1) - 1075, digits: 1)
    case ("x", _): return hexadecimal(value, precision: precision)
    case ("e", nil): return FloatDigits(shortest: value).scientific
    case ("f", nil): return FloatDigits(shortest: value).positional
    case ("e", let places?), ("f", let places?): return printedByC("%.*\(notation)", places, value)
    case (_, let significant?): return printedByC("%.*g", significant, value)
    case (_, nil):
      let shortest = FloatDigits(shortest: value)
      return (-3...6).contains(shortest.point) ? shortest.positional : shortest.scientific
    }
  }

  private var text: String { String(decoding: digits.map { $0 + 0x30 }, as: UTF8.self) }

  private var scientific: String {
    guard !digits.isEmpty else { return "0e+00" }
    let fraction = digits.count > 1 ? "." + text.dropFirst() : ""
    return "\(text.prefix(1))\(fraction)e\(Self.signed(point - 1, digits: 2))"
  }

  private var positional: String {
    if digits.isEmpty { return "0" }
    if point <= 0 { return "0." + text.zeroPadded(to: digits.count - point) }
    if point >= digits.count { return text + String(repeating: "0", count: point - digits.count) }
    return "\(text.prefix(point)).\(text.dropFirst(point))"
  }

  /// As C's `%a`, but the leading digit is always 1 (0 for zero) and the exponent has at least two digits.
  private static func hexadecimal(_ value: Double, precision: Int?) -> String {
    var exponent = value == 0 ? 0 : Int(value.exponent)
    var text = printedByC("%.*a", precision ?? -1, value.significand)
    if text.hasPrefix("0x2") {
      exponent += 1
      text = printedByC("%.*a", precision ?? -1, 1)
    }
    return "\(text.prefix { $0 != "p" })p\(signed(exponent, digits: 2))"
  }

  private static func signed(_ exponent: Int, digits: Int) -> String {
    (exponent < 0 ? "-" : "+") + String(exponent.magnitude).zeroPadded(to: digits)
  }

  /// The program never leaves the C locale, so the decimal point is a period.
  private static func printedByC(_ format: String, _ precision: Int, _ value: Double) -> String {
    // A double has at most 309 digits before the point.
    var buffer = [CChar](repeating: 0, count: max(precision, 0) + 330)
    let capacity = buffer.count
    _ = withVaList([Int32(clamping: precision), value]) { vsnprintf(&buffer, capacity, format, $0) }
    return String(decoding: buffer.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
  }
}
