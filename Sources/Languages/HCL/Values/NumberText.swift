// How numbers print: the fewest decimal digits that read back as the same number at its precision, never with an exponent.

extension Number: CustomStringConvertible {
  /// Decimal digits, as few as read back as the same number.
  public var description: String {
    if isInfinite { return isNegative ? "-Inf" : "Inf" }
    let sign = isNegative ? "-" : ""
    if mantissa.isZero { return sign + "0" }
    if exponent >= 0, mantissa.bitWidth + exponent <= precision {
      return sign + String(decoding: (mantissa << exponent).decimalDigits, as: UTF8.self)
    }
    let (digits, point) = shortestDigits
    return sign + Number.plain(digits, point)
  }

  /// `digits` with the decimal point after `point` of them, which may lie outside.
  static func plain(_ digits: [UInt8], _ point: Int) -> String {
    if point <= 0 { return "0." + String(repeating: "0", count: -point) + String(decoding: digits, as: UTF8.self) }
    if point >= digits.count {
      return String(decoding: digits, as: UTF8.self) + String(repeating: "0", count: point - digits.count)
    }
    return String(decoding: digits[..<point], as: UTF8.self) + "." + String(decoding: digits[point...], as: UTF8.self)
  }

  /// The digits of the exact value m × 2^e, and where the point is.
  private static func exactDigits(_ m: BigUnsigned, _ e: Int) -> (digits: [UInt8], point: Int) {
    var digits: [UInt8]
    var point: Int
    if e >= 0 {
      digits = (m << e).decimalDigits
      point = digits.count
    } else {
      // m / 2^k = m × 5^k / 10^k
      digits = (m * BigUnsigned.power(5, -e)).decimalDigits
      point = digits.count + e
    }
    while digits.count > 1, digits.last == 0x30 { digits.removeLast() }
    if digits == [0x30] { point = 0 }
    return (digits, point)
  }

  /// The exact decimal expansion of the magnitude.
  var exactDigits: (digits: [UInt8], point: Int) { Number.exactDigits(mantissa, exponent) }

  /// The fewest digits that lie within half a unit of the last binary place (the method of Steele and White, on exact
  /// decimals of the value and of the two ends of its interval).
  var shortestDigits: (digits: [UInt8], point: Int) {
    // Every value within half a unit in the last place reads back as this number; the two ends do if its mantissa is even.
    let shift = precision + 1 - mantissa.bitWidth
    let (halves, scale) = (mantissa << shift, exponent - shift)
    let exact = Number.exactDigits(halves, scale)
    let (low, high) = (
      Number.exactDigits(halves - BigUnsigned(1), scale), Number.exactDigits(halves + BigUnsigned(1), scale)
    )
    func isBelow(_ left: Decimal, _ right: Decimal) -> Bool {
      left.point == right.point ? left.digits.lexicographicallyPrecedes(right.digits) : left.point < right.point
    }
    func readsBack(_ value: Decimal) -> Bool {
      halves.bit(1) ? isBelow(low, value) && isBelow(value, high) : !isBelow(value, low) && !isBelow(high, value)
    }
    // The interval is symmetric, so if any decimal of some length lies in it, the nearest one of that length does, and so
    // does the nearest of every greater length. Bisect for the least length.
    var lengths = 1..<exact.digits.count
    var best: Decimal = exact
    while !lengths.isEmpty {
      let middle = (lengths.lowerBound + lengths.upperBound) / 2
      let candidate = Number.rounded(exact, middle)
      if readsBack(candidate) {
        (best, lengths) = (candidate, lengths.lowerBound..<middle)
      } else {
        lengths = (middle + 1)..<lengths.upperBound
      }
    }
    return best
  }

  /// The value 0.digits × 10^point, with ASCII digits and no zeros at either end.
  typealias Decimal = (digits: [UInt8], point: Int)

  /// Adds one in the last place.
  static func increment(_ digits: inout [UInt8], _ point: inout Int) {
    var k = digits.count - 1
    while k >= 0, digits[k] == 0x39 {
      digits[k] = 0x30
      k -= 1
    }
    if k < 0 {
      digits.insert(0x31, at: 0)
      point += 1
    } else {
      digits[k] += 1
    }
  }

  static func stripped(_ digits: [UInt8], _ point: Int) -> (digits: [UInt8], point: Int) {
    var digits = digits[...]
    var point = point
    while digits.count > 1, digits.last == 0x30 { digits.removeLast() }
    while digits.count > 1, digits.first == 0x30 {
      digits.removeFirst()
      point -= 1
    }
    return (Array(digits), point)
  }
}
