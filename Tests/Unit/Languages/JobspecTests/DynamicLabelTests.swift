import HCL
import Jobspec
import Testing

@Suite struct DynamicLabelTests {
  private func parse(_ labels: String) throws {
    let text = """
      job "x" {
        dynamic "group" {
          for_each = ["a", "b"]
          \(labels)
          content {
            task "t" {
              driver = "exec"
              config { command = "true" }
            }
          }
        }
      }
      """
    _ = try JobspecParser(host: FunctionHost()).parse(SourceFile(name: "x.hcl", text: text))
  }

  @Test func aDynamicBlockIsToldOnceOfItsLabelsArgument() throws {
    try parse("labels = [group.value]")
    let error = #expect(throws: JobspecError.self) { try parse("") }
    let rendered = try #require(error).rendered
    #expect(rendered.split(separator: "\n").count { $0.contains("labels = [") } == 1, "\(rendered)")
  }
}
