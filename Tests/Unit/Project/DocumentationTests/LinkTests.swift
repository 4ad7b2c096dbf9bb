import Linux
import Testing

@testable import CommandLine

@Suite struct LinkTests {
  /// The targets of a page's links within the repository.
  private static func links(in text: String) -> [String] {
    text.split(separator: "](").dropFirst().map { String($0.prefix { $0 != ")" }) }.filter { !$0.contains("://") }
  }

  /// The anchors that a page's headings get.
  private static func anchors(in text: String) -> [String] {
    text.split(separator: "\n").filter { $0.hasPrefix("#") }.map(Pages.anchor)
  }

  @Test func everyLinkLeadsToAFileAndAHeading() throws {
    for page in try ["README.md", "CHANGELOG.md"] + Pages.all() {
      for link in Self.links(in: try Pages.text(page)) {
        let parts = link.split(separator: "#", omittingEmptySubsequences: false).map(String.init)
        let target = parts[0].isEmpty ? page : "\(Files.parent(of: page))/\(parts[0])"
        try #require(Files.exists("\(Pages.root)/\(target)"), "\(page): \(link)")
        if parts.count > 1 { #expect(Self.anchors(in: try Pages.text(target)).contains(parts[1]), "\(page): \(link)") }
      }
    }
  }

  /// `migrate -dry-run` sends its reader to these headings.
  @Test func everyDifferenceOfAJobNamesAHeading() throws {
    let anchors = Self.anchors(in: try Pages.text(JobDifference.page))
    for difference in JobDifference.all {
      #expect(anchors.contains(Pages.anchor(of: difference.section)), "\(JobDifference.page): \(difference.section)")
    }
  }

  @Test func theIndexLinksEveryPage() throws {
    let linked = Set(Self.links(in: try Pages.text(Pages.index)).map { "docs/" + $0 })
    let pages = try Pages.all().filter { $0 != Pages.index }
    try #require(pages.contains("docs/start/install.md"))
    for page in pages { #expect(linked.contains(page), "\(Pages.index) has no link to \(page)") }
  }

  @Test func theReadmeIsShortAndLinksTheIndex() throws {
    let readme = try Pages.text("README.md")
    #expect(readme.utf8.count <= 7000)
    #expect(Self.links(in: readme).contains(Pages.index))
  }
}
