// The text of each kind of scalar under a style, padded to its width. Nil means that the verb does not apply.
extension FormatStyle {
  func text(ofScalar value: TemplateValue) -> [UInt8]? {
    switch value {
    case .bool(let truth): return verb == "t" || verb == "v" ? padded(Array("\(truth)".utf8)) : nil
    case .int(let number): return text(ofInteger: Int128(number))
    case .sized(let sized):
      var style = self
      if showsSyntax, !sized.kind.isSigned { (style.verb, style.isAlternate) = ("x", true) }
      return value.wholeNumber.flatMap(style.text(ofInteger:))
    case .float(let number): return text(ofFloat: number)
    case .complex(let real, let imaginary):
      var signed = self
      signed.showsSign = true
      guard let first = text(ofFloat: real), let second = signed.text(ofFloat: imaginary) else { return nil }
      return Array(["(", ByteString(bytes: first + second), "i)"].map(\ByteString.bytes).joined())
    case .string(let string): return text(ofString: string.bytes)
    default: return nil
    }
  }

  /// Fills up to the width, which counts code points.
  func padded(_ text: [UInt8], allowingZeros: Bool = true) -> [UInt8] {
    guard width > 0 else { return text }
    let fill = allowingZeros && fillsWithZeros ? UInt8(ascii: "0") : .space
    let padding = [UInt8](repeating: fill, count: max(width - Runes.count(text), 0))
    return alignsLeft ? text + padding : padding + text
  }

  private var fillsWithZeros: Bool { padsWithZeros && !alignsLeft }

  private func sign(isNegative: Bool) -> String { isNegative ? "-" : showsSign ? "+" : isSpaced ? " " : "" }

  private func spacePadded(_ text: String) -> [UInt8] { padded(Array(text.utf8), allowingZeros: false) }

  // MARK: Integers

  private func text(ofInteger number: Int128) -> [UInt8]? {
    let character = UInt32(exactly: number).flatMap { Unicode.Scalar($0) }
    let encoded = Array(String(character ?? "\u{FFFD}").utf8)
    switch verb {
    case "d", "v": return positional(number, radix: 10)
    case "b": return positional(number, radix: 2)
    case "o", "O": return positional(number, radix: 8)
    case "x", "X": return positional(number, radix: 16)
    case "c": return padded(encoded)
    case "q": return padded(Quoting.enclose(encoded, in: UInt8(ascii: "'"), ascii: showsSign))
    case "U":
      let digits = String(UInt64(truncatingIfNeeded: number), radix: 16, uppercase: true)
      var text = "U+" + digits.zeroPadded(to: max(precision ?? 0, 4))
      if isAlternate, let character, Runes.isPrintable(character.value) { text += " '\(character)'" }
      return spacePadded(text)
    default: return nil
    }
  }

  private func positional(_ number: Int128, radix: Int) -> [UInt8] {
    if number == 0, precision == 0 { return spacePadded("") }
    let sign = sign(isNegative: number < 0)
    let digits = String(UInt64(clamping: number.magnitude), radix: radix, uppercase: verb == "X")
      .zeroPadded(to: precision ?? (fillsWithZeros ? width - sign.utf8.count : 0))
    var prefix = verb == "O" ? "0o" : ""
    if isAlternate, radix == 8, !digits.hasPrefix("0") { prefix += "0" }
    if isAlternate, radix == 2 || radix == 16 { prefix = "0\(verb)" }
    return spacePadded(sign + prefix + digits)
  }

  // MARK: Floats

  private func text(ofFloat number: Double) -> [UInt8]? {
    guard "vbeEfFgGxX".unicodeScalars.contains(verb) else { return nil }
    if number.isNaN { return spacePadded(sign(isNegative: false) + "NaN") }
    let sign = sign(isNegative: number.sign == .minus)
    if number.isInfinite { return spacePadded((sign.isEmpty ? "+" : sign) + "Inf") }
    let notation: Unicode.Scalar = verb == "v" ? "g" : Unicode.Scalar(UInt8(ascii: verb) | 0x20)
    let places = precision ?? (notation == "e" || notation == "f" ? 6 : nil)
    var digits = FloatDigits.unsigned(number.magnitude, notation: notation, precision: places)
    if isAlternate, notation != "b" { digits = alternate(digits, notation: notation) }
    if verb.properties.isUppercase { digits = digits.uppercased() }
    return spacePadded(sign + digits.zeroPadded(to: fillsWithZeros ? width - sign.utf8.count : 0))
  }

  /// The `#` form: always a decimal point, and trailing zeros for `%g` and `%x`.
  private func alternate(_ digits: String, notation: Unicode.Scalar) -> String {
    let mantissa = digits.prefix { $0 != (notation == "x" ? "p" : "e") }
    var zeros = 0
    if notation == "g" {
      zeros = (precision ?? 6) - max(mantissa.filter { $0 != "." }.drop { $0 == "0" }.count, 1)
    } else if verb == "x", precision == nil {
      zeros = 4 - mantissa.drop { $0 != "." }.dropFirst().count
    }
    let point = mantissa.contains(".") ? "" : "."
    return "\(mantissa)\(point)\("".zeroPadded(to: zeros))\(digits.dropFirst(mantissa.count))"
  }

  // MARK: Strings

  func text(ofString bytes: [UInt8]) -> [UInt8]? {
    switch verb {
    case "v" where showsSyntax, "q":
      let shown = truncated(bytes)
      return padded((isAlternate ? Quoting.backquoted(shown) : nil) ?? Quoting.quoted(shown, ascii: showsSign).bytes)
    case "v", "s": return padded(truncated(bytes))
    case "x", "X":
      var text: [UInt8] = []
      for byte in bytes.prefix(precision ?? bytes.count) {
        let prefix = isAlternate && (isSpaced || text.isEmpty) ? "0\(verb)" : ""
        if isSpaced, !text.isEmpty { text.append(.space) }
        text += Escaping.hex(prefix, UInt32(byte), digits: 2, uppercase: verb == "X")
      }
      return padded(text)
    default: return nil
    }
  }

  /// The first `precision` code points.
  func truncated(_ bytes: [UInt8]) -> [UInt8] {
    guard let precision, precision < bytes.count else { return bytes }
    var end = 0
    for _ in 0..<precision { end += Runes.decode(bytes, end).width }
    return Array(bytes[..<end])
  }
}
