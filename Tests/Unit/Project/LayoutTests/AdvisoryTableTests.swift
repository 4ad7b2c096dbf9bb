import TestKit
import Testing

/// The tests that `Tests/advisories.md` names exist, and carry their advisory's id.
@Suite struct AdvisoryTableTests {
  @Test func everyNamedTestIsMarked() throws {
    let files = swiftFiles(under: Programs.packageFolder + "/Tests")
    let page = try contents(of: Programs.packageFolder + "/Tests/advisories.md")
    let rows = page.split(separator: "\n").map { $0.split(separator: "|").map(trimmed) }
      .filter { $0.count == 3 && $0[2].hasPrefix("`") }
    #expect(rows.count > 30)
    for row in rows {
      for test in row[2].split(whereSeparator: "`, ".contains) {
        let parts = test.split(separator: ".")
        let texts = try files.filter { $0.hasSuffix("/\(parts[0]).swift") }.map(contents)
        let heads = texts.compactMap { text -> ArraySlice<Substring>? in
          let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
          return lines.firstIndex { $0.contains("func \(parts[1])(") }.map { end in
            lines[(lines[..<end].lastIndex(where: \.isEmpty) ?? 0)...end]
          }
        }
        #expect(heads.joined().contains { $0.contains(row[0]) }, "\(test) is not marked with \(row[0])")
      }
    }
  }
}
