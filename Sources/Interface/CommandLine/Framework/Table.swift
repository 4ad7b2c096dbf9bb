/// Columns and key-value lists as the command line prints them.
enum Table {
  /// Rows under a header, columns two spaces apart, empty cells shown as `<none>`, no space at line ends.
  static func columns(_ header: [String], _ rows: [[String]]) -> Printed {
    let table = [header.map(harmless)] + rows.map { row in row.map { $0.isEmpty ? "<none>" : harmless($0) } }
    var widths = [Int](repeating: 0, count: table.map(\.count).max() ?? 0)
    for row in table {
      for (column, cell) in row.enumerated() { widths[column] = max(widths[column], displayWidth(cell)) }
    }
    return table.map { row -> Printed in
      var line = ""
      for (column, cell) in row.enumerated() {
        line += cell
        if column < row.count - 1 { line += String(repeating: " ", count: widths[column] - displayWidth(cell) + 2) }
      }
      while line.hasSuffix(" ") { line.removeLast() }
      return Printed(line)
    }.joined(separator: "\n")
  }

  /// `Key   = value` lines with the equals signs beneath one another; empty values shown as `<none>`.
  static func keyValues(_ pairs: [(key: String, value: String)]) -> Printed {
    let width = pairs.map { displayWidth($0.key) }.max() ?? 0
    return pairs.map { pair -> Printed in
      let padding = String(repeating: " ", count: width - displayWidth(pair.key))
      return "\(harmless(pair.key))\(padding) = \(pair.value.isEmpty ? "<none>" : harmless(pair.value))"
    }.joined(separator: "\n")
  }

  /// The text with control characters written out: names of files and what events say come from jobs and their tasks, and a
  /// terminal would do what they tell it.
  static func harmless(_ text: String) -> String {
    guard text.unicodeScalars.contains(where: Printed.isHarmful) else { return text }
    var result = ""
    for scalar in text.unicodeScalars {
      switch scalar {
      case "\n": result += "\\n"
      case "\t": result += "\\t"
      case _ where scalar.value > 0xff && Printed.isHarmful(scalar): result += "\\u" + String(scalar.value, radix: 16)
      case _ where Printed.isHarmful(scalar):
        result += "\\x" + (scalar.value < 16 ? "0" : "") + String(scalar.value, radix: 16)
      default: result.unicodeScalars.append(scalar)
      }
    }
    return result
  }

  /// Cells that `text` takes on a terminal.
  static func displayWidth(_ text: String) -> Int {
    text.unicodeScalars.count { $0.properties.generalCategory != .nonspacingMark }
  }
}
