import Glibc
import Linux
import Testing

/// docs/reference is generated from the tables that the programs run on. `make docs` writes it.
@Suite struct ReferenceTests {
  @Test(arguments: Reference.allCases) func thePageIsCurrent(reference: Reference) throws {
    let page = "docs/reference/\(reference.rawValue).md"
    if getenv("SERAI_WRITE_DOCS") != nil {
      try Files.replace("\(Pages.root)/\(page)", with: Array(reference.text.utf8), permissions: 0o644)
    }
    let isCurrent = try Pages.text(page) == reference.text
    #expect(isCurrent, "\(page) is out of date: run `make docs`")
  }
}
