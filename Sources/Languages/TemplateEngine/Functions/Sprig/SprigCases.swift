// Letter case and word joining. Each function decides character by character, from the character's neighbours.
extension FunctionSets {
  static func addSprigCases(_ table: inout FunctionTable) {
    table.text("untitle") { text in
      ByteText.mapRunesAfter(text[0]) { previous, rune in Runes.isSpace(previous) ? Runes.lower(rune) : rune }
    }
    table.text("swapcase") { text in
      ByteText.mapRunesAfter(text[0]) { previous, rune in
        guard Runes.isLower(rune) else { return Runes.lower(rune) }
        return Runes.isSpace(previous) ? Runes.title(rune) : Runes.upper(rune)
      }
    }
    table.text("camelcase") { Runes.encode(Identifier.capitalizingWords(Runes.all($0[0]))) }
    table.text("snakecase") { Runes.encode(Identifier.separatingWords(Runes.all($0[0]), with: 0x5F)) }
    table.text("kebabcase") { Runes.encode(Identifier.separatingWords(Runes.all($0[0]), with: 0x2D)) }
  }
}

private enum Identifier {
  enum Class {
    case upper, lower, digit, symbol
    /// White space, `-` or `_`.
    case gap
    case punctuation

    init(_ rune: UInt32) {
      let properties = (Unicode.Scalar(rune) ?? "\u{FFFD}").properties
      switch properties.generalCategory {
      case _ where rune == 0x2D || rune == 0x5F || Runes.isSpace(rune): self = .gap
      case .uppercaseLetter: self = .upper
      case _ where Runes.isLetter(rune) && !properties.isIdeographic: self = .lower
      case _ where Runes.isNumber(rune): self = .digit
      case .connectorPunctuation, .dashPunctuation, .openPunctuation, .closePunctuation, .initialPunctuation,
        .finalPunctuation, .otherPunctuation:
        self = .punctuation
      default: self = .symbol
      }
    }
  }

  /// `http_server` becomes `HttpServer`: one gap character between two words is dropped, all others stay. Of the capitals that a word begins with, only the first remains one.
  static func capitalizingWords(_ runes: [UInt32]) -> [UInt32] {
    let isGap = runes.map { Class($0) == .gap }
    // Sprig repeats the last character of a text that has no word.
    guard let firstWord = isGap.firstIndex(of: false) else { return runes + runes.suffix(1) }
    var isInCapitals = false
    return runes.indices.compactMap { index -> UInt32? in
      guard isGap[index] else {
        let startsWord = index == firstWord || isGap[index - 1]
        isInCapitals = (startsWord || isInCapitals) && Class(runes[index]) == .upper
        return startsWord ? Runes.upper(runes[index]) : isInCapitals ? Runes.lower(runes[index]) : runes[index]
      }
      return index > firstWord && index + 1 < runes.count && !isGap[index + 1] ? nil : runes[index]
    }
  }

  /// `HTTPServer` becomes `http_server`. Digits belong to the word before them (`Bld4` to `bld4`), unless lower-case
  /// letters follow and make them a quantity (`Duration2m3s` to `duration_2m3s`).
  static func separatingWords(_ runes: [UInt32], with separator: UInt32) -> [UInt32] {
    let classes = runes.map(Class.init)
    var result: [UInt32] = []
    var previous = Class.gap
    var isInQuantity = false
    for (index, rune) in runes.enumerated() {
      // A dash or underscore directly after punctuation is punctuation too.
      let isTrailing = previous == .punctuation && classes[index] == .gap && !Runes.isSpace(rune)
      let current = isTrailing ? .punctuation : classes[index]
      let startsWord: Bool =
        switch (previous, current) {
        case (.gap, _), (_, .gap), (.punctuation, _), (_, .punctuation): false
        case (.upper, .upper): classes[index...].dropFirst().first == .lower
        case (.upper, .lower), (.digit, .lower): false
        case _ where previous == current: false
        case (_, .digit): !isInQuantity && classes[index...].first { $0 != .digit } == .lower
        default: true
        }
      isInQuantity = current == .lower && previous == .digit || isInQuantity && current == .lower
      if startsWord { result.append(separator) }
      result.append(current == .gap ? separator : Runes.lower(rune))
      previous = current
    }
    return result
  }
}
