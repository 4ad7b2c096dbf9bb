/// Columns and key-value lists as the command line prints them.
enum Table {
  /// Rows under a header, columns two spaces apart, empty cells shown as `<none>`, no space at line ends.
  static func columns(_ header: [String], _ rows: [[String]]) -> String {
    let table = [header] + rows.map { row in row.map { $0.isEmpty ? "<none>" : harmless($0) } }
    var widths = [Int](repeating: 0, count: table.map(\.count).max() ?? 0)
    for row in table {
      for (column, cell) in row.enumerated() { widths[column] = max(widths[column], displayWidth(cell)) }
    }
    return table.map { row in
      var line = ""
      for (column, cell) in row.enumerated() {
        line += cell
        if column < row.count - 1 { line += String(repeating: " ", count: widths[column] - displayWidth(cell) + 2) }
      }
      while line.hasSuffix(" ") { line.removeLast() }
      return line
    }.joined(separator: "\n")
  }

  /// `Key   = value` lines with the equals signs beneath one another; empty values shown as `<none>`.
  static func keyValues(_ pairs: [(key: String, value: String)]) -> String {
    let width = pairs.map { displayWidth($0.key) }.max() ?? 0
    return pairs.map { pair in
      let padding = String(repeating: " ", count: width - displayWidth(pair.key))
      return "\(harmless(pair.key))\(padding) = \(pair.value.isEmpty ? "<none>" : harmless(pair.value))"
    }.joined(separator: "\n")
  }

  /// The text with control characters written out: names of files and what events say come from jobs and their tasks, and a
  /// terminal would do what they tell it. Colours, which are also our own, stay.
  static func harmless(_ text: String) -> String {
    guard text.unicodeScalars.contains(where: isHarmful) else { return text }
    var result = ""
    var rest = text.unicodeScalars[...]
    while let scalar = rest.first {
      if scalar == "\u{1b}", let colour = colourSequence(rest) {
        result.unicodeScalars.append(contentsOf: colour)
        rest = rest[colour.endIndex...]
        continue
      }
      rest.removeFirst()
      switch scalar {
      case "\n": result += "\\n"
      case "\t": result += "\\t"
      case _ where scalar.value > 0xff && isHarmful(scalar): result += "\\u" + String(scalar.value, radix: 16)
      case _ where isHarmful(scalar):
        result += "\\x" + (scalar.value < 16 ? "0" : "") + String(scalar.value, radix: 16)
      default: result.unicodeScalars.append(scalar)
      }
    }
    return result
  }

  /// Also what turns the direction of writing: it lets a name read as another one.
  static func isHarmful(_ scalar: Unicode.Scalar) -> Bool {
    scalar.properties.generalCategory == .control || (0x202a...0x202e).contains(scalar.value)
      || (0x2066...0x2069).contains(scalar.value)
  }

  /// `ESC [ numbers m` at the beginning.
  private static func colourSequence(_ text: Substring.UnicodeScalarView) -> Substring.UnicodeScalarView? {
    let begin = text.dropFirst()
    guard begin.first == "[", let end = begin.dropFirst().firstIndex(where: { !("0"..."9").contains($0) && $0 != ";" }),
      text[end] == "m"
    else { return nil }
    return text[...end]
  }

  /// Cells that `text` takes on a terminal, colour sequences not counted.
  static func displayWidth(_ text: String) -> Int {
    var width = 0
    var inEscape = false
    for scalar in text.unicodeScalars {
      if inEscape {
        if scalar == "m" { inEscape = false }
      } else if scalar == "\u{1b}" {
        inEscape = true
      } else if scalar.properties.generalCategory != .nonspacingMark {
        width += 1
      }
    }
    return width
  }
}
