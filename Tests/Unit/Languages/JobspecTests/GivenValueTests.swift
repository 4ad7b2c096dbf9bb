import Codec
import HCL
import Jobspec
import Model
import Testing

/// What `-var` and `-var-file` make of a value.
struct GivenValueTests {
  private func value(declared: String, _ sources: VariableSources) throws -> String? {
    let text = "variable \"v\" { \(declared) }\njob \"j\" {\n meta { v = jsonencode(var.v) }\n}\n"
    var parser = JobspecParser(host: FunctionHost(now: { 0 }, random: { [UInt8](repeating: 7, count: $0) }))
    parser.variables = sources
    let job = try parser.parseDocument(SourceFile(name: "j.hcl", text: text)).json()
    return job["Meta"]?["v"]?.stringValue
  }

  @Test(arguments: [
    ["default = false", "true", "true"], ["default = 1", "3", "3"], ["default = 1", "1.10", #""1.10""#],
    ["default = 1", "abc", #""abc""#], ["default = false", "1", #""1""#], ["default = \"a\"", "true", #""true""#],
    ["default = \"a\"", "[::1]:80", #""[::1]:80""#], ["type = string", #"{"a":1}"#, #""{\"a\":1}""#],
    ["default = []", #"["b"]"#, #"["b"]"#], ["", "3", #""3""#],
  ]) func aFlagHasTheTypeOfItsVariable(_ row: [String]) throws {
    var sources = VariableSources()
    sources.flags = [("v", row[1])]
    #expect(try value(declared: row[0], sources) == row[2])
  }

  @Test(arguments: [#""${NOMAD_ALLOC_DIR}/x""#, #""$${a} %{b""#, #"{"${k}":["${1+1}"]}"#])
  func stringsOfAJSONFileAreNoTemplates(_ json: String) throws {
    var sources = VariableSources()
    sources.files = [SourceFile(name: "v.json", text: "{\"v\": \(json)}")]
    #expect(try value(declared: "", sources) == json)
  }
}
