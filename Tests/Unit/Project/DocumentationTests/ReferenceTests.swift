import Codec
import Glibc
import HCL
import Linux
import Testing

/// docs/reference is generated from the tables that the programs run on and the meanings in `Data`. `make docs` writes it.
@Suite struct ReferenceTests {
  @Test(arguments: Reference.allCases) func thePageIsCompleteAndCurrent(reference: Reference) throws {
    let page = "docs/reference/\(reference.rawValue).md"
    let (text, problems) = try reference.generate()
    for problem in problems { Issue.record("DocumentationTests/Data/\(reference.rawValue).txt: \(problem)") }
    if getenv("SERAI_WRITE_DOCS") != nil {
      try Files.replace("\(Pages.root)/\(page)", with: Array(text.utf8), permissions: 0o644)
    }
    let isCurrent = try Pages.text(page) == text
    #expect(isCurrent, "\(page) is out of date: run `make docs`")
  }

  @Test(arguments: [
    ("size | Bytes.\nlid | .\n== lid\n> A lid.\nopen | Open.", nil),
    ("lid | .\n== lid\n> A lid.\nopen | Open.", "box: size has no meaning"),
    ("size, age | Bytes.\nlid | .\n== lid\n> A lid.\nopen | Open.", "box: there is no age"),
    ("size | Bytes.\nlid | .", "box.lid has no section"),
    ("size | Bytes.\nlid | .\n== lid\n> A lid.\nopen | Open.\n== leg\n> A leg.", "there is no block leg"),
    (
      "size | `4` | Bytes.\nlid | .\n== lid\n> A lid.\nopen | Open.",
      "box.size: the code gives the default `3`: remove `4`"
    ),
    ("size | Bytes.\nlid | Refused.", "box.lid.open: its effect is \"acts\", and its meaning says \"refused\""),
  ]) func meaningsThatDoNotFitTheSchemaAreNoticed(rows: String, problem: String?) throws {
    let schema = BlockSchema([int("size", "Size"), one("lid", "Lid") { BlockSchema([bool("open", "Open")]) }])
    let page = try SchemaPage(
      BlockPlace(rootName: "box", root: schema), Meanings("# Box\n== box\n> A box.\n" + rows),
      defaults: { _ in [("", ["Size": 3])] }, probe: { _, _ in .acts })
    #expect(page.problems == (problem.map { [$0] } ?? []))
  }
}
