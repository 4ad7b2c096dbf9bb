import Codec
import HCL
import Jobspec
import Model
import Testing

struct JobDocumentTests {
  private func task(_ body: String) throws -> JSONValue {
    let text = "job \"j\" {\n group \"g\" {\n task \"t\" {\n driver = \"lxc\"\n\(body)\n}\n}\n}\n"
    let parser = JobspecParser(host: FunctionHost(now: { 0 }, random: { [UInt8](repeating: 7, count: $0) }))
    let job = try parser.parseDocument(SourceFile(name: "j.hcl", text: text)).json()
    return try #require(job["TaskGroups"]?.arrayValue?.first?["Tasks"]?.arrayValue?.first)
  }

  @Test func whatIsWrittenEmptyIsNotNull() throws {
    let task = try task("config {}\nenv {}\nservice {\n tags = []\n}")
    #expect(task["Config"] == .object(JSONObject()) && task["Env"] == .object(JSONObject()))
    #expect(task["Services"]?.arrayValue?.first?["Tags"] == .array([]))
    #expect(task["Meta"] == .null)
  }

  /// The expected values are what Nomad 1.11.3 prints.
  @Test func mapsInADriversConfigBecomeListsOfOneMap() throws {
    let config = try task("config {\n a = { b = { c = 1 } }\n l = [{ o = { p = 2 } }]\n m {\n o = { p = 3 }\n}\n}")[
      "Config"]
    #expect(config.map { JSON.text($0) } == #"{"a":[{"b":{"c":1}}],"l":[{"o":{"p":2}}],"m":[{"o":[{"p":3}]}]}"#)
  }

  @Test func onlyEnvironmentValuesThatDecideAVariableAreEffective() {
    var sources = VariableSources()
    sources.environment = ["used": "1", "undeclared": "2", "flagged": "3", "filed": "4"]
    sources.flags = [("flagged", "x")]
    sources.files = [SourceFile(name: "v.json", text: #"{"filed": "y"}"#)]
    let source = SourceFile(
      name: "j.hcl", text: "variable \"used\" {}\nvariable \"flagged\" {}\nvariable \"filed\" {}\n")
    #expect(sources.effectiveEnvironment(for: source) == ["used": "1"])
  }
}
