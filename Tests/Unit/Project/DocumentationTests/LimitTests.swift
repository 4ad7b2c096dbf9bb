import Glibc
import Linux
import Testing

/// The figures in the tables of limits.md are those of the code.
///
/// `Data/limits.txt` has a line for each row: its first cell, then one check for each figure, in the row's order.
///
///     Body | HTTPServerConfiguration: maxBodyBytes = # | - why this figure is not in the code
///
/// `Type: text # unit` reads the value after `text`, in the files that declare or extend the type, wherever they are.
/// Without a type it looks in all files. Comments and type annotations are left out. The unit is that of a bare number,
/// and `×2` multiplies.
@Suite struct LimitTests {
  @Test func theFiguresAreThoseOfTheCode() throws {
    let problems = try Self.problems(
      page: Pages.text("docs/reference/limits.md"), checks: Pages.data("limits"), sources: Self.sources(in: "Sources"))
    for problem in problems { Issue.record("limits.md: \(problem)") }
  }

  @Test(arguments: [
    ("| Body | 64 MiB, in 2 min |", nil),
    ("| Body | 64 MB, in 2 min |", "Body: the page has 64 MB, and the code has 64 << 20"),
    ("| Body | 64 MiB, in 2 s |", "Body: the page has 2 s, and the code has .seconds(120)"),
    ("| Body | 64 MiB, in 2 min, 3 times |", "Body: 3 figures, but 2 checks"),
    ("| Body | 64 MiB, in 2 min |\n| Head | none |", "Head: no line in limits.txt"),
    ("", "Body: no such row"),
  ]) func aFalseOrUncheckedFigureIsNoticed(rows: String, problem: String?) {
    let problems = Self.problems(
      page: "| limit | figure |\n|---|---|\n" + rows, checks: "Body | Door: bytes = # | Door: time = #",
      sources: [
        "struct Door {\n  let bytes: Int = 64 << 20  // bytes = 1\n  var time: Duration = .seconds(120)\n}",
        "struct Doorway { let bytes = 1 }",
      ].map { Array($0.utf8) })
    #expect(problems == (problem.map { [$0] } ?? []))
  }

  @Test(arguments: [
    "struct Door { let size = 1 }", "struct Gate { let bytes = 1 }", "struct Door {\nlet bytes = 1\nlet bytes = 2\n}",
  ])
  func aCheckNeedsExactlyOneValue(source: String) {
    let problems = Self.problems(
      page: "|---|\n| Body | 1 |", checks: "Body | Door: bytes = #", sources: [Array(source.utf8)])
    #expect(problems.count == 1 && problems[0].contains("values in Sources"))
  }

  private static func problems(page: String, checks: String, sources: [[UInt8]]) -> [String] {
    var lines: [String: [String]] = [:]
    for cells in checks.split(separator: "\n").map({ $0.split(separator: " | ").map(String.init) }) {
      lines[cells[0]] = Array(cells.dropFirst())
    }
    var problems: [String] = []
    for (name, figures) in rows(of: page) {
      guard let checks = lines.removeValue(forKey: name), !checks.isEmpty else {
        problems.append("\(name): no line in limits.txt")
        continue
      }
      guard checks.count == figures.count || figures.isEmpty && checks.allSatisfy({ $0.hasPrefix("- ") }) else {
        problems.append("\(name): \(figures.count) figures, but \(checks.count) checks")
        continue
      }
      for (figure, check) in zip(figures, checks) where !check.hasPrefix("- ") {
        let found = values(for: check, in: sources)
        if found.count != 1 {
          problems.append("\(name): \"\(check)\" finds \(found.count) values in Sources: \(found.values.sorted())")
        } else if let (value, text) = found.first, value != amount(figure) {
          problems.append("\(name): the page has \(figure), and the code has \(text)")
        }
      }
    }
    return problems + lines.keys.sorted().map { "\($0): no such row" }
  }

  /// The first cell of each row without its links, and the figures in the other cells.
  private static func rows(of page: String) -> [(name: String, figures: [String])] {
    var isInTable = false
    return page.split(separator: "\n", omittingEmptySubsequences: false).compactMap { line in
      defer { isInTable = line.hasPrefix("|---") || isInTable && line.hasPrefix("|") }
      guard isInTable, line.hasPrefix("|") else { return nil }
      let cells = line.replacing(/\[([^\]]*)\]\([^)]*\)/) { $0.1 }.split(separator: "|")
      let figures = cells.dropFirst().joined().replacing(/`[^`]*`|[A-Za-z]-?\d+/, with: "")
        .matches(of: /\d+(?:,\d{3})*(?: (?:[KMG]i?B|ms|min|s)\b)?/)
      return (String(cells[0].dropFirst().dropLast()), figures.map { String($0.0) })
    }
  }

  /// The different values that a check finds, each with its text.
  private static func values(for check: String, in sources: [[UInt8]]) -> [Int: String] {
    guard let (_, type, before, unit) = check.wholeMatch(of: /(?:(\w+): )?(.+)#(.*)/)?.output else { return [:] }
    let word = String(before.firstMatch(of: /\w+/)?.0 ?? "")
    let declarations = ["struct", "class", "enum", "actor", "extension"].flatMap { keyword in
      type.map { ["\(keyword) \($0) ", "\(keyword) \($0):"] } ?? [""]
    }
    let literal = /\.\w+\([\d_]+\)|Int\(\w+\.max\)|"\w+"|\d[\d_]*(?: << \d+)?/
    var found: [Int: String] = [:]
    for file in sources where contains(file, word) && declarations.contains(where: { contains(file, $0) }) {
      for bytes in file.split(separator: 10) where contains(Array(bytes), word) {
        let line = String(decoding: bytes, as: UTF8.self).replacing(/\/\/.*/, with: "")
          .replacing(/: \w+ =/, with: " =").replacing(/\b(Duration|Nanoseconds)\./, with: ".")
        for range in line.ranges(of: before) {
          let previous = line[..<range.lowerBound].last
          guard previous?.isLetter != true, let text = line[range.upperBound...].prefixMatch(of: literal)?.0 else {
            continue
          }
          found[amount(String(text)) * amount("1" + unit)] = String(text)
        }
      }
    }
    return found
  }

  /// A figure of the page or a literal of the code, in bytes or nanoseconds if it has a unit.
  private static func amount(_ text: String) -> Int {
    if let limit = ["Int(Int32.max)": Int(Int32.max), "Int(UInt16.max)": Int(UInt16.max)][text] { return limit }
    let numbers = text.filter { $0 != "_" && $0 != "," }.matches(of: /\d+/).compactMap { Int($0.0) }
    if text.contains("<<") { return numbers[0] << numbers[1] }
    let second = 1_000_000_000
    let units = [
      "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "M": 1_000_000, "MB": 1_000_000, "GB": 1_000_000_000,
      "ms": 1_000_000,
      "milliseconds": 1_000_000, "s": second, "seconds": second, "min": 60 * second, "minutes": 60 * second, "": 1,
    ]
    return numbers.reduce(units[text.filter(\.isLetter)] ?? -1, *)
  }

  private static func contains(_ bytes: [UInt8], _ text: String) -> Bool {
    strstr(bytes + [0], text) != nil
  }

  private static func sources(in folder: String) throws -> [[UInt8]] {
    try FileDescriptor.open("\(Pages.root)/\(folder)", [.directory]).entries().map(\.name).flatMap {
      name -> [[UInt8]] in
      if name.hasSuffix(".swift") { return [try Files.read("\(Pages.root)/\(folder)/\(name)")] }
      let isFolder = !name.hasPrefix(".") && name != "node_modules" && Files.exists("\(Pages.root)/\(folder)/\(name)/.")
      return isFolder ? try sources(in: "\(folder)/\(name)") : []
    }
  }
}
