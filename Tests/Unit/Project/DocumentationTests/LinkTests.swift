import Linux
import Testing

@Suite struct LinkTests {
  /// The targets of a page's links within the repository.
  private static func links(in text: String) -> [String] {
    text.split(separator: "](").dropFirst().map { String($0.prefix { $0 != ")" }) }.filter { !$0.contains("://") }
  }

  /// The anchors that a page's headings get.
  private static func anchors(in text: String) -> [String] {
    text.split(separator: "\n").filter { $0.hasPrefix("#") }.map { heading in
      heading.drop { $0 == "#" || $0 == " " }.lowercased().replacing(" ", with: "-")
        .filter { $0.isLetter || $0.isNumber || $0 == "-" || $0 == "_" }
    }
  }

  @Test func everyLinkLeadsToAFileAndAHeading() throws {
    for page in try Pages.written() {
      let folder = page.hasPrefix("docs/") ? "docs/" : ""
      for link in Self.links(in: try Pages.text(page)) {
        let parts = link.split(separator: "#", omittingEmptySubsequences: false).map(String.init)
        let target = parts[0].isEmpty ? page : folder + parts[0]
        try #require(Files.exists("\(Pages.root)/\(target)"), "\(page): \(link)")
        if parts.count > 1 { #expect(Self.anchors(in: try Pages.text(target)).contains(parts[1]), "\(page): \(link)") }
      }
    }
  }

  @Test func theReadmeIsShortAndLinksEveryPage() throws {
    let readme = try Pages.text("README.md")
    #expect(readme.utf8.count <= 7000)
    for page in try Pages.written().dropFirst() { #expect(Self.links(in: readme).contains(page)) }
  }
}
