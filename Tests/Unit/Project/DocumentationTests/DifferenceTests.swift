import Testing

@Suite struct DifferenceTests {
  @Test func thePageHasExactlyTheDifferencesThatTheComparisonWithDockerAllows() throws {
    let list = try Pages.text("Tests/Conformance/Nomad/docker/differences.txt").split(separator: "\n")
    let entries = list.filter { !$0.hasPrefix("#") && !$0.hasPrefix(" ") }
    let page = try Pages.text("docs/reference/differences.md").split(separator: "\n")
    let rows = page.drop { $0 != "| in a container | why |" }.dropFirst(2).prefix { $0.hasPrefix("|") }
    try #require(!entries.isEmpty)
    for entry in entries { #expect(rows.contains("| \(entry) |"), "the page lacks the row | \(entry) |") }
    for row in rows { #expect(entries.contains { row == "| \($0) |" }, "differences.txt lacks \(row)") }
    // An entry without rules could never become untrue.
    for (line, next) in zip(list, list.dropFirst() + [""]) where entries.contains(line) {
      #expect(next.hasPrefix("  "), "nothing is compared for \(line)")
    }
  }
}
