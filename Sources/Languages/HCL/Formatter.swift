/// Brings source text into the canonical layout: two spaces of indentation a level, one space between most tokens, and
/// aligned equals signs and comments in neighbouring lines. Line ends stay where they are, and so does all text inside
/// strings and heredocs. It works on tokens, so text with mistakes in it is laid out too.
public enum Formatter {
  /// The text in canonical style; comments and line breaks stay where they are.
  public static func format(_ source: SourceFile) -> String {
    var table = Table(source: source)
    var line: [Token] = []
    for token in Lexer.tokens(of: source.bytes, start: .configuration, closesQuotes: false) {
      if token.kind != .endOfFile { line.append(token) }
      let endsLine = token.kind == .newline || token.kind == .comment && source.bytes[token.end.byte - 1] == 0x0A
      if endsLine {
        table.addRow(line)
        line = []
      }
    }
    if !line.isEmpty { table.addRow(line) }
    return table.text
  }
}

/// The output as a table with a row for each line. A heredoc belongs to the line on which it starts.
private struct Table {
  private struct Cell {
    var bytes: [UInt8] = []
    /// In characters.
    var width: Int = 0

    mutating func pad(by count: Int) {
      bytes += [UInt8](repeating: 0x20, count: count)
      width += count
    }
  }

  private let source: SourceFile
  /// Up to three cells each: the start of the line, `= value` if the value ends on this line, and a trailing comment.
  private var rows: [[Cell?]] = []
  /// For each open bracket, the indentation level of what it encloses. Brackets that open on one line share a level.
  private var levels: [Int] = []
  private var openHeredocs: Int = 0

  init(source: SourceFile) { self.source = source }

  mutating func addRow(_ tokens: [Token]) {
    let commentStart = tokens.count > 1 && tokens.last?.kind == .comment ? tokens.count - 1 : tokens.count
    var valueStart = tokens[..<commentStart].dropFirst().firstIndex { $0.kind == .equal } ?? commentStart
    if Self.balance(tokens[valueStart...]) != 0 { valueStart = commentStart }
    let gaps = TokenSpacing.gaps(in: tokens, source)
    var row = [Cell?](repeating: nil, count: 3)
    row[0] = Cell()
    let level = advanceLevel(over: tokens)
    if tokens[0].kind != .newline { row[0]?.pad(by: level * 2) }
    for (index, token) in tokens.enumerated() {
      let column = index >= commentStart ? 2 : index >= valueStart ? 1 : 0
      if row[column] == nil { row[column] = Cell() } else if gaps[index] { row[column]?.pad(by: 1) }
      row[column]?.bytes += source.bytes[token.start.byte..<token.end.byte]
      if token.kind != .newline { row[column]?.width += source.text(token.start.byte, token.end.byte).count }
    }
    rows.append(row)
  }

  private static func balance(_ tokens: ArraySlice<Token>) -> Int {
    tokens.count(where: \.kind.opensBracket) - tokens.count(where: \.kind.closesBracket)
  }

  /// Returns the line's level, which is the lower of those before and after it.
  private mutating func advanceLevel(over tokens: [Token]) -> Int {
    let before = levels.last ?? 0
    let change = Self.balance(tokens[...])
    levels.removeLast(min(max(-change, 0), levels.count))
    levels += repeatElement(before + 1, count: max(change, 0))
    defer { openHeredocs += tokens.count { $0.kind == .openHeredoc } - tokens.count { $0.kind == .closeHeredoc } }
    return openHeredocs > 0 ? 0 : min(before, levels.last ?? 0)
  }

  /// The rows, with each column aligned across the neighbouring rows that have a cell in it.
  var text: String {
    var lines = rows.map { $0[0] ?? Cell() }
    for column in 1...2 {
      for run in rows.indices.split(whereSeparator: { rows[$0][column] == nil }) {
        let start = (run.map { lines[$0].width }.max() ?? 0) + 1
        for index in run {
          lines[index].pad(by: start - lines[index].width)
          lines[index].bytes += rows[index][column]?.bytes ?? []
          lines[index].width += rows[index][column]?.width ?? 0
        }
      }
    }
    return String(decoding: lines.flatMap(\.bytes), as: UTF8.self)
  }
}
