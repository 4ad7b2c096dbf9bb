import HCL
import Jobspec
import Testing

/// Mistakes in `config` blocks of drivers that are known here are shown in the file, before a node sees them.
@Suite struct DriverConfigTests {
  @Test(arguments: [
    ("args = \"-f /dev/null\"", "args.hcl line 6, column 15", "[\"-f\", \"/dev/null\"]"),
    ("arg = [\"x\"]", "args.hcl line 6, column 8", "Did you mean \"args\"?"),
  ])
  func aMistakeIsShownInItsPlace(_ line: String, _ place: String, _ advice: String) throws {
    let text = """
      job "x" {
        group "g" {
          task "t" {
            driver = "exec"
            config {
             \(line)
              command = "tail"
            }
          }
        }
      }
      """
    let error = #expect(throws: JobspecError.self) {
      try JobspecParser(host: FunctionHost()).parse(SourceFile(name: "args.hcl", text: text))
    }
    let rendered = try #require(error).rendered
    #expect(rendered.contains(place) && rendered.contains(advice), "\(rendered)")
  }
}
