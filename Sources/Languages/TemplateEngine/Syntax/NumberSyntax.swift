/// Reads numbers in the notation of the Go language specification. Nil means malformed or out of range.
enum NumberSyntax {
  /// A signed integer. Base 0 takes the base from a prefix (`0b`, `0o`, `0`, `0x`) and allows `_` between digits.
  static func integer(_ text: [UInt8], base: Int = 0) -> Int64? {
    guard let magnitude = unsigned(Array(withoutSign(text)), base: base) else { return nil }
    return Int64(exactly: text.first == UInt8(ascii: "-") ? -Int128(magnitude) : Int128(magnitude))
  }

  /// An integer without a sign; `base` as for `integer`.
  static func unsigned(_ text: [UInt8], base: Int = 0) -> UInt64? {
    var (digits, radix) = (text, base)
    if base == 0 {
      let named = namedRadix(text[...])
      radix = named ?? (text.first == UInt8(ascii: "0") ? 8 : 10)
      // An underscore may follow the prefix, so a zero takes the prefix's place.
      if named != nil { digits = text.count > 2 ? [UInt8(ascii: "0")] + text.dropFirst(2) : [] }
      guard let plain = withoutSeparators(digits, radix: radix) else { return nil }
      digits = plain
    }
    guard digits.first?.digit(radix: radix) != nil else { return nil }
    return UInt64(String(decoding: digits, as: UTF8.self), radix: radix)
  }

  /// A decimal number, or a hexadecimal one with a `p` exponent. `special` also allows `inf`, `infinity` and `nan`.
  static func float(_ text: [UInt8], special: Bool = false) -> Double? {
    let sign: Double = text.first == UInt8(ascii: "-") ? -1 : 1
    var body = withoutSign(text).map { (0x41...0x5A).contains($0) ? $0 | 0x20 : $0 }
    if special {
      let word = String(decoding: body, as: UTF8.self)
      if word == "inf" || word == "infinity" { return sign * .infinity }
      if word == "nan", body.count == text.count { return .nan }
    }
    let isHex = namedRadix(body[...]) == 16
    if isHex, body.dropFirst(2).first == UInt8(ascii: "_") { body.insert(UInt8(ascii: "0"), at: 2) }
    let radix = isHex ? 16 : 10
    guard let plain = withoutSeparators(body, radix: radix) else { return nil }
    let parts = plain.dropFirst(isHex ? 2 : 0).split(
      separator: UInt8(ascii: isHex ? "p" : "e"), omittingEmptySubsequences: false)
    guard parts.count == 2 || parts.count == 1 && !isHex,
      parts[0].allSatisfy({ $0.digit(radix: radix) != nil || $0 == UInt8(ascii: ".") }),
      parts[0].contains(where: { $0 != UInt8(ascii: ".") }),
      let magnitude = Double(String(decoding: plain, as: UTF8.self)), magnitude.isFinite, !plain.contains(0)
    else { return nil }
    return sign * magnitude
  }

  private static func withoutSign(_ text: [UInt8]) -> ArraySlice<UInt8> {
    text.dropFirst(text.first == UInt8(ascii: "+") || text.first == UInt8(ascii: "-") ? 1 : 0)
  }

  private static func namedRadix(_ text: ArraySlice<UInt8>) -> Int? {
    guard text.first == UInt8(ascii: "0"), let letter = text.dropFirst().first else { return nil }
    return [UInt8(ascii: "b"): 2, UInt8(ascii: "o"): 8, UInt8(ascii: "x"): 16][letter | 0x20]
  }

  /// The text without its underscores; nil unless each of them stands between two digits.
  private static func withoutSeparators(_ text: [UInt8], radix: Int) -> [UInt8]? {
    let groups = text.split(separator: UInt8(ascii: "_"), omittingEmptySubsequences: false)
    let isValid = zip(groups, groups.dropFirst()).allSatisfy {
      $0.last?.digit(radix: radix) != nil && $1.first?.digit(radix: radix) != nil
    }
    return isValid ? Array(groups.joined()) : nil
  }
}
