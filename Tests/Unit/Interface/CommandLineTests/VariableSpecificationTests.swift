import Codec
import Model
import Testing

@testable import CommandLine

@Suite struct VariableSpecificationTests {
  @Test(arguments: [
    ("spec.nv.hcl", VariableSpecification.exampleHCL), ("spec.nv.json", VariableSpecification.exampleJSON),
  ])
  func theExamplesAreSpecifications(_ name: String, _ text: String) throws {
    let variable = try VariableSpecification.parse(Array(text.utf8), name: name, format: nil)
    #expect(variable.path == "path/to/variable" && variable.items == ["key1": "value 1", "key2": "value 2"])
  }

  @Test func theFileIsHCL1() throws {
    let text = "path = \"a\"\r\nitems {\r\n  key = <<EOT\r\none\r\ntwo\r\nEOT\r\n  db.password = \"p${w}\"\r\n}\r\n"
    let variable = try VariableSpecification.parse(Array(text.utf8), name: "v.hcl", format: nil)
    #expect(variable.items == ["key": "one\ntwo\n", "db.password": "p${w}"])
  }

  @Test func aPrintedVariableIsReadBack() throws {
    var variable = Variable()
    variable.path = "a"
    variable.items = ["a b": "${x} %{y} $${z} ${ \"q\" \\ \n\r\u{1B}é", "c": "$$${", "d": "${"]
    let text = VariableSpecification.text(of: variable)
    #expect(try VariableSpecification.parse(Array(text.utf8), name: "v.hcl", format: nil).items == variable.items)
  }

  @Test func theFormatIsToldOrSeen() throws {
    let hcl = Array("path = \"a\"\nitems = { n = \"1\" }\n".utf8)
    #expect(try VariableSpecification.parse(hcl, name: "standard input", format: nil).items == ["n": "1"])
    #expect(throws: CommandFailure.self) { try VariableSpecification.parse(hcl, name: "x", format: "json") }
    #expect(try VariableSpecification.parse(Array("  {\"Path\": \"b\"}".utf8), name: "x", format: nil).path == "b")
  }

  @Test(arguments: ["items = {}\npath = [1]", "path = \"a\"\nitem { a = \"b\" }", "path = {"])
  func mistakesAreShownAtTheirPlace(
    _ text: String
  ) throws {
    let error = #expect(throws: CommandFailure.self) {
      try VariableSpecification.parse(Array(text.utf8), name: "v.hcl", format: nil)
    }
    #expect(error.map { "\($0)".contains("v.hcl") } == true)
  }
}
