internal import BaseEncoding
internal import Codec
internal import HCL
internal import Model

/// The file of `job dispatch -each`: a header with meta keys, and a row of values for each dispatch. All of it is checked
/// before anything is dispatched.
struct SweepFile {
  struct Row: Equatable, Sendable {
    let line: Int
    let meta: [String: String]
  }

  static let mostRows: Int = 100_000
  /// As many as a spreadsheet has.
  static let mostColumns: Int = 16_384
  private static let separators: [UInt8] = Array(",;\t|".utf8)

  private(set) var rows: [Row] = []
  /// What may have been meant differently.
  private(set) var warnings: [String] = []

  private let name: String
  private let parameters: ParameterizedJobConfig
  private var keys: [String] { parameters.metaRequired + parameters.metaOptional }

  /// - Parameter common: the meta that `-meta` gives to every row.
  init(_ file: [UInt8], name: String, for parameters: ParameterizedJobConfig, common: [String: String])
    throws(CommandFailure)
  {
    self.name = name
    self.parameters = parameters

    var table: Table = try findTable(in: Array(text(of: file).utf8))
    let columns: [String?] = try columns(of: table.header, common: common)

    while let record = try nextRecord(of: &table) {
      if record.fields.allSatisfy({ Self.trimmed($0).isEmpty }) { continue }
      guard rows.count < Self.mostRows else {
        throw CommandFailure("\(name) has more than \(Self.mostRows) rows; split it into several files")
      }
      rows.append(try row(of: record, columns, common: common))
    }
    if rows.isEmpty { throw CommandFailure("\(name) has no rows below its header") }
    warnOfDecimalCommas()
  }

  private func text(of file: [UInt8]) throws(CommandFailure) -> String {
    // A workbook has zero bytes. So has UTF-16, which gets its own message.
    if file.contains(0), TextEncoding.wideEncodingProblem(file) == nil {
      throw CommandFailure("\(name) is not text; save it as CSV in UTF-8")
    }

    // Excel for Mac ends lines with a carriage return alone.
    let lines: [UInt8] = file.contains(UInt8(ascii: "\n")) ? file : file.replacing("\r".utf8, with: "\n".utf8)
    do throws(TextFile.EncodingError) {
      return try TextFile.decode(lines)
    } catch {
      throw CommandFailure("Error reading \(name): \(error) (in a spreadsheet, as \"CSV UTF-8\")")
    }
  }

  // MARK: The header

  private struct Table {
    let header: CSV.Record
    /// Stands behind the header.
    var scanner: CSV.Scanner
  }

  /// Titles may stand above the header, and the separator is the one that shows the most keys.
  private func findTable(in bytes: [UInt8]) throws(CommandFailure) -> Table {
    var best: (keys: Int, table: Table?) = (0, nil)
    var furthestProblem: CSV.Problem?

    for separator in Self.separators {
      var scanner = CSV.Scanner(bytes, separator: separator, mostFields: Self.mostColumns)
      var candidate = best

      do throws(CSV.Problem) {
        for _ in 0...Self.mostTitleLines {
          guard let record = try scanner.nextRecord() else { break }
          let found: Int = Set(record.fields.compactMap(key)).count
          if found > candidate.keys { candidate = (found, Table(header: record, scanner: scanner)) }
        }
        best = candidate
      } catch {
        if error.line > furthestProblem?.line ?? 0 { furthestProblem = error }
      }
    }

    if let table = best.table { return table }
    throw furthestProblem.map { failure(at: $0.line, $0.text) } ?? noHeader
  }

  private static let mostTitleLines: Int = 20

  private var noHeader: CommandFailure {
    guard !keys.isEmpty else {
      return CommandFailure(
        "The job takes no meta; add the columns of \(name) to meta_required in its parameterized block")
    }
    return CommandFailure("\(name) has no header with the job's meta keys: \(keys.joined(separator: ", "))")
  }

  /// The meta key that a cell of the header names. Case matters only where two keys differ in nothing else.
  private func key(_ cell: String) -> String? {
    let title: String = Self.trimmed(cell)
    return keys.first { $0 == title } ?? keys.first { $0.lowercased() == title.lowercased() }
  }

  /// The key of each column; nil for one without a title.
  private func columns(of header: CSV.Record, common: [String: String]) throws(CommandFailure) -> [String?] {
    var columns: [String?] = []
    for cell in header.fields {
      guard !Self.trimmed(cell).isEmpty else {
        columns.append(nil)
        continue
      }

      guard let key = key(cell) else {
        throw failure(
          at: header.line, "the job has no meta key \"\(cell)\"; remove the column, or add it to meta_optional")
      }
      if columns.contains(key) { throw failure(at: header.line, "two columns are named \"\(key)\"; remove one") }
      if common[key] != nil { throw failure(at: header.line, "\"\(key)\" is also given with -meta; remove one") }
      columns.append(key)
    }

    if let missing = parameters.metaRequired.first(where: { !columns.contains($0) && common[$0] == nil }) {
      throw failure(at: header.line, "the job requires \"\(missing)\"; add a column, or -meta \(missing)=VALUE")
    }
    return columns
  }

  // MARK: Rows

  private func nextRecord(of table: inout Table) throws(CommandFailure) -> CSV.Record? {
    do throws(CSV.Problem) { return try table.scanner.nextRecord() } catch { throw failure(at: error.line, error.text) }
  }

  private func row(of record: CSV.Record, _ columns: [String?], common: [String: String]) throws(CommandFailure) -> Row
  {
    // A value with an unquoted separator, or a missing one, would shift the others into wrong columns.
    let titled: Int = columns.lastIndex { $0 != nil }.map { $0 + 1 } ?? 0
    if record.fields.count < titled {
      throw failure(at: record.line, "it has \(counted(record.fields.count, "value")), and the header \(titled)")
    }

    var meta: [String: String] = common
    for (index, field) in record.fields.enumerated() {
      let value: String = Self.trimmed(field)
      if value.isEmpty { continue }

      guard index < columns.count, let key = columns[index] else {
        throw failure(
          at: record.line,
          "\"\(value)\" is in a column without a title; remove the column, or put values that contain the separator in quotes"
        )
      }
      meta[key] = value
    }

    if let missing = parameters.metaRequired.first(where: { meta[$0] == nil }) {
      throw failure(at: record.line, "\"\(missing)\" is empty, and the job requires it")
    }
    if record.fields.map(key) == columns { throw failure(at: record.line, "it repeats the header; remove it") }
    return Row(line: record.line, meta: meta)
  }

  /// Only the task knows whether `0,5` is a number or a list, so it is not converted.
  private mutating func warnOfDecimalCommas() {
    func hasDecimalComma(_ value: String) -> Bool {
      value.contains(",") && Double(value.replacing(",", with: ".")) != nil
    }

    for row in rows {
      guard let value = row.meta.values.filter(hasDecimalComma).min() else { continue }
      warnings.append(
        "\(name), line \(row.line): \"\(value)\" is passed as written; most programs need a decimal point")
      return
    }
  }

  private static func trimmed(_ cell: String) -> String {
    var text: Substring = cell.drop(while: \.isWhitespace)
    while text.last?.isWhitespace == true { text.removeLast() }
    return String(text)
  }

  private func failure(at line: Int, _ problem: String) -> CommandFailure {
    CommandFailure("\(name), line \(line): \(problem)")
  }
}
