/// Resolves the escape sequences of string and character constants. The input is what stands between the quotes.
enum Unquoting {
  private enum Unit {
    /// An octal or `\x` escape, or a byte that is not UTF-8.
    case byte(UInt8)
    case rune(UInt32)
  }

  /// The bytes of a string, nil when it has an invalid escape sequence.
  static func string(_ text: [UInt8]) -> [UInt8]? {
    units(text, quote: "\"")?.reduce(into: []) { bytes, unit in
      switch unit {
      case .byte(let byte): bytes.append(byte)
      case .rune(let rune): Runes.append(rune, to: &bytes)
      }
    }
  }

  /// The value of a character constant, nil unless it is exactly one character.
  static func character(_ text: [UInt8]) -> UInt32? {
    guard let units = units(text, quote: "'"), units.count == 1 else { return nil }
    switch units[0] {
    case .byte(let byte): return UInt32(byte)
    case .rune(let rune): return rune
    }
  }

  private static func units(_ text: [UInt8], quote: Unicode.Scalar) -> [Unit]? {
    var units: [Unit] = []
    var rest = text[...]
    while let first = rest.first {
      if first == UInt8(ascii: "\\") {
        rest.removeFirst()
        guard let unit = escape(&rest, quote: UInt8(ascii: quote)) else { return nil }
        units.append(unit)
      } else {
        let (rune, width) = Runes.decode(rest, 0)
        units.append(width == 1 ? .byte(first) : .rune(rune))
        rest.removeFirst(width)
      }
    }
    return units
  }

  /// Consumes what follows a backslash.
  private static func escape(_ rest: inout ArraySlice<UInt8>, quote: UInt8) -> Unit? {
    func number(digits count: Int, radix: Int) -> UInt32? {
      let digits = rest.prefix(count).compactMap { $0.digit(radix: radix) }
      rest = rest.dropFirst(count)
      return digits.count == count ? UInt32(digits.reduce(0) { $0 * radix + $1 }) : nil
    }
    if rest.first?.isDecimalDigit == true {
      return number(digits: 3, radix: 8).flatMap(UInt8.init(exactly:)).map(Unit.byte)
    }
    guard let letter = rest.popFirst() else { return nil }
    switch letter {
    case quote, UInt8(ascii: "\\"): return .byte(letter)
    case UInt8(ascii: "x"): return number(digits: 2, radix: 16).map { .byte(UInt8($0)) }
    case UInt8(ascii: "u"), UInt8(ascii: "U"):
      let rune = number(digits: letter == UInt8(ascii: "u") ? 4 : 8, radix: 16)
      return rune.flatMap { Runes.isValid($0) ? .rune($0) : nil }
    default: return Quoting.controlLetters.firstIndex(of: letter).map { .byte(UInt8($0 + 7)) }
    }
  }
}
