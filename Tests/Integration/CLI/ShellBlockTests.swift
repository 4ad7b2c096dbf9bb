import Linux
import Testing

/// Every shell block of a guide runs in a test, or has `<!-- Not run: REASON -->` on the line above it.
@Suite struct ShellBlockTests {
  private static let chapters: [String] = ["start", "tutorials", "jobs", "operate", "integrate"]
  private static let shellLanguages: Set<String> = ["", "sh", "bash", "shell", "console"]

  /// `RunbookTests`, `NetworkPolicyTests` and `ManualTests` run the blocks of these pages.
  private static let pagesOfOtherSuites: Set<String> = [
    "docs/operate/runbooks.md", "docs/operate/teams.md", "docs/tutorials/failover.md",
  ]

  @Test func everyShellBlockIsRunOrSaysWhyNot() throws {
    var pages: Set<String> = ["README.md"]
    for chapter in Self.chapters {
      let names = try FileDescriptor.open("\(Programs.packageFolder)/docs/\(chapter)", [.directory]).entries().map(
        \.name)
      pages.formUnion(names.filter { $0.hasSuffix(".md") }.map { "docs/\(chapter)/\($0)" })
    }
    try #require(pages.isSuperset(of: TutorialTests.allPages))

    for page in pages.subtracting(Self.pagesOfOtherSuites) {
      let isFollowed = TutorialTests.allPages.contains(page)
      let blocks = try Manual(pages: [page]).sections.flatMap(\.codeBlocks)

      for block in blocks where Self.isForgotten(block, onFollowedPage: isFollowed) {
        Issue.record(
          "\(page): let TutorialTests run this block, or write `<!-- Not run: REASON -->` above it: \(block.lines)")
      }
    }
  }

  @Test(arguments: [
    ("```console\n$ true\n```", true, false),
    ("```console\n$ true\n```", false, true),
    ("```sh\ntrue\n```", true, true),
    ("```sh\n# saved.sh\ntrue\n```", true, false),
    ("```hcl\ncount = 1\n```", false, false),
    ("<!-- Not run: it needs a GPU. -->\n```sh\ntrue\n```", false, false),
    ("<!-- Not run: -->\n```sh\ntrue\n```", false, true),
  ]) func aForgottenBlockIsNoticed(text: String, isFollowed: Bool, isForgotten: Bool) throws {
    let section = Manual.Section(title: "", lines: text.split(separator: "\n").map(String.init))
    let block = try #require(section.codeBlocks.first)
    #expect(Self.isForgotten(block, onFollowedPage: isFollowed) == isForgotten)
  }

  private static func isForgotten(_ block: Manual.Block, onFollowedPage isFollowed: Bool) -> Bool {
    guard shellLanguages.contains(block.language), !block.isMarkedNotRun else { return false }
    guard isFollowed else { return true }

    let hasPrompt = block.lines.first?.hasPrefix("$ ") == true
    return !hasPrompt && block.fileName == nil
  }
}
