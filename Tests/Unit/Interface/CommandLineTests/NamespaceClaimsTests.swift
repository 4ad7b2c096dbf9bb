import Model
import Testing

@testable import CommandLine

@Suite struct NamespaceClaimsTests {
  private func parse(_ text: String) throws -> Namespace {
    try NamespaceSpecification.parse(Array(text.utf8), name: "shop", format: nil).written
  }

  @Test func aFileWithExtraClaimsIsRefusedByName() throws {
    let files: [String: String] = [
      "RequiredExtraClaims": #"{"Name": "shop", "RequiredExtraClaims": {"team": "shop"}}"#,
      "optional_extra_claims": "name = \"shop\"\noptional_extra_claims {\n team = \"shop\"\n}",
    ]
    for (name, text) in files {
      let error = #expect(throws: CommandFailure.self) { try parse(text) }
      #expect(error?.description.contains(name) == true)
    }
    #expect(try parse(#"{"Name": "shop", "RequiredExtraClaims": null}"#).name == "shop")
  }
}
